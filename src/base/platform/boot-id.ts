// Identifies the running kernel. All containers of a machine see the same id, and a reboot changes it.

import { readFileSync, statSync } from 'node:fs';
import { uptime } from 'node:os';
import { systemCodeOf } from '../core/errors.ts';
import type { Clock } from './clock.ts';

/** Empty if the system does not report it. */
export function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT' || systemCodeOf(error) === 'EACCES') return '';
    throw error;
  }
}

/** False for a file that is dated in the future, as all files are if the machine has lost its time. */
export function wasWrittenSinceBoot(file: string, clock: Clock): boolean {
  const writtenMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? Infinity;
  const ageMs = clock.nowMs() - Math.floor(writtenMs);
  return ageMs >= 0 && ageMs < uptime() * 1000;
}
