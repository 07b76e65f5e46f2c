import { expect, test } from '@jest/globals';
import { SharedTimer } from '../../../../src/base/platform/shared-timer.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('timeouts fire on time from one timer, unless they were cancelled', async () => {
  const clock = new TestClock();
  const shared = new SharedTimer(clock);
  const fired: number[] = [];
  const note = (): void => void fired.push(clock.monotonicMs());
  shared.after(10_000, note);
  shared.after(5, note).cancel();
  shared.after(25, () => {
    note();
    dueTogether.cancel();
    shared.after(10, note);
  });
  const dueTogether = shared.after(25, note);
  expect(clock.pending).toBe(1);
  await clock.advance(20_000);
  expect([fired, clock.pending]).toEqual([[25, 35, 10_000], 0]);
});

test('the timer stops soon after the last timeout was cancelled', async () => {
  const clock = new TestClock();
  new SharedTimer(clock).after(10_000, () => undefined).cancel();
  await clock.advance(250);
  expect(clock.pending).toBe(0);
});
