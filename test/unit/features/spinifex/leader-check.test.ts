// Probes get a recent observation in bounded time, and cannot multiply the observations.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { LeaderCheck } from '../../../../src/features/spinifex/node-status/leader-check.ts';
import { observeThroughView } from '../../../../src/features/spinifex/node-status/leader-observers.ts';
import { TestClock } from '../../../support/test-clock.ts';

const LEADER = { server: 'predastore-1', commitIndex: '7', appliedIndex: '7' };

function bench() {
  const clock = new TestClock();
  const observations = [];
  const observe = () => new Promise((resolve, reject) => observations.push({ resolve, reject }));
  return { clock, observations, check: new LeaderCheck(observe, clock, silentLogger) };
}

test('one observation serves all probes for a second, and no longer', async () => {
  const { clock, observations, check } = bench();
  const probes = Array.from({ length: 100 }, () => check.leader());
  observations[0].resolve(LEADER);
  expect(new Set(await Promise.all(probes))).toEqual(new Set([LEADER]));
  await clock.advance(999);
  expect(await check.leader()).toBe(LEADER);
  expect(observations).toHaveLength(1);
  await clock.advance(1);
  const later = check.leader();
  observations[1].reject(new Error('no quorum'));
  expect(await later).toBeUndefined();
  expect(await check.leader()).toBeUndefined();
  expect(observations).toHaveLength(2);
  expect(clock.pending).toBe(0);
});

test('while an observation hangs, probes get no leader in time and start no other', async () => {
  const { clock, observations, check } = bench();
  const first = check.leader();
  observations[0].resolve(LEADER);
  await first;
  await clock.advance(1_000);
  for (let round = 0; round < 5; round += 1) {
    const probe = check.leader();
    await clock.advance(1_500);
    expect(await probe).toBeUndefined();
  }
  expect(observations).toHaveLength(2);
});

test.each([
  ['while the view is written slowly', { barrierMs: 600, writtenMs: 1_800 }, LEADER],
  ['only after the barrier', { barrierMs: 5_000, writtenMs: 5_000 }, undefined],
  ['only if it keeps up with the others', { barrierMs: 1, writtenMs: 1, problem: 'It lags.' }, undefined],
])('a node names the leader %s', async (_when, { barrierMs, writtenMs, problem }, expected) => {
  const clock = new TestClock();
  const metadata = {
    buckets: { list: () => clock.sleep(barrierMs) },
    blobs: { catchUp: () => clock.sleep(writtenMs) },
    status: () => ({ leader: LEADER.server, lastRevision: 7, safeRevision: 7 }),
    pace: { problem },
  };
  const observe = observeThroughView(metadata, { isRemoved: false });
  const probe = new LeaderCheck(observe, clock, silentLogger).leader();
  await clock.advance(1_200);
  expect(await probe).toEqual(expected);
});
