import { expect, test } from '@jest/globals';
import { IDEMPOTENCY_LEASE_MS, IDEMPOTENCY_RENEW_MS } from '../../../../src/base/core/limits.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { Claim } from '../../../../src/s3/service/idempotency/claim.ts';
import {
  leaseStore,
  type ValueWrite,
  type WriteOutcome,
} from '../../../../src/net/bus/jetstream/kv-bucket.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { KvLease } from '../../../../src/base/platform/kv-lease.ts';

test('a renewal that is under way when the work ends is the last one', async () => {
  const clock = new TestClock();
  const written: ValueWrite[] = [];
  const held: (() => void)[] = [];
  const stream = {
    read: () => Promise.resolve(undefined),
    write: async (write: ValueWrite): Promise<WriteOutcome> => {
      written.push(write);
      await new Promise<void>((resolve) => held.push(resolve));
      return { kind: 'written', sequence: written.length + 1 };
    },
  };
  const record = { state: 'claimed', print: 'print', claim: 'claim', node: 1 } as const;
  const lease = new KvLease(leaseStore(stream, 'key'), clock, IDEMPOTENCY_LEASE_MS);
  const claim = new Claim({ clock, logger: silentLogger }, lease, record);

  await clock.advance(IDEMPOTENCY_RENEW_MS);
  expect(written).toHaveLength(1);
  const ended = claim.release();
  held.shift()?.();
  await clock.advance(0);
  held.shift()?.();
  await ended;

  await clock.advance(10 * IDEMPOTENCY_RENEW_MS);
  expect(written.map((write) => write.value === undefined)).toEqual([false, true]);
  expect(clock.pending).toBe(0);
});
