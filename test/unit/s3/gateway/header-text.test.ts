// The dates of reply headers.

import { expect, test } from '@jest/globals';
import { httpDateOf } from '../../../../src/s3/gateway/header-text.ts';

test.each([
  ['2026-01-02T03:04:05Z', 'Fri, 02 Jan 2026 03:04:05 GMT'],
  ['2024-02-29T23:59:59.999Z', 'Thu, 29 Feb 2024 23:59:59 GMT'],
  ['2026-01-02T23:04:05-05:00', 'Sat, 03 Jan 2026 04:04:05 GMT'],
])('%s is written as %s', (time, written) => {
  expect(httpDateOf(time)).toBe(written);
});
