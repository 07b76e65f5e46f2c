// A copy or a bulk deletion that takes long keeps its client from timing out, and still reports its outcome.

import { CopyObjectCommand, DeleteObjectsCommand, S3Client, UploadPartCopyCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { RawConnection, startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY, signedHead } from '../../../support/test-signer.ts';
import { until } from '../../../support/until.ts';

const clock = new TestClock({ startMs: Date.now() });
const COPY = { Bucket: 'photos', Key: 'copy', CopySource: 'photos/cat' };
const COPIED = { ETag: '"abc"', LastModified: new Date().toISOString() };
const COMMANDS = {
  CopyObject: () => new CopyObjectCommand(COPY),
  UploadPartCopy: () => new UploadPartCopyCommand({ ...COPY, UploadId: 'upload', PartNumber: 1 }),
  DeleteObjects: () => new DeleteObjectsCommand({ Bucket: 'photos', Delete: { Objects: [{ Key: 'cat' }] } }),
};
const accesses = [];
let gateway, s3;

beforeAll(async () => {
  gateway = await startGateway({ clock, onAccess: (record) => accesses.push(record) });
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  s3 = new S3Client({
    endpoint: gateway.endpoint,
    region: REGION,
    credentials,
    forcePathStyle: true,
    maxAttempts: 1,
  });
});

afterAll(async () => {
  s3.destroy();
  await gateway.close();
});

/** Resolves, once the store has the call, with the function that gives it its outcome. */
const called = (operation) =>
  new Promise<(outcome) => void>((resolve) => {
    gateway.store.overrides.set(operation, async () => {
      const outcome = await new Promise(resolve);
      if (outcome instanceof Error) throw outcome;
      return { result: outcome, headers: {} };
    });
  });

async function after(workMs, operation, outcome) {
  const [call, reply] = [called(operation), s3.send(COMMANDS[operation]())];
  const finish = await call;
  await clock.advance(workMs);
  finish(outcome);
  return reply;
}

test('the client gets the status within 30 s, and then a space every 5 s', async () => {
  const [call, connection] = [called('CopyObject'), await RawConnection.open(gateway.port)];
  const headers = { 'x-amz-copy-source': 'photos/cat', 'content-length': '0' };
  connection.send(signedHead({ method: 'PUT', path: '/photos/copy', headers }).head + '\r\n');
  const finish = await call;
  try {
    await clock.advance(29_000);
    await until(() => /^HTTP\/1.1 200 .*<\?xml/s.test(connection.unread), 3_000);
    await clock.advance(10_000);
    await until(() => connection.unread.endsWith('1\r\n \r\n'.repeat(2)), 3_000);
  } finally {
    finish({ CopyObjectResult: COPIED });
  }
  await until(() => connection.unread.endsWith('</CopyObjectResult>\r\n0\r\n\r\n'));
  expect(connection.unread.match(/<\?xml/g)).toHaveLength(1);
  connection.close();
});

test.each([
  ['CopyObject', { CopyObjectResult: COPIED }, { CopyObjectResult: { ETag: '"abc"' } }],
  ['UploadPartCopy', { CopyPartResult: COPIED }, { CopyPartResult: { ETag: '"abc"' } }],
  ['DeleteObjects', { Deleted: [{ Key: 'cat' }] }, { Deleted: [{ Key: 'cat' }] }],
])('the SDK reads the late result of %s', async (operation, result, expected) => {
  expect(await after(40_000, operation, result)).toMatchObject(expected);
});

// minio-go would take an error document after status 200 for a success.
test.each(Object.keys(COMMANDS))('a late error of %s closes the connection', async (operation) => {
  await expect(after(40_000, operation, new S3Error('NoSuchBucket'))).rejects.toThrow('aborted');
  expect(accesses.at(-1).status).not.toBe(200);
});

test('a copy that a rate limit has delayed still names its version', async () => {
  const result = { CopyObjectResult: COPIED, VersionId: 'one' };
  expect(await after(21_000, 'CopyObject', result)).toMatchObject({ VersionId: 'one' });
});
