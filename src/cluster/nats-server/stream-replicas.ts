// Computes the replica count of the cluster's streams, the servers that should hold the replicas, and the
// failures that this layout tolerates.

import { natsNodes, type Config, type NatsNode } from '../../contracts/config/config.ts';
import { highestParity } from '../../storage/placement/wanted-layout.ts';
import { groupBy } from '../../base/core/maps.ts';
import { counted } from '../../base/core/amounts.ts';

/** Three replicas tolerate one failure. A cluster with enough servers never has fewer. */
const REPLICAS_MIN = 3;
/** The most that JetStream allows. Five replicas tolerate two failures. */
const REPLICAS_MAX = 5;

type Layout = Pick<Config, 'nodes' | 'nats' | 'erasure' | 'storageClasses'>;

export interface Spread {
  /**
   * The server tag of the holders. It changes with the set, so a stream moves only once all of them have it.
   */
  readonly tag: string;
  readonly holders: readonly NatsNode[];
}

/** Servers with JetStream, according to the configuration. */
export function natsServers(config: Layout): number {
  return config.nats.urls.length > 0 ? streamReplicas(config) : natsNodes(config).length;
}

/** 2M + 1 replicas tolerate as many failures as M parity shards. */
export function streamReplicas(config: Layout): number {
  const { urls, replicas } = config.nats;
  // The URLs may name only some of the external servers, so they do not bound an explicit number.
  if (urls.length > 0 && replicas !== undefined) return replicas;
  const servers = urls.length > 0 ? urls.length : natsNodes(config).length;
  const wanted = replicas ?? 2 * highestParity(config) + 1;
  return Math.min(servers, REPLICAS_MAX, Math.max(REPLICAS_MIN, wanted));
}

/** Undefined if it does not matter which servers hold the replicas. */
export function spreadOf(config: Layout): Spread | undefined {
  const servers = natsNodes(config);
  if (servers.length <= streamReplicas(config) || mostInOneDomain(servers) === 1) return undefined;
  const holders = preferredHolders(config);
  return { tag: `predastore-replicas:${holders.map(({ id }) => id).join('-')}`, holders };
}

/** One server of each failure domain in turn, by node id. */
function preferredHolders(config: Layout): readonly NatsNode[] {
  const ranked = byDomain(natsNodes(config)).flatMap((nodes) => nodes.map((node, rank) => ({ node, rank })));
  ranked.sort((a, b) => a.rank - b.rank || a.node.id - b.node.id);
  return ranked.slice(0, streamReplicas(config)).map(({ node }) => node);
}

/** A node without a domain is a domain of its own. */
function byDomain(nodes: readonly NatsNode[]): readonly (readonly NatsNode[])[] {
  const domains = groupBy(nodes, (node) => node.storage?.domain ?? node.id);
  return [...domains.values()];
}

export function mostInOneDomain(nodes: readonly NatsNode[]): number {
  return Math.max(0, ...byDomain(nodes).map(({ length }) => length));
}

function failuresTolerated(replicas: number): number {
  return Math.floor((replicas - 1) / 2);
}

/**
 * Warnings for a layout whose metadata tolerates less than its shards, or has other replicas than it asks
 * for.
 */
export function replicaNotices(config: Layout): readonly string[] {
  const replicas = streamReplicas(config);
  const asked = config.nats.replicas ?? replicas;
  const notices = [noticeOfParity(config), noticeOfDomains(config)].filter((notice) => notice !== undefined);
  if (asked === replicas) return notices;
  const rule = `embedded servers keep at least ${REPLICAS_MIN} replicas and at most one each`;
  return [`[nats] replicas = ${asked}, but the metadata has ${replicas}: ${rule}`, ...notices];
}

function noticeOfParity(config: Layout): string | undefined {
  const parityShards = highestParity(config);
  const replicas = streamReplicas(config);
  const tolerated = failuresTolerated(replicas);
  if (tolerated >= parityShards) return undefined;
  const needed = Math.min(REPLICAS_MAX, 2 * parityShards + 1);
  const remedy =
    replicas === REPLICAS_MAX
      ? `JetStream allows no more than ${REPLICAS_MAX} replicas`
      : `${needed} NATS servers with ${counted(needed, 'replica')} would tolerate ${failuresTolerated(needed)}`;
  return `objects tolerate the loss of ${parityShards} of their shards, but the metadata tolerates only ${tolerated} of its ${replicas} NATS servers failing: ${remedy}`;
}

/** JetStream needs a majority of all servers as well as a majority of the replicas. */
function noticeOfDomains(config: Layout): string | undefined {
  for (const group of [preferredHolders(config), natsNodes(config)]) {
    const lossMax = Math.max(1, failuresTolerated(group.length));
    const crowded = byDomain(group).find(({ length }) => length > lossMax);
    if (crowded === undefined) continue;
    const nodes = crowded.map(({ id }) => id).join(', ');
    return `the metadata does not tolerate the loss of the failure domain of nodes ${nodes}: spread the [[db]] entries evenly over three domains or more`;
  }
  return undefined;
}
