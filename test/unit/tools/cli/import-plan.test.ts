// What an import of named buckets says about the other buckets of its source.

import { expect, test } from '@jest/globals';
import { parseXml } from '../../../../src/s3/gateway/xml-parser.ts';
import { SourceError, SourceUnreachableError } from '../../../../src/tools/cli/store/import/failures.ts';
import { otherBuckets } from '../../../../src/tools/cli/store/import/plan-buckets.ts';

test.each([
  ['a refusal', () => Promise.reject(new SourceError(403, 'AccessDenied', 'refused'))],
  ['a web page', async () => parseXml('<html></html>', 'ListAllMyBucketsResult')],
  ['a closed connection', () => Promise.reject(new SourceUnreachableError(new Error('socket hang up')))],
])('--bucket does not fail if the list of all buckets gets %s', async (_, buckets) => {
  const others = await otherBuckets({ isMinio: true, buckets }, { bucket: ['photos'] }, ['photos']);
  expect(others).toEqual({ names: [], isComplete: false });
});
