// Locks a data directory for one process, because two processes would remove each other's segments.
//
// The owner is recorded in the index: LMDB's writer lock makes check-and-set atomic across processes and is
// released when its holder dies. An owner is identified by process id, start time and boot id, so a stale
// record is never mistaken for a live process after a restart. A process id means nothing in another
// container, so the owner also holds an flock on the directory of the segments. Neither protects a directory
// that two hosts have mounted.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pid } from 'node:process';
import { PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import { bootId } from '../../base/platform/boot-id.ts';
import type { Files } from '../../base/platform/files.ts';
import type { Flock } from '../../base/platform/flock.ts';
import { startTicksOf } from '../../base/platform/process-start.ts';
import { onDisk } from './disk-errors.ts';
import type { ShardIndex } from './index/shard-index.ts';
import { SEGMENTS_DIRECTORY } from './store-directory.ts';

interface Owner {
  readonly pid: number;
  /** The start time of the process in ticks since boot; empty if the system does not report it. */
  readonly started: string;
  readonly boot: string;
  /** The device and inode of the directory, so that the lock does not apply to a copy. */
  readonly directory: string;
}

export interface DirectoryLock {
  /**
   * Releases the lock. If that fails, the owner row remains, but it is ignored once this process has exited.
   */
  release(): Promise<void>;
}

let boot: string | undefined;
let started: string | undefined;
/** The directories that this process has locked or is locking. */
const held = new Set<string>();

/** Locks the directory for this process, or throws an error that names the owner. */
export async function lockDirectory(
  index: ShardIndex,
  files: Files,
  directory: string,
): Promise<DirectoryLock> {
  const mine = ownerOf(await onDisk('looking at the data directory', files.identityOf(directory)));
  if (held.has(mine.directory)) throw inUse(directory, `process ${pid}`);
  held.add(mine.directory);
  let flock: Flock | undefined;
  try {
    flock = await tryLockIn(files, join(directory, SEGMENTS_DIRECTORY));
    if (flock === undefined) throw inUse(directory, holderOf(index, mine));
    await claim(index, directory, mine);
  } catch (error) {
    held.delete(mine.directory);
    await flock?.release();
    throw error;
  }
  return {
    release: async () => {
      try {
        await index.disown();
      } finally {
        held.delete(mine.directory);
        await flock.release();
      }
    },
  };
}

/** Whether a running process has the lock. This needs no write. */
export async function isLocked(index: ShardIndex, files: Files, directory: string): Promise<boolean> {
  const mine = ownerOf(await files.identityOf(directory));
  const owner = index.owner && parseOwner(index.owner);
  if (held.has(mine.directory) || (owner !== undefined && lives(owner, mine))) return true;
  const flock = await tryLockIn(files, join(directory, SEGMENTS_DIRECTORY));
  await flock?.release();
  return flock === undefined;
}

/** No other process shares files that have no locks, such as simulated ones. */
export async function tryLockIn(files: Files, path: string): Promise<Flock | undefined> {
  return files.tryLock === undefined ? { release: () => Promise.resolve() } : files.tryLock(path);
}

function holderOf(index: ShardIndex, mine: Owner): string {
  const owner = index.owner && parseOwner(index.owner);
  return owner !== undefined && lives(owner, mine) ? `process ${owner.pid}` : 'another process';
}

async function claim(index: ShardIndex, directory: string, mine: Owner): Promise<void> {
  let other: Owner | undefined;
  const claimed = await index.claim(Buffer.from(JSON.stringify(mine)), (bytes) => {
    other = parseOwner(bytes);
    return other !== undefined && lives(other, mine);
  });
  if (!claimed) throw inUse(directory, other === undefined ? 'another process' : `process ${other.pid}`);
}

function inUse(directory: string, holder: string): PredastoreError {
  return new PredastoreError('store-failed', `the data directory ${directory} is in use by ${holder}`);
}

/** A row that cannot be parsed is corrupt and is treated as having no live owner. */
function parseOwner(bytes: Buffer): Owner | undefined {
  try {
    return JSON.parse(bytes.toString('utf8', 0, bytes.length)) as Owner;
  } catch {
    return undefined;
  }
}

function ownerOf(directory: string): Owner {
  // Neither changes while this process lives.
  boot ??= bootId();
  started ??= startOf(pid) ?? '';
  return { pid, started, boot, directory };
}

function lives(owner: Owner, mine: Owner): boolean {
  if (owner.boot !== mine.boot || owner.directory !== mine.directory) return false;
  // `held` has ruled out a lock of this process, so its own row was left by a failed release.
  if (owner.pid === mine.pid) return false;
  return startOf(owner.pid) === owner.started;
}

/** Undefined if the process has ended. */
function startOf(processId: number): string | undefined {
  return startTicksOf(readIfPresent(`/proc/${processId}/stat`));
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    // ESRCH: the process ended between opening and reading its line.
    if (systemCodeOf(error) === 'ENOENT' || systemCodeOf(error) === 'ESRCH') return undefined;
    throw error;
  }
}
