// The object bodies of the simulation.

import { createHash } from 'node:crypto';
import type { SeededChance } from '../../support/seeded-chance.ts';

export const BODY_BYTES_LIMIT = 1 << 24;

export function bodyBytes(chance: SeededChance, most: number): Buffer {
  const dice = chance.fraction();
  const bytes = dice < 0.6 ? chance.integer(16, 300) : dice < 0.95 ? chance.integer(300, 20_000) : most;
  // Only the head differs: what is expensive to make up proves nothing more.
  return Buffer.concat([chance.bytes(16), Buffer.alloc(bytes - 16, chance.integer(0, 255))]);
}

export function md5(bytes: Buffer): string {
  return createHash('md5').update(bytes).digest('hex');
}
