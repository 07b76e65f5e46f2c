// Describes metadata backups, and what a recovery has taken from backups and shards, for the operator.

import type { BackupFile } from '../../objects/recovery/backup-directory.ts';
import type { BackupRestoreReport, ReplayReport } from '../../objects/recovery/metadata-rebuild.ts';
import type { NamedKeys } from '../../objects/recovery/name-list.ts';
import type { CompletionReport } from './complete-view.ts';
import type { ShardMetadataReport } from './shard-metadata.ts';

export function describeShardMetadata(report: ShardMetadataReport): string {
  return shardMetadataLines(report).join('\n');
}

export function shardMetadataLines(report: ShardMetadataReport): readonly string[] {
  return [
    ...describeShards(report),
    ...describeLists([[report.reopened, REOPENED]]),
    ...(report.copied === undefined ? [] : describeCopied(report.copied)),
    ...report.refusedCopies.map(({ path, reason }) => `Passed over: ${path}: ${reason}`),
    ...(report.copied === undefined ? LOST_WITHOUT_COPY : LOST_WITH_COPY),
    ...UNLESS_IN_COPY,
    ...(report.pausesMoves === true ? [MOVES_PAUSED] : []),
    ...(report.replayed === undefined ? [] : describeReplayed(report.replayed)),
  ];
}

export function describeCompletion(report: CompletionReport): string {
  const { applied, appliedMs, added, open, overwritten, leftOut, relocated } = report.later;
  return [
    `The view goes to change ${applied} of ${new Date(appliedMs).toISOString()}. Added to it from`,
    ...describeShards({ ...report, partialNodes: [] }),
    ...report.partialNodes.map((id) => `A disk of node ${id} was not read.`),
    ...describeLists([
      [added, 'keys got an object or a version from the shards'],
      [overwritten, 'of them had an object in the view, which the later write replaces'],
      [open, 'uploads got parts and are open, though they may have been completed: complete or abort each'],
      [leftOut, 'keys have a write that is left out, because it failed, or was replaced or deleted'],
    ]),
    ...(relocated > 0 ? [`${relocated} records now name the places to which their shards had moved.`] : []),
    ...(report.pausesMoves === true ? [MOVES_PAUSED] : []),
  ].join('\n');
}

