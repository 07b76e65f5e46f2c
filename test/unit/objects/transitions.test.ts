// Which class the lifecycle rules of a bucket give to a version.

import { expect, test } from '@jest/globals';
import { AWS_CALENDAR } from '../../../src/objects/expiry.ts';
import { dueTransition } from '../../../src/objects/transitions.ts';
import { timeOf } from '../../support/open-gate.ts';

const DAY_MS = 86_400_000;
const LARGE = 128 * 1024;
const [IA, IR] = ['STANDARD_IA', 'GLACIER_IR'];
const Transitions = [
  { Days: 90, StorageClass: IR },
  { Days: 30, StorageClass: IA },
  { Days: 100, StorageClass: 'GLACIER' },
];
const current = { key: 'a', size: LARGE, modifiedMs: 1 };

function classOn(day, rule, { version = current, stored, targets = [IA, IR] } = {}) {
  const rules = [{ ID: 'r', Status: 'Enabled', Filter: {}, ...rule }];
  const context = { calendar: AWS_CALENDAR, time: timeOf({ nowMs: () => day * DAY_MS }), targets };
  return dueTransition(rules, version, stored, context)?.storageClass;
}

test('the coldest class that is due and applied wins', () => {
  expect([30, 31, 91, 200].map((day) => classOn(day, { Transitions }))).toEqual([undefined, IA, IR, IR]);
  expect(classOn(200, { Transitions }, { targets: [IA] })).toBe(IA);
  expect(classOn(200, { Transitions, Status: 'Disabled' })).toBeUndefined();
  expect(classOn(200, { Transitions, Filter: { Prefix: 'b' } })).toBeUndefined();
  const dated = { Transitions: [{ Date: '1970-01-03T00:00:00Z', StorageClass: IA }] };
  expect([1, 2].map((day) => classOn(day, dated))).toEqual([undefined, IA]);
});

test('a version never moves to its own class or a warmer one', () => {
  expect([IA, IR].map((stored) => classOn(31, { Transitions }, { stored }))).toEqual([undefined, undefined]);
  expect(classOn(91, { Transitions }, { stored: IA })).toBe(IR);
});

test('an object below 128 KiB moves only by a rule that filters on the size', () => {
  const version = { ...current, size: LARGE - 1 };
  const filters = [{}, { ObjectSizeGreaterThan: 0 }, { And: { Prefix: 'a', ObjectSizeLessThan: LARGE } }];
  expect(filters.map((Filter) => classOn(31, { Transitions, Filter }, { version }))).toEqual([
    undefined,
    IA,
    IA,
  ]);
});

test('a noncurrent version follows only its own actions, and the newest ones can be kept', () => {
  const aged = (newer) => ({ version: { key: 'a', size: LARGE, sinceMs: DAY_MS, newer } });
  const rule = {
    NoncurrentVersionTransitions: [{ NoncurrentDays: 30, NewerNoncurrentVersions: 2, StorageClass: IA }],
  };
  expect([classOn(31, rule, aged(2)), classOn(32, rule, aged(1))]).toEqual([undefined, undefined]);
  expect(classOn(32, rule, aged(2))).toBe(IA);
  expect([classOn(200, rule), classOn(200, { Transitions }, aged(2))]).toEqual([undefined, undefined]);
});
