// Finds the disks of a stopped node, verifies that they are its own, and plans a list of disks that has them
// all.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import { latestFirst } from '../../metadata/recovery/history-order.ts';
import { keepAside } from '../../storage/data-directory/move-aside.ts';
import { storeIdAt } from '../../storage/disks/disk-probe.ts';
import {
  clusterFingerprint,
  newEntry,
  pathOf,
  readDiskList,
  readLabel,
  writeDiskList,
  type DiskEntry,
  type DiskList,
} from '../../storage/disks/disk-records.ts';
import { readDescription, type DiskDescription } from '../disks/history/disk-description.ts';
import { disksAddedSince, mountedDisksOf } from '../disks/history/earlier-data.ts';
import { keptKeyOf, type StoredDisk } from '../../storage/disks/stored-disks.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { openLmdbTables } from '../../storage/segments/index/lmdb-tables.ts';
import { rebuildIndex } from '../../storage/segments/index/rebuild-index.ts';
import { requireMatchingMasterKey } from '../../storage/segments/master-key-rotation.ts';
import { refusal, type Review } from './review.ts';

interface FoundDisk {
  readonly id: number;
  readonly path: string;
  readonly store: string;
  readonly description: DiskDescription | undefined;
}

export interface ReviewedDisks {
  /** Every disk of the node. One that is missing has a `problem`. */
  readonly all: readonly StoredDisk[];
  /** The newest first. */
  readonly descriptions: readonly DiskDescription[];
}

export async function reviewDisks(review: Review): Promise<ReviewedDisks> {
  const { directory, found, steps, losses } = review;
  const own = await ownList(review);
  const disks = await findDisks(review, own);
  const descriptions = latestFirst(
    disks.flatMap(({ description }) => description ?? []),
    ({ stream, position, writtenMs }) => ({ stream, applied: position, takenMs: writtenMs }),
    review.runtime.clock.nowMs(),
  );
  // A held disk keeps the description of a history that the node has left.
  descriptions.sort((a, b) => Number(a.held !== undefined) - Number(b.held !== undefined));
  const described = descriptions[0]?.disks;
  const list = mergedList(review, described && isNewer(described, own) ? described : own, disks);
  if (disks.length > 0 && !isDeepStrictEqual(list.disks, own?.disks))
    steps.push({
      text: `write the list of disks: ${list.disks.map((entry) => pathOf(entry, directory)).join(', ')}`,
      run: async () => {
        if (existsSync(directory.diskListFile)) await keepAside(directory.diskListFile, review.runtime.clock);
        await writeDiskList(directory, list);
      },
    });
  const all = list.disks.map((entry): StoredDisk => {
    const disk = { id: entry.id, path: pathOf(entry, directory) };
    return disks.some(({ id }) => id === entry.id) ? disk : { ...disk, problem: 'it is missing' };
  });
  for (const { id, path, problem } of all) {
    if (problem === undefined) found.push(`disk ${id} at ${path}`);
    else
      losses.push(
        `disk ${id} (${path}) is missing. If it exists, mount it or name it with --disk; otherwise repair rebuilds the shards that it can`,
      );
  }
  if (own === undefined && descriptions.length === 0)
    losses.push('the list of disks is missing: name every other disk of this node with --disk');
  return { all, descriptions };
}

/** Returns the disks as they can be read before the steps have run. */
export async function reviewIndexes(review: Review, { all }: ReviewedDisks): Promise<readonly StoredDisk[]> {
  const readable: StoredDisk[] = [];
  for (const disk of all) {
    const problem = disk.problem === undefined ? await review.checks.index(disk.path) : undefined;
    readable.push(problem === undefined ? disk : { ...disk, problem });
    if (problem === undefined) continue;
    const options = { files: systemFiles, openIndexTables: openLmdbTables, logger: review.runtime.logger };
    review.steps.push({
      text: `rebuild the index of disk ${disk.id} from its sidecars, and keep the old one (${problem})`,
      run: () => rebuildIndex({ ...review.keys, ...options, directory: disk.path }),
    });
  }
  return readable;
}

async function ownList({ directory, settings, found }: Review): Promise<DiskList | undefined> {
  const list = await readDiskList(directory).catch((error: unknown) => {
    if (errorCodeOf(error) !== 'store-damaged') throw error;
    found.push(`a damaged ${directory.diskListFile}`);
    return undefined;
  });
  if (list === undefined || list.node === settings.node.id) return list;
  const cause = `${directory.path} is the data directory of node ${list.node}, but this is node ${settings.node.id}`;
  throw refusal(cause, 'Move it away, or choose that node');
}

async function placesOf(review: Review, own: DiskList | undefined): Promise<Set<string>> {
  const { directory, options, settings, keys } = review;
  const { id: node, locations } = settings.node;
  const owner = { cluster: clusterFingerprint(keys.clusterKey), node };
  return new Set([
    ...(own?.disks.map((entry) => pathOf(entry, directory)) ?? [directory.segments]),
    ...options.disks,
    ...(locations.shardDirectory === undefined ? [] : [join(locations.shardDirectory, `shards-${node}`)]),
    // A disk that was removed keeps its label, so a node with a list searches only for later disks.
    ...(await (own === undefined ? mountedDisksOf(owner) : disksAddedSince(own, owner))),
  ]);
}

