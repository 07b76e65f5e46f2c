// What an endpoint policy may have refused does not reach the logs of another account's bucket.

import { expect, test } from '@jest/globals';
import { bucketLogWriter } from '../../../../src/features/access-log/bucket-logs.ts';
import { ENDPOINT, GUEST, policyOf } from '../../../support/proxy-header.ts';

const OTHER = '999999999999';
const texts = ['requestId', 'account', 'principal', 'key', 'error', 'referer', 'userAgent'].map((name) => [
  name,
  '',
]);
const request = {
  ...Object.fromEntries(texts),
  ...{ via: 'gateway', endedMs: 0, elapsedMs: 0, sentBytes: 0, remote: GUEST, bucket: 'photos' },
  ...{ method: 'GET', operation: 'GetObject', status: 200, endpoint: { ...ENDPOINT, policy: policyOf({}) } },
};
const refusedBatch = {
  operation: 'DeleteObjects',
  parameters: { Delete: { Objects: [{ Key: 'a' }] } },
  reply: { result: { Errors: [{ Key: 'a', Code: 'AccessDenied' }] } },
};

test.each([
  ['a success', OTHER, {}, 1],
  ['a refusal', OTHER, { status: 403 }, 0],
  ['a preflight', OTHER, { method: 'OPTIONS' }, 0],
  ['a batch of refused keys', OTHER, { call: refusedBatch }, 0],
  ['a refusal without an endpoint policy', OTHER, { status: 403, endpoint: ENDPOINT }, 1],
  ['a refusal in the account of the endpoint', ENDPOINT.accountId, { status: 403 }, 1],
])('%s', (_, account, change, count) => {
  const lines = [];
  const bucket = { name: 'photos', account, settings: { logging: {} } };
  bucketLogWriter(
    () => bucket,
    { add: (_bucket, _logging, line) => lines.push(line) },
    () => [],
  )({
    ...request,
    ...change,
  });
  expect(lines).toEqual(Array(count).fill(expect.stringContaining(GUEST)));
});

test("a fork is logged in its source, and not in a new bucket that has the source's name", () => {
  const call = { operation: 'ForkBucket', parameters: { SourceBucket: 'photos', Snapshot: '7' } };
  const fork = { ...request, endpoint: undefined, operation: 'ForkBucket', bucket: '', call };
  const bucket = { name: 'photos', account: OTHER, settings: { logging: {} } };
  const linesWith = (snapshots) => {
    const lines = [];
    const queues = { add: (_bucket, _logging, line) => lines.push(line) };
    bucketLogWriter(
      () => bucket,
      queues,
      () => snapshots,
    )(fork);
    return lines;
  };
  expect(linesWith([{ number: 7 }])).toEqual([expect.stringContaining('REST.POST.FORK')]);
  expect(linesWith([{ number: 8 }])).toEqual([]);
});
