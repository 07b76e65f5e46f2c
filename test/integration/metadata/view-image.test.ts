// The file of a view is read piece by piece while the view goes on, and opens as it was at one moment.

import { appendFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { canBeOpened, releaseViewReserve } from '../../../src/metadata/view/view-file.ts';
import { ViewImage } from '../../../src/metadata/view/view-image.ts';
import { openRows } from '../../../src/metadata/rows/view-tables.ts';
import { inTemporaryDirectory } from '../../support/segment-stores.ts';
import { spaceOf } from '../../../src/metadata/view/view-directory.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';

const ROWS = 2_000;
const PIECE_BYTES = 100_000;

/** Each generation is one transaction, and writes to every page there is. */
async function write(tables, generation) {
  await tables.root.transaction(() => {
    for (let row = 0; row < ROWS; row += 1)
      tables.markers.put(
        Buffer.from(`key-${row}`),
        Buffer.alloc(300 + ((row * generation) % 200), generation),
      );
  });
}

/** What another node has at the end; `between` runs after each piece. */
async function copied(image, path, between) {
  const pieces = [];
  for (let offset = 0; offset < image.bytes; offset += PIECE_BYTES) {
    const piece = Buffer.alloc(PIECE_BYTES);
    pieces.push(piece.subarray(0, await image.read(piece, offset)));
    await between(pieces.length);
  }
  await writeFile(path, Buffer.concat(pieces));
  expect(await canBeOpened(path)).toBe(true);
  const tables = openRows(path, ['markers']);
  const generations = [...tables.markers.getRange({})].map(({ value }) => value[0]);
  const isUniform = [...tables.markers.getRange({})].every(({ value }) =>
    value.every((byte) => byte === value[0]),
  );
  await tables.root.close();
  return { rows: generations.length, generations: [...new Set(generations)], isUniform };
}

test.each([
  ['from the view itself', () => undefined],
  [
    'from a copy, because the reader is slow',
    async (image, directory) =>
      image.copyAway(
        join(directory, 'copy'),
        await spaceOf({ directory, clock: systemClock, logger: silentLogger }),
      ),
  ],
])('%s', async (_how, turn) => {
  await inTemporaryDirectory(async (directory) => {
    const path = join(directory, 'view.lmdb');
    const tables = openRows(path, ['markers']);
    for (let generation = 1; generation <= 5; generation += 1) await write(tables, generation);
    const transaction = tables.root.useReadTransaction();
    let releases = 0;
    const image = await ViewImage.open(path, () => {
      releases += 1;
      if (releases === 1) transaction.done();
    });
    const found = await copied(image, join(directory, 'other.lmdb'), async (pieces) => {
      if (pieces === 2) await turn(image, directory);
      await write(tables, 5 + (pieces % 200));
    });
    expect(found).toEqual({ rows: ROWS, generations: [5], isUniform: true });
    await image.close();
    expect(releases).toBeGreaterThan(0);
    await tables.root.close();
    await rm(path);
  });
});

test.each([
  ['gives back its reserve', 0, true],
  ['keeps an end that is not zeros', 1, false],
])('an open view %s, and can still grow', (_what, filler, shrinks) =>
  inTemporaryDirectory(async (directory) => {
    const path = join(directory, 'view.lmdb');
    const tables = openRows(path, ['markers']);
    await write(tables, 1);
    await appendFile(path, Buffer.alloc(8 << 20, filler));
    const { size } = await stat(path);
    await releaseViewReserve(path);
    expect(size - (await stat(path)).size > 6 << 20).toBe(shrinks);
    for (const generation of [2, 3, 4]) await write(tables, generation);
    expect([...tables.markers.getRange({})].filter(({ value }) => value[0] === 4)).toHaveLength(ROWS);
    await tables.root.close();
  }),
);
