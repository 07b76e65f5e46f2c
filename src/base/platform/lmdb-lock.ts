// Keeps the lock files of LMDB in memory. LMDB writes to its mapped lock file for every read, and a full or
// failed file system answers such a write with SIGBUS.
//
// LMDB derives the name of the lock from that of the data file, so it is opened through two symbolic links
// that exist only during the call. The directory of the data gets no link, so a copy, an archive or an
// earlier release sees ordinary files.
//
// Invariants:
//   1. A lock is named after the device and the inode of its data file. Processes that see the same /dev/shm
//      therefore share it, and a copy of the file has its own.
//   2. A lock is used only in a directory that is closed to other users.
//   3. This module never opens an existing lock, because closing it would release the locks of LMDB.

import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { messageOf, PredastoreError, systemCodeOf, undefinedOn } from '../core/errors.ts';
import { systemClock } from './clock.ts';

const SHARED_MEMORY = '/dev/shm';
/** The magic number of statfs(2). */
const TMPFS = 0x01021994;
/** Enough for LMDB's 126 readers. It is written in advance, because a full tmpfs also answers with SIGBUS. */
const LOCK_BYTES = 12_288;
const OTHERS_MASK = 0o077;
/** The mode that LMDB gives to a new file. */
const DATA_MODE = 0o664;
/** A younger lock may belong to a process that is about to take it. */
const UNUSED_MS_MIN = 60_000;

interface Location {
  readonly path: string;
  /** Whether `path` is the data file, and not its directory. */
  readonly noSubdir: boolean;
}

interface Environment extends Location {
  readonly readOnly?: boolean;
}

let sweptMs = -Infinity;
let lastProblem: string | undefined;

/** Why this process has last left a lock beside its data file; undefined if it never has. */
export function whyLockIsOnDisk(): string | undefined {
  return lastProblem;
}

/** Calls `open` with the location to give to LMDB. Without a usable tmpfs, the lock stays beside the data. */
export function openWithLockInMemory<T>(environment: Environment, open: (location: Location) => T): T {
  const { path, noSubdir } = environment;
  let link: string | undefined;
  try {
    link = linkToFiles(environment);
  } catch (error) {
    if (systemCodeOf(error) === undefined) throw error;
    // If the data file is the cause, LMDB reports it.
    lastProblem = messageOf(error);
  }
  if (link === undefined) return open({ path, noSubdir });
  try {
    const opened = open({ path: link, noSubdir: true });
    // This throws if another program has just removed the link. LMDB has then made an empty file in memory.
    fs.readlinkSync(link);
    return opened;
  } finally {
    fs.rmSync(dirname(link), { recursive: true, force: true });
  }
}

/** Undefined if a reader has to follow a writer whose lock is on the disk, such as an earlier release. */
function linkToFiles({ path, noSubdir, readOnly = false }: Environment): string | undefined {
  const dataFile = resolve(noSubdir ? path : join(path, 'data.mdb'));
  const lockOnDisk = noSubdir ? `${path}-lock` : join(path, 'lock.mdb');
  const directory = ownDirectory();
  if (!readOnly) {
    removeUnusedLocks(directory);
    fs.mkdirSync(dirname(dataFile), { recursive: true });
    fs.closeSync(fs.openSync(dataFile, 'a', DATA_MODE));
  }
  const { dev, ino, uid } = fs.statSync(dataFile, { bigint: true });
  const name = `${dev}-${ino}`;
  const ofOwner = lockOfUser(Number(uid), name);
  const lock = ofOwner ?? join(directory, name);
  if (readOnly && !fs.existsSync(lock) && fs.existsSync(lockOnDisk)) return undefined;
  const link = join(fs.mkdtempSync(join(directory, 'opening-')), 'data');
  try {
    if (ofOwner === undefined) createLock(lock, `${link}-new`);
    fs.symlinkSync(dataFile, link);
    fs.symlinkSync(lock, `${link}-lock`);
    if (!readOnly) fs.rmSync(lockOnDisk, { force: true });
    return link;
  } catch (error) {
    fs.rmSync(dirname(link), { recursive: true, force: true });
    throw error;
  }
}

function directoryOf(uid: number): string {
  return join(SHARED_MEMORY, `predastore-locks-${uid}`);
}

function isPrivate(uid: number): boolean {
  const found = fs.lstatSync(directoryOf(uid), { throwIfNoEntry: false });
  return found?.isDirectory() === true && found.uid === uid && (found.mode & OTHERS_MASK) === 0;
}

function ownDirectory(): string {
  if (fs.statfsSync(SHARED_MEMORY).type !== TMPFS)
    throw new PredastoreError('store-failed', `${SHARED_MEMORY} is not a tmpfs`);
  const uid = process.geteuid?.() ?? 0;
  const directory = directoryOf(uid);
  undefinedOn(isTaken, () => fs.mkdirSync(directory, 0o700));
  if (isPrivate(uid)) return directory;
  throw new PredastoreError('store-failed', `${directory} is not a private directory of this user`);
}

/** The lock that another user has, so that root can inspect a running node. */
function lockOfUser(uid: number, name: string): string | undefined {
  const lock = join(directoryOf(uid), name);
  return uid !== process.geteuid?.() && isPrivate(uid) && fs.existsSync(lock) ? lock : undefined;
}

/** The lock gets its name only when it is complete. An existing one is marked as recently used. */
function createLock(lock: string, temporary: string): void {
  if (!fs.existsSync(lock)) {
    fs.writeFileSync(temporary, Buffer.alloc(LOCK_BYTES), { mode: 0o600 });
    undefinedOn(isTaken, () => fs.linkSync(temporary, lock));
  }
  const now = new Date(systemClock.nowMs());
  fs.utimesSync(lock, now, now);
}

/** Closing leaves a lock in place, because another process may use it. The kernel lists those in use. */
function removeUnusedLocks(directory: string): void {
  if (systemClock.monotonicMs() - sweptMs < UNUSED_MS_MIN) return;
  sweptMs = systemClock.monotonicMs();
  let held: string | undefined;
  for (const name of fs.readdirSync(directory)) {
    const path = join(directory, name);
    const found = fs.lstatSync(path, { throwIfNoEntry: false });
    if (found === undefined || systemClock.nowMs() - found.mtimeMs < UNUSED_MS_MIN) continue;
    held ??= undefinedOn(isHidden, () => fs.readFileSync('/proc/locks', 'utf8'));
    if (held === undefined) return;
    if (!held.includes(`:${found.ino} `)) fs.rmSync(path, { recursive: true, force: true });
  }
}

function isTaken(error: unknown): boolean {
  return systemCodeOf(error) === 'EEXIST';
}

function isHidden(error: unknown): boolean {
  return ['ENOENT', 'EACCES'].includes(systemCodeOf(error) ?? '');
}
