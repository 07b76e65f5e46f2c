// Rebuilds metadata from the shards and, optionally, a metadata backup, for a cluster that has lost JetStream
// and every view. See docs/operate.md, "Restore lost metadata".
//
// The rebuild reads the records embedded in the shards of every local node and builds a view from them. With
// `applies`, it installs that view on the node that will restore the stream. Nodes on other machines
// contribute exported files (record-file.ts), which the operator puts in `<data directory>/rebuild/`.

import { existsSync } from 'node:fs';
import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../core/errors.ts';
import type { NodeId } from '../../core/ids.ts';
import {
  claimDataDirectory,
  releaseDataDirectory,
  type DataDirectory,
} from '../../data-directory/data-directory.ts';
import { moveAside } from '../../data-directory/move-aside.ts';
import type { StoreKeys } from '../../data-directory/node-keys.ts';
import { verifyBackup, type VerifiedBackup } from '../../recovery/backup-loader.ts';
import {
  rebuildMetadata,
  type BackupRestoreReport,
  type RebuildReport,
} from '../../recovery/metadata-rebuild.ts';
import type { NamedKeys } from '../../recovery/name-list.ts';
import { BackupDirectory, type BackupFile } from '../../recovery/backup-directory.ts';
import { EmbeddedRecordTable, type FoundShard } from '../../recovery/embedded-record-table.ts';
import { rebuiltStreamName } from '../../metadata/recovery/stream-succession.ts';
import { View } from '../../metadata/view/view.ts';
import { systemClock } from '../../platform/clock.ts';
import { systemFiles } from '../../platform/files.ts';
import { createLogger } from '../../platform/json-logger.ts';
import { storedDisks } from '../../disks/stored-disks.ts';
import { presentDisks } from './present-disks.ts';
import { liveRows } from '../../segments/store-inspection.ts';
import { openLmdbTables } from '../../segments/index/lmdb-tables.ts';
import { misuse } from '../command.ts';
import type { S3dFlags } from '../s3d-flags.ts';
import { readRecordFile, RECORD_FILE_END } from './record-file.ts';
import { markForRestoring } from './view-report.ts';

/** A stopped node whose data directory is on this machine. */
export interface StoppedNode {
  readonly id: NodeId;
  readonly directory: DataDirectory;
}

export interface ShardMetadataPlan {
  readonly nodes: readonly StoppedNode[];
  /** The one of them that is to restore the stream. */
  readonly target: StoppedNode;
  readonly keys: StoreKeys;
  readonly applies: boolean;
  readonly completesUploads: boolean;
  /** Begins with the newest copy of the metadata that is whole. */
  readonly fromCopies: boolean;
}

export interface ShardMetadataReport extends RebuildReport {
  /** Nodes whose shards were looked at. */
  readonly nodes: readonly NodeId[];
  /** Those of them that had a disk that could not be read. A shard that they lack may still exist. */
  readonly partialNodes: readonly NodeId[];
  readonly shards: number;
  /** Sealed records that cannot be understood. */
  readonly unreadableSeals: number;
  /** Bytes of sidecars in which no record can be read. */
  readonly damagedBytes: number;
  /** Copies that were passed over, newest first. */
  readonly refusedCopies: readonly RefusedCopy[];
}

export interface RefusedCopy {
  readonly path: string;
  readonly reason: string;
}

export async function metadataFromShards(plan: ShardMetadataPlan): Promise<ShardMetadataReport> {
  for (const { directory } of plan.nodes) await claimDataDirectory(directory);
  try {
    for (const node of plan.nodes) await refuseKnownView(node);
    return await rebuild(plan);
  } finally {
    for (const { directory } of plan.nodes) await releaseDataDirectory(directory);
  }
}

/** Whether `shardsOf` leaves out a disk. Without a list, an unmounted disk shows as no disk at all. */
export async function lacksDisk({ directory }: StoppedNode): Promise<boolean> {
  const disks = await storedDisks(directory);
  return disks.length === 0 || disks.some(({ problem }) => problem !== undefined);
}

/** Every shard of a stopped node. `damage` is told of bytes in which no record can be read. */
export async function* shardsOf(
  { id, directory }: StoppedNode,
  keys: StoreKeys,
  damage: (bytes: number) => void,
): AsyncGenerator<FoundShard> {
  for (const { path } of (await presentDisks(directory)).present) {
    const rows = liveRows({ ...keys, directory: path, files: systemFiles, openIndexTables: openLmdbTables });
    for await (const row of rows) {
      if (row.kind === 'damage') damage(row.bytes);
      else yield { node: id, write: row.key.writeId, index: row.key.index, seal: row.record };
    }
  }
}

async function rebuild(plan: ShardMetadataPlan): Promise<ShardMetadataReport> {
  const { directory } = plan.target;
  // On the file system of the view, because the result is renamed into its place.
  const working = join(directory.metadata, 'rebuild', 'working');
  await rm(working, { recursive: true, force: true });
  const seals = await EmbeddedRecordTable.open(join(working, 'seals'));
  const logger = createLogger('warn', { node: plan.target.id });
  const made = join(working, 'view');
  const view = await View.open({ directory: made, clock: systemClock, logger });
  try {
    const { copy, refused } = plan.fromCopies ? await chooseCopy(plan) : { copy: undefined, refused: [] };
    const gathered = await gather(plan, seals);
    const nodes = new Set(gathered.nodes.filter((id) => !gathered.partialNodes.includes(id)));
    const { completesUploads } = plan;
    const report = await rebuildMetadata({ seals, view, nodes, completesUploads, ...(copy && { copy }) });
    await view.adopt(
      copy === undefined
        ? `sealed records, ${new Date(systemClock.nowMs()).toISOString()}`
        : rebuiltStreamName(copy.summary),
    );
    await view.close();
    if (plan.applies) {
      // It may hold a damaged view, or one of a later version, with records that exist nowhere else.
      if (existsSync(directory.view)) await moveAside(directory.view, systemClock);
      await rename(made, directory.view);
      await markForRestoring(directory);
    }
    return { ...gathered, ...report, refusedCopies: refused };
  } finally {
    await seals.close();
    await rm(working, { recursive: true, force: true });
  }
}

