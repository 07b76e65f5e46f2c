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
    let unplaced = 0;
    let shardsByDomain: Map<string, number> | undefined;
    for (const [index, node] of blob.nodes.entries()) {
      const member = ring.members.get(node);
      const domain = member?.domain;
      const isIrrelevant = member !== undefined && domain === undefined;
      // Small blobs leave some data shards empty, and losing one of those costs nothing.
      if (isIrrelevant || shardBytes(shapeOf(blob), index) === 0) continue;
      if (domain === undefined) {
        if (!moves.some((move) => move.index === index)) unplaced += 1;
        continue;
      }
      shardsByDomain ??= new Map();
      const shards = (shardsByDomain.get(domain) ?? 0) + 1;
      shardsByDomain.set(domain, shards);
      if (shards > blob.m) this.#criticalDomains.add(domain);
    }
    this.#unplaced += unplaced;
    this.#lowestParity = Math.min(this.#lowestParity ?? Infinity, Math.max(0, blob.m - unplaced));
  }
}
