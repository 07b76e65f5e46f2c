// Starts the nodes of one `s3d` process: its main node and any further blob nodes of the same `[[host]]`.
// Each has its own data directory.

import { RemovedNodeError } from '../cluster/layout/cluster-layout.ts';
import { aliasOf } from '../base/platform/clock.ts';
import { createMetrics } from '../base/platform/prometheus.ts';
import { publishTaskMetrics } from '../base/platform/task-metrics.ts';
import { dataDirectoryOf } from '../storage/data-directory/data-directory.ts';
import { rejectGoData } from '../storage/data-directory/go-data.ts';
import { clusterKeyFileOf } from '../storage/data-directory/node-keys.ts';
import { placeMetadata } from '../storage/data-directory/place-metadata.ts';
import { S3Endpoint } from '../s3/endpoint/s3-endpoint.ts';
import { startNode, type RunningNode } from './node.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';

/**
 * Resolves when every node answers; stops those that were started when one cannot be, and the process should
 * end then.
 */
export async function startNodes(
  settings: NodeSettings,
  endpoint: S3Endpoint,
  runtime: Runtime,
): Promise<RunningNode> {
  const { config, node, basePath } = settings;
  const further = config.nodes.filter(({ runBy }) => runBy === node.id);
  if (settings.besideGoData !== true) {
    const roleDirectories = [node, ...further].flatMap(({ locations }) => [
      locations.shardDirectory ?? [],
      locations.metadataDirectory ?? [],
    ]);
    await rejectGoData(basePath, dataDirectoryOf(basePath, node.id), roleDirectories.flat());
  }
  for (const { id } of [node, ...further]) await placeMetadata(settings, id, runtime.random);
  const directory = dataDirectoryOf(basePath, node.id);
  // All of a process have the cluster key of the first one, whatever their own directories would choose.
  const shared = { ...settings, clusterKeyFile: clusterKeyFileOf(settings, directory) };
  publishTaskMetrics(runtime.clock, runtime.metrics);
  const starting = [
    startNode(settings, endpoint, runtime),
    ...further.map(async (own) => {
      const logger = runtime.logger.child({ blobNode: own.id });
      const [clock, metrics] = [aliasOf(runtime.clock), createMetrics()];
      publishTaskMetrics(clock, metrics);
      try {
        const ownRuntime = { ...runtime, clock, logger, metrics };
        // A blob node has no gateway, so its endpoint opens no port.
        return await startNode({ ...shared, node: own }, new S3Endpoint(ownRuntime), ownRuntime);
      } catch (error) {
        if (!(error instanceof RemovedNodeError)) throw error;
        logger.warn('this blob node was removed from the cluster and is not started');
        return undefined;
      }
    }),
  ];
  const running: (RunningNode | undefined)[] = [];
  try {
    await Promise.all(starting.map(async (one) => void running.push(await one)));
  } catch (error) {
    // What is still starting waits for a cluster that will not come; it ends with the process.
    await Promise.all(running.map(async (one) => one?.stop()));
    throw error;
  }
  return together((await Promise.all(starting)).filter((one) => one !== undefined));
}

function together(nodes: readonly RunningNode[]): RunningNode {
  const [first, ...further] = nodes;
  const stopAll = async (how: 'stop' | 'stopCompletely'): Promise<void> => {
    // The first one has the NATS server, which the others need to end in order.
    await Promise.all(further.map((node) => node[how]()));
    await first?.[how]();
  };
  return {
    isFenced: nodes.some((node) => node.isFenced),
    stop: () => stopAll('stop'),
    stopCompletely: () => stopAll('stopCompletely'),
    rotateMasterKey: async () => {
      for (const node of nodes) await node.rotateMasterKey();
    },
    renewCertificate: async () => first?.renewCertificate(),
  };
}
