// Lifecycle rules that release 0.9.0 stored with a date that it guessed.

import { expect, test } from '@jest/globals';
import { checkLifecycleDates } from '../../../../src/cluster/doctor/lifecycle-dates.ts';
import { AWS_CALENDAR, currentExpiry } from '../../../../src/objects/expiry.ts';

const rule = (actions, Status = 'Enabled') => ({ ID: 'r', Status, Filter: {}, ...actions });
const checked = (...Rules) =>
  checkLifecycleDates([{ name: 'plain' }, { name: 'logs', settings: { lifecycle: { Rules } } }]);
const dueMs = (one) => currentExpiry([one], { key: 'k', modifiedMs: 0 }, AWS_CALENDAR)?.atMs;
const FINDING = [{ code: 'lifecycle-date-invalid', detail: expect.stringContaining(' in logs.') }];

test.each(['7', '02.11.2040', '2040-02-31T00:00:00Z', '2040-11-02T02:00:00'])(
  'the date %s expires nothing, and is a finding',
  (Date) => {
    expect(dueMs(rule({ Expiration: { Date } }))).toBeUndefined();
    expect(checked(rule({ Expiration: { Date } }))).toMatchObject(FINDING);
    expect(checked(rule({ Transitions: [{ Date, StorageClass: 'GLACIER' }] }))).toMatchObject(FINDING);
    expect(checked(rule({ Expiration: { Date } }, 'Disabled'))).toEqual([]);
  },
);

test.each(['2040-11-02', '2040-11-02T00:00:00', '2040-11-02T00:00:00.000Z'])('%s still acts', (text) => {
  expect(dueMs(rule({ Expiration: { Date: text } }))).toBe(Date.UTC(2040, 10, 2));
  expect(checked(rule({ Expiration: { Date: text } }))).toEqual([]);
});
