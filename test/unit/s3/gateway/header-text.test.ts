// The dates of reply headers.

import { expect, test } from '@jest/globals';
import { httpDateOf } from '../../../../src/s3/gateway/header-text.ts';
import fc from '../../../support/fast-check.ts';

test('a time is written as `Date` writes it', () => {
  const times = fc.oneof(
    fc.date({ noInvalidDate: true }),
    fc.date({ min: new Date('2024-02-28'), max: new Date('2024-03-02'), noInvalidDate: true }),
  );
  fc.assert(fc.property(times, (time) => httpDateOf(time.toISOString()) === time.toUTCString()));
});

test.each([
  '2026-01-02T03:04:05Z',
  '2026-01-02T23:04:05-05:00',
  '2026-01-02T24:00:00.000Z',
  '2026-02-31T01:00:00.000Z',
  '2026-13-01T01:00:00.000Z',
  'yesterday',
])('so is the unusual time %s', (time) => {
  expect(httpDateOf(time)).toBe(new Date(time).toUTCString());
});
