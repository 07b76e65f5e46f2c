// `put -` for a caller who may send a single PUT, but no multipart upload.

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { partBytesOf, putStream } from '../../../../src/tools/cli/store/put-stream.ts';

const BYTES = randomBytes(2 * partBytesOf(0) + 1);

async function putWith(denied) {
  const calls = [];
  const call = async (name) => {
    calls.push(name);
    if (denied.includes(name)) throw new S3Error('AccessDenied');
    return { UploadId: 'u', ETag: name };
  };
  const store = {
    createMultipartUpload: () => call('create'),
    uploadPart: ({ PartNumber }) => call(`part ${PartNumber}`),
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
  [['part 1'], ['create', 'part 1', 'abort', 'put'], STORED],
  [['part 2'], ['create', 'part 1', 'part 2', 'abort'], 'AccessDenied'],
  [['create', 'put'], ['create', 'put'], 'AccessDenied'],
])('if %j is denied, the calls are %j', async (denied, calls, outcome) => {
  expect(await putWith(denied)).toEqual({ calls, outcome });
});
