// Records how well the weakest stored blobs are protected, while a repair sweep walks over all of them.

import type { BlobRecord } from '../contracts/records.ts';
import { shardBytes } from '../objects/layout.ts';
import { shapeOf } from '../objects/read/read-plan.ts';
import type { MoveRing, ShardMove } from '../objects/repair/shard-moves.ts';

export interface Protection {
  /** The fewest parity shards of any blob, less its unplaced shards; undefined if nothing is stored. */
  readonly lowestParity: number | undefined;
  /** Shards of removed nodes that no node can take, because each holds another shard of the blob. */
  readonly unplaced: number;
  /** Failure domains that hold more shards of some blob than it has parity shards. */
  readonly criticalDomains: readonly string[];
}

export class ProtectionCensus {
  #lowestParity: number | undefined;
  #unplaced = 0;
  readonly #criticalDomains = new Set<string>();

  get result(): Protection {
    const criticalDomains = [...this.#criticalDomains].sort();
    return { lowestParity: this.#lowestParity, unplaced: this.#unplaced, criticalDomains };
  }

  /** `moves` are those of this blob under `ring`, towards any node. */
  add(blob: BlobRecord, ring: MoveRing, moves: readonly ShardMove[]): void {
    if (blob.size === 0) return;
    // Small blobs leave some data shards empty, and losing one of those costs nothing.
    const hasBytes = (index: number): boolean => shardBytes(shapeOf(blob), index) > 0;
    const unplaced = blob.nodes.filter(
      (node, index) =>
        !ring.members.has(node) && hasBytes(index) && !moves.some((move) => move.index === index),
    ).length;
    this.#unplaced += unplaced;
    this.#lowestParity = Math.min(this.#lowestParity ?? Infinity, Math.max(0, blob.m - unplaced));
    const domains = blob.nodes.flatMap((node, index) => {
      const domain = ring.members.get(node)?.domain;
      return domain !== undefined && hasBytes(index) ? [domain] : [];
    });
    for (const domain of domains)
      if (domains.filter((other) => other === domain).length > blob.m) this.#criticalDomains.add(domain);
  }
}
