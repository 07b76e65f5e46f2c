// `/-/readyz` fails on a node that cannot serve reads.

import { expect, test } from '@jest/globals';
import { readinessOf } from '../../../../src/cluster/node-status.ts';

function readiness({ viewProblem = undefined, following = 3, reachable = true }) {
  const status = { reachable, replicas: { configured: 3, following }, room: { isLow: false } };
  const metadata = { viewProblem, status: () => Promise.resolve(status) };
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
});

test('the node is ready only while the metadata has a quorum', async () => {
  expect(await readiness({ following: 2 })).toEqual({ ready: true });
  expect(await readiness({ following: 1 })).toMatchObject({ ready: false });
  expect(await readiness({ reachable: false })).toMatchObject({ ready: false });
});
