import { describe, expect, test } from '@jest/globals';
import {
  CompactionThrottle,
  type CompactionThrottleParts,
} from '../../../../src/storage/segments/compaction/compaction-throttle.ts';
import { RecentLatency } from '../../../../src/storage/segments/compaction/recent-latency.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** A clock on which resting takes no time and is written down. */
class RestingClock extends TestClock {
  readonly restsMs: number[] = [];

  override sleep(delayMs: number): Promise<void> {
    this.restsMs.push(Math.round(delayMs));
    this.skip(delayMs);
    return Promise.resolve();
  }
}

const MIB = 1024 * 1024;

/** Three steps of 100 ms and `bytes` each, with `operations` of others during each; the rests after them. */
async function rests(
  bytes: number,
  operations: number,
  parts: Partial<CompactionThrottleParts> = {},
): Promise<number[]> {
  const clock = new RestingClock();
  let begun = 0;
  const settings = { intervalMs: 0, bytesPerS: 64 * MIB };
  const pace = new CompactionThrottle({
    clock,
    settings,
    pressure: () => 'none',
    foreground: () => begun,
    foregroundLatencyMs: () => 0,
    ...parts,
  });
  pace.begin();
  for (let step = 0; step < 3; step += 1) {
    clock.skip(100);
    begun += operations;
    await pace.rest(bytes);
  }
  return clock.restsMs;
}

describe('compaction pauses', () => {
  test('as long as a step took when the store is idle, and twelve times as long beside others', async () => {
    expect(await rests(MIB, 0)).toEqual([100, 100, 100]);
    expect(await rests(MIB, 1)).toEqual([1150, 1150, 1150]);
  });

  test('long enough to keep to its rate', async () => {
    expect(await rests(32 * MIB, 0)).toEqual([400, 400, 400]);
  });

  test('less when the disk is filling up, whatever the load, and not at all when it is full', async () => {
    expect(await rests(MIB, 1, { pressure: () => 'nearfull' })).toEqual([100, 100, 100]);
    expect(await rests(32 * MIB, 1, { pressure: () => 'full' })).toEqual([]);
  });

  test('for a low rate only until the disk is nearly full', async () => {
    const settings = { intervalMs: 0, bytesPerS: MIB };
    expect((await rests(3 * MIB, 0, { settings })).slice(0, 4)).toEqual([1000, 1000, 900, 1000]);
    expect(await rests(3 * MIB, 0, { settings, pressure: () => 'nearfull' })).toEqual([100, 100, 100]);
    const clock = new RestingClock();
    const pressure = () => (clock.restsMs.length < 2 ? 'none' : 'nearfull');
    await rests(1000 * MIB, 0, { settings, pressure, clock });
    expect(clock.restsMs).toEqual([1000, 1000]);
  });

  test('while clients wait long for the disk, for a limited time in each pass', async () => {
    const clock = new RestingClock();
    const latency = new RecentLatency(clock);
    const settings = { intervalMs: 0, bytesPerS: MIB, yielding: { latencyMs: 20, totalMsMax: 1500 } };
    let pressure = 'none';
    const parts = { clock, settings, pressure: () => pressure, foreground: () => 0 };
    const pace = new CompactionThrottle({ ...parts, foregroundLatencyMs: () => latency.highestMs });
    const restAfter = async (requestMs: number): Promise<number> => {
      const nowMs = clock.monotonicMs();
      latency.record(nowMs - requestMs);
      pace.begin();
      await pace.rest(0);
      return clock.monotonicMs() - nowMs;
    };
    expect([await restAfter(20), await restAfter(21), await restAfter(21)]).toEqual([0, 1000, 500]);
    expect(await restAfter(21)).toBe(0);
    pace.calm();
    expect(await restAfter(21)).toBe(1000);
    pressure = 'nearfull';
    expect(await restAfter(21)).toBe(0);
  });

  test('not at all without settings', async () => {
    expect(await rests(MIB, 1, { settings: undefined })).toEqual([]);
  });

  test('not at all when it is hurried, and as usual afterwards', async () => {
    const clock = new TestClock({ startMs: 1_000_000 });
    const settings = { intervalMs: 0, bytesPerS: 1 };
    const pace = new CompactionThrottle({ clock, settings, pressure: () => 'none', foreground: () => 0 });
    pace.begin();
    const resting = pace.rest(1e6);
    pace.expedite();
    await resting;
    await pace.rest(1e6);
    pace.calm();
    let isOver = false;
    const last = pace.rest(1e6).then(() => (isOver = true));
    await new Promise(setImmediate);
    expect(isOver).toBe(false);
    pace.expedite();
    await last;
  });
});
