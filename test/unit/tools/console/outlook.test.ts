// The console shows the verdict of the nodes, and is green while nothing needs a person.

import { expect, test } from '@jest/globals';
import { clusterOverviewOf, redundancyNote } from '../../../../src/tools/console/cluster/cluster-overview.ts';

test.each([
  ['healthy', 1, 'good'],
  ['healthy', 0, 'good'],
  ['degraded', 1, 'careful'],
  ['unknown', undefined, 'careful'],
  ['unavailable', 0, 'bad'],
])('%s with %s failures tolerated looks %s', (state, tolerated, tone) => {
  const health = { state, failures_tolerated: tolerated, summary: 'The summary.', reasons: ['A reason.'] };
  expect(clusterOverviewOf(health)).toMatchObject({ tone, sentence: 'The summary.', reasons: [] });
});

test('a verdict that could not be fetched is shown as not known', () => {
  expect(clusterOverviewOf(undefined)).toMatchObject({
    tone: 'careful',
    sentence: expect.stringMatching(/not known/),
  });
});

test.each([
  [0, 1, expect.stringMatching(/^This store has one disk and no redundancy/)],
  [0, 2, expect.stringMatching(/^New objects get no parity/)],
  [1, 3, undefined],
])('the note on redundancy with %i parity shards on %i disks', (parity, disks, note) => {
  const status = { parity_shards: parity, disks: Array.from({ length: disks }, () => ({})) };
  expect(redundancyNote([{ id: 1, status }])).toEqual(note);
});

test('nothing is said of redundancy while no node reports', () => {
  expect(redundancyNote([{ id: 1 }])).toBeUndefined();
});
