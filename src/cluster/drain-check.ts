// Refuses a drain that could never finish. It plans the moves of every stored blob that has a shard on a
// draining node, as the nodes would, and compares them with the free space that the nodes report.
//
// A node that does not report its space does not cause a refusal: draining is often urgent when nodes fail.

import { MIB } from '../base/core/limits.ts';
import { invalidRequest } from '../contracts/s3-errors.ts';
import type { Watermarks } from '../base/platform/space-account.ts';
import type { BlobRecord, RingRecord } from '../contracts/records.ts';
import type { NodeId } from '../base/core/ids.ts';
import { shardBytes } from '../storage/placement/stripes.ts';
import { movesOf } from '../storage/placement/shard-moves.ts';
import { PoolSpace, reserveAt } from '../storage/placement/pool-space.ts';
import { usesAllDisks, kindPhrase } from '../storage/placement/blob-layout.ts';
import { Pool } from '../storage/placement/pool.ts';
import { counted } from '../base/core/amounts.ts';
import type { StatusCache } from './health/status-cache.ts';

export class DrainCheck {
  readonly #id: NodeId;
  readonly #ring: Pool;
  /** The pool of all disks counts every shard. */
  readonly #incomingBytes = new Map<NodeId, Map<Pool, number>>();
  #stranded = 0;
  #widest: BlobRecord | undefined;

  /** In `ring`, node `id` is draining already. */
  constructor(id: NodeId, ring: RingRecord) {
    this.#id = id;
    this.#ring = new Pool(ring);
  }

  add(blob: BlobRecord): void {
    const isLeaving = (node: NodeId): boolean => !this.#ring.isActive(node);
    if (!blob.nodes.some(isLeaving)) return;
    const moves = movesOf(blob, this.#ring).filter(({ from }) => isLeaving(from));
    const shape = { sizeBytes: blob.size, k: blob.k, m: blob.m, cellBytes: blob.cell };
    for (const { index, to } of moves)
      this.#addIncoming(to, this.#ring.poolOf(blob), shardBytes(shape, index));
    if (!blob.nodes.includes(this.#id) || moves.length === blob.nodes.filter(isLeaving).length) return;
    this.#stranded += 1;
    if (blob.nodes.length > (this.#widest?.nodes.length ?? 0)) this.#widest = blob;
  }

  #addIncoming(node: NodeId, pool: Pool, bytes: number): void {
    const byPool = this.#incomingBytes.get(node) ?? new Map<Pool, number>();
    for (const one of new Set([pool, this.#ring])) byPool.set(one, (byPool.get(one) ?? 0) + bytes);
    this.#incomingBytes.set(node, byPool);
  }

  /** Why the node cannot become empty, with the remedy; undefined if every shard has a place to go. */
  get obstacle(): string | undefined {
    if (this.#widest === undefined) return undefined;
    const { k, m } = this.#widest;
    const commands = usesAllDisks(this.#widest)
      ? '"predastore rs set"'
      : '"predastore class set" and "class apply"';
    return (
      `no other node is free to take the shards of ${counted(this.#stranded, 'stored object or part', 'stored objects or parts')}, because their erasure code ${k}+${m} needs ${counted(k + m, 'node or disk', 'nodes or disks')}${kindPhrase(this.#widest)}. ` +
      `Add a node, or re-encode them with ${commands}`
    );
  }

  async requireFeasible(statuses: StatusCache, watermarks: Watermarks): Promise<void> {
    const { obstacle } = this;
    if (obstacle !== undefined) throw invalidRequest(`node ${this.#id} cannot be drained: ${obstacle}`);
    const reports = await statuses.ofAll(this.#incomingBytes.keys());
    for (const [node, byPool] of this.#incomingBytes)
      for (const [pool, bytes] of byPool) {
        const roomBytes = new PoolSpace(pool, reports).roomBytes(node, reserveAt('full', watermarks));
        if (bytes <= roomBytes) continue;
        const disk = pool.kind === undefined ? 'a disk' : `a disk of the kind ${pool.kind}`;
        throw invalidRequest(
          `node ${this.#id} cannot be drained: node ${node} would receive ${Math.ceil(bytes / MIB)} MiB, but has room for ${Math.floor(roomBytes / MIB)} MiB. Add ${disk} or a node, or delete data`,
        );
      }
  }
}
