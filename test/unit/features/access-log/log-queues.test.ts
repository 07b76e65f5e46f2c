// Lines of bucket logs that wait for their target.

import { expect, test } from '@jest/globals';
import { LogQueues } from '../../../../src/features/access-log/log-queues.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';

const ACCOUNT = '123456789012';
const OTHER_ACCOUNT = '999999999999';

test('a target that keeps refusing costs bounded memory, for an hour, and no line of another account', async () => {
  const clock = new TestClock();
  const metrics = createMetrics();
  let delivered = 0;
  const deliver = async ({ source, body }) => {
    if (source.account === ACCOUNT) throw new S3Error('QuotaExceeded');
    delivered += body.length;
  };
  const queues = new LogQueues({
    deliver,
    clock,
    random: systemRandom,
    logger: silentLogger,
    metrics,
    heldBytesMax: 100_000,
  });
  const dropped = async () =>
    Number(/^predastore_bucket_log_dropped_total (\d+)/m.exec(await metrics.render())[1]);
  const add = (account) =>
    queues.add({ id: account, account }, { TargetBucket: 'logs', TargetPrefix: '' }, 'x'.repeat(1000));
  for (let line = 0; line < 1000; line += 1) {
    add(ACCOUNT);
    if (line % 200 === 0) add(OTHER_ACCOUNT);
  }
  // A jump of the clock does not end the hour.
  clock.nowMs = () => clock.monotonicMs() + 365 * DAY_MS;
  await clock.advance(55 * 60_000);
  delete clock.nowMs;
  expect(delivered).toBe(5000);
  expect(await dropped()).toBeGreaterThanOrEqual(900);
  expect(await dropped()).toBeLessThan(950);
  await clock.advance(10 * 60_000);
  expect(await dropped()).toBe(1000);
  queues.close();
});

test('a log is failing from its second refusal until a delivery, also after its lines were given up', async () => {
  const clock = new TestClock();
  let isRefused = true;
  const deliver = async () => {
    if (isRefused) throw new S3Error('AccessDenied');
  };
  const runtime = { clock, random: systemRandom, logger: silentLogger, metrics: createMetrics() };
  const queues = new LogQueues({ ...runtime, deliver });
  const add = () => queues.add({ id: 'a', name: 'a', account: ACCOUNT }, { TargetBucket: 'logs' }, 'x');
  const failingAfter = async (minutes) => {
    await clock.advance(minutes * 60_000);
    return queues.failingLogs(() => true);
  };
  const failing = [{ bucket: 'a', target: 'logs', reason: 'it is refused with AccessDenied' }];
  add();
  expect([await failingAfter(6), await failingAfter(5), await failingAfter(90)]).toEqual([
    [],
    failing,
    failing,
  ]);
  isRefused = false;
  add();
  expect(await failingAfter(5)).toEqual([]);
  queues.close();
});
