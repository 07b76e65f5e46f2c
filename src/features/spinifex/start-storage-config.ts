// Answers `spinifex.storage.config`, which describes the topology of the store. Spinifex's daemons normally
// answer it from Predastore's configuration file; a node answers only if none of them is running.

import type { Bus } from '../../net/bus/connection.ts';
import { FallbackResponder } from '../../net/bus/rpc/fallback-responder.ts';
import { natsNodes, type Config } from '../../contracts/config/config.ts';
import type { StorageConfigReply } from '../../contracts/messages.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Feature, FeatureContext } from '../feature.ts';

const SUBJECT = 'spinifex.storage.config';

export function startStorageConfig({ config, bus }: FeatureContext, runtime: Runtime): Feature {
  return { afterServing: () => startResponder(config, bus, runtime) };
}

function startResponder(config: Config, bus: Bus, runtime: Runtime): FallbackResponder {
  const answer = new FallbackResponder({
    connection: bus.control,
    subject: SUBJECT,
    queueGroup: config.nats.queueGroup,
    document: () => storageConfigOf(config),
    clock: runtime.clock,
    logger: runtime.logger.child({ part: 'storage config' }),
  });
  answer.start();
  return answer;
}

export function storageConfigOf(config: Config): StorageConfigReply {
  return {
    encoding: { data_shards: config.erasure.dataShards, parity_shards: config.erasure.parityShards },
    meta_nodes: natsNodes(config).map(({ id, natsServer: { host, port } }) => ({ id, host, port })),
    blob_nodes: config.nodes.flatMap(({ id, storage }) =>
      storage === undefined ? [] : [{ id, host: storage.host, port: storage.port }],
    ),
    buckets: config.buckets.map(({ name, region }) => ({ name, region })),
  };
}