function describeShards(report: Omit<ShardMetadataReport, 'refusedCopies'>): readonly string[] {
  const { nodes, shards, buckets, objects, versions, uploads, parts } = report;
  const left: readonly (readonly [number, string])[] = [
    [report.replaced, 'writes were replaced by later ones'],
    [report.unreadable, 'writes have too few shards left: they were deleted, or are lost'],
    [report.nameless, 'writes belong to buckets that are gone, or whose names no shard knows'],
    [report.partial, 'come back without some of their headers, metadata, tags or ACL'],
    [report.unreadableSeals, 'shards have a sealed record that cannot be read'],
    [report.damagedBytes, 'bytes of sidecars are damaged'],
  ];
  return [
    `${shards} shards of node${nodes.length === 1 ? '' : 's'} ${nodes.join(', ')}: ` +
      `${buckets} buckets, ${objects} objects, ${versions} older versions, ${uploads} open uploads with ${parts} parts.`,
    ...report.partialNodes.map(
      (id) =>
        `A disk of node ${id} was not read, so objects that are only on it may be missing. Mount it if you can, and run this command again.`,
    ),
    ...left.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}.`),
    ...describeLists([
      [
        report.incomplete,
        'keys had appends whose earlier bytes were not found: each is absent, or in an earlier state',
      ],
      [
        report.reassembled,
        'objects were put together from appends, the last of which may never have been committed',
      ],
      [report.guessed, 'objects were made of uploads that may never have been completed: check their sizes'],
      [
        report.leftOpen,
        'uploads stay open because their key has an object or another upload: complete or abort each',
      ],
      [
        report.contested,
        'keys have several readable writes; the newest counts, though it may never have been committed: check them',
      ],
    ]),
  ];
}

function describeReplayed({ isOutdated, changes, uncommitted }: ReplayReport): readonly string[] {
  if (isOutdated) return ['The truncated stream is older than the backup or the shards, and was not used.'];
  return [
    `The truncated stream added ${changes} changes, which are not counted above. Of its time, only snapshots and changes of the ring are lost.`,
    ...describeLists([
      [
        uncommitted,
        'keys have a write that is left out, because the stream shows that it was never committed or was replaced',
      ],
    ]),
  ];
}

const REOPENED =
  'keys have an open multipart upload, which may have been a complete object, such as a large file from `aws s3 cp`. To get such objects back, add --complete-uploads to the rebuild';
const LOST_WITHOUT_COPY = [
  'Not known to shards: settings of buckets, copies (also by forks and restores), empty objects, tags and ACLs set later, delete markers, which uploads were completed,',
  'and deletions of the last minutes (until shards are reclaimed): such objects may be back.',
  'Renames are undone: an object is back under the key of its upload. Of several uploads under one key, only the newest is back.',
  'Snapshots are lost. Deleted objects whose shards a snapshot kept are back as live objects.',
];
const LOST_WITH_COPY = [
  'Not known of the time after the copy: settings of buckets, copies (also by forks and restores), empty objects, tags and ACLs, delete markers (the version under one is',
  'current again), which uploads were completed, and deletions of the last minutes (until shards are reclaimed): such objects may be back.',
  'Renames after the copy are undone: an object is back under its key in the copy or that of its upload, unless a later upload has that key.',
  'Snapshots, forks and snapshot restores made after the copy are lost. An object that was deleted after the copy is back if a snapshot or',
  'a fork kept its shards.',
];
const UNLESS_IN_COPY = [
  'Data stays on its kind of disk, but an object that has changed its storage class may have an earlier one again: that in the copy, or else in its shards.',
  'The definitions of the classes are those of the newest cluster.json or copy. If neither is left, define the classes again.',
];
const MOVES_PAUSED =
  'Moves between storage classes are paused. Check the lifecycle rules and `predastore class list`, and then run `predastore rs resume`.';
const NAMES_SHOWN = 20;

function describeCopied(copied: BackupRestoreReport): readonly string[] {
  const { node, takenMs, records, applied, path } = copied;
  const { created } = copied.snapshots;
  const lists: readonly (readonly [NamedKeys, string])[] = [
    [copied.deleted, 'objects of the copy are left out: their shards are gone, they were deleted since'],
    [
      copied.undecided,
      'have a newer write though the one in the copy is whole: replaced lately, or the newer one was never committed; the newer one counts',
    ],
    [
      copied.early,
      'are added though their write began before the copy, which does not name it: it was under way, or never committed',
    ],
    [
      { count: created.length, names: created },
      'new snapshots hold the objects of deleted buckets whose names were used again: fork what you need, and then delete them',
    ],
    [copied.unreadable, 'of the copy stay though too few of their shards were found'],
    [
      copied.unproven,
      'of the copy are empty or share their bytes with another name: if one of these was deleted since, it is back',
    ],
    [
      copied.keptKeys,
      'KMS keys were pending deletion and are now disabled: run `predastore kms enable` or `predastore kms remove` for each',
    ],
  ];
  return [
    `The counts above are added to the copy of node ${node} of ${new Date(takenMs).toISOString()}, ${records} records up to change ${applied} (${path}).`,
    `Of the copy, ${copied.replacedSince} objects were replaced since, ${copied.droppedVersions} older versions and ${copied.droppedParts} parts are gone.`,
    ...describeSnapshots(copied.snapshots),
    ...describeLists(lists),
  ];
}

function describeLists(lists: readonly (readonly [NamedKeys, string])[]): readonly string[] {
  return lists
    .filter(([{ count }]) => count > 0)
    .flatMap(([{ count, names }, what]) => [
      `${count} ${what}:`,
      ...names.slice(0, NAMES_SHOWN).map((name) => `  ${name}`),
      ...(count > NAMES_SHOWN ? ['  … (the JSON report names up to 1000)'] : []),
    ]);
}

function describeSnapshots({ restored, incomplete }: BackupRestoreReport['snapshots']): readonly string[] {
  if (restored === 0) return [];
  const lines = [`Snapshots restored from the copy: ${restored}.`];
  if (incomplete.length === 0) return lines;
  const numbers =
    incomplete.slice(0, NAMES_SHOWN).join(', ') + (incomplete.length > NAMES_SHOWN ? ', …' : '');
  return [
    ...lines,
    `Snapshots with objects whose shards are gone: ${numbers}. Reading or listing those objects fails.`,
    'If you deleted such a snapshot after the copy, first repeat every fork and restore that you made from it, and then delete it again.',
  ];
}

/** One line: how many there are, and how old the newest is. */
export function describeCopies(copies: readonly BackupFile[], nowMs: number): string {
  const [newest] = copies;
  if (newest === undefined) return 'no copies of the metadata';
  const { takenMs, applied, records } = newest;
  return `${copies.length} copies of the metadata, the newest ${agoText(nowMs - takenMs)} old: ${records} records up to change ${applied}`;
}

function agoText(ageMs: number): string {
  const minutes = Math.max(0, Math.round(ageMs / 60_000));
  if (minutes < 120) return `${minutes} minutes`;
  return minutes < 48 * 60 ? `${Math.round(minutes / 60)} hours` : `${Math.round(minutes / 1440)} days`;
}
