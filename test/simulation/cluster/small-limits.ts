// The constants that a run of a few minutes and megabytes would never reach, and that a seed may therefore
// change: so that segments fill up and are compacted, the stream is truncated, the clients fill the disks,
// small bodies take the paths of large ones, and a scan of a few records has several pages.

import { KIB } from '../../../src/base/core/limits.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import type { SourceEdit } from './os/node/bundle.ts';

/** A small disk stands for one that is this many times larger. The fixed reserves shrink with it. */
export const DISK_SCALE = 32;
const FACTOR = `(process.env.SMALL_DISKS ? ${1 / DISK_SCALE} : 1)`;

/** Each is an environment variable of the programs. */
export type LimitChange =
  | 'SMALL_LIMITS'
  | 'SMALL_SEGMENTS'
  | 'SMALL_DISKS'
  | 'RELEASED_SEGMENTS'
  | 'SMALL_BODIES'
  | 'SMALL_PAGES'
  | 'FEW_ORPHANS';

export function drawLimitChanges(
  chance: SeededChance,
  {
    hasSmallLimits,
    hasSmallDisks,
    hasLargeBodies,
  }: Readonly<Record<'hasSmallLimits' | 'hasSmallDisks' | 'hasLargeBodies', boolean>>,
): LimitChange[] {
  const drawn: Partial<Record<LimitChange, boolean>> = {
    SMALL_LIMITS: hasSmallLimits,
    SMALL_SEGMENTS: hasSmallLimits && !hasSmallDisks,
    SMALL_DISKS: hasSmallDisks,
    // Releases up to 0.5.0 wrote segments of 4 GiB, so that one of them could fill a disk.
    RELEASED_SEGMENTS: hasSmallDisks && chance.chance(0.4),
    // Both would multiply the cost of filling a disk.
    SMALL_BODIES: !hasSmallDisks && !hasLargeBodies && chance.chance(0.9),
    SMALL_PAGES: !hasSmallDisks && chance.chance(0.75),
  };
  return (Object.keys(drawn) as LimitChange[]).filter((name) => drawn[name]);
}

/** Puts a condition between `before` and the expression that follows it. */
function change(name: LimitChange, path: string, before: string, value: number): SourceEdit {
  return [`src/${path}`, before, `${before}process.env.${name} ? ${value} : `];
}

function scale(path: string, constant: string): SourceEdit {
  const before = `const ${constant} = `;
  return [`src/${path}`, before, `${before}${FACTOR} * `];
}

/** For each file, the new values of its constants. */
type Constants = Readonly<Record<string, Readonly<Record<string, number>>>>;

function changeAll(name: LimitChange, files: Constants): SourceEdit[] {
  return Object.entries(files).flatMap(([path, values]) =>
    Object.entries(values).map(([constant, value]) => change(name, path, `const ${constant} = `, value)),
  );
}

/** A cell is one fragment, which is the least that the format allows. The checker reads its size from the record. */
const SMALL_BODIES: Constants = {
  'base/core/limits.ts': {
    CELL_BYTES: 8 * KIB,
    SHARD_COALESCE_BYTES: 8 * KIB,
    SHORT_READ_BYTES_MAX: 16 * KIB,
    INLINE_BODY_BYTES_MAX: 32 * KIB,
    STREAM_CHUNK_BYTES_MAX: 32 * KIB,
    PART_BYTES_MIN: KIB,
    VIEW_CHUNK_BYTES: 32 * KIB,
  },
  'cluster/reencoding/reencoding-pass.ts': { SMALL_BLOB_BYTES: 32 * KIB },
  'features/append/merge-plan.ts': { FAN_IN: 2.5, FINAL_BYTES: 24 * KIB },
  'metadata/blobs/blob-records.ts': { SMALL_RECORD_BLOBS_MAX: 2 },
  'metadata/records/blob-pack.ts': { UNPACKED_BLOBS: 1 },
  'metadata/records/record-codec.ts': { PLAIN_BLOBS_MAX: 2 },
  'objects/transfer-memory.ts': { SEND_WINDOW_BYTES: 16 * KIB },
  's3/service/access/current-view.ts': { SMALL_PUT_BYTES_MAX: 32 * KIB },
  'storage/placement/stripes.ts': { RUN_STRIPES_MAX: 2 },
};

