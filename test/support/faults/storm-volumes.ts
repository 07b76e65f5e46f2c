// A volume on each node of a storm. A failed call is a fault whenever the cluster could have served it.

import type { FaultCluster } from './fault-cluster.ts';
import type { Episode, FaultName } from './nemesis.ts';
import { Volume, type FailedCall } from './volume.ts';

const CHUNK_BYTES = 256 * 1024;
/** Viperblock's limit for an answer. */
const SILENCE_MS = 60_000;
/** A node takes up to this long to use a peer again that has returned. */
const AFTERMATH_MS = 5_000;

/** These leave the node of the episode running, and let it reach a majority. */
const SERVED_ON_ITS_NODE: readonly FaultName[] = [
  'kill-nats',
  'pause-nats',
  'step-down',
  'crowd-stream',
  'difficult-clients',
];
/** These may leave any node without a majority of the metadata, or without enough shards. */
const SERVED_NOWHERE: readonly FaultName[] = [
  'kill-everything',
  'rolling-restart',
  'cut-leader-link-by-link',
];
/** These take no node from the others. */
const HARMLESS: readonly FaultName[] = ['step-down', 'crowd-stream', 'difficult-clients'];

interface Period extends Episode {
  readonly beganMs: number;
  endedMs: number;
}

export class StormVolumes {
  readonly #volumes: ReadonlyMap<number, Volume>;
  readonly #periods: Period[] = [];
  /** Without a spare node, no other disk can take the shard of a full one, so writes get 507. */
  readonly #hasSpareNode: boolean;

  constructor(cluster: FaultCluster, shardCount: number) {
    this.#hasSpareNode = cluster.nodes.length > shardCount;
    const volumeOn = (node: number) =>
      new Volume([cluster.wire(node, SILENCE_MS)], `volume-${node}`, CHUNK_BYTES);
    this.#volumes = new Map(cluster.nodes.map((node) => [node, volumeOn(node)]));
  }

  async prepare(): Promise<void> {
    for (const volume of this.#volumes.values()) await volume.prepare();
  }

  start(): void {
    for (const volume of this.#volumes.values()) volume.start();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#volumes.values()].map((volume) => volume.stop()));
  }

  async during(episode: Episode, run: () => Promise<void>): Promise<void> {
    const period = { ...episode, beganMs: performance.now(), endedMs: Infinity };
    this.#periods.push(period);
    await run();
    period.endedMs = performance.now() - episode.calmMs + AFTERMATH_MS;
  }

  verdict(): string[] {
    return [...this.#volumes].flatMap(([node, { failures }]) =>
      failures.flatMap((failure) => {
        const met = this.#periodsOf(failure);
        const metFullDisk = met.some(({ fault }) => fault === 'full-disk');
        if (failure.lackedRoom && metFullDisk && !this.#hasSpareNode) return [];
        const faults = met.map((period) => `${period.fault} ${period.node}`).join(', ');
        return couldBeServed(node, met)
          ? `the volume on node ${node} during [${faults}]: ${failure.reason}`
          : [];
      }),
    );
  }

  #periodsOf({ beganMs, endedMs }: FailedCall): Period[] {
    return this.#periods.filter((period) => period.beganMs <= endedMs && beganMs <= period.endedMs);
  }
}

function couldBeServed(node: number, episodes: readonly Episode[]): boolean {
  const takesOwnNode = ({ fault, node: hit, other }: Episode): boolean =>
    SERVED_NOWHERE.includes(fault) ||
    (hit === node && !SERVED_ON_ITS_NODE.includes(fault)) ||
    (other === node && fault === 'cut-one-link');
  const taken = new Set(episodes.filter(({ fault }) => !HARMLESS.includes(fault)).map((one) => one.node));
  return !episodes.some(takesOwnNode) && taken.size <= 1;
}
