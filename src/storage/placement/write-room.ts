// Tells writers where there is room, from what the nodes last reported.
//
// The ring alone fills small nodes before large ones, whose remaining room then has no place for its parity.
// The first copy of a full-copy blob ignores the weights of the ring, so a node with busy clients would fill
// up before the others. A storage class that overflows must know that it is full before it reads a body. The
// nodes are asked in the background, and only while blobs are written for which there is a choice, or
// after a node has been full. Only a narrowed write waits for them.

import { sumOf } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';
import type { Config } from '../../contracts/config/config.ts';
import { PoolSpace, reserveAt, type Reports } from './pool-space.ts';
import type { NewBlob, PlacementRing, Pool } from './pool.ts';
import {
  bytesOf,
  ProtectedSpace,
  takesBlob,
  type FileSystemSpace,
  type NodeSpace,
} from './protected-space.ts';
import { activeDisksOf } from './reported-space.ts';
import type { WantedLayout } from './wanted-layout.ts';

const REFRESH_INTERVAL_MS = 30_000;
/** The interval while a class that overflows is nearly full. */
const NEAR_FULL_INTERVAL_MS = 2_000;
/** The interval once the cluster may have written this fraction of its room since the last reports. */
const FILLING_INTERVAL_MS = 200;
const FILLING_FRACTION = 1 / 16;
/** Every node may be asking, so intervals grow with the cluster. Each answers at most 20 times a second. */
const INTERVAL_MS_PER_NODE = 50;
/** The age of the reports that permit a narrowed write. The near-full watermark leaves room for that time. */
const NARROWING_AGE_MS_MAX = 1_000;
/** A disk with room for fewer shards than this may have filled since its last report. */
const FEW_SHARDS = 32;
/** A refusal overrides the reports of its node for at least this long. */
const REFUSAL_MS = 5_000;
/** What a silent node has last said counts for this long. Afterwards deletions may have made room on it. */
const SILENCE_MS_MAX = 600_000;

export interface ShardOnNode {
  readonly node: NodeId;
  readonly shardBytes: number;
  /** The further shards of the same blob that the node takes. */
  readonly otherShards: number;
}

interface Refusal extends ShardOnNode {
  readonly kind: Pool['kind'];
  readonly atMs: number;
}

interface WriteRoomParts {
  readonly ring: PlacementRing;
  readonly config: Pick<Config, 'watermark'>;
  readonly statuses: { ofAll(nodes: readonly NodeId[], ageMsMax: number): Promise<Reports> };
  readonly clock: Clock;
  readonly logger: Logger;
}

/** It answers from the last reports. A node without a report is assumed to have room. */
export class WriteRoom {
  readonly #parts: WriteRoomParts;
  #reports: Reports = new Map();
  /** The last answers to `hasPlenty`. Unlike `#reports`, they do not wait for the nodes that are away. */
  readonly #reportsOfTakers = new Map<NodeId, ReturnType<Reports['get']>>();
  #roomsOfDisks: readonly number[] = [];
  readonly #reportedMs = new Map<NodeId, number>();
  /** When a node last stored a shard for which it had seemed too full, by node and kind of disk. */
  readonly #storedMs = new Map<string, number>();
  /** Computed from the reports when it is first needed. */
  readonly #crowded = new Map<Pool, ReadonlySet<NodeId>>();
  /** When the nodes last refused a write of each class. */
  readonly #refusedMs = new Map<string, number>();
  /** By pool and number of shards. */
  readonly #spaces = new Map<Pool, ProtectedSpace[]>();
  /** The shortest refused shard, by node, kind of disk and number of other shards. */
  readonly #refusals = new Map<string, Refusal>();
  /** The length of one shard of each blob that was placed since the nodes were last asked. */
  #placedBytes = 0;
  #refreshedMs = -Infinity;
  #refreshing: Promise<void> | undefined;

  constructor(parts: WriteRoomParts) {
    this.#parts = parts;
  }

