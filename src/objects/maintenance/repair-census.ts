// Records how well the weakest stored blobs are protected, while a repair sweep walks over all of them.

import type { BlobRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { shardBytes } from '../stripes.ts';
import { shapeOf } from '../read/read-plan.ts';
import { isSpreading, type ShardMove } from '../../storage/placement/shard-moves.ts';
import { nodeFailuresTolerated } from '../../storage/placement/spread.ts';
import { layoutOf, isSameLayout, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';

/** The weakest of the blobs that have one layout. */
export interface StoredProtection {
  readonly layout: BlobLayout;
  lowestParity: number;
  /** The fewest node failures that any of them tolerates. */
  nodeFailures: number;
}

export interface Protection {
  /** The fewest parity shards of any blob, less its unplaced shards; undefined if nothing is stored. */
  readonly lowestParity: number | undefined;
  readonly groups: readonly Readonly<StoredProtection>[];
  /** Shards that await a move to any node. */
  readonly toMove: number;
  /** Those of them that are on a removed node, or in a crowded failure domain or disk. */
  readonly toRestore: number;
  /** Shards of removed nodes that no node can take, because each holds another shard of the blob. */
  readonly unplaced: number;
  /** Failure domains that hold more shards of some blob than it has parity shards. */
  readonly criticalDomains: readonly string[];
}

export class ProtectionCensus {
  readonly #groups: StoredProtection[] = [];
  #toMove = 0;
  #toRestore = 0;
  #unplaced = 0;
  readonly #criticalDomains = new Set<string>();

  get result(): Protection {
    const criticalDomains = [...this.#criticalDomains].sort();
    const groups = this.#groups.map((group) => ({ ...group }));
    return {
      lowestParity: groups.length === 0 ? undefined : Math.min(...groups.map((group) => group.lowestParity)),
      groups,
      toMove: this.#toMove,
      toRestore: this.#toRestore,
      unplaced: this.#unplaced,
      criticalDomains,
    };
  }

  /** `moves` are those of this blob under `ring`, towards any node. */
  add(blob: BlobRecord, ring: PlacementRing, moves: readonly ShardMove[]): void {
    if (blob.size === 0) return;
    // Small blobs leave some data shards empty, and losing one of those costs nothing.
    const hasBytes = (index: number): boolean => shardBytes(shapeOf(blob), index) > 0;
    const unplaced = blob.nodes.filter(
      (node, index) =>
        !ring.members.has(node) && hasBytes(index) && !moves.some((move) => move.index === index),
    ).length;
    this.#unplaced += unplaced;
    this.#toMove += moves.length;
    this.#toRestore += moves.filter((move) =>
      ring.members.has(move.from) ? isSpreading(blob, move, ring) : hasBytes(move.index),
    ).length;
    const parity = Math.max(0, blob.m - unplaced);
    const group = this.#groupOf(blob);
    group.lowestParity = Math.min(group.lowestParity, parity);
    // A shard of a removed node counts where it is being rebuilt, because the verdict waits for that anyway.
    // The other moves may put two shards on one node before the next sweep, so their result counts too.
    const holdersIf = (stays: (node: NodeId) => boolean): readonly NodeId[] =>
      blob.nodes.flatMap((node, index) => {
        if (!hasBytes(index)) return [];
        const target = stays(node) ? node : moves.find((move) => move.index === index)?.to;
        return target ?? (ring.members.has(node) ? node : []);
      });
    const now = holdersIf((node) => ring.members.has(node));
    const afterwards = moves.length === 0 ? [] : [holdersIf(() => false)];
    const tolerated = [now, ...afterwards].map((holders) => nodeFailuresTolerated(holders, parity));
    group.nodeFailures = Math.min(group.nodeFailures, ...tolerated);
    const domains = blob.nodes.flatMap((node, index) => {
      const domain = ring.members.get(node)?.domain;
      return domain !== undefined && hasBytes(index) ? [domain] : [];
    });
    for (const domain of domains)
      if (domains.filter((other) => other === domain).length > blob.m) this.#criticalDomains.add(domain);
  }

  #groupOf(blob: BlobRecord): StoredProtection {
    for (const group of this.#groups) if (isSameLayout(group.layout, blob)) return group;
    const added = { layout: layoutOf(blob), lowestParity: blob.m, nodeFailures: blob.m };
    this.#groups.push(added);
    return added;
  }
}
