// Finds the disks of a node without opening their stores, for the checks before a start and for the commands
// that work on a stopped node. It changes no shard.

import { PredastoreError, errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { DataDirectory } from '../data-directory/data-directory.ts';
import { keyFilesBeside } from '../data-directory/kept-keys.ts';
import { systemClock, within } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { isWrappedWith, requireMatchingMasterKey } from '../segments/master-key-rotation.ts';
import { holdsSegments } from '../segments/store-directory.ts';
import { storeIdAt } from './disk-probe.ts';
import { newEntry, pathOf, readDiskList, type DiskEntry } from './disk-records.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { SegmentStoreOptions } from '../segments/store-options.ts';
import { hasAmpleStartupSpace } from '../data-directory/startup-space.ts';

const ANSWER_MS_MAX = 20_000;

export interface StoredDisk {
  readonly id: number;
  readonly path: string;
  /** Why its store cannot be used, as a clause; absent if it can. */
  readonly problem?: string;
}

/** The listed disks. A node without a list has one, or none if it has no store yet. */
export async function storedDisks(directory: DataDirectory): Promise<readonly StoredDisk[]> {
  const list = await readDiskList(directory);
  const disks = await Promise.all(
    (list?.disks ?? [newEntry(1, undefined)]).map((one) => find(one, directory)),
  );
  return list === undefined ? disks.filter(({ problem }) => problem !== NO_STORE) : disks;
}

const NO_STORE = 'it holds no store; it may not be mounted';

async function find(entry: DiskEntry, directory: DataDirectory): Promise<StoredDisk> {
  const disk = { id: entry.id, path: pathOf(entry, directory) };
  const silent = (): Error => new PredastoreError('store-failed', 'it does not answer');
  try {
    const found = await within(systemClock, ANSWER_MS_MAX, storeIdAt(systemFiles, disk.path), silent);
    if (found === undefined) return { ...disk, problem: NO_STORE };
    return found === (entry.store ?? found) ? disk : { ...disk, problem: 'it holds another store' };
  } catch (error) {
    return { ...disk, problem: messageOf(error) };
  }
}

export function pathsWithoutProblem(
  disks: readonly { readonly path: string; readonly problem?: string | undefined }[],
): readonly string[] {
  return disks.flatMap(({ path, problem }) => (problem === undefined ? path : []));
}

/** One line that names a disk that a command had to leave out. */
export function skippedText({ id, path, problem = '' }: StoredDisk): string {
  return `disk ${id} (${path}) was left out: ${problem}`;
}

/** Whether the node may have shards. A listed disk that cannot be read may hold some. */
export async function mayHoldShards(directory: DataDirectory): Promise<boolean> {
  for (const { path, problem } of await storedDisks(directory)) {
    if (problem === undefined ? await holdsSegments(systemFiles, path) : !(await wasDeleted(directory, path)))
      return true;
  }
  return false;
}

/**
 * Whether an operator has deleted `segments` or moved it aside. That cannot be an unmount, because the
 * directory was on the file system of the list, and an unmount would leave the mount point or a link.
 */
export async function wasDeleted(directory: DataDirectory, path: string): Promise<boolean> {
  if (path !== directory.segments) return false;
  const entry = (await readDiskList(directory))?.disks.find((one) => one.path === undefined);
  return entry?.isSeparate === false && !(await systemFiles.readdir(directory.path)).includes('segments');
}

/**
 * Throws `invalid-key-file` if there are disks and the keys open none of them. A running node passes the
 * `stores` that it knows to answer, because each look at a disk that hangs would occupy another thread.
 */
export async function requireKeyOfDisks(
  directory: DataDirectory,
  keys: { readonly masterKey: Uint8Array; readonly previousMasterKey: Uint8Array | undefined },
  encryptionKeyFile: string,
  stores?: readonly string[],
): Promise<void> {
  const present = stores ?? pathsWithoutProblem(await storedDisks(directory));
  for (const [at, path] of present.entries()) {
    try {
      await requireMatchingMasterKey({ ...keys, files: systemFiles, directory: path });
      return;
    } catch (error) {
      if (errorCodeOf(error) !== 'invalid-key-file') throw error;
      // A disk that was absent during a key rotation fails alone.
      if (at < present.length - 1) continue;
      const holder = await keptKeyOf(path, encryptionKeyFile);
      if (holder === undefined) throw error;
      throw new PredastoreError(
        'invalid-key-file',
        `the data directory was made with a different master key. ${holder} holds that key. Run \`s3d rotate-key\`, which converts the disks to ${encryptionKeyFile}, and start the node again.`,
      );
    }
  }
}

/** The file beside the encryption key file whose key opens the store, for example one from an old archive. */
export async function keptKeyOf(store: string, encryptionKeyFile: string): Promise<string | undefined> {
  const files = await keyFilesBeside(encryptionKeyFile);
  try {
    for (const { path, key } of files) if (await isWrappedWith(systemFiles, store, key)) return path;
    return undefined;
  } finally {
    for (const { key } of files) key.fill(0);
  }
}

/**
 * Frees dead space on the disks if one of `directories`, which a start writes to first, is nearly full. Call
 * it under `lockUnused`, because `s3d rebuild-index` may be replacing an index that cannot be trusted.
 */
export async function trimStoredDisks(
  directory: DataDirectory,
  directories: readonly string[],
  options: Pick<SegmentStoreOptions, 'masterKey' | 'previousMasterKey'> & { readonly logger: Logger },
): Promise<void> {
  if (await hasAmpleStartupSpace(systemFiles, directories)) return;
  // An ordinary start loads the engine later, while the NATS servers elect their leaders.
  const { trimClosedStore } = await import('../segments/trim-closed-store.ts');
  for (const { path, problem } of await storedDisks(directory))
    if (problem === undefined) await trimClosedStore({ ...options, files: systemFiles, directory: path });
}
