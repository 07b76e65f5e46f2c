// When a process says that it has no room for more work, and when it takes that back.

import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { PressureWatch, type ProcessReading } from '../../../../src/base/platform/pressure.ts';
import { readProcess } from '../../../../src/base/platform/process-usage.ts';
import { openRows } from '../../../../src/metadata/rows/view-tables.ts';
import { inTemporaryDirectory } from '../../../support/segment-stores.ts';
import { TestClock } from '../../../support/test-clock.ts';

const EASE: ProcessReading = {
  memoryBytes: 10,
  memoryLimitBytes: 100,
  heapBytes: 10,
  heapLimitBytes: 100,
  descriptors: 10,
  descriptorsLimit: 100,
};

/** A clock whose timers come late. */
class LateClock extends TestClock {
  lateMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.lateMs;
  }
}

function watched(clock = new LateClock()) {
  const state = { reading: EASE };
  const watch = new PressureWatch({
    read: () => state.reading,
    clock,
    logger: silentLogger,
    metrics: noMetrics,
  });
  watch.start();
  return { watch, clock, state };
}

test.each([
  ['memory', { memoryBytes: 90 }, { memoryBytes: 86 }, { memoryBytes: 84 }],
  ['heap', { heapBytes: 90 }, { heapBytes: 86 }, { heapBytes: 84 }],
  ['descriptors', { descriptors: 95 }, { descriptors: 86 }, { descriptors: 84 }],
] as const)(
  '%s: pressure begins at 90 percent of the limit, and ends well below it',
  async (kind, high, still, low) => {
    const { watch, clock, state } = watched();
    expect(watch.reason()).toBeUndefined();
    for (const [change, expected] of [
      [high, kind],
      [still, kind],
      [low, undefined],
      [still, undefined],
    ] as const) {
      state.reading = { ...EASE, ...change };
      await clock.advance(1_000);
      expect(watch.reason()).toBe(expected);
    }
    watch.stop();
  },
);

test('an unknown limit is treated as no limit', async () => {
  const { watch, clock, state } = watched();
  state.reading = { ...EASE, descriptors: 1e6, descriptorsLimit: 0 };
  await clock.advance(1_000);
  expect(watch.reason()).toBeUndefined();
  watch.stop();
});

test('one stall of the event loop is not pressure, but constant lag is', async () => {
  const { watch, clock } = watched();
  clock.lateMs += 60_000;
  await clock.advance(100);
  expect(watch.reason()).toBeUndefined();
  await clock.advance(100);
  for (let turn = 0; turn < 6; turn += 1) {
    clock.lateMs += 600;
    await clock.advance(100);
  }
  expect(watch.reason()).toBe('event-loop');
  await clock.advance(100);
  expect(watch.reason()).toBeUndefined();
  watch.stop();
});

test('the real usage of a process is below its limits', () => {
  const reading = readProcess();
  expect(reading.memoryBytes).toBeGreaterThan(1_000_000);
  expect(reading.memoryBytes).toBeLessThan(reading.memoryLimitBytes);
  expect(reading.heapBytes).toBeLessThan(reading.heapLimitBytes);
  expect(reading.descriptors).toBeGreaterThan(2);
  expect(reading.descriptors).toBeLessThan(reading.descriptorsLimit);
});

test('mapped pages of a table do not count as process memory, so a large view cannot stop a node', () =>
  inTemporaryDirectory(async (directory) => {
    const { root, rows } = openRows(join(directory, 'rows'), ['rows'], { noSync: true });
    const keys = Array.from({ length: 200 }, (_, at) => Buffer.from([1, at]));
    const row = Buffer.alloc(1_000_000, 1);
    for (const key of keys) await rows.put(key, row);
    const before = readProcess().memoryBytes;
    for (const key of keys) expect(rows.getBinaryFast(key).subarray(0, row.length).equals(row)).toBe(true);
    expect(readProcess().memoryBytes - before).toBeLessThan(100_000_000);
    await root.close();
  }));
