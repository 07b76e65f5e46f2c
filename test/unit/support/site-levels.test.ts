// The last quarter of `make test-site` must fail for a leak, and for a restart that could hide one.

import { expect, test } from '@jest/globals';
import { leakProblems } from '../../support/site-life/growth.ts';

const STEADY = { residentMib: 900, openFiles: 900, diskOverheadMib: 900, processes: [11, 12] };

const hourOf = (changeAt) => Array.from({ length: 60 }, (_, minute) => ({ ...STEADY, ...changeAt(minute) }));

test.each(['residentMib', 'openFiles', 'diskOverheadMib'])('steady growth of %s is a leak', (name) => {
  const samples = hourOf((minute) => ({ [name]: 900 + 4 * minute }));
  expect(leakProblems(samples)).toEqual([`${name} grew from 988 to 1108`]);
});

test('a cache that fills after the start is no leak', () => {
  expect(leakProblems(hourOf((minute) => ({ residentMib: Math.min(900, 450 + 30 * minute) })))).toEqual([]);
});

test('a restart fails the period although the levels are steady', () => {
  const samples = hourOf((minute) => ({ processes: [11, minute < 40 ? 12 : 13] }));
  expect(leakProblems(samples)).toEqual([expect.stringContaining('these processes ended: 12')]);
});