const SMALL_PAGES: Constants = {
  'base/core/limits.ts': { BULK_DELETIONS_MAX: 2, CONCURRENT_DELETIONS_MAX: 1 },
  'cluster/disks/history/history-check.ts': { PAGE_KEYS: 16 },
  'cluster/disks/waiting-bytes.ts': { PAGE_ENTRIES: 8 },
  'cluster/reencoding/reencoding-pass.ts': { BATCH_BLOBS: 2, BATCH_PARTS: 2 },
  'features/recovery/node-findings.ts': { PAGE_KEYS: 16 },
  'features/recovery/reopened-uploads.ts': { PAGE_ROWS: 2 },
  'metadata/blobs/blob-records.ts': { HOLDERS_PER_READ: 2 },
  'metadata/blobs/blob-walk.ts': { PAGE_BLOBS: 8 },
  'metadata/blobs/dismissed-writes.ts': { BATCH_ROWS: 4 },
  'metadata/blobs/reclaim-queue.ts': { PAGE_ENTRIES: 6 },
  'metadata/blobs/record-scan.ts': { PAGE_ROWS: 8 },
  'metadata/quorum/deletion-quorum.ts': { SHARDS_PER_QUESTION: 8 },
  'metadata/quota/shared-usage.ts': { RANGE_KEYS: 4 },
  'metadata/recovery/view-transfer.ts': { COPIED_AFTER_MS: 1_000 },
  'metadata/snapshots/unneeded-rows.ts': { PAGE_SUBJECTS: 2 },
  'metadata/log/commit-queue.ts': {
    SINGLE_SYNCS_MAX: 1,
    REPLICATED_SINGLES_MAX: 1,
    BATCH_SYNCS: 1,
    GROUP_MESSAGES_MAX: 5,
  },
  'metadata/view/view-batch.ts': { BLOBS_PER_TRANSACTION: 16 },
  'objects/buckets/stored-buckets.ts': { UPLOADS_PAGE: 1 },
  'objects/maintenance/lifecycle-bucket.ts': { PAGE_ROWS: 3 },
  'objects/maintenance/lost/find-unreadable.ts': { PAGE_RECORDS: 16 },
  'objects/maintenance/orphans.ts': { PAGE_KEYS: 16, DELETE_KEYS: 4 },
  'objects/maintenance/reclaimer.ts': { BATCH_ENTRIES: 8 },
  'objects/maintenance/scrub.ts': { PAGE_KEYS: 16 },
  'objects/recovery/embedded-record-table.ts': { BATCH_SHARDS: 16 },
  'objects/recovery/upload-outcomes.ts': { PAGE_ROWS: 2 },
  'objects/recovery/view-filler.ts': { BATCH_MESSAGES: 16 },
  'storage/disks/disk-mover.ts': { PAGE_KEYS: 8 },
  'storage/segments/index/rebuild-index.ts': { BATCH_ROWS: 16, PAGE: 8 },
};

export const LIMIT_EDITS: readonly SourceEdit[] = [
  ...changeAll('SMALL_BODIES', SMALL_BODIES),
  ...changeAll('SMALL_PAGES', SMALL_PAGES),
  ...changeAll('FEW_ORPHANS', { 'objects/maintenance/orphans.ts': { HOLD_SHARDS: 1, HOLD_FRACTION: 0 } }),
  change('SMALL_SEGMENTS', 'base/core/limits.ts', 'SEGMENT_BYTES_MAX = ', 128 * 1024),
  change('SMALL_LIMITS', 'storage/segments/store-options.ts', 'inlineBytesMax: ', 2 * 1024),
  change('SMALL_LIMITS', 'base/core/limits.ts', 'VIEW_ABSENCE_TIMEOUT_MS = ', 20_000),
  ['src/contracts/config/settings/nats.ts', '{ min: 1000', '{ min: 30'],
  change('RELEASED_SEGMENTS', 'storage/segments/store-options.ts', 'SEGMENTS_PER_DISK = ', 1),
  // What a commit or a start writes does not shrink as much as the disk.
  change('SMALL_DISKS', 'base/platform/space-account.ts', 'const LAST_BYTES = ', 64 * 1024),
  change('SMALL_DISKS', 'storage/data-directory/startup-space.ts', 'STARTUP_SPACE_BYTES_MIN = ', 64 * 1024),
  // No simulated disk compresses, and zeros cost it no memory.
  ['src/storage/data-directory/space-reserve.ts', 'randomFillSync(Buffer.alloc(MIB))', 'Buffer.alloc(MIB)'],
  scale('base/core/limits.ts', 'VIEW_RESERVE_BYTES'),
  scale('base/platform/space-account.ts', 'WORKING_ROOM_BYTES'),
  scale('metadata/view/view-file.ts', 'KEPT_RESERVE_BYTES'),
  [
    'src/storage/data-directory/space-reserve.ts',
    "import { MIB } from '../../base/core/limits.ts';",
    `const MIB = ${FACTOR} * 2 ** 20;`,
  ],
];
