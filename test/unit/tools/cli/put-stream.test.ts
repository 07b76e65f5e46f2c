// `put -` where a multipart upload is denied, or would hide the object from a subscriber to its events.

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { uploadStream } from '../../../../src/net/client/stream-upload.ts';
import { putStream } from '../../../../src/tools/cli/store/put-stream.ts';

const PART_BYTES = 64 * 1024;
const BYTES = randomBytes(2 * PART_BYTES + 1);

async function putWith(denied, notification = {}) {
  const calls = [];
  const send = async ({ name, parameters, source }) => {
    const call =
      name === 'UploadPart' ? `part ${parameters.PartNumber}` : /^.[a-z]+/.exec(name)[0].toLowerCase();
    calls.push(call);
    if (denied.includes(call)) throw new S3Error('AccessDenied');
    if (call === 'put') expect(BYTES.equals(await buffer(source.open().bytes))).toBe(true);
    return { result: { UploadId: 'u', ETag: call }, headers: {} };
  };
  const store = {
    getBucketNotificationConfiguration: async () => {
      if (denied.includes('notification')) throw new S3Error('AccessDenied');
      return notification;
    },
    putObject: async ({ Body: stream, ...parameters }, options) => {
      const request = { name: 'PutObject', parameters, options };
      return (await uploadStream({ request, stream, partSizeBytes: PART_BYTES, isKeyed: false, send }))
        .result;
    },
  };
  const outcome = await putStream(store, { Bucket: 'b', Key: 'k' }, Readable.from([BYTES])).catch(
    (error) => error.code ?? error,
  );
  return { calls, outcome };
}

const STORED = { Size: BYTES.length, ETag: 'put' };

test.each([
  [['create'], ['create', 'put'], STORED],
  [['notification'], ['put'], STORED],
  [['part 1'], ['create', 'part 1', 'abort', 'put'], STORED],
  [['part 2'], ['create', 'part 1', 'part 2', 'abort'], 'AccessDenied'],
  [['create', 'put'], ['create', 'put'], 'AccessDenied'],
])('if %j is denied, the calls are %j', async (denied, calls, outcome) => {
  expect(await putWith(denied)).toEqual({ calls, outcome });
});

const queue = (events, prefix = '') => ({
  Id: events.join(),
  QueueArn: 'arn:predastore:nats:::events',
  Events: events.map((event) => `s3:ObjectCreated:${event}`),
  Filter: { Key: { FilterRules: [{ Name: 'prefix', Value: prefix }] } },
});

test.each([
  ['nothing', 'complete', []],
  ['Put', 'put', [queue(['Put'])]],
  ['Put, and another to multipart uploads', 'put', [queue(['Put']), queue(['CompleteMultipartUpload'])]],
  ['Put of other keys', 'complete', [queue(['Put'], 'other/')]],
  ['Put and multipart uploads', 'complete', [queue(['Put', 'CompleteMultipartUpload'])]],
  ['all new objects', 'complete', [queue(['*'])]],
])('with a subscriber to %s, the last call is %s', async (_what, last, QueueConfigurations) => {
  const { outcome } = await putWith([], { QueueConfigurations });
  expect(outcome).toEqual({ Size: BYTES.length, ETag: last });
});
