// Finds the unit in which statfs(2) counts blocks, which is `f_frsize`. `f_bsize` is the preferred size of a
// transfer, and can be hundreds of times as large on FUSE and virtiofs.

import { execFile } from 'node:child_process';
import type { StatsFs } from 'node:fs';
import { promisify } from 'node:util';

/** virtiofs has the same magic number. */
const FUSE = 0x65735546;
const STAT_TIMEOUT_MS = 10_000;

/** By `f_bsize` and directory. A node measures only a few directories. */
const known = new Map<string, number>();

/** Older releases of Node.js omit `frsize`, so stat(1) is asked where the two sizes may differ. */
export async function blockBytesOf(
  path: string,
  { frsize = 0, bsize, type }: StatsFs & { readonly frsize?: number },
): Promise<number> {
  if (frsize > 0) return frsize;
  if (type !== FUSE) return bsize;
  const key = `${bsize} ${path}`;
  const bytes = known.get(key) ?? (await askStat(path));
  if (bytes > 0) known.set(key, bytes);
  return bytes > 0 ? bytes : bsize;
}

function askStat(path: string): Promise<number> {
  return promisify(execFile)('stat', ['-f', '-c', '%S', '--', path], { timeout: STAT_TIMEOUT_MS }).then(
    ({ stdout }) => Number(stdout),
    () => 0, // a missing program must not fail the disk; the next measurement asks again
  );
}