  /** How a new blob of `width` shards has to deviate from the ring. Undefined if there is no choice. */
  steering(pool: Pool, width: number, shardBytes: number): NewBlob['steer'] {
    const nodes = pool.members.size;
    const hasChoice = nodes !== width;
    // Without a choice, the reports only have to keep `wasFull` current.
    if (nodes === 1 || (!hasChoice && !this.#knowsAnyNode)) return undefined;
    const space = this.#spaceOf(pool, width);
    this.#placedBytes += shardBytes;
    // Every node may be writing as much as this one.
    const isFilling = this.#placedBytes * nodes > FILLING_FRACTION * space.depthBytes;
    const urgentMs =
      !hasChoice || space.depthBytes < shardBytes ? NEAR_FULL_INTERVAL_MS : FILLING_INTERVAL_MS;
    this.#refreshAfter(isFilling ? urgentMs : REFRESH_INTERVAL_MS);
    return hasChoice ? (order) => space.steer(order, shardBytes) : undefined;
  }

  /**
   * Waits briefly for new reports if a disk was about to fill. A streamed shard cannot be sent twice, so each
   * node would otherwise learn of a full disk by failing a request.
   */
  async whenCurrent(pool: Pool, width: number, shardBytes: number): Promise<void> {
    if (pool.members.size === 1 || pool.members.size === width) return;
    const isFilling = this.#roomsOfDisks.some(
      (bytes) => bytes >= shardBytes && bytes < FEW_SHARDS * shardBytes,
    );
    if (!isFilling) return;
    const { clock } = this.#parts;
    this.#refreshAfter(FILLING_INTERVAL_MS);
    const leftMs = this.#refreshedMs + FILLING_INTERVAL_MS - clock.monotonicMs();
    if (this.#refreshing !== undefined && leftMs > 0) await settledWithin(clock, leftMs, this.#refreshing);
  }

  /**
   * Resolves when no node relies on its present reports any more, so that a retry through any of them can
   * succeed.
   */
  whenOutdated(): Promise<void> {
    return this.#parts.clock.sleep(2 * FILLING_INTERVAL_MS);
  }

  /** Whether a blob fits with all its shards, as far as the reports and the recent refusals show. */
  fits(pool: Pool, width: number, shardBytes: number): boolean {
    return takesBlob(this.#roomsOf(pool, width), width, shardBytes);
  }

  /** Whether no node would be nearly full with these shards. It waits briefly for their reports. */
  async hasPlenty(pool: Pool, shards: readonly ShardOnNode[]): Promise<boolean> {
    const { statuses, config, clock, logger } = this.#parts;
    const nodes = [...new Set(shards.map(({ node }) => node))];
    const asking = statuses.ofAll(nodes, NARROWING_AGE_MS_MAX).then((answers) => {
      for (const [node, status] of answers) if (status !== undefined) this.#reportsOfTakers.set(node, status);
    });
    supervise(asking, logger, 'asking the nodes for their free space');
    await settledWithin(clock, FILLING_INTERVAL_MS, asking);
    const space = new PoolSpace(pool, this.#reportsOfTakers);
    const reserve = reserveAt('nearFull', config.watermark);
    return shards.every(
      (shard) =>
        !this.wasFull(pool, shard) &&
        space.keepsReserve(shard.node, shard.otherShards + 1, shard.shardBytes, reserve),
    );
  }

  /** A node had no room for this shard. */
  noteRefusal(pool: Pool, shard: ShardOnNode): void {
    const name = `${shard.node} ${pool.kind} ${shard.otherShards}`;
    const shortest = this.#refusals.get(name)?.shardBytes ?? Infinity;
    if (shard.shardBytes > shortest) return;
    this.#refusals.set(name, { kind: pool.kind, atMs: this.#parts.clock.monotonicMs(), ...shard });
    if (shard.shardBytes < shortest) this.#spaces.delete(pool);
  }

  noteStored(pool: Pool, shard: ShardOnNode): void {
    if (this.wasFull(pool, shard))
      this.#storedMs.set(`${shard.node} ${pool.kind}`, this.#parts.clock.monotonicMs());
  }

  /** Whether a node had no room for this shard when it last answered. A failed disk is not a full one. */
  wasFull(pool: Pool, { node, shardBytes, otherShards }: ShardOnNode): boolean {
    // The only node of a pool is not asked for reports, so its refusals do not expire.
    if (pool.members.size === 1 || !this.#knowsAnyNode) return false;
    const storedMs = this.#storedMs.get(`${node} ${pool.kind}`) ?? -Infinity;
    const isCurrent = (atMs = -Infinity): boolean => atMs >= storedMs && this.#isRecent(atMs);
    const applies = (one: Refusal): boolean =>
      isCurrent(one.atMs) && one.shardBytes <= shardBytes && one.otherShards <= otherShards;
    if (this.#refusalsOf(pool, node).some(applies)) return true;
    if (!isCurrent(this.#reportedMs.get(node))) return false;
    const disks = activeDisksOf(this.#reports.get(node), pool.kind) ?? [];
    const withRoom = disks.filter(({ room_bytes: bytes = Infinity }) => bytes >= shardBytes);
    return withRoom.length < Math.min(disks.length, otherShards + 1);
  }

  /** Whether a node may take more full copies than the ring gives it. */
  hasRoom(node: NodeId, pool: Pool): boolean {
    this.#refreshAfter(REFRESH_INTERVAL_MS);
    const reserve = reserveAt('full', this.#parts.config.watermark);
    const crowded = this.#crowded.get(pool) ?? new PoolSpace(pool, this.#reports).crowdedNodes(reserve);
    this.#crowded.set(pool, crowded);
    return !crowded.has(node);
  }

  /** Whether every shard of a new blob would find a disk. */
  classHasRoom(layout: WantedLayout): boolean {
    const { ring, config, clock } = this.#parts;
    const space = new PoolSpace(ring.poolOf(layout), this.#reports);
    const hasPlenty = space.takesBlob(layout, reserveAt('nearFull', config.watermark));
    this.#refreshAfter(hasPlenty ? REFRESH_INTERVAL_MS : NEAR_FULL_INTERVAL_MS);
    const refusedMs = this.#refusedMs.get(layout.name) ?? -Infinity;
    if (clock.monotonicMs() - refusedMs < REFRESH_INTERVAL_MS) return false;
    return hasPlenty || space.takesBlob(layout, reserveAt('full', config.watermark));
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
      let { fileSystems } = node;
      if (!known.includes(node))
        fileSystems = fileSystems.map(({ disks, bytes }) => ({ disks, bytes: Math.min(bytes, average) }));
      for (const refusal of this.#refusalsOf(pool, node.id)) fileSystems = limitedBy(refusal, fileSystems);
      return { ...node, fileSystems };
    });
  }

  #refusalsOf({ kind }: Pool, node: NodeId): readonly Refusal[] {
    return [...this.#refusals.values()].filter((one) => one.node === node && one.kind === kind);
  }

  get #knowsAnyNode(): boolean {
    return this.#refusals.size + this.#reports.size > 0;
  }

  #isRecent(atMs: number): boolean {
    return this.#parts.clock.monotonicMs() - atMs < SILENCE_MS_MAX;
  }

  #refreshAfter(intervalMs: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const pauseMs = Math.max(intervalMs, INTERVAL_MS_PER_NODE * this.#reports.size);
    if (this.#refreshing !== undefined || nowMs - this.#refreshedMs < pauseMs) return;
    this.#refreshedMs = nowMs;
    this.#placedBytes = 0;
    this.#refreshing = this.#refresh().finally(() => (this.#refreshing = undefined));
    supervise(this.#refreshing, this.#parts.logger, 'asking the nodes for their free space');
  }

  async #refresh(): Promise<void> {
    const { ring, statuses } = this.#parts;
    const { active } = ring.poolOf();
    const answers = await statuses.ofAll(
      active.map(({ id }) => id),
      FILLING_INTERVAL_MS,
    );
    const reports = new Map(answers);
    for (const [node, atMs] of this.#reportedMs) if (!this.#isRecent(atMs)) this.#reportedMs.delete(node);
    for (const [node, status] of answers) {
      if (status !== undefined) this.#reportedMs.set(node, this.#refreshedMs);
      else if (this.#reportedMs.has(node)) reports.set(node, this.#reports.get(node));
    }
    this.#reports = reports;
    const disks = [...answers.values()].flatMap((status) => activeDisksOf(status, undefined) ?? []);
    this.#roomsOfDisks = disks.flatMap(({ room_bytes: bytes }) => bytes ?? []);
    for (const [name, { node, atMs }] of this.#refusals) {
      const lifetimeMs = answers.get(node) === undefined ? SILENCE_MS_MAX : REFUSAL_MS;
      if (this.#refreshedMs - atMs >= lifetimeMs) this.#refusals.delete(name);
    }
    this.#crowded.clear();
    this.#spaces.clear();
  }
}

/** A refusal says nothing about the file systems that took the other shards: those with the most room. */
function limitedBy(
  { shardBytes, otherShards }: ShardOnNode,
  fileSystems: readonly FileSystemSpace[],
): readonly FileSystemSpace[] {
  const [rounds, rest] = [Math.floor(otherShards / fileSystems.length), otherShards % fileSystems.length];
  return fileSystems
    .toSorted((a, b) => b.bytes - a.bytes)
    .map(({ disks, bytes }, at) => ({
      disks,
      bytes: at < rest || disks <= rounds ? bytes : Math.min(bytes, (rounds + 1) * shardBytes - 1),
    }));
}
