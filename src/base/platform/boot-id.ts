// Identifies the running kernel. All containers of a machine see the same id, and a reboot changes it.

import { readFileSync } from 'node:fs';
import { systemCodeOf } from '../core/errors.ts';

/** Empty if the system does not report it. */
export function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT' || systemCodeOf(error) === 'EACCES') return '';
    throw error;
  }
}