/** The newest copy that is whole, of every node at hand; or one that was brought. */
async function chooseCopy(
  plan: ShardMetadataPlan,
): Promise<{ readonly copy: VerifiedBackup; readonly refused: readonly RefusedCopy[] }> {
  const refused: RefusedCopy[] = [];
  for (const { path } of await copiesOf([...plan.nodes, plan.target])) {
    try {
      return { copy: await verifyBackup(path), refused };
    } catch (error) {
      refused.push({ path, reason: messageOf(error) });
    }
  }
  const passedOver = refused.map(({ path, reason }) => `${path}: ${reason}`).join('; ');
  throw misuse(
    `no copy of the metadata can be used${passedOver === '' ? '' : ` (${passedOver})`}: use --from-shards instead`,
  );
}

/** Copies that nodes made, and those that were brought to one into `rebuild/`; newest first. */
export async function copiesOf(nodes: readonly StoppedNode[]): Promise<readonly BackupFile[]> {
  const directories = new Set(
    nodes.flatMap(({ directory }) => [directory.metadataCopies, join(directory.path, 'rebuild')]),
  );
  const found: BackupFile[] = [];
  for (const directory of directories)
    found.push(...(await new BackupDirectory(directory, systemFiles).copies()));
  return found.sort((a, b) => b.takenMs - a.takenMs || b.applied - a.applied);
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

async function gather({ nodes, target, keys }: ShardMetadataPlan, seals: EmbeddedRecordTable) {
  const found = { nodes: nodes.map(({ id }) => id), shards: 0, unreadableSeals: 0, damagedBytes: 0 };
  const add = (shard: FoundShard): void => {
    found.shards += 1;
    if (seals.add(shard) === 'unreadable') found.unreadableSeals += 1;
  };
  const partialNodes: NodeId[] = [];
  for (const node of nodes) {
    if (await lacksDisk(node)) partialNodes.push(node.id);
    for await (const shard of shardsOf(node, keys, (bytes) => (found.damagedBytes += bytes))) add(shard);
  }
  for (const file of await recordFilesOf(target)) {
    const isNew = (id: NodeId, isPartial: boolean): void => {
      if (found.nodes.includes(id)) throw misuse(`${file} is of node ${id}, which was read already`);
      found.nodes.push(id);
      if (isPartial) partialNodes.push(id);
    };
    await readRecordFile(file, { node: isNew, shard: add });
  }
  return { ...found, partialNodes };
}

async function recordFilesOf({ directory }: StoppedNode): Promise<readonly string[]> {
  const brought = join(directory.path, 'rebuild');
  const names = existsSync(brought) ? await readdir(brought) : [];
  return names
    .filter((name) => name.endsWith(RECORD_FILE_END))
    .sort()
    .map((name) => join(brought, name));
}

/** A view knows copies, completions and deletions, of which shards know nothing. */
async function refuseKnownView({ id, directory }: StoppedNode): Promise<void> {
  if (!existsSync(directory.view)) return;
  const logger = createLogger('warn', { node: id });
  const view = await View.open({ directory: directory.view, clock: systemClock, logger });
  const { stream, position } = view;
  await view.close();
  if (stream === '' && position.applied === 0) return;
  throw misuse(
    `node ${id} has a view of the metadata, which knows more than shards and copies: restore from it (without --from-shards, --from-copies), or move ${directory.view} aside`,
  );
}

export function describeShardMetadata(report: ShardMetadataReport): string {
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
      [report.guessed, 'objects were made of uploads that may never have been completed: check their sizes'],
      [
        report.leftOpen,
        'uploads stay open because their key has an object or another upload: complete or abort each',
      ],
    ]),
    ...(report.copied === undefined ? [] : describeCopied(report.copied)),
    ...report.refusedCopies.map(({ path, reason }) => `Passed over: ${path}: ${reason}`),
    ...(report.copied === undefined ? LOST_WITHOUT_COPY : LOST_WITH_COPY),
  ].join('\n');
}

const LOST_WITHOUT_COPY = [
  'Not known to shards: settings of buckets, copies (also by forks and restores), empty objects, tags and ACLs set later, delete markers, which uploads were completed,',
  'and deletions of the last minutes (until shards are reclaimed): such objects may be back.',
  'Snapshots are lost. Deleted objects whose shards a snapshot kept are back as live objects.',
];
const LOST_WITH_COPY = [
  'Not known of the time after the copy: settings of buckets, copies (also by forks and restores), empty objects, tags and ACLs, delete markers (the version under one is',
  'current again), which uploads were completed, and deletions of the last minutes (until shards are reclaimed): such objects may be back.',
  'Snapshots, forks and snapshot restores made after the copy are lost. An object that was deleted after the copy is back if a snapshot or',
  'a fork kept its shards.',
];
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
      'KMS keys were pending deletion and are now disabled: run `predastore kms enable` or `predastore kms delete` for each',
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
      ...(count > NAMES_SHOWN ? ['  … (--json names up to 1000)'] : []),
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

export function rebuildModeOf(
  flags: S3dFlags<'rebuild-metadata'>,
): Record<'applies' | 'completesUploads' | 'fromCopies', boolean> {
  const {
    apply = false,
    'complete-uploads': completesUploads = false,
    'from-copies': fromCopies = false,
  } = flags;
  return { applies: apply, completesUploads, fromCopies };
}
