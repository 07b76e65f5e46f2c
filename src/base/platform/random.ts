// The Random interface, through which other modules get random values so that a test run can be replayed from
// its seed.

import { randomBytes } from 'node:crypto';
import { openSync, readSync } from 'node:fs';
import { assert } from '../core/assert.ts';

export interface Random {
  /** Cryptographically strong bytes. */
  bytes(count: number): Buffer;
  /** A number in [0, 1), for jitter and sampling. */
  fraction(): number;
}

export const systemRandom: Random = {
  bytes: (count) => randomBytes(count),
  fraction: () => Math.random(),
};

let urandom: number | undefined;

/**
 * Reads the kernel's generator on every call, for values that must differ between two copies of one process.
 * OpenSSL's generator is in process memory, so a virtual machine snapshot copies it; Linux reseeds its own
 * when the hypervisor reports a restored snapshot.
 */
export const kernelRandom: Random = {
  bytes: (count) => {
    urandom ??= openSync('/dev/urandom', 'r');
    const bytes = Buffer.allocUnsafe(count);
    assert(readSync(urandom, bytes, 0, count, null) === count, 'the kernel returns all random bytes');
    return bytes;
  },
  fraction: () => Math.random(),
};

/** Full jitter: a delay between zero and the exponential bound for this attempt (0, 1, 2 …). */
export function backoffMs(random: Random, attempt: number, baseMs: number, maxMs: number): number {
  return Math.floor(random.fraction() * Math.min(maxMs, baseMs * 2 ** Math.min(attempt, 20)));
}
