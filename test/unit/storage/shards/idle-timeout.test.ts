import { describe, expect, test } from '@jest/globals';
import { SHARD_PROGRESS_BYTES } from '../../../../src/base/core/limits.ts';
import { IdleTimeout } from '../../../../src/storage/shards/idle-timeout.ts';
import { TestClock } from '../../../support/test-clock.ts';

function watched(): { clock: TestClock; watch: IdleTimeout; stalls: () => number } {
  const clock = new TestClock();
  let count = 0;
  const watch = new IdleTimeout({ clock, limitMs: 1000, onStall: () => (count += 1) });
  return { clock, watch, stalls: () => count };
}

describe('the idle watch', () => {
  test('reports one stall after the timeout, and leaves no timer', async () => {
    const { clock, watch, stalls } = watched();
    watch.begin();
    await clock.advance(999);
    expect(stalls()).toBe(0);
    await clock.advance(1);
    await clock.advance(10_000);
    expect(stalls()).toBe(1);
    expect(clock.pending).toBe(0);
  });

  test('time in which we do not wait does not count', async () => {
    const { clock, watch, stalls } = watched();
    for (let turn = 0; turn < 9; turn += 1) {
      watch.begin();
      await clock.advance(100);
      watch.end(0);
      await clock.advance(60_000);
    }
    expect(stalls()).toBe(0);
    watch.begin();
    await clock.advance(99);
    expect(stalls()).toBe(0);
    await clock.advance(1);
    expect(stalls()).toBe(1);
  });

  test('trickling data does not prevent a stall', async () => {
    const { clock, watch, stalls } = watched();
    for (let turn = 0; turn < 10; turn += 1) {
      watch.begin();
      await clock.advance(100);
      watch.end(1);
    }
    watch.begin();
    await clock.advance(1);
    expect(stalls()).toBe(1);
  });

  test('steady progress never counts as a stall', async () => {
    const { clock, watch, stalls } = watched();
    for (let turn = 0; turn < 100; turn += 1) {
      watch.begin();
      await clock.advance(900);
      watch.end(SHARD_PROGRESS_BYTES);
    }
    expect(stalls()).toBe(0);
  });

  test('a write in our own queue goes on for as long as its bytes are acknowledged', async () => {
    const clock = new TestClock();
    const stream = { isQueued: true, progress: { receivedBytes: 0, acknowledgedBytes: 0 } };
    const stallsMs: number[] = [];
    new IdleTimeout({
      clock,
      limitMs: 1000,
      stream,
      onStall: () => stallsMs.push(clock.monotonicMs()),
    }).begin();
    for (let turn = 0; turn < 5; turn += 1) {
      stream.progress.acknowledgedBytes += SHARD_PROGRESS_BYTES;
      await clock.advance(1000);
    }
    await clock.advance(5000);
    expect(stallsMs).toEqual([6000]);
  });

  test('a closed watch never reports', async () => {
    const { clock, watch, stalls } = watched();
    watch.begin();
    watch.close();
    await clock.advance(5000);
    expect([stalls(), clock.pending]).toEqual([0, 0]);
  });
});
