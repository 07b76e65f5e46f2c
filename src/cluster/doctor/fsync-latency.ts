// Measures how long a directory's disk takes to make a small write durable. Every PUT waits for that.
//
// Invariant: the check writes only to a new file with a random name, and removes it.

import { join } from 'node:path';
import { messageOf, systemCodeOf } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { PAGE_BYTES, type Files, type OpenFile } from '../../base/platform/files.ts';
import type { Random } from '../../base/platform/random.ts';
import { timeSync } from '../../base/platform/sync-time.ts';
import { SLOW_SYNC_MS } from '../health/slow-nodes.ts';
import { failed, ok, unknown, warning, type Check } from './check.ts';
import { shellQuoted } from '../../base/core/text.ts';

export const PROBE_FILE_PREFIX = '.doctor-';
const SAMPLES_MAX = 9;
/** A slow disk gives fewer samples. */
const SAMPLING_MS = 2_000;
const UNUSABLE_MS = 1_000;
const CHECK_DISK = 'Look for errors in `dmesg` and `smartctl -a DEVICE`, and replace the disk if it has any.';

export interface DiskRuntime {
  readonly files: Files;
  readonly clock: Clock;
  readonly random: Random;
}

export async function checkFsync(directory: string, runtime: DiskRuntime): Promise<Check> {
  const { files, random } = runtime;
  const path = join(directory, `${PROBE_FILE_PREFIX}${random.bytes(8).toString('hex')}`);
  try {
    const file = await files.open(path, 'create');
    try {
      return judge(directory, await sample(file, runtime));
    } finally {
      await file.close().finally(() => files.unlink(path));
    }
  } catch (error) {
    return writeFailure(directory, error);
  }
}

/** What to report when `checkFsync` does not end. */
export function hungDisk(directory: string): Check {
  return failed('fsync', `${directory} does not complete a write.`, CHECK_DISK);
}

async function sample(file: OpenFile, { clock, random }: DiskRuntime): Promise<number[]> {
  const samplesMs: number[] = [];
  const endMs = clock.monotonicMs() + SAMPLING_MS;
  do {
    await file.pwrite(random.bytes(PAGE_BYTES), samplesMs.length * PAGE_BYTES);
    samplesMs.push(await timeSync(file, clock));
  } while (samplesMs.length < SAMPLES_MAX && clock.monotonicMs() < endMs);
  return samplesMs.sort((a, b) => a - b);
}

function judge(directory: string, sortedMs: readonly number[]): Check {
  const [medianMs = 0, maxMs = 0] = [sortedMs[sortedMs.length >> 1], sortedMs.at(-1)];
  const detail = `An fsync in ${directory} takes ${medianMs.toFixed(1)} ms (median of ${sortedMs.length}, at most ${maxMs.toFixed(1)} ms).`;
  if (medianMs < SLOW_SYNC_MS) return ok('fsync', detail);
  const remedy = `Every write waits this long. Reduce other load on the disk, or use an SSD. ${CHECK_DISK}`;
  return (medianMs < UNUSABLE_MS ? warning : failed)('fsync', detail, remedy);
}

function writeFailure(directory: string, error: unknown): Check {
  const detail = `${directory} cannot be written: ${messageOf(error)}.`;
  switch (systemCodeOf(error) ?? '') {
    case 'EACCES':
    case 'EPERM':
      return unknown('fsync', detail, "Run the command as root, and see the node's `files` check.");
    case 'ENOSPC':
      return failed(
        'fsync',
        detail,
        `Free space or add a disk. See \`df -h ${shellQuoted(directory)}\`. If that shows free bytes, it may lack inodes (option -i), or on Btrfs room for metadata.`,
      );
    case 'EDQUOT':
      return failed('fsync', detail, 'A disk quota is used up. Raise it.');
    case 'ENOENT':
      return failed('fsync', detail, 'Mount the disk.');
    case 'EROFS':
      return failed('fsync', detail, `Mount it read-write, outside /usr and /etc. ${CHECK_DISK}`);
    default:
      return failed('fsync', detail, CHECK_DISK);
  }
}
