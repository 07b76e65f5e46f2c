import { readFile } from 'node:fs/promises';
import { expect, test } from '@jest/globals';
import { LagFreeClock, systemClock, within } from '../../../../src/base/platform/clock.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('work that ends while the event loop is blocked does not time out', async () => {
  const work = within(systemClock, 1000, readFile(import.meta.filename), () => new Error('too late'));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
  await expect(work).resolves.toBeInstanceOf(Buffer);
});

test('without lag, a timer of the lag-free clock fires on time, and a cancelled one never', async () => {
  const base = new TestClock();
  const clock = new LagFreeClock(base);
  const fired: number[] = [];
  clock.after(3000, () => fired.push(base.monotonicMs()));
  clock.after(10, () => fired.push(-1)).cancel();
  await base.advance(5000);
  expect(fired).toEqual([3000]);
  expect(base.pending).toBe(0);
});

test('distant timeouts share the timer of the tick, and can still be cancelled just before their time', async () => {
  const base = new TestClock();
  const clock = new LagFreeClock(base);
  const fired: number[] = [];
  const late = clock.after(1010, () => fired.push(-1));
  for (const delayMs of [1013, 51, 1012]) clock.after(delayMs, () => fired.push(base.monotonicMs()));
  expect(base.pending).toBe(1);
  for (let ms = 0; ms < 1009; ms += 1) await base.advance(1);
  late.cancel();
  for (let ms = 0; ms < 10; ms += 1) await base.advance(1);
  expect(fired).toEqual([51, 1012, 1013]);
});

test('a stall counts for 50 ms, whether the clock is read before or after its next tick', async () => {
  const base = new TestClock();
  const clock = new LagFreeClock(base);
  const startMs = clock.monotonicMs();
  base.skip(60_000);
  expect(clock.monotonicMs() - startMs).toBe(50);
  await base.advance(1000);
  expect(clock.monotonicMs() - startMs).toBe(1050);
});

test('near timeouts share one timer, and an action can cancel a timeout that is due with it', async () => {
  const base = new TestClock();
  const clock = new LagFreeClock(base);
  const fired: number[] = [];
  const note = (): void => void fired.push(base.monotonicMs());
  clock.after(5, note).cancel();
  clock.after(20, () => {
    note();
    dueTogether.cancel();
    clock.after(10, note);
  });
  const dueTogether = clock.after(20, note);
  // The other timer is that of the tick.
  expect(base.pending).toBe(2);
  for (let ms = 0; ms < 40; ms += 1) await base.advance(1);
  expect(fired).toEqual([20, 30]);
});
