// Chooses which shards a read uses, and which range of each.
//
// The planner compares the cost of two plans. `direct` reads only the requested data cells. `rebuild` reads
// the same columns of any K shards and reconstructs the other cells. A local read costs a fraction of a
// remote one and decoding is cheap, so a local parity shard is preferred to a remote data shard when a range
// covers all data shards. Such a read does not count as degraded.

import { sumOf } from '../../base/core/amounts.ts';
import { present } from '../../base/core/assert.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { ByteRange } from '../../base/core/body.ts';
import { RATED_BYTES_MIN, type ReadRate } from '../../storage/shards/client/read-rate.ts';
import type { NodeCondition } from '../../storage/shards/shard-client.ts';
import {
  dataShardRange,
  rebuildShardRange,
  shapeOf,
  shardBytes,
  type BlobShape,
} from '../../storage/placement/stripes.ts';

export interface SourcePlan {
  readonly index: number;
  /** In bytes of the shard; never empty. */
  readonly range: ByteRange;
}

export interface ReadPlan {
  readonly kind: 'direct' | 'rebuild';
  readonly sources: readonly SourcePlan[];
  /** Data shards asked for that cannot be read themselves. */
  readonly degradedShards: number;
  /** What the plan does not read from nodes that are slow or not up. */
  readonly avoided?: readonly SourcePlan[];
}

export interface ShardAvailability {
  readonly local: boolean;
  readonly condition: NodeCondition;
  /** The median response time, if known. */
  readonly medianMs?: number | undefined;
  readonly rate?: ReadRate | undefined;
}

const REMOTE_BYTE_COST = 1;
const LOCAL_BYTE_COST = 0.2;
/** A fixed cost per shard touched, in bytes: what a request costs apart from its bytes. */
const REQUEST_COST_BYTES = 16_384;
/**
 * Latency up to this value is ignored. Each further millisecond costs the bytes that a link transfers in that
 * time.
 */
const LATENCY_FREE_MS = 20;
/**
 * Latency up to this multiple of the fastest other node's is ignored too. Busy nodes differ by chance, and a
 * node that is preferred for a small lead would get all the reads.
 */
const LATENCY_FREE_FACTOR = 2;
const LATENCY_COST_BYTES_PER_MS = 65_536;
/** A node with a low rate still gets a read that would take this many times as long in the others' queues. */
const QUEUE_MARGIN = 2;
/**
 * Suspect nodes are read only if there is no alternative, however slow, and nodes that are down after them.
 */
const DOUBT_COST_BYTES = { up: 0, suspect: 2 ** 40, down: 2 ** 45 };

/**
 * Plans a non-empty range of a blob without the shards in `excluded` (failed already) and those recorded as
 * missing. Undefined when fewer shards are left than rebuilding needs.
 */
export function planRead(
  blob: BlobRecord,
  range: ByteRange,
  excluded: ReadonlySet<number>,
  outlook: (index: number) => ShardAvailability,
): ReadPlan | undefined {
  const readable = (index: number): boolean => !excluded.has(index) && blob.missing?.includes(index) !== true;
  const outlooks = blob.nodes.map((_, index) => outlook(index));
  const freeMs = freeLatencyMs(outlooks);
  let slow: Map<number, SourcePlan> | undefined;
  const cost = (source: SourcePlan): number => {
    const own = present(outlooks[source.index], 'outlook of a shard');
    const bytes = source.range.end - source.range.start;
    const lateMs = (own.medianMs ?? 0) + slowTransferMs(bytes, own.rate, outlooks) - freeMs;
    const doubt = DOUBT_COST_BYTES[own.condition] + Math.max(0, lateMs) * LATENCY_COST_BYTES_PER_MS;
    if (doubt > 0) (slow ??= new Map()).set(source.index, source);
    return doubt + (own.local ? bytes * LOCAL_BYTE_COST : REQUEST_COST_BYTES + bytes * REMOTE_BYTE_COST);
  };
  const plan = cheapestPlan(shapeOf(blob), range, { outlooks, readable, cost });
  if (plan === undefined || slow === undefined) return plan;
  for (const { index } of plan.sources) slow.delete(index);
  return { avoided: [...slow.values()], ...plan };
}

