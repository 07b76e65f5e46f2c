// `/-/readyz` fails on a node that cannot serve reads, or whose commits fail.

import { expect, test } from '@jest/globals';
import { readinessOf } from '../../../../src/cluster/node-status.ts';

function readiness({ viewProblem = undefined, pace = {}, following = 3, reachable = true, ...more }) {
  const status = { reachable, replicas: { configured: 3, following }, room: { isLow: false }, ...more };
  const metadata = { viewProblem, pace, status: () => Promise.resolve(status) };
  return readinessOf({
    config: { erasure: { writeFloor: 2 } },
    layout: {},
    membership: { knownSlots: 3 },
    metadata,
  });
}

test('a problem of the view makes the node unready, with that reason', async () => {
  const viewProblem = 'The view cannot be written.';
  expect(await readiness({ viewProblem })).toEqual({ ready: false, reason: viewProblem });
  expect(await readiness({ pace: { problem: 'It lags.' } })).toEqual({ ready: false, reason: 'It lags.' });
});

test('the node is ready only while the metadata has a quorum', async () => {
  expect(await readiness({ following: 2 })).toEqual({ ready: true });
  expect(await readiness({ following: 1 })).toMatchObject({ ready: false });
  expect(await readiness({ reachable: false })).toMatchObject({ ready: false });
});

test('a node whose commits fail is not ready, but one whose metadata is merely full is', async () => {
  expect(await readiness({ commitProblem: 'timed out' })).toEqual({
    ready: false,
    reason: 'metadata commits fail (timed out)',
  });
  const room = { isLow: true, isFull: true, of: 'server', usedFraction: 1 };
  expect(await readiness({ room })).toMatchObject({ ready: true });
});

test('only a stream that is gone, and not one that is silent, calls for a recovery', async () => {
  expect(await readiness({ reachable: false })).toEqual({ ready: false, reason: 'metadata does not answer' });
  expect(await readiness({ reachable: false, isStreamGone: true })).toEqual({
    ready: false,
    reason: expect.stringMatching(/no metadata stream.*"predastore recover"/),
  });
});
