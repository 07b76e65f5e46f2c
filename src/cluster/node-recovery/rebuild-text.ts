// Describes what a recovery has taken from backups and shards, for the operator.

import type { BackupRestoreReport, ReplayReport } from '../../objects/recovery/metadata-rebuild.ts';
import type { NamedKeys } from '../../objects/recovery/name-list.ts';
import type { KeptOriginals } from '../../objects/recovery/replaced-objects.ts';
import { counted } from '../../base/core/amounts.ts';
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
    ...(report.originals === undefined ? [] : describeOriginals(report.originals)),
    ...(report.replayed === undefined ? [] : describeReplayed(report.replayed)),
    `${report.copied === undefined ? 'Without a backup' : 'Of the changes after the backup'}, only uploads with content return (docs/reference/recovered-data.md).`,
    'The recovery stays provisional until you accept it. After the start, run `predastore recovery status`.',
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
    ...(relocated > 0
      ? [
          `${counted(relocated, 'record now names', 'records now name')} the places to which the shards had moved.`,
        ]
      : []),
  ].join('\n');
}

function describeShards(report: ShardMetadataReport): readonly string[] {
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
    `${counted(shards, 'shard')} of node${nodes.length === 1 ? '' : 's'} ${nodes.join(', ')}: ` +
      `${counted(buckets, 'bucket')}, ${counted(objects, 'object')}, ${counted(versions, 'older version')}, ${counted(uploads, 'open upload')} with ${counted(parts, 'part')}.`,
    ...report.partialNodes.map(
      (id) =>
        `A disk of node ${id} was not read, so objects that are only on it may be missing. Mount it if you can, and run this command again.`,
    ),
    ...left.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}.`),
    ...describeLists([
      [report.lost, 'keys have a later write that cannot be restored'],
      [
        report.keyless ?? { count: 0, names: [] },
        'of these objects are lost, unless another machine or disk has a copy of their KMS secret: see `predastore lost list` after the start',
      ],
      [
        report.incomplete,
        'keys had appends whose earlier bytes were not found: each is absent, or in an earlier state',
      ],
      [
        report.reassembled,
        'objects were put together from appends, the last of which may never have been committed',
      ],
      [report.guessed, 'objects were made of uploads that may never have been completed: check them'],
      [
        report.leftOpen,
        'uploads stay open because their key has an object or another upload, or they may lack parts or be replicas: complete or abort each',
      ],
      [
        report.contested,
        'keys have several readable writes; the newest counts, though it may never have been committed: check them',
      ],
    ]),
  ];
}

function describeReplayed({ isOutdated, changes, uncommitted, undeleted }: ReplayReport): readonly string[] {
  if (isOutdated) return ['The truncated stream is older than the backup or the shards, and was not used.'];
  return [
    `The truncated stream added ${counted(changes, 'change')}, which the counts above omit. Of its time, snapshots and changes of the ring are lost, and aborted uploads may be open again.`,
    ...describeLists([
      [
        uncommitted,
        'keys have a write that is left out, because the stream shows that it was never committed or was replaced',
      ],
      [undeleted, 'deleted objects are back, because a lost copy or snapshot may have used their data'],
    ]),
  ];
}

const REOPENED =
  'keys have an open multipart upload that may have been a complete object. Run `predastore recovery complete` after the start, or add --complete-uploads';
const NAMES_SHOWN = 20;

function describeCopied(copied: BackupRestoreReport): readonly string[] {
  const { node, takenMs, records, applied, path } = copied;
  const { created } = copied.snapshots;
  const lists: readonly (readonly [NamedKeys, string])[] = [
    [copied.deleted, 'objects of the backup are left out, because their shards are gone'],
    [copied.leftOut, 'keys have an earlier write that is left out, because it failed or was deleted'],
    [copied.undecided, 'objects of the backup are replaced by a later write, which may have failed'],
    [
      copied.early,
      'objects are added from a write that was under way during the backup, and may have failed',
    ],
    [
      { count: created.length, names: created },
      'new snapshots hold the objects of deleted buckets whose names were used again: fork what you need, and then delete them',
    ],
    [copied.unreadable, 'objects of the backup stay although too few of their shards were found'],
    [copied.unproven, 'objects are empty or share their bytes, and are back even if they were deleted'],
  ];
  return [
    `The counts above are added to the backup of node ${node} of ${new Date(takenMs).toISOString()}, ${counted(records, 'record')} up to change ${applied} (${path}).`,
    `Of the backup, ${counted(copied.replacedSince, 'object was', 'objects were')} replaced since, ${counted(copied.droppedVersions, 'older version')} and ${counted(copied.droppedParts, 'part')} are gone.`,
    ...describeSnapshots(copied.snapshots),
    ...describeLists(lists),
  ];
}

function describeOriginals({ snapshots, versions }: KeptOriginals): readonly string[] {
  // The numbers of the snapshots come from the time of the start, so a preview cannot name them.
  const kept = `${snapshots.count} new snapshots keep the objects of the backup that later writes replace. \`predastore recovery status\` names them.`;
  return [
    ...(snapshots.count === 0 ? [] : [kept]),
    ...describeLists([
      [
        versions,
        'noncurrent null versions of the backup get an id, so that later writes do not replace them',
      ],
    ]),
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
  const lines = [`Snapshots restored from the backup: ${restored}.`];
  if (incomplete.length === 0) return lines;
  const numbers =
    incomplete.slice(0, NAMES_SHOWN).join(', ') + (incomplete.length > NAMES_SHOWN ? ', …' : '');
  return [
    ...lines,
    `Snapshots with objects whose shards are gone: ${numbers}. Reading those objects fails.`,
    'If you deleted such a snapshot after the backup, first repeat every fork and restore that you made from it, and then delete it again.',
  ];
}
