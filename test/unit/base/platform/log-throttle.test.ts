import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { conditionOf, LogThrottle } from '../../../../src/base/platform/log-throttle.ts';
import { TestClock } from '../../../support/test-clock.ts';

function start() {
  const [clock, lines] = [new TestClock(), [] as string[]];
  const throttle = new LogThrottle(clock, { intervalMs: 60_000, firstLines: 2 });
  const log = (key: string, times = 1) => {
    for (let done = 0; done < times; done += 1) throttle.run(key, (count) => lines.push(`${key} ${count}`));
  };
  return { clock, lines, throttle, log };
}

test('a lasting condition has one line in an interval, and is new again after a quiet one', async () => {
  const { clock, lines, log } = start();
  log('full', 100);
  log('other');
  expect(lines.splice(0)).toEqual(['full 0', 'full 0', 'other 0']);
  await clock.advance(60_000);
  log('full', 7);
  await clock.advance(60_000);
  await clock.advance(60_000);
  log('full');
  expect(lines).toEqual(['full 98', 'full 7', 'full 0']);
});

test('no count is lost when there are too many conditions, or when the process ends', async () => {
  const { clock, lines, log, throttle } = start();
  log('first', 5);
  for (let key = 0; key < 1_000; key += 1) log(String(key));
  log('last', 6);
  throttle.flush();
  await clock.advance(60_000);
  expect(lines.filter((line) => !line.endsWith(' 0'))).toEqual(['first 3', 'last 4']);
  expect(lines).toHaveLength(1_006);
});

test('another disk, node or cause is another condition, and another request is not', () => {
  const error = (text: string, cause = 'EIO') => new PredastoreError('store-failed', text, new Error(cause));
  const line = { disk: 1, requestId: 'a', waitedMs: 1, error: error(`node 1: ${'a'.repeat(32)} in 5 ms`) };
  const same = { disk: 1, requestId: 'b', waitedMs: 2, error: error(`node 1: ${'b'.repeat(32)} in 7 ms`) };
  expect(conditionOf(same)).toEqual(conditionOf(line));
  expect(conditionOf({ ...line, disk: 2 })).not.toEqual(conditionOf(line));
  expect(conditionOf({ ...line, disk: 2 }, ['error'])).toEqual(conditionOf(line, ['error']));
  for (const other of [error('node 2'), error('node 1', 'ENOSPC')])
    expect(conditionOf({ error: other })).not.toEqual(conditionOf({ error: error('node 1') }));
});
