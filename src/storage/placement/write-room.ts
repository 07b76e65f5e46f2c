// Tells writers where there is room, from what the nodes last reported.
//
// The ring alone fills small nodes before large ones, whose remaining room then has no place for its parity.
// The first copy of a full-copy blob ignores the weights of the ring, so a node with busy clients would fill
// up before the others. A storage class that overflows must know that it is full before it reads a body. The
// nodes are asked in the background, and only while blobs are written for which there is a choice.

import { sumOf } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';
import type { Config } from '../../contracts/config/config.ts';
import { PoolSpace, type Reports } from './pool-space.ts';
import type { NewBlob, PlacementRing, Pool } from './pool.ts';
import { bytesOf, ProtectedSpace, takesBlob, type NodeSpace } from './protected-space.ts';
import type { WantedLayout } from './wanted-layout.ts';

const REFRESH_INTERVAL_MS = 30_000;
/** The interval while a class that overflows is nearly full. */
const NEAR_FULL_INTERVAL_MS = 2_000;
/** The interval once the cluster may have written this fraction of its room since the last reports. */
const FILLING_INTERVAL_MS = 200;
const FILLING_FRACTION = 1 / 16;
/** A refusal overrides the reports of its node for at least this long. */
const REFUSAL_MS = 5_000;

interface Refusal {
  readonly shardBytes: number;
  readonly atMs: number;
}

interface WriteRoomParts {
  readonly ring: PlacementRing;
  readonly config: Pick<Config, 'watermark'>;
  readonly statuses: { ofAll(nodes: readonly NodeId[], ageMsMax: number): Promise<Reports> };
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

/** It answers from the last reports, without waiting. A node without a report is assumed to have room. */
export class WriteRoom {
  readonly #parts: WriteRoomParts;
  #reports: Reports = new Map();
  /** Computed from the reports when it is first needed. */
  readonly #crowded = new Map<Pool, ReadonlySet<NodeId>>();
  /** When the nodes last refused a write of each class. */
  readonly #refusedMs = new Map<string, number>();
  /** By pool and number of shards. */
  readonly #spaces = new Map<Pool, ProtectedSpace[]>();
  /** By node and kind of disk. */
  readonly #refusals = new Map<string, Refusal>();
  /** The length of one shard of each blob that was placed since the nodes were last asked. */
  #placedBytes = 0;
  #refreshedMs = -Infinity;
  #isRunning = false;

  constructor(parts: WriteRoomParts) {
    this.#parts = parts;
  }

  /** How a new blob of `width` shards has to deviate from the ring. Undefined if there is no choice. */
  steering(pool: Pool, width: number, shardBytes: number): NewBlob['steer'] {
    const nodes = pool.members.size;
    if (nodes === 1 || nodes === width) return undefined;
    const space = this.#spaceOf(pool, width);
    this.#placedBytes += shardBytes;
    // Every node may be writing as much as this one.
    const isFilling = this.#placedBytes * nodes > FILLING_FRACTION * space.depthBytes;
    const urgentMs = space.depthBytes < shardBytes ? NEAR_FULL_INTERVAL_MS : FILLING_INTERVAL_MS;
    this.#refreshAfter(isFilling ? urgentMs : REFRESH_INTERVAL_MS);
    return (order) => space.steer(order, shardBytes);
  }

  /** Whether a blob fits with all its shards, as far as the reports and the recent refusals show. */
  fits(pool: Pool, width: number, shardBytes: number): boolean {
    return takesBlob(this.#roomsOf(pool, width), width, shardBytes);
  }

  /** A node had no room for a shard of this length. */
  noteRefusal(pool: Pool, node: NodeId, shardBytes: number): void {
    this.#refusals.set(`${node} ${pool.kind}`, { shardBytes, atMs: this.#parts.clock.monotonicMs() });
    this.#spaces.delete(pool);
  }

  /** Whether a node may take more full copies than the ring gives it. */
  hasRoom(node: NodeId, pool: Pool): boolean {
    this.#refreshAfter(REFRESH_INTERVAL_MS);
    const { fullFraction } = this.#parts.config.watermark;
    const crowded = this.#crowded.get(pool) ?? new PoolSpace(pool, this.#reports).crowdedNodes(fullFraction);
    this.#crowded.set(pool, crowded);
    return !crowded.has(node);
  }

  /** Whether every shard of a new blob would find a disk. */
  classHasRoom(layout: WantedLayout): boolean {
    const { ring, config, clock } = this.#parts;
    const space = new PoolSpace(ring.poolOf(layout), this.#reports);
    const hasPlenty = space.takesBlob(layout, config.watermark.nearFullFraction);
    this.#refreshAfter(hasPlenty ? REFRESH_INTERVAL_MS : NEAR_FULL_INTERVAL_MS);
    const refusedMs = this.#refusedMs.get(layout.name) ?? -Infinity;
    if (clock.monotonicMs() - refusedMs < REFRESH_INTERVAL_MS) return false;
    return hasPlenty || space.takesBlob(layout, config.watermark.fullFraction);
  }

  /** The nodes have refused a blob of this class, so it counts as full for a while. */
  noteFull({ name }: WantedLayout): void {
    this.#refusedMs.set(name, this.#parts.clock.monotonicMs());
  }

  #spaceOf(pool: Pool, width: number): ProtectedSpace {
    const spaces = this.#spaces.get(pool) ?? [];
    this.#spaces.set(pool, spaces);
    return (spaces[width] ??= new ProtectedSpace(this.#roomsOf(pool, width), width));
  }

  /** A node without a report counts as an average one, so that it is neither preferred nor avoided. */
  #roomsOf(pool: Pool, width: number): readonly NodeSpace[] {
    const nodes = new PoolSpace(pool, this.#reports).spaces('room', width);
    const known = nodes.filter((node) => bytesOf(node) < Infinity);
    const average = known.length === 0 ? Infinity : sumOf(known, bytesOf) / known.length;
    return nodes.map((node) => {
      const refused = this.#refusals.get(`${node.id} ${pool.kind}`)?.shardBytes ?? Infinity;
      const limit = Math.min(refused - 1, known.includes(node) ? Infinity : average);
      const fileSystems = node.fileSystems.map(({ disks, bytes }) => ({
        disks,
        bytes: Math.min(bytes, limit),
      }));
      return { ...node, fileSystems };
    });
  }

  #refreshAfter(intervalMs: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#isRunning || nowMs - this.#refreshedMs < intervalMs) return;
    this.#refreshedMs = nowMs;
    this.#placedBytes = 0;
    this.#isRunning = true;
    const refresh = this.#refresh().finally(() => (this.#isRunning = false));
    supervise(refresh, this.#parts.logger, 'asking the nodes for their free space');
  }

  async #refresh(): Promise<void> {
    const { ring, statuses } = this.#parts;
    const { active } = ring.poolOf();
    this.#reports = await statuses.ofAll(
      active.map(({ id }) => id),
      FILLING_INTERVAL_MS,
    );
    for (const [name, { atMs }] of this.#refusals)
      if (this.#refreshedMs - atMs >= REFUSAL_MS) this.#refusals.delete(name);
    this.#crowded.clear();
    this.#spaces.clear();
  }
}
