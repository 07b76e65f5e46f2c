// Computes the replicas that the streams should have with the current metadata members.

import type { ReplicaPlan } from '../../net/bus/jetstream/replica-reconciler.ts';
import { natsNodes, type Config } from '../../contracts/config/config.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import { mostInOneDomain, spreadOf, streamReplicas } from '../nats-server/stream-replicas.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';

/**
 * Once members have changed by command or by themselves, each holds a replica unless the file limits them.
 */
export function replicaPlanOf({ config, record }: Pick<ClusterLayout, 'config' | 'record'>): ReplicaPlan {
  if (record?.metadata === undefined) return planOfConfig(config);
  const { change } = record.metadata;
  const nodes = config.nodes.filter(({ id }) => change?.removing.includes(id) !== true);
  const replicas = config.nats.replicas ?? natsNodes({ ...config, nodes }).length;
  const plan = planOfConfig({ ...config, nodes, nats: { ...config.nats, replicas } });
  return change === undefined ? plan : { replicas: plan.replicas };
}

function planOfConfig(config: Config): ReplicaPlan {
  const replicas = streamReplicas(config);
  const spread = spreadOf(config);
  if (spread === undefined) return { replicas };
  const improvesOn = (servers: readonly string[]): boolean => {
    const present = natsNodes(config).filter((node) => servers.includes(natsServerName(node)));
    return mostInOneDomain(spread.holders) < mostInOneDomain(present);
  };
  return { replicas, spread: { tag: spread.tag, improvesOn } };
}
