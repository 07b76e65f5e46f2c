// What clients read from a reply besides its body: the status line and the headers.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { BenchClient } from '../../../support/bench-client.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { RawConnection, startGateway } from '../../../support/test-gateway.ts';
import { REGION, signedHead } from '../../../support/test-signer.ts';

let gateway;

beforeAll(async () => {
  const store = new BenchClient(await benchOn(new ObjectBench(), { region: REGION }));
  // Every key but `cat` is the code of the error that it causes.
  const call = (operation, parameters, options) =>
    (parameters.Key ?? 'cat') === 'cat'
      ? store.call(operation, parameters, options)
      : Promise.reject(new S3Error(parameters.Key));
  gateway = await startGateway({ client: { call } });
});
afterAll(() => gateway.close());

async function send(method, path, headers = {}) {
  const connection = await RawConnection.open(gateway.port);
  connection.send(`${signedHead({ method, path, headers, region: REGION }).head}content-length: 0\r\n\r\n`);
  const reply = await connection.reply(method === 'HEAD');
  connection.close();
  return reply;
}

describe.each(['GET', 'HEAD'])('an error reply to %s', (method) => {
  test.each([
    ['SlowDown', 503, 'Slow Down'],
    ['ServiceUnavailable', 503, 'Service Unavailable'],
    ['InvalidRange', 416, 'Requested Range Not Satisfiable'],
    ['NoSuchKey', 404, 'Not Found'],
  ])('says %s as AWS does', async (code, status, reason) => {
    const reply = await send(method, `/photos/${code}`);
    expect(reply).toMatchObject({ status, reason });
    expect(Object.keys(reply.headers)).toEqual(
      expect.arrayContaining(['date', 'x-amz-request-id', 'x-amz-id-2']),
    );
  });

  test('repeats the cache headers in a 304', async () => {
    const headers = { 'cache-control': 'max-age=5', expires: 'Thu, 01 Jan 2099 00:00:00 GMT' };
    const { etag } = (await send('PUT', '/photos/cat', headers)).headers;
    const reply = await send(method, '/photos/cat', { 'if-none-match': etag });
    expect(reply).toMatchObject({ status: 304, headers: { etag, ...headers } });
  });
});

test('HeadBucket and ListBuckets return the ARN of a bucket', async () => {
  const arn = 'arn:aws:s3:::photos';
  const { headers } = await send('HEAD', '/photos');
  expect(headers).toMatchObject({ 'x-amz-bucket-arn': arn, 'x-amz-access-point-alias': 'false' });
  expect((await send('GET', '/')).body).toContain(`<BucketArn>${arn}</BucketArn>`);
});
