import { describe, expect, test } from '@jest/globals';
import { SyncReadPolicy } from '../../../../src/storage/segments/read/sync-read-policy.ts';
import { TestClock } from '../../../support/test-clock.ts';

describe('small reads', () => {
  test('block while the disk answers at once, and stop doing so for a while after a slow one', () => {
    const clock = new TestClock({ startMs: 1_000_000 });
    const pace = new SyncReadPolicy(clock, 8240);
    expect(pace.mayBlock(8240)).toBe(true);
    expect(pace.mayBlock(8241)).toBe(false);
    expect(pace.run(() => 5)).toBe(5);
    expect(pace.mayBlock(1)).toBe(true);
    pace.run(() => {
      clock.skip(10);
      return 0;
    });
    expect(pace.mayBlock(1)).toBe(false);
    clock.skip(250);
    expect(pace.mayBlock(1)).toBe(true);
  });

  test('never block when the limit is zero', () => {
    expect(new SyncReadPolicy(new TestClock({ startMs: 1_000_000 }), 0).mayBlock(1)).toBe(false);
  });
});
