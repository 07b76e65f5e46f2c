// Defines the layout of a node's data directory and claims the directory for one process.
//
// Invariants:
//   1. Only one process uses a data directory. A second one is rejected while the first is running.
//      The owner holds a lock (`lockUnused`), which other containers see too. It also records its process,
//      which is all that a file system without locks has.
//   2. The directory is created with mode 0700, and one that belongs to another user is rejected.

import { readdirSync } from 'node:fs';
import { lstat, readFile, rm, truncate } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { makePrivateDirectory } from '../../base/platform/atomic-file.ts';
import { invalidConfig, messageOf, systemCodeOf, undefinedOn } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { isFlocked, tryFlock, type Flock } from '../../base/platform/flock.ts';
import { ifExists, pathExists } from '../../base/platform/if-exists.ts';
import { readPointer, requireMetadataMounted } from './metadata-location.ts';
import { runningProcess, writeRecord, type ProcessRecord } from './process-record.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';

/** Matches the name of a node's directory in the base path. */
export const NODE_DIRECTORY = /^node-\d+$/;

export type DataDirectory = Readonly<ReturnType<typeof dataDirectoryOf>>;

/** `<basePath>/node-<id>`: nodes of one machine may share a base path. */
export function dataDirectoryOf(basePath: string, id: NodeId) {
  const path = join(resolve(basePath), `node-${id}`);
  const metadata = readPointer(path)?.path ?? path;
  return {
    path,
    /** Holds `nats` and `view`. It is `path` unless --metadata-path has been used (metadata-location.ts). */
    metadata,
    /** The embedded NATS server. */
    nats: join(metadata, 'nats'),
    /** Shards: segments with their index. */
    segments: join(path, 'segments'),
    /** The list of the node's disks (../disks/disk-records.ts). `segments` is the first of them. */
    diskListFile: join(path, 'disks.json'),
    /** The ordered view of metadata. */
    view: join(metadata, 'view'),
    /** The certificates that the node issued itself because the operator supplied none. */
    certificates: join(path, 'certs'),
    /** An operator creates this file to restore a lost metadata stream from this node's view. */
    restoreMarker: join(path, 'restore-metadata'),
    metadataCopies: join(path, 'metadata-copies'),
    /** The state that maintenance keeps across restarts. */
    maintenanceFile: join(path, 'maintenance.json'),
    /** The key that identifies the node to its peers. */
    nodeKeyFile: join(path, 'node.key'),
    /** Exists if the cluster key is that of `[iam]` (node-keys.ts). */
    iamKeyMarker: join(path, 'cluster-key-is-that-of-iam'),
  };
}

/** Whether a node has run here before. */
export function isUsed({ nats, segments, view, nodeKeyFile }: DataDirectory): boolean {
  return [nats, segments, view, nodeKeyFile].some((path) => pathExists(path));
}