interface Candidates {
  readonly outlooks: readonly ShardAvailability[];
  readonly readable: (index: number) => boolean;
  readonly cost: (source: SourcePlan) => number;
}

function cheapestPlan(
  shape: BlobShape,
  range: ByteRange,
  { outlooks, readable, cost }: Candidates,
): ReadPlan | undefined {
  const needed = neededData(shape, range);
  const unreadable = needed.filter((source) => !readable(source.index)).length;
  const down = needed.filter((source) => outlooks[source.index]?.condition === 'down').length;
  const rebuild = planRebuild(shape, range, readable, cost);
  const degradedShards = Math.max(unreadable, Math.min(down, shape.m));
  if (shape.k === 1) return planCopy(range, rebuild, degradedShards);
  if (unreadable > 0)
    return rebuild === undefined ? undefined : { kind: 'rebuild', sources: rebuild, degradedShards };
  if (rebuild === undefined || sumOf(needed, cost) <= sumOf(rebuild, cost)) {
    return { kind: 'direct', sources: needed, degradedShards: 0 };
  }
  return { kind: 'rebuild', sources: rebuild, degradedShards };
}

/** With one data shard every shard is a copy of the blob, so the cheapest one is read without decoding. */
function planCopy(
  range: ByteRange,
  cheapest: readonly SourcePlan[] | undefined,
  degradedShards: number,
): ReadPlan | undefined {
  const index = cheapest?.[0]?.index;
  if (index === undefined) return undefined;
  return { kind: 'direct', sources: [{ index, range }], degradedShards: index === 0 ? 0 : degradedShards };
}

function neededData(shape: BlobShape, range: ByteRange): SourcePlan[] {
  const needed: SourcePlan[] = [];
  for (let index = 0; index < shape.k; index += 1) {
    const part = dataShardRange(shape, index, range);
    if (part.start < part.end) needed.push({ index, range: part });
  }
  return needed;
}

/** The K cheapest shards; those that hold no byte of the columns are known zeros and come for free. */
function planRebuild(
  shape: BlobShape,
  range: ByteRange,
  readable: (index: number) => boolean,
  cost: (source: SourcePlan) => number,
): SourcePlan[] | undefined {
  const columns = rebuildShardRange(shape, range);
  const candidates: SourcePlan[] = [];
  let free = 0;
  for (let index = 0; index < shape.k + shape.m; index += 1) {
    const end = Math.min(columns.end, shardBytes(shape, index));
    if (end <= columns.start) free += index < shape.k ? 1 : 0;
    else if (readable(index)) candidates.push({ index, range: { start: columns.start, end } });
  }
  const count = shape.k - free;
  if (candidates.length < count) return undefined;
  return candidates.sort((a, b) => cost(a) - cost(b)).slice(0, count);
}

/** The latency that costs nothing, among the nodes of a blob. */
function freeLatencyMs(outlooks: readonly ShardAvailability[]): number {
  let fastestMs = Infinity;
  for (const { local, condition, medianMs } of outlooks) {
    if (!local && condition === 'up' && medianMs !== undefined) fastestMs = Math.min(fastestMs, medianMs);
  }
  return fastestMs === Infinity
    ? LATENCY_FREE_MS
    : Math.max(LATENCY_FREE_MS, LATENCY_FREE_FACTOR * fastestMs);
}

/** The time for the bytes at a rate that is far below that of another node of the blob, and otherwise 0. */
function slowTransferMs(
  bytes: number,
  own: ReadRate | undefined,
  outlooks: readonly ShardAvailability[],
): number {
  // The trial of a shorter read would not renew the rate, so the node would be avoided for ever.
  if (own === undefined || bytes < RATED_BYTES_MIN) return 0;
  for (const { condition, rate } of outlooks) {
    if (condition === 'up' && rate !== undefined && own.isSlowerThan(rate, QUEUE_MARGIN))
      return own.transferMs(bytes);
  }
  return 0;
}
