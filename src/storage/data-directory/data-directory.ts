// Defines the layout of a node's data directory and claims the directory for one process.
//
// Invariants:
//   1. Only one process uses a data directory. A second one is rejected while the first is running.
//   2. The directory is created with mode 0700, and one that belongs to another user is rejected.

import { readdirSync } from 'node:fs';
import { lstat, readFile, rm, truncate } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { makePrivateDirectory } from '../../base/platform/atomic-file.ts';
import { invalidConfig, messageOf, systemCodeOf, undefinedOn } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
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

/** Creates the directory when it is missing and claims it for this process. */
export async function claimDataDirectory(directory: DataDirectory): Promise<void> {
  await ensurePrivateDirectory(directory.path);
  await requireUnused(directory);
  requireMetadataMounted(directory.path);
  if (pathExists(nodeRecordFile(directory))) leftByCrash.add(directory.path);
  await writeRecord(nodeRecordFile(directory), process.pid);
}

/** Refuses a directory that another process uses; nothing is written. */
export async function requireUnused(directory: DataDirectory): Promise<void> {
  const other = await runningNode(directory);
  if (other === undefined || other.pid === process.pid) return;
  const remedy = 'Stop it first, or use another --base-path or --node';
  throw new PassingCondition(`${directory.path} is in use by process ${other.pid}. ${remedy}.`);
}

/** The process that uses the directory, if one does. */
export function runningNode(directory: DataDirectory): Promise<ProcessRecord | undefined> {
  return runningProcess(nodeRecordFile(directory));
}

/** After a crash, an empty record stays until a start succeeds. It names no process. */
export async function releaseDataDirectory(directory: DataDirectory): Promise<void> {
  const file = nodeRecordFile(directory);
  await (followsCleanStop(directory) ? rm(file, { force: true }) : ifExists(truncate(file)));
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

/** Runs `work` while no node can start in the directory. Refuses a directory that is in use. */
export async function whileClaimed<T>(directory: DataDirectory, work: () => Promise<T>): Promise<T> {
  await claimDataDirectory(directory);
  try {
    return await work();
  } finally {
    await releaseDataDirectory(directory);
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
