// Declares the settings of local storage and of background tasks.

import { ORPHAN_GRACE_MIN_MS, RECLAIM_GRACE_MIN_MS } from '../../../base/core/limits.ts';
import { flag, integer, number, table } from '../schema.ts';

const DAY_S = 86_400;
const SECONDS = { min: 1, max: 365 * DAY_S, unit: 1000 };
const INTERVAL = { ...SECONDS, as: 'intervalMs' } as const;
const GRACE = { ...SECONDS, as: 'graceMs' } as const;
const THROUGHPUT = { min: 0.01, max: 100_000, unit: 1024 ** 2, as: 'bytesPerSecondMax' } as const;
const FRACTION = { min: 0, max: 0.9 };
const UNBOUNDED = { min: 0, max: Number.MAX_SAFE_INTEGER };
const GO_ONLY = 'Go version only: validated and ignored.';

const COMPACTION = table(
  'Compaction frees the space of deleted shards. Its limits are lifted while disk space is low.',
  {
    interval_seconds: number('Time between checks. 0 compacts only when disk space is low.', {
      ...INTERVAL,
      min: 0,
      max: 30 * DAY_S,
      default: 300,
    }),
    // The default moves a terabyte of live data in five hours.
    rate_mib_per_second: number('Throughput limit.', { ...THROUGHPUT, min: 1, default: 64, as: 'bytesPerS' }),
    max_bytes_per_sec: integer('The same limit in bytes.', { ...UNBOUNDED, min: 1 }),
    yield_latency_ms: integer('Pause while disk reads or syncs for clients take longer than this.', {
      ...UNBOUNDED,
      min: 1,
    }),
    max_yield_seconds: integer('The longest that one pass pauses in total for `yield_latency_ms`.', {
      ...SECONDS,
      default: 60,
      as: 'yieldMsMax',
    }),
  },
  ({ maxBytesPerSec, bytesPerS, yieldLatencyMs, yieldMsMax, ...rest }, section) => {
    if (section.has('rate_mib_per_second') && (maxBytesPerSec ?? bytesPerS) !== bytesPerS)
      section.refuse('max_bytes_per_sec', 'conflicts with rate_mib_per_second', 'Keep one of the two.');
    if (yieldLatencyMs === undefined) section.noEffect('max_yield_seconds', 'yield_latency_ms is not set');
    return {
      ...rest,
      bytesPerS: maxBytesPerSec ?? bytesPerS,
      yielding:
        yieldLatencyMs === undefined ? undefined : { latencyMs: yieldLatencyMs, totalMsMax: yieldMsMax },
    };
  },
);

