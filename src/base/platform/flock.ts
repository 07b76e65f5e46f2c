// Locks a directory or a file for this process with flock(2). The kernel ties the lock to the inode, so it
// applies across containers, and ends with the process. It does not reach other machines.
//
// Node.js has no flock call. The program `flock` takes the lock on a descriptor that it inherits, and the
// lock stays with this process when the program exits.
//
// Invariants:
//   1. Nothing is created or written, so a lock works on a full or read-only disk, and root leaves no file.
//   2. No other child process inherits the descriptor, because Node.js opens files with O_CLOEXEC.
//   3. A process never conflicts with itself. Its lock ends when all of its holders have released it.
//   4. If no lock can be taken, the caller continues without one, and gets the reason.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open, stat, type FileHandle } from 'node:fs/promises';
import { messageOf, systemCodeOf } from '../core/errors.ts';

/** Each further try means that another process was testing the lock at that moment. */
const TRIES_MAX = 50;
const SYSTEM_PATH = '/usr/bin:/bin';

export interface Flock {
  /** Why this lock excludes no process, although the path exists. */
  readonly problem?: string;
  release(): Promise<void>;
}

interface Held {
  /** Undefined if another process has the lock. */
  readonly file: Promise<FileHandle | undefined>;
  holders: number;
}

/** By device and inode. */
const held = new Map<string, Held>();

/** Resolves with undefined if another process has the lock. A path that does not exist needs none. */
export async function tryFlock(path: string): Promise<Flock | undefined> {
  try {
    return await share(await identityOf(path), path);
  } catch (error) {
    return { ...(!isMissing(error) && { problem: messageOf(error) }), release: () => Promise.resolve() };
  }
}

/** Whether another process has the lock. False if that cannot be found out (invariant 4). */
export async function isFlocked(path: string): Promise<boolean> {
  const test = async (): Promise<boolean> => {
    if (held.has(await identityOf(path))) return false;
    const file = await open(path, 'r');
    return !(await flock(file, '-s').finally(() => file.close()));
  };
  const [outcome] = await Promise.allSettled([test()]);
  return outcome.status === 'fulfilled' && outcome.value;
}

async function share(identity: string, path: string): Promise<Flock | undefined> {
  const entry = held.get(identity) ?? { file: openLocked(path), holders: 0 };
  held.set(identity, entry);
  entry.holders += 1;
  let file: FileHandle | undefined;
  let isReleased = false;
  const release = async (): Promise<void> => {
    if (isReleased) return;
    isReleased = true;
    entry.holders -= 1;
    if (entry.holders > 0) return;
    held.delete(identity);
    await file?.close();
  };
  try {
    file = await entry.file;
  } finally {
    if (file === undefined) await release();
  }
  return file && { release };
}

/** An owner has an exclusive lock, and `isFlocked` has a shared one for a moment. */
async function openLocked(path: string): Promise<FileHandle | undefined> {
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const file = await open(path, 'r');
    let isOwner = false;
    try {
      isOwner = await flock(file, '-x');
      if (isOwner) return file;
      if (!(await flock(file, '-s'))) return undefined;
    } finally {
      if (!isOwner) await file.close();
    }
  }
  return undefined;
}

/** False on a conflict, which util-linux and BusyBox both report with exit code 1 and no message. */
async function flock({ fd }: FileHandle, kind: '-x' | '-s'): Promise<boolean> {
  const child = spawn('flock', ['-n', kind, '3'], {
    stdio: ['ignore', 'ignore', 'pipe', fd],
    env: { PATH: [process.env['PATH'] ?? [], SYSTEM_PATH].flat().join(':') },
  });
  let message = '';
  child.stderr?.on('data', (chunk: Buffer) => (message += chunk.toString()));
  await once(child, 'close');
  if (child.exitCode === 0) return true;
  if (child.exitCode === 1 && message === '') return false;
  throw new Error(message.trim() || `flock has ended with ${child.exitCode ?? child.signalCode}`);
}

async function identityOf(path: string): Promise<string> {
  const { dev, ino } = await stat(path, { bigint: true });
  return `${dev}:${ino}`;
}

function isMissing(error: unknown): boolean {
  const isOfProgram = (error as { readonly syscall?: string }).syscall?.startsWith('spawn') === true;
  return !isOfProgram && ['ENOENT', 'ENOTDIR'].includes(systemCodeOf(error) ?? '');
}
