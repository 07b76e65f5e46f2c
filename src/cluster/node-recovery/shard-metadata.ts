// Rebuilds metadata from the shards and, optionally, a metadata backup, for a cluster that has lost JetStream
// and every view. See docs/reference/recovered-data.md.
//
// The rebuild reads the records embedded in the shards of every local node and builds a view from them. With
// `applies`, it installs that view on the node that will restore the stream. Nodes on other machines
// contribute exported files (record-file.ts).

import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isReplicationScope } from '../../auth/policy/key-scope.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { latestFirst, type HistoryState } from '../../metadata/recovery/history-order.ts';
import { errorCodeOf, invalidConfig, isPredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { whileUnused, type DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import type { StoreKeys } from '../../storage/data-directory/node-keys.ts';
import { type VerifiedBackup } from '../../objects/recovery/backup-loader.ts';
import { rebuildMetadata, type RebuildReport } from '../../objects/recovery/metadata-rebuild.ts';
import { BackupDirectory, type BackupFile } from '../../objects/recovery/backup-directory.ts';
import { EmbeddedRecordTable, type FoundShard } from '../../objects/recovery/embedded-record-table.ts';
import { keylessObjects } from '../../objects/recovery/keyless-objects.ts';
import type { NamedKeys } from '../../objects/recovery/name-list.ts';
import { isBeyond, type TruncatedStream } from '../../objects/recovery/stream-replay.ts';
import { rebuiltStreamName } from '../../metadata/recovery/stream-succession.ts';
import { View } from '../../metadata/view/view.ts';
import { decodeEmbeddedRecord } from '../../objects/write/embedded-record.ts';
import { systemClock } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { createLogger } from '../../base/platform/json-logger.ts';
import { VERSION_4, type VersionRecord } from '../../contracts/cluster-version.ts';
import {
  DESCRIPTION_FILE,
  readDescription,
  type DiskDescription,
} from '../disks/history/disk-description.ts';
import { storedDisks, type StoredDisk } from '../../storage/disks/stored-disks.ts';
import { liveRows } from '../../storage/segments/store-inspection.ts';
import { openLmdbTables } from '../../storage/segments/index/lmdb-tables.ts';
import { replaces } from '../layout/cluster-layout.ts';
import { readLayoutCopy } from '../layout/layout-copy.ts';
import { readRecordFile } from './record-file.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';

/** A stopped node whose data directory is on this machine. */
export interface StoppedNode {
  readonly id: NodeId;
  readonly directory: DataDirectory;
  /** Default: the disks that its data directory lists. */
  readonly disks?: readonly StoredDisk[];
}

export interface RebuildSources {
  readonly nodes: readonly StoppedNode[];
  /** The node that is to restore the stream. */
  readonly target: StoppedNode;
  readonly keys: StoreKeys;
  readonly applies: boolean;
  readonly completesUploads: boolean;
  readonly copy: VerifiedBackup | undefined;
  /** See `RebuildPlan`. */
  readonly goesBack?: boolean;
  readonly stream?: TruncatedStream | undefined;
  /** The exported records of other nodes. */
  readonly recordFiles: readonly string[];
  /** A directory for temporary files. Default: one beside the view. */
  readonly working?: string;
}

export interface ScanReport {
  /** The nodes whose shards were scanned. */
  readonly nodes: readonly NodeId[];
  /** The scanned nodes that had an unreadable disk. A shard that they lack may still exist. */
  readonly partialNodes: readonly NodeId[];
  readonly shards: number;
  /** Embedded records that cannot be decoded. */
  readonly unreadableSeals: number;
  /** Bytes of sidecars in which no record can be read. */
  readonly damagedBytes: number;
}

export interface ShardMetadataReport extends RebuildReport, ScanReport {
  /** Objects whose KMS secret was not found on this machine. */
  readonly keyless?: NamedKeys;
}

/** Makes the node restore the stream at its next start. */
export function markForRestoring(directory: DataDirectory): Promise<void> {
  return whileUnused([directory], [], () => replaceFile(directory.restoreMarker, '', PRIVATE_MODE));
}

async function disksOf({ directory, disks }: StoppedNode): Promise<readonly StoredDisk[]> {
  return disks ?? storedDisks(directory);
}

/** Whether `shardsOf` leaves out a disk. Without a list, an unmounted disk shows as no disk at all. */
export async function lacksDisk(node: StoppedNode): Promise<boolean> {
  const disks = await disksOf(node);
  return disks.length === 0 || disks.some(({ problem }) => problem !== undefined);
}

/** Yields every shard of a stopped node. `damage` receives the bytes in which no record can be read. */
export async function* shardsOf(
  node: StoppedNode,
  keys: StoreKeys,
  damage: (bytes: number) => void,
): AsyncGenerator<FoundShard> {
  for (const { path } of (await disksOf(node)).filter(({ problem }) => problem === undefined)) {
    const rows = liveRows({ ...keys, directory: path, files: systemFiles, openIndexTables: openLmdbTables });
    for await (const row of rows) {
      if (row.kind === 'damage') damage(row.bytes);
      else yield { node: node.id, write: row.key.writeId, index: row.key.index, seal: row.record };
    }
  }
}

/** The other nodes on which the objects of these shards were placed. */
export async function nodesNamedByShards(node: StoppedNode, keys: StoreKeys): Promise<readonly NodeId[]> {
  const named = new Set<NodeId>();
  for await (const { seal } of shardsOf(node, keys, () => undefined)) {
    try {
      for (const { nodes } of decodeEmbeddedRecord(seal).record.blobs) for (const id of nodes) named.add(id);
    } catch (error) {
      // The rebuild counts such records.
      if (!isPredastoreError(error)) throw error;
    }
  }
  return [...named].filter((id) => id !== node.id).sort((a, b) => a - b);
}

/** With `applies`, the caller has claimed the data directory of the target. */
export async function rebuildView(plan: RebuildSources): Promise<ShardMetadataReport> {
  const { directory } = plan.target;
  // On the file system of the view, because the result is renamed into its place.
  const working = plan.working ?? join(directory.metadata, 'rebuild', 'working');
  await rm(working, { recursive: true, force: true });
  const seals = await EmbeddedRecordTable.open(join(working, 'seals'));
  const logger = createLogger('warn', { node: plan.target.id });
  const made = join(working, 'view');
  const view = await View.open({ directory: made, clock: systemClock, logger });
  try {
    const gathered = await gather(plan, seals);
    const nodes = new Set(gathered.nodes.filter((id) => !gathered.partialNodes.includes(id)));
    const { completesUploads, copy, stream } = plan;
    const version = await clusterVersionOf(plan.nodes);
    const layout = layoutOf(plan);
    const report = await rebuildMetadata({
      seals,
      view,
      nodes,
      completesUploads,
      isReplicationScope,
      nowMs: systemClock.nowMs(),
      version,
      goesBack: plan.goesBack,
      // The backup may have outdated definitions of the storage classes.
      layout: layout?.storageClasses && layout,
      stream,
      ...(copy && { copy }),
    });
    const keyless = await keylessObjects(
      view,
      plan.nodes.map((node) => node.directory.path),
    );
    await view.adopt(streamNameOf(plan));
    await view.close();
    if (plan.applies) {
      // It may hold a damaged view, or one of a later version, with records that exist nowhere else.
      if (pathExists(directory.view)) await moveAside(directory.view, systemClock);
      await systemFiles.syncDirectory(made);
      await rename(made, directory.view);
      await systemFiles.syncDirectory(directory.metadata);
      await markForRestoring(directory);
    }
    return { ...gathered, ...report, keyless };
  } finally {
    await seals.close();
    await rm(working, { recursive: true, force: true });
  }
}

/** A dry run may precede the repair of the node's copy, and writes no layout. */
function layoutOf({ applies, target: { directory }, copy }: RebuildSources): ClusterRecord | undefined {
  if (!applies) return undefined;
  const own = readLayoutCopy(directory, { file: directory.path });
  const saved = copy?.layout;
  if (own === undefined || saved === undefined) return own ?? saved;
  return saved.id === own.id && replaces(saved, own) ? saved : own;
}

/** The view has to count as ahead of a stream that still exists, so that no node follows that stream. */
function streamNameOf({ copy, stream }: RebuildSources): string {
  if (stream !== undefined && (copy === undefined || !isBeyond(copy.summary, stream, systemClock.nowMs())))
    return rebuiltStreamName({ stream: stream.created, applied: stream.lastSequence + 1 });
  return copy === undefined
    ? `sealed records, ${new Date(systemClock.nowMs()).toISOString()}`
    : rebuiltStreamName(copy.summary);
}

/** Undefined if no disk has a description, as below cluster version 4. */
async function clusterVersionOf(nodes: readonly StoppedNode[]): Promise<VersionRecord | undefined> {
  let highest: VersionRecord | undefined;
  for (const { path, problem } of (await Promise.all(nodes.map(disksOf))).flat()) {
    if (problem !== undefined || !pathExists(join(path, DESCRIPTION_FILE))) continue;
    const { clusterVersion: version = VERSION_4, earlierVersion } = (await intactDescription(path)) ?? {};
    const earlier = highest?.earlier ?? earlierVersion;
    highest = { v: 1, version: Math.max(version, highest?.version ?? 0), ...(earlier && { earlier }) };
  }
  return highest;
}

/** The plan of the recovery reports a damaged one. */
function intactDescription(diskPath: string): Promise<DiskDescription | undefined> {
  return readDescription(diskPath).catch((error: unknown) => {
    if (errorCodeOf(error) !== 'store-damaged') throw error;
    return undefined;
  });
}

/** The backups that the nodes made and those that the operator put into `rebuild/`, newest first. */
export async function copiesOf(nodes: readonly StoppedNode[]): Promise<readonly BackupFile[]> {
  const directories = new Set(
    nodes.flatMap(({ directory }) => [directory.metadataCopies, join(directory.path, 'rebuild')]),
  );
  const found: BackupFile[] = [];
  for (const directory of directories)
    found.push(...(await new BackupDirectory(directory, systemFiles).copies()));
  return latestFirst(found, (copy) => copy, systemClock.nowMs(), await diskStatesOf(nodes));
}

/** How far the disks have seen the metadata. A held disk describes a history that its node has left. */
export async function diskStatesOf(
  nodes: readonly StoppedNode[],
): Promise<readonly Required<Omit<HistoryState, 'supersedes'>>[]> {
  const disks = (await Promise.all(nodes.map(disksOf))).flat();
  const states = [];
  for (const { path } of disks.filter(({ problem }) => problem === undefined)) {
    const found = await intactDescription(path);
    if (found !== undefined && found.held === undefined)
      states.push({ stream: found.stream, applied: found.position, takenMs: Math.floor(found.writtenMs) });
  }
  return states;
}

/** Fills `seals` from the disks of the local nodes and from the files of the others. */
export async function gather(
  { nodes, recordFiles, keys }: Pick<RebuildSources, 'nodes' | 'recordFiles' | 'keys'>,
  seals: EmbeddedRecordTable,
): Promise<ScanReport> {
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
  for (const file of recordFiles) {
    const isNew = (id: NodeId, isPartial: boolean): void => {
      if (found.nodes.includes(id)) throw invalidConfig(`${file} is of node ${id}, which was read already`);
      found.nodes.push(id);
      if (isPartial) partialNodes.push(id);
    };
    await readRecordFile(file, { node: isNew, shard: add });
  }
  return { ...found, partialNodes };
}
