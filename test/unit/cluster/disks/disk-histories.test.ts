// What a node logs while it cannot describe its disks.

import { rm } from 'node:fs/promises';
import { expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { DiskHistories } from '../../../../src/cluster/disks/history/disk-histories.ts';
import { NotedPositions } from '../../../../src/cluster/disks/history/noted-positions.ts';
import { temporaryDirectory } from '../../../support/segment-stores.ts';

test('positions that cannot be written cause one warning', async () => {
  const directory = await temporaryDirectory();
  await rm(directory, { recursive: true });
  const logger = { warn: jest.fn() };
  const store = {};
  const disk = { id: 1, condition: 'ok', store, checked: { store }, entry: { store: 'a' } };
  const histories = new DiskHistories({
    disks: () => [disk],
    positions: await NotedPositions.open(directory, logger),
    metadata: { lineage: { point: { stream: 's', position: 1 } } },
    facts: () => ({}),
    scannedDisks: [],
    clock: systemClock,
    signal: new AbortController().signal,
    logger,
  });
  for (let attempt = 0; attempt < 3; attempt += 1) await histories.update();
  expect(logger.warn).toHaveBeenCalledTimes(1);
  expect(histories.failureOf(disk)).toContain('disk-positions.json');
});
