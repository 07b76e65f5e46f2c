// The system calls for freeing space that Node.js lacks. Without the native core, those for holes answer as a
// file system without holes does. A negative result is an error number.

import { execFile } from 'node:child_process';
import { constants } from 'node:os';
import { promisify } from 'node:util';
import { nativeCore } from '../native/addon.ts';

/** The writes of other programs can prolong a sync without limit. Btrfs commits by itself in this time. */
const SYNC_TIMEOUT_MS = 30_000;

/** Resolves with 0 when the bytes are free. */
export async function punchHole(descriptor: number, position: number, lengthBytes: number): Promise<number> {
  return nativeCore?.punchHole(descriptor, position, lengthBytes) ?? -constants.errno.ENOTSUP;
}

/** Resolves with 1 or 0. */
export async function isInHole(descriptor: number, position: number): Promise<number> {
  return nativeCore?.isInHole(descriptor, position) ?? -constants.errno.ENOTSUP;
}

/** Calls syncfs(2) through a program, which needs neither the native core nor a thread of Node's pool. */
export async function syncFileSystem(path: string): Promise<void> {
  // Unlike `timeout`, a signal rejects without waiting for the program, which no signal can interrupt.
  await promisify(execFile)('sync', ['-f', '--', path], { signal: AbortSignal.timeout(SYNC_TIMEOUT_MS) });
}
