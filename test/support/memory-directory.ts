// A place for temporary files in memory. A sync costs milliseconds on a disk, and a test that only kills
// processes cannot tell whether it reached the disk.

import { existsSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';

const SHARED_MEMORY = '/dev/shm';
/** Twice what a test server of NATS may store. A container has only 64 MiB by default. */
const FREE_BYTES_MIN = 8e9;

/** Returns the ordinary temporary directory if the machine has too little shared memory. */
export function memoryDirectory(): string {
  if (!existsSync(SHARED_MEMORY)) return tmpdir();
  const { bavail, bsize } = statfsSync(SHARED_MEMORY);
  return bavail * bsize >= FREE_BYTES_MIN ? SHARED_MEMORY : tmpdir();
}