export const MAINTENANCE = {
  watermark: table(
    'Free disk space thresholds, as fractions of capacity. On large disks, the defaults are lower (docs/reference/disk-states.md).',
    {
      near_full_fraction: number('Below this, writers are warned.', {
        ...FRACTION,
        default: 0.15,
        as: 'nearFull',
      }),
      full_fraction: number(
        'Below this, writes fail with 507. Even with a lower value, a node keeps 512 MiB free, or 5 % of a disk below 10 GiB.',
        { ...FRACTION, default: 0.05, as: 'full' },
      ),
    },
    (fields, section) => {
      const isNearFullLimited = !section.has('near_full_fraction');
      const isFullLimited = !section.has('full_fraction');
      if (fields.full <= fields.nearFull) return { ...fields, isNearFullLimited, isFullLimited };
      const remedy = 'Writers must be warned before they are refused.';
      return section.refuse('full_fraction', 'is above near_full_fraction', remedy);
    },
  ),
  reclaim: table('Garbage collection of overwritten and deleted objects.', {
    // The minimum protects a copy or completion that has just read a record and may still name its blobs.
    grace_seconds: integer('Delay before their shards are deleted. A running read extends it.', {
      ...GRACE,
      min: RECLAIM_GRACE_MIN_MS / 1000,
      max: 30 * DAY_S,
      default: 600,
    }),
  }),
  compaction: COMPACTION,
  segments: table('Writing of shards.', {
    seal_workers: integer('Has no effect; accepted for existing files.', {
      min: 0,
      max: 16,
      ignored: 'shards are always encrypted on the main thread',
    }),
    direct_writes: flag(
      'Use direct I/O for large shards under heavy load. If false, all writes use the page cache.',
      { default: true },
    ),
  }),
  repair: table('Rebuilding of lost shards.', {
    enabled: flag("If false, no sweep checks the node's shards, and the health verdict stays unknown.", {
      default: true,
    }),
    workers: integer('Blobs repaired concurrently.', { min: 1, max: 64, default: 2 }),
    interval_seconds: integer("Time between sweeps over the node's shards.", { ...INTERVAL, default: 600 }),
    // The default leaves most of a gigabit link, and of a disk, to clients.
    max_mib_per_second: number(
      'Limit for all data that a node moves in the background: repair, drains, rebalancing and re-encoding.',
      {
        ...THROUGHPUT,
        default: 64,
      },
    ),
    page_size: integer(GO_ONLY, { ...UNBOUNDED, min: 1, ignored: 'only the Go version reads it' }),
  }),
  scrub: table('Scrubbing reads every shard and metadata mirror to detect corruption (bit rot).', {
    enabled: flag('Enable scrubbing.', { default: true }),
    period_days: number('Duration of one pass.', {
      min: 0.01,
      max: 3650,
      default: 30,
      unit: DAY_S * 1000,
      as: 'periodMs',
    }),
    max_mib_per_second: number('Read throughput limit.', { ...THROUGHPUT, default: 32 }),
  }),
  orphans: table('Garbage collection of shards that no record references.', {
    enabled: flag('Enable orphan collection.', { default: true }),
    grace_seconds: integer('Minimum age of a collected shard.', {
      ...GRACE,
      min: ORPHAN_GRACE_MIN_MS / 1000,
      default: 3600,
    }),
    interval_seconds: integer('Time between scans.', { ...INTERVAL, default: 3600 }),
  }),
  lifecycle: table(
    'Bucket lifecycle rules, applied by one node at a time.',
    {
      enabled: flag('Apply lifecycle rules.', { default: true }),
      // Work is due at most once a day, but a new rule should take effect soon. A check costs a barrier.
      interval_seconds: integer('Time between checks for due work.', { ...INTERVAL, default: 60 }),
      // The default deletes a million objects in an hour and leaves most metadata commits to clients.
      max_deletions_per_second: number('Deletion rate limit.', {
        min: 0.1,
        max: 100_000,
        default: 300,
        as: 'deletionsPerSecondMax',
      }),
      // Such days are not rounded to midnight.
      debug_day_seconds: number(
        'For tests only: the length of a day in rules, but not in x-amz-expiration.',
        {
          ...SECONDS,
          min: 0.1,
          max: DAY_S,
          as: 'debugDayMs',
        },
      ),
    },
    (fields, { notices }) => {
      if (fields.debugDayMs === undefined) return fields;
      const day = `a day of a lifecycle rule lasts ${fields.debugDayMs / 1000} s`;
      notices.push(`[lifecycle] debug_day_seconds: ${day}. For tests only: it deletes too early`);
      return fields;
    },
  ),
  metadata_copies: table('Periodic metadata backups on every node (docs/guide/recovery.md).', {
    enabled: flag('Enable metadata backups.', { default: true }),
    // Objects written since a backup can be recovered from their shards; four a day cover everything else.
    interval_seconds: integer('Time between backups.', { ...INTERVAL, default: 6 * 3600 }),
    // The default covers two days, in which to notice a mistake or to copy the backups off the machine.
    keep: integer('Backups to retain.', { min: 1, max: 1000, default: 8 }),
    // Before compression. The default is about 20,000 records a second, a seventh of the main thread.
    max_mib_per_second: number('Read throughput limit.', { ...THROUGHPUT, default: 8 }),
  }),
  reaper: table(GO_ONLY, {
    enabled: flag(GO_ONLY, {}),
    workers: number(GO_ONLY, UNBOUNDED),
    page_size: number(GO_ONLY, UNBOUNDED),
    interval_seconds: number(GO_ONLY, UNBOUNDED),
    intent_max_age_seconds: number(GO_ONLY, UNBOUNDED),
  }),
  meta: table(GO_ONLY, {
    snapshot_interval_seconds: number(GO_ONLY, UNBOUNDED),
    snapshot_threshold: number(GO_ONLY, UNBOUNDED),
    trailing_logs: number(GO_ONLY, UNBOUNDED),
  }),
};