/** Whether a directory is absent, empty or locked, as it is before its disk is mounted. */
export function isBare(path: string): boolean {
  const isUnlisted = (error: unknown): boolean =>
    ['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '');
  return (undefinedOn(isUnlisted, () => readdirSync(path)) ?? []).length === 0;
}

/** The file in which a running s3d records that it owns the directory. */
function nodeRecordFile(directory: DataDirectory): string {
  return join(directory.path, 's3d.process.json');
}

/** The directories in which this process has found the record of one that had not released them. */
const leftByCrash = new Set<string>();

/** Whether the process before this one released the directory. Valid once the directory is claimed. */
export function followsCleanStop(directory: DataDirectory): boolean {
  return !leftByCrash.has(directory.path);
}

/** Call it once the node has started, and has therefore searched its mapped files for bad sectors. */
export function forgetCrash(directory: DataDirectory): void {
  leftByCrash.delete(directory.path);
}

/** A process in another container has no pid here, and neither has one that has written no record. */
export type DirectoryUser = ProcessRecord | { readonly pid: undefined };

/** The locks of the directories that this process has claimed. */
const claims = new Map<string, Flock>();

/**
 * Keeps other processes out of the directory, its metadata and the `disks` until the release, or refuses if
 * one of them is in use. Nothing is written, so root may call it. A directory that is missing is not locked.
 */
export async function lockUnused(directory: DataDirectory, disks: readonly string[] = []): Promise<Flock> {
  const locks: Flock[] = [];
  const release = async (): Promise<void> => {
    for (const lock of locks) await lock.release();
  };
  try {
    const recorded = await runningProcess(nodeRecordFile(directory));
    if (recorded !== undefined && recorded.pid !== process.pid) throw inUse(directory.path, recorded.pid);
    // Commands that only read this layout must not load the storage engine.
    const { SEGMENTS_DIRECTORY } = await import('../segments/store-directory.ts');
    // An open store locks the same subdirectory of its disk (../segments/directory-lock.ts).
    const ofDisks = disks.map((disk) => join(disk, SEGMENTS_DIRECTORY));
    for (const path of new Set([directory.path, directory.metadata, ...ofDisks])) {
      const lock = await tryFlock(path);
      if (lock === undefined) throw inUse(path, undefined);
      locks.push(lock);
    }
  } catch (error) {
    await release();
    throw error;
  }
  const problem = locks.find((lock) => lock.problem !== undefined)?.problem;
  return { release, ...(problem !== undefined && { problem }) };
}

/** Runs `work` under `lockUnused`. */
export async function whileUnused<T>(
  directories: readonly DataDirectory[],
  disks: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  const [first, ...others] = directories;
  if (first === undefined) return work();
  const lock = await lockUnused(first, disks);
  return whileUnused(others, [], work).finally(() => lock.release());
}

/** For a command that also works beside a running node. Without one, `work` runs under `lockUnused`. */
export async function withNodeOrAlone<T>(
  directory: DataDirectory,
  work: (node: DirectoryUser | undefined) => Promise<T>,
): Promise<T> {
  await requireNoCommand(directory);
  const node = await runningNode(directory);
  return node === undefined ? whileUnused([directory], [], () => work(undefined)) : work(node);
}

/** Refuses a directory that a command has claimed (`whileClaimed`), as opposed to a node. */
export async function requireNoCommand(directory: DataDirectory): Promise<void> {
  if (await isFlocked(nodeRecordFile(directory)))
    throw new PassingCondition(`${directory.path} is in use by another command. Wait until it has ended.`);
}

function inUse(path: string, pid: number | undefined): PassingCondition {
  const remedy = 'Stop it first, or use another --base-path or --node';
  return new PassingCondition(`${path} is in use by ${userText({ pid })}. ${remedy}.`);
}

export function userText({ pid }: { readonly pid: number | undefined }): string {
  return pid === undefined ? 'another process, possibly in another container' : `process ${pid}`;
}

/** Creates the directory when it is missing and claims it for this process. */
export async function claimDataDirectory(directory: DataDirectory): Promise<void> {
  await ensurePrivateDirectory(directory.path);
  const lock = await lockUnused(directory);
  try {
    requireMetadataMounted(directory.path);
    if (pathExists(nodeRecordFile(directory))) leftByCrash.add(directory.path);
    await writeRecord(nodeRecordFile(directory), process.pid);
  } catch (error) {
    await lock.release();
    throw error;
  }
  await claims.get(directory.path)?.release();
  claims.set(directory.path, lock);
}

/** The process that uses the directory, if one does. It may also be a command. */
export async function runningNode(directory: DataDirectory): Promise<DirectoryUser | undefined> {
  const recorded = await runningProcess(nodeRecordFile(directory));
  return recorded ?? ((await isFlocked(directory.path)) ? { pid: undefined } : undefined);
}

/** After a crash, an empty record stays until a start succeeds. It names no process. */
export async function releaseDataDirectory(directory: DataDirectory): Promise<void> {
  const file = nodeRecordFile(directory);
  const lock = claims.get(directory.path);
  claims.delete(directory.path);
  try {
    await (followsCleanStop(directory) ? rm(file, { force: true }) : ifExists(truncate(file)));
  } finally {
    await lock?.release();
  }
}

/** Creates a directory that only this user can enter. Refuses an existing one that another user owns. */
export async function ensurePrivateDirectory(path: string): Promise<void> {
  try {
    await makePrivateDirectory(path);
  } catch (error) {
    const problem = `${path} cannot be created: ${messageOf(error)}`;
    if (!['EACCES', 'EPERM'].includes(systemCodeOf(error) ?? '')) throw invalidConfig(problem, error);
    // Operators lock a mount point so that no store begins on it while its disk is missing.
    throw new PassingCondition(`${problem}. Mount its disk, or let this user write there.`, error);
  }
  const stat = await lstat(path);
  if (!stat.isDirectory()) throw invalidConfig(`${path} is not a directory. Choose another one.`);
  if (process.getuid !== undefined && stat.uid !== process.getuid())
    throw invalidConfig(await runAsOwnerText(path, stat.uid));
}

/** Runs the `work` of a command while no node can start in the directory. Refuses one that is in use. */
export async function whileClaimed<T>(directory: DataDirectory, work: () => Promise<T>): Promise<T> {
  await claimDataDirectory(directory);
  // This second lock tells a command from a node, which other commands may signal or work beside.
  const mark = await tryFlock(nodeRecordFile(directory));
  try {
    return await work();
  } finally {
    await releaseDataDirectory(directory).finally(() => mark?.release());
  }
}

/**
 * Names the owner of `path`, and says how to run a command as that user. Root is refused too, because the
 * node could not write the files that root would create there.
 */
async function runAsOwnerText(path: string, uid: number): Promise<string> {
  const users = (await ifExists(readFile('/etc/passwd', 'utf8'), ['EACCES'])) ?? '';
  const [name] =
    users
      .split('\n')
      .map((line) => line.split(':'))
      .find(([, , id]) => id === String(uid)) ?? [];
  const remedy = `Run the command as that user, with \`runuser -u ${name ?? 'NAME'} -- COMMAND\``;
  return `${path} belongs to user ${name ?? uid}, and nothing was changed. ${remedy}.`;
}
