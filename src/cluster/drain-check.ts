// Refuses a drain that could never finish. It plans the moves of every stored blob that has a shard on a
// draining node, as the nodes would, and compares them with the free space that the nodes report.
//
// A node that does not report its space does not cause a refusal: draining is often urgent when nodes fail.

import { invalidRequest } from '../contracts/s3-errors.ts';
import type { BlobRecord, RingRecord } from '../contracts/records.ts';
import type { DiskKind } from '../base/core/disk-kind.ts';
import type { NodeId } from '../base/core/ids.ts';
import { shardBytes } from '../objects/layout.ts';
import { movesOf, type MoveRing } from '../objects/repair/shard-moves.ts';
import { reportOfKind } from '../storage/shards/class-room.ts';
import type { StatusCache } from './health/status-cache.ts';
import { moveRingOf } from './cluster-ring.ts';

const MIB = 1024 * 1024;

export class DrainCheck {
  readonly #id: NodeId;
  readonly #ring: MoveRing;
  /** By node and kind of disk. The entry without a kind counts all shards. */
  readonly #incomingBytes = new Map<NodeId, Map<DiskKind | undefined, number>>();
  #stranded = 0;
  #widest: BlobRecord | undefined;

  /** In `ring`, node `id` is draining already. */
  constructor(id: NodeId, ring: RingRecord) {
    this.#id = id;
    this.#ring = moveRingOf(ring);
  }

  add(blob: BlobRecord): void {
    const isLeaving = (node: NodeId): boolean => this.#ring.members.get(node)?.state !== 'active';
    if (!blob.nodes.some(isLeaving)) return;
    const moves = movesOf(blob, this.#ring).filter(({ from }) => isLeaving(from));
    const shape = { sizeBytes: blob.size, k: blob.k, m: blob.m, cellBytes: blob.cell };
    for (const { index, to } of moves) this.#addIncoming(to, blob.diskKind, shardBytes(shape, index));
    if (!blob.nodes.includes(this.#id) || moves.length === blob.nodes.filter(isLeaving).length) return;
    this.#stranded += 1;
    if (blob.nodes.length > (this.#widest?.nodes.length ?? 0)) this.#widest = blob;
  }

  #addIncoming(node: NodeId, diskKind: DiskKind | undefined, bytes: number): void {
    const byKind = this.#incomingBytes.get(node) ?? new Map<DiskKind | undefined, number>();
    for (const kind of new Set([diskKind, undefined])) byKind.set(kind, (byKind.get(kind) ?? 0) + bytes);
    this.#incomingBytes.set(node, byKind);
  }

  /** Why the node cannot become empty, with the remedy; undefined if every shard has a place to go. */
  get obstacle(): string | undefined {
    if (this.#widest === undefined) return undefined;
    const { k, m, diskKind } = this.#widest;
    const commands =
      diskKind === undefined ? '"predastore rs set"' : '"predastore class set" and "class apply"';
    return (
      `no other node is free to take the shards of ${this.#stranded} stored objects or parts, because their erasure code ${k}+${m} needs ${k + m} nodes or disks${ofKind(diskKind)}. ` +
      `Add a node, or re-encode them with ${commands}`
    );
  }

  /** `fullFraction` is the part of a disk that a node keeps free. */
  async requireFeasible(statuses: StatusCache, fullFraction: number): Promise<void> {
    const { obstacle } = this;
    if (obstacle !== undefined) throw invalidRequest(`node ${this.#id} cannot be drained: ${obstacle}`);
    await Promise.all(
      [...this.#incomingBytes].map(async ([node, byKind]) => {
        const status = await statuses.of(node);
        const roomOfNode = (status?.free_bytes ?? Infinity) - fullFraction * (status?.capacity_bytes ?? 0);
        for (const [kind, bytes] of byKind) {
          const roomBytes = reportOfKind(status, kind)?.room_bytes ?? Math.max(0, roomOfNode);
          if (bytes <= roomBytes) continue;
          throw invalidRequest(
            `node ${this.#id} cannot be drained: node ${node} would receive ${Math.ceil(bytes / MIB)} MiB, but has room for ${Math.floor(roomBytes / MIB)} MiB. Add a disk${ofKind(kind)} or a node, or delete data`,
          );
        }
      }),
    );
  }
}

function ofKind(diskKind: DiskKind | undefined): string {
  return diskKind === undefined ? '' : ` of the kind ${diskKind}`;
}
