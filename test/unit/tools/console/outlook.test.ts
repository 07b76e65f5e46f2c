// The console shows the verdict of the nodes, and is green only while a failure is tolerated.

import { expect, test } from '@jest/globals';
import { clusterOverviewOf, withHolds } from '../../../../src/tools/console/cluster/cluster-overview.ts';

test.each([
  ['healthy', 1, 'good'],
  ['healthy', 0, 'careful'],
  ['degraded', 1, 'careful'],
  ['unknown', undefined, 'careful'],
  ['unavailable', 0, 'bad'],
])('%s with %s failures tolerated looks %s', (state, tolerated, tone) => {
  const health = { state, failures_tolerated: tolerated, summary: 'The summary.', reasons: ['A reason.'] };
  expect(clusterOverviewOf(health)).toEqual({ tone, sentence: 'The summary.', reasons: ['A reason.'] });
});

test('a verdict that could not be fetched is shown as not known', () => {
  expect(clusterOverviewOf(undefined)).toMatchObject({
    tone: 'careful',
    sentence: expect.stringMatching(/not known/),
  });
});

test('held deletions and a wrong clock are shown once, and end the green', () => {
  const status = { deletion_holds: [{ summary: 'lifecycle expiry', reason: 'Why.', remedy: 'How.' }] };
  const nodes = [{ id: 1, status }, { id: 2, status: { ...status, clock_problem: 'it is late' } }, { id: 3 }];
  expect(withHolds({ tone: 'good', reasons: [] }, nodes)).toEqual({
    tone: 'careful',
    reasons: ['Nodes 1, 2. Held: lifecycle expiry. Why. How.', 'Node 2. Check the time: it is late.'],
  });
});
