// Every stop that a feature or a background task declares has a finding, and a place where it is tested.

import { expect, test } from '@jest/globals';
import { TASK_STOPS } from '../../src/base/platform/task-stops.ts';
import { FINDING_KINDS } from '../../src/cluster/health/findings.ts';
import '../../src/cluster/health/verdict.ts';
import { FEATURE_STOPS } from '../../src/node/feature-stops.ts';
import { OTHER_STOPS, STOPS_ON_ONE_NODE } from '../support/protection-stops.ts';

const entries = [...Object.entries(FEATURE_STOPS), ...Object.entries(TASK_STOPS)];
const codesOf = (stops) => (typeof stops === 'string' ? [] : Object.keys(stops));
const declared = [...new Set(entries.flatMap(([, stops]) => codesOf(stops)))];

test('each declared stop names a finding that exists', () => {
  expect(declared.filter((code) => !FINDING_KINDS.has(code))).toEqual([]);
});

test('each entry has a finding or a reason', () => {
  expect(entries.filter(([, stops]) => Object.keys(stops).length === 0)).toEqual([]);
});

test('each declared stop is caused on a real node, or has a reason why not', () => {
  expect([...STOPS_ON_ONE_NODE, ...Object.values(OTHER_STOPS).flat()].sort()).toEqual(declared.sort());
});