/** A disk that the operator names has to be right. Any other place that holds no store is passed over. */
async function findDisks(review: Review, own: DiskList | undefined): Promise<readonly FoundDisk[]> {
  const { directory } = review;
  const places = await placesOf(review, own);
  const disks: FoundDisk[] = [];
  for (const path of places) {
    const disk = await inspectDisk(review, path, own);
    if (disk === undefined) continue;
    const duplicate = disks.find(({ id }) => id === disk.id);
    if (duplicate === undefined) disks.push(disk);
    else if ((await systemFiles.identityOf(duplicate.path)) !== (await systemFiles.identityOf(path)))
      throw refusal(`${duplicate.path} and ${path} are both disk ${disk.id}`, 'Unmount the outdated one');
    const described = disk.description?.disks;
    if (described !== undefined && isNewer(described, own))
      for (const entry of described.disks) places.add(pathOf(entry, directory));
  }
  return disks;
}

/** A data directory from a backup does not know the disks that were added since. */
function isNewer(described: DiskList, own: DiskList | undefined): boolean {
  return described.nextId > (own?.nextId ?? 0);
}

async function inspectDisk(
  review: Review,
  path: string,
  own: DiskList | undefined,
): Promise<FoundDisk | undefined> {
  const isNamed = review.options.disks.includes(path);
  const store = await storeIdAt(systemFiles, path).catch((error: unknown) => {
    if (isNamed) throw refusal(`${path} cannot be read: ${messageOf(error)}`, 'Check the disk and its owner');
    review.found.push(`an unreadable disk at ${path}: ${messageOf(error)}`);
    return undefined;
  });
  if (store === undefined) {
    if (!isNamed) return undefined;
    throw refusal(
      `${path} holds no shard store`,
      'Mount the disk, and name the directory that has its label.json',
    );
  }
  const listed = own?.disks.find((entry) => entry.store === store);
  const id = listed?.id ?? (await labelledId(review, path));
  await requireMatchingMasterKey({ ...review.keys, files: systemFiles, directory: path }).catch(
    async (error: unknown) => {
      if (errorCodeOf(error) !== 'invalid-key-file') throw error;
      const holder = await keptKeyOf(path, review.settings.encryptionKeyFile);
      const remedy =
        holder === undefined
          ? 'Use the key that it was written with, or add that with --previous-encryption-key-file'
          : `${holder} opens it. Run \`s3d rotate-key\` if the data directory lists the disk, or else add that file with --previous-encryption-key-file`;
      throw refusal(`${review.settings.encryptionKeyFile} does not open the disk at ${path}`, remedy);
    },
  );
  return { id, path, store, description: await descriptionOf(review, path) };
}

async function labelledId({ directory, settings, keys }: Review, path: string): Promise<number> {
  const label = await readLabel(path);
  // Earlier releases wrote no label, and had one disk.
  if (label === undefined && path === directory.segments) return 1;
  if (label === undefined)
    throw refusal(`${path} has no label.json`, `If it was ${directory.segments}, mount it there`);
  if (label.cluster !== clusterFingerprint(keys.clusterKey))
    throw refusal(
      `${path} is a disk of another cluster, or ${keys.clusterKeyFile} is not the key of its cluster`,
      'Name a disk of this cluster, or restore the key file',
    );
  if (label.node === settings.node.id) return label.disk;
  throw refusal(
    `${path} is a disk of node ${label.node}, but this is node ${settings.node.id}`,
    'Recover that node with it',
  );
}

async function descriptionOf(
  { settings, found }: Review,
  path: string,
): Promise<DiskDescription | undefined> {
  const description = await readDescription(path).catch((error: unknown) => {
    if (errorCodeOf(error) !== 'store-damaged') throw error;
    found.push(messageOf(error));
    return undefined;
  });
  const [ours, theirs] = [settings.config.clusterId, description?.layout?.id];
  if (ours === undefined || theirs === undefined || ours === theirs) return description;
  throw refusal(
    `${path} is a disk of cluster ${theirs}, but this is cluster ${ours}`,
    'Name a disk of this cluster',
  );
}

/** A missing disk stays in the list, because it may only be unmounted. */
function mergedList(
  { directory, settings }: Review,
  known: DiskList | undefined,
  disks: readonly FoundDisk[],
): DiskList {
  const base = known ?? { node: settings.node.id, nextId: 2, disks: [newEntry(1, undefined)] };
  const entries = new Map<number, DiskEntry>(base.disks.map((entry) => [entry.id, entry]));
  for (const { id, path, store, description } of disks) {
    const { path: _, ...entry } = entries.get(id) ?? { ...newEntry(id, path), hasDuplicates: true };
    // A list from a backup may be older than the kind.
    const kind = description?.disks.disks.find((one) => one.store === store)?.kind;
    entries.set(id, { ...entry, store, ...(kind && { kind }), ...(path !== directory.segments && { path }) });
  }
  const nextId = Math.max(base.nextId, ...[...entries.keys()].map((id) => id + 1));
  return { ...base, nextId, disks: [...entries.values()].sort((a, b) => a.id - b.id) };
}
