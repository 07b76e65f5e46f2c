import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { observeLoad } from '../../../src/cluster/background-load.ts';
import { BodyTurns } from '../../../src/objects/body-turns.ts';
import { unlimitedScheduler } from '../../support/scheduler.ts';
import { TestClock } from '../../support/test-clock.ts';

function nodeBeside(reports) {
  const clock = new TestClock();
  const [scheduler, bodyTurns, asked] = [unlimitedScheduler(clock), new BodyTurns(clock), []];
  const of = async (id) => (asked.push(id), reports[id]);
  const ring = { members: new Map([1, 2, 3].map((id) => [id, {}])) };
  const objects = { self: 1, bodyTurns, clock, logger: silentLogger };
  return {
    clock,
    scheduler,
    bodyTurns,
    asked,
    status: observeLoad({ scheduler, objects, ring, statuses: { of } }),
  };
}

test.each([
  [{}, { smallRequestAgeMs: Infinity, isRebuildingElsewhere: false }],
  [{ serves_small_requests: true, small_request_age_ms: 9_000 }, { smallRequestAgeMs: 9_000 }],
  [{ serves_small_requests: true }, { smallRequestAgeMs: 0 }],
  [{ rebuilds_shards: true }, { isRebuildingElsewhere: true }],
])('the report %j of one node counts while another is silent', async (report, expected) => {
  const { clock, scheduler } = nodeBeside({ 2: report, 3: undefined });
  expect(scheduler.load('cluster').smallRequestAgeMs).toBe(30_000);
  await clock.advance(1);
  expect(scheduler.load('cluster')).toMatchObject(expected);
});

test('a node asks the others only while it moves data, and at most every two seconds', async () => {
  const { clock, scheduler, asked } = nodeBeside({ 2: {}, 3: new Promise(() => {}) });
  const signal = new AbortController().signal;
  await scheduler.run({ kind: 'scrubbing', signal }, async () => undefined);
  expect(asked).toEqual([]);
  for (let step = 0; step < 30; step += 1) {
    await scheduler.run({ kind: 'disk-drain', signal }, (take) => take(1));
    await clock.advance(100);
  }
  await clock.advance(60_000);
  expect(asked).toEqual([2, 3, 2]);
});

test('the status names small requests for 30 seconds, and a rebuild while it makes progress', async () => {
  const { clock, scheduler, bodyTurns, status } = nodeBeside({});
  bodyTurns.begin(4096);
  await scheduler.run({ kind: 'rebuild', signal: new AbortController().signal }, (take) => take(1));
  expect(status()).toEqual({ serves_small_requests: true, small_request_age_ms: 0, rebuilds_shards: true });
  await clock.advance(30_000);
  expect(status()).toEqual({ serves_small_requests: true, small_request_age_ms: 30_000 });
  await clock.advance(1);
  expect(status()).toEqual({});
});
