import { describe, expect, test } from '@jest/globals';

import { Sweep } from '../../../../src/net/bus/sweep.ts';
import { TestClock } from '../../../support/test-clock.ts';

describe('a sweep', () => {
  test('has no timer when there is nothing left to check', async () => {
    const clock = new TestClock();
    const left = [true, false];
    const sweep = new Sweep(clock, 100, () => left.shift() ?? false);
    expect(clock.pending).toBe(0);
    sweep.start();
    await clock.advance(100);
    expect(clock.pending).toBe(1);
    await clock.advance(100);
    expect(clock.pending).toBe(0);
  });

  test('stops', () => {
    const clock = new TestClock();
    const sweep = new Sweep(clock, 100, () => true);
    sweep.start();
    sweep.stop();
    expect(clock.pending).toBe(0);
  });
});
