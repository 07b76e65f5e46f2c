// Flips one seeded bit in the data directory of a stopped node.

import { open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { SeededChance } from '../seeded-chance.ts';

/** The first pattern that matches a path names its area. An area is drawn first, so that small files are hit as often as large ones. */
const AREAS = [
  ['view', /^view\//],
  ['index', /^segments\/index\//],
  ['segments', /^segments\/segments\//],
  ['state', /^segments\//],
  ['nats', /^nats\//],
  ['keys', /^(node\.key|certs\/)/],
  ['other', /^/],
] as const;
export type Area = (typeof AREAS)[number][0];

const BLOCK_BYTES = 512;
/** Files have holes and unused pages, where a flipped bit tests nothing: so many offsets are tried to find data. */
const ATTEMPTS_MAX = 200;

export interface FlippedBit {
  readonly area: Area;
  /** Relative to the data directory. */
  readonly path: string;
  readonly offset: number;
  readonly bit: number;
}

export async function flipBit(directory: string, chance: SeededChance): Promise<FlippedBit> {
  const files = await filesOf(directory);
  const area = chance.pick([...new Set(files.map((file) => file.area))]);
  const candidates = files.filter((file) => file.area === area);
  const bit = chance.integer(0, 7);
  for (let attempt = 1; ; attempt += 1) {
    const { path, size } = chance.pick(candidates);
    const offset = chance.integer(0, size - 1);
    const file = await open(join(directory, path), 'r+');
    try {
      const block = Buffer.alloc(BLOCK_BYTES);
      await file.read(block, 0, BLOCK_BYTES, offset);
      if (attempt < ATTEMPTS_MAX && block.every((byte) => byte === 0)) continue;
      await file.write(Buffer.of(block[0]! ^ (1 << bit)), 0, 1, offset);
      return { area, path, offset, bit };
    } finally {
      await file.close();
    }
  }
}

async function filesOf(directory: string): Promise<readonly { area: Area; path: string; size: number }[]> {
  const files = [];
  for (const path of (await readdir(directory, { recursive: true })).sort()) {
    const found = await stat(join(directory, path));
    const [area] = AREAS.find(([, pattern]) => pattern.test(path))!;
    if (found.isFile() && found.size > 0) files.push({ area, path, size: found.size });
  }
  return files;
}
