// A copy or a bulk deletion that takes long keeps its client from timing out, and still reports its outcome.

import { createHash } from 'node:crypto';
import { CopyObjectCommand, DeleteObjectsCommand, S3Client, UploadPartCopyCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { openGatedListener } from '../../../../src/s3/gateway/gated-listener.ts';
import { RequestGate } from '../../../../src/s3/gateway/request-gate.ts';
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
const now = () => new Date(clock.nowMs());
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
  s3.config.systemClockOffset = clock.nowMs() - Date.now();
  const [call, reply] = [called(operation), s3.send(COMMANDS[operation]())];
  const finish = await call;
  await clock.advance(workMs);
  finish(outcome);
  return reply;
}

test('the client gets the status within 30 s, and then spaces every 5 s, also after hours', async () => {
  const [call, connection] = [called('CopyObject'), await RawConnection.open(gateway.port)];
  const headers = { 'x-amz-copy-source': 'photos/cat', 'content-length': '0' };
  connection.send(signedHead({ method: 'PUT', path: '/photos/copy', headers, date: now() }).head + '\r\n');
  const finish = await call;
  const hasSpaces = (count) => until(() => connection.unread.split('?>\n')[1]?.length === count, 3_000);
  try {
    await clock.advance(29_000);
    await hasSpaces(4096);
    expect(connection.unread).toMatch(/^HTTP\/1.1 200 /);
    await clock.advance(10_000);
    await hasSpaces(4096 + 2 * 1024);
    await clock.advance(2 * 3_600_000 - 10_000);
    await hasSpaces(4096 + 720 * 1024 + 720);
  } finally {
    finish({ CopyObjectResult: COPIED });
  }
  const { body } = await connection.reply();
  expect(body.replace(/\n +/, '')).toMatch(/^<\?xml[^>]*><CopyObjectResult.*<\/CopyObjectResult>$/);
  expect(connection.unread).toBe('');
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

test('the longest result of a deletion fits into the length of its reply', async () => {
  const Objects = Array.from({ length: 1000 }, () => ({ Key: '"'.repeat(1024), VersionId: 'v'.repeat(32) }));
  const Errors = Objects.map((one) => ({ ...one, Code: 'AccessDenied', Message: 'm'.repeat(400) }));
  // The SDK would escape the quotes, and a longer request makes more room.
  const items = Objects.map(
    ({ Key, VersionId }) => `<Object><Key>${Key}</Key><VersionId>${VersionId}</VersionId></Object>`,
  );
  const body = `<Delete>${items.join('')}</Delete>`;
  const headers = {
    'content-length': String(body.length),
    'content-md5': createHash('md5').update(body).digest('base64'),
  };
  const [call, connection] = [called('DeleteObjects'), await RawConnection.open(gateway.port)];
  const { head } = signedHead({ method: 'POST', path: '/photos', query: 'delete=', headers, date: now() });
  connection.send(`${head}\r\n${body}`);
  const finish = await call;
  await clock.advance(2 * 3_600_000);
  finish({ Errors });
  expect((await connection.reply()).body.match(/<Error>/g)).toHaveLength(1000);
  connection.close();
});

test('a result that does not fit closes the connection', async () => {
  const Errors = [{ Key: 'cat', Code: 'InternalError', Message: 'm'.repeat(1024 * 1024) }];
  await expect(after(40_000, 'DeleteObjects', { Errors })).rejects.toThrow('aborted');
});

test.each([
  ['a head without a length', (response) => response.writeHead(200, { 'Content-Type': 'text/plain' })],
  ['a head with a reason', (response) => response.writeHead(200, 'OK')],
  ['a body without a head', (response) => response.write('first')],
  ['flushed headers', (response) => response.flushHeaders()],
])('no handler can begin a reply with %s', async (_, begin) => {
  const handle = async (_request, response) => {
    try {
      begin(response);
      response.end();
    } catch {
      response.writeHead(500, { 'Content-Length': 0 }).end();
    }
  };
  const context = { gate: new RequestGate(clock), clock, logger: silentLogger };
  const listener = await openGatedListener(handle, context, { host: '127.0.0.1', port: 0 });
  const connection = await RawConnection.open(listener.port);
  connection.send('GET / HTTP/1.1\r\n\r\n');
  const { status } = await connection.reply();
  connection.close();
  await listener.close(0);
  expect(status).toBe(500);
});
