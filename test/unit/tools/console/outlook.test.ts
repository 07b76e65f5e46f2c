// The console shows the verdict of the nodes, and is green while nothing needs a person.

import { expect, test } from '@jest/globals';
import { clusterOverviewOf } from '../../../../src/tools/console/cluster/cluster-overview.ts';

test.each([
  ['healthy', 1, 'good'],
  ['healthy', 0, 'good'],
  ['degraded', 1, 'careful'],
  ['unknown', undefined, 'careful'],
  ['unavailable', 0, 'bad'],
])('%s with %s failures tolerated looks %s', (state, tolerated, tone) => {
  const health = { state, failures_tolerated: tolerated, summary: 'The summary.', reasons: ['A reason.'] };
  expect(clusterOverviewOf(health)).toMatchObject({ tone, sentence: 'The summary.', reasons: ['A reason.'] });
});

test('a verdict that could not be fetched is shown as not known', () => {
  expect(clusterOverviewOf(undefined)).toMatchObject({
    tone: 'careful',
    sentence: expect.stringMatching(/not known/),
  });
});
