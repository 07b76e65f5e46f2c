// Deletes the shards of blobs that no record references any more, as listed by the view's reclaim queue.
//
// Each node deletes only its own shards, after a grace period. A blob that a running read has pinned then
// waits for another grace period at the end of the queue, so it delays no other blob. An entry leaves the
// queue only after the deletion is durable, so a crash can repeat a deletion but not skip one.

import type { NodeId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { ReclaimEntry } from '../../metadata/blobs/reclaim-queue.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { AT_ONCE, Task } from '../../base/platform/task.ts';
import type { ShardClient } from '../../storage/shards/shard-client.ts';

export interface ReclaimerOptions extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly self: NodeId;
  readonly metadata: Pick<
    MetadataPlane,
    'reclaimable' | 'pins' | 'postponeReclaim' | 'confirmUnused' | 'reclaimed'
  >;
  readonly shards: Pick<ShardClient, 'remove'>;
  /** How long a replaced blob is kept for readers that found it in an older record. */
  readonly graceMs: number | (() => number);
  /** The pause between two checks of the queue. */
  readonly intervalMs: number;
  /** True while a metadata mirror that is behind may still name the blobs. Default: never. */
  readonly isPaused?: () => boolean;
  /** A pin keeps no shard on a full disk, because deleting objects must make room. Default: never true. */
  readonly isOnFullDisk?: (key: ShardKey) => boolean;
}

export interface Reclaimer {
  /** Stops the loop after the current batches. */
  stop(): Promise<void>;
}

/** Entries per deletion: one LMDB transaction of the engine each. */
const BATCH_ENTRIES = 500;
/**
 * A batch waits for the stream, the other nodes and the disk as long as several requests do. Requests run in
 * parallel, so batches have to as well, or sustained overwrites would queue blobs faster than they leave.
 */
const BATCHES_AT_ONCE = 16;
/** The view runs one transaction at a time, and new records wait behind these. */
const VIEW_UPDATES_AT_ONCE = 4;

export function startReclaimer(options: ReclaimerOptions): Reclaimer {
  const reclaimed = options.metrics.counter(
    'predastore_reclaimed_shards_total',
    'Shards of replaced blobs deleted',
  );
  return new Task({
    name: 'reclaiming replaced shards',
    clock: options.clock,
    intervalMs: options.intervalMs,
    step: async ({ interrupted }: Task) =>
      (await reclaimDue(options, (shards) => reclaimed.add(shards), interrupted)) ? AT_ONCE : undefined,
    onFailure: (reason) => options.logger.warn('reclaiming failed; it will be tried again', { reason }),
  }).start(options.logger);
}

/** True if more entries may be due already. */
async function reclaimDue(
  options: ReclaimerOptions,
  count: (shards: number) => void,
  stopping: AbortSignal,
): Promise<boolean> {
  if (options.isPaused?.() === true) return false;
  const graceMs = typeof options.graceMs === 'number' ? options.graceMs : options.graceMs();
  const limit = BATCHES_AT_ONCE * BATCH_ENTRIES;
  const entries = await options.metadata.reclaimable(graceMs, limit);
  const updates = new Limiter(VIEW_UPDATES_AT_ONCE, BATCHES_AT_ONCE);
  const batches = Array.from({ length: Math.ceil(entries.length / BATCH_ENTRIES) }, async (_, at) => {
    const batch = entries.slice(at * BATCH_ENTRIES, (at + 1) * BATCH_ENTRIES);
    const pinned = await pinnedIds(options, batch, stopping);
    const free = batch.filter(({ id }) => !pinned.has(id));
    count(await deleteShards(options, free));
    await updates.run(async () => {
      if (pinned.size > 0) await options.metadata.postponeReclaim([...pinned]);
      await options.metadata.reclaimed(free.map(({ id }) => id));
    });
  });
  // No batch may still run when the next step reads the queue.
  await Promise.allSettled(batches);
  await Promise.all(batches);
  return entries.length >= BATCH_ENTRIES;
}

/** The entries with a shard on this node that a running read keeps. */
async function pinnedIds(
  { self, metadata, isOnFullDisk = () => false }: ReclaimerOptions,
  entries: readonly ReclaimEntry[],
  stopping: AbortSignal,
): Promise<ReadonlySet<string>> {
  const own = entries.flatMap((entry) => ownShards(entry, self));
  const pinned = new Set((await metadata.pins.pinnedAmong(own, stopping)).map(({ writeId }) => writeId));
  const kept = entries.filter(
    (entry) => pinned.has(entry.blob.write) && !ownShards(entry, self).some(isOnFullDisk),
  );
  return new Set(kept.map(({ id }) => id));
}

async function deleteShards(options: ReclaimerOptions, entries: readonly ReclaimEntry[]): Promise<number> {
  // A shard that is not confirmed leaves the queue too. If it is unused after all, it is collected as an
  // orphan.
  const keys = await options.metadata.confirmUnused(
    entries.flatMap((entry) => ownShards(entry, options.self)),
  );
  return keys.length === 0 ? 0 : options.shards.remove(options.self, keys);
}

function ownShards({ blob }: ReclaimEntry, self: NodeId): ShardKey[] {
  const keys: ShardKey[] = [];
  blob.nodes.forEach((node, index) => {
    if (node === self) keys.push({ writeId: blob.write, index });
  });
  return keys;
}
