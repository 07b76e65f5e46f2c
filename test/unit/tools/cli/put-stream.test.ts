// `put -` where a multipart upload is denied, or would hide the object from a subscriber to its events.

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, jest, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { partBytesOf, putStream } from '../../../../src/tools/cli/store/put-stream.ts';

const BYTES = randomBytes(2 * partBytesOf(0) + 1);

async function putWith(denied, notification = {}) {
  const calls = [];
  const call = async (name) => {
    calls.push(name);
    if (denied.includes(name)) throw new S3Error('AccessDenied');
    return { UploadId: 'u', ETag: name };
  };
  const store = {
    getBucketNotificationConfiguration: async () => {
      if (denied.includes('notification')) throw new S3Error('AccessDenied');
      return notification;
    },
    createMultipartUpload: () => call('create'),
    uploadPart: ({ PartNumber }) => call(`part ${PartNumber}`),
    completeMultipartUpload: async ({ FullObjectMD5 }) => {
      if (FullObjectMD5 && denied.includes('MD5')) throw new S3Error('ValidationError');
      return call(FullObjectMD5 ? 'complete' : 'complete without MD5');
    },
    abortMultipartUpload: () => call('abort'),
    putObject: async ({ Body, ContentLength }) => {
      const reply = await call('put');
      expect([ContentLength, BYTES.equals(await buffer(Body))]).toEqual([BYTES.length, true]);
      return reply;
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

test('a node of an earlier release stores the object, and the command warns of its ETag', async () => {
  const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true);
  const { outcome } = await putWith(['MD5']);
  const printed = write.mock.calls.join();
  write.mockRestore();
  expect([outcome.ETag, printed]).toEqual(['complete without MD5', expect.stringContaining('not the MD5')]);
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
