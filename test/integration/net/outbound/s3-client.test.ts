// The outbound S3 client against the gateway's own verifier, and its reading of error responses.

import { Agent } from 'node:http';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { once } from '../../../../src/base/core/body.ts';
import { sendableText } from '../../../../src/s3/gateway/header-text.ts';
import { readText } from '../../../../src/net/outbound/http.ts';
import { errorIn, RemoteStoreClient } from '../../../../src/s3/remote-store-client.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

const agent = new Agent();
let gateway;

async function send(request, secretAccessKey = SECRET_KEY) {
  const endpoint = new URL(gateway.endpoint);
  const identity = { region: REGION, accessKeyId: ACCESS_KEY, secretAccessKey };
  const client = new RemoteStoreClient(endpoint, identity, systemClock);
  return readText(endpoint, await client.send({ bucket: 'photos', ...request }, agent), 65536);
}

const put = (key, headers = {}) =>
  send({
    method: 'PUT',
    key,
    headers,
    body: { lengthBytes: Buffer.byteLength(key), bytes: once(Buffer.from(key)) },
  });

beforeAll(async () => {
  gateway = await startGateway();
  expect(errorIn(await send({ method: 'PUT' }))).toBeUndefined();
});
afterAll(() => gateway.close());

test.each(['a b', 'a+b', '100%', '%2F', 'a//b', '/a', 'a/../b', './a', 'ü/日本/😀', "it's (so)!*?&=#"])(
  'the key %s is signed and arrives unchanged',
  async (key) => {
    expect(errorIn(await put(key))).toBeUndefined();
    expect((await send({ method: 'GET', key })).text).toBe(key);
    const listing = await send({ method: 'GET', query: { 'list-type': '2', prefix: key } });
    expect(listing.text).toContain('<KeyCount>1</KeyCount>');
  },
);

test('headers with non-ASCII text, repeated spaces and tabs are signed and arrive unchanged', async () => {
  const ContentDisposition = 'attachment; filename="Übersicht 日本.pdf"';
  const headers = {
    'content-disposition': sendableText(ContentDisposition),
    'cache-control': 'max-age=60,  public',
    'x-amz-meta-note': 'a\tb  c',
  };
  expect(errorIn(await put('k', headers))).toBeUndefined();
  expect(gateway.store.calls.at(-1).parameters).toMatchObject({
    ContentDisposition,
    CacheControl: 'max-age=60,  public',
    Metadata: { note: 'a\tb  c' },
  });
});

test('a wrong secret is reported with the code of the store', async () => {
  expect(errorIn(await send({ method: 'GET', key: 'k' }, 'wrong'))?.code).toBe('SignatureDoesNotMatch');
});

test.each([
  [403, '<Error><Code>AccessDenied</Code><Message>a &amp; b</Message></Error>', 'AccessDenied', 'a & b'],
  [200, ' \n<?xml version="1.0"?>\n<Error><Code>InternalError</Code></Error>', 'InternalError', ''],
  [400, '<ErrorResponse><Error xmlns="x"><Code>Bad</Code></Error></ErrorResponse>', 'Bad', ''],
  [200, '<Error><Code>Intern', '200', ''],
  [502, '<!DOCTYPE html><p>Bad Gateway', '502', ''],
  [404, '', '404', ''],
])('status %d with %j is an error', (status, text, code, message) => {
  expect(errorIn({ status, headers: {}, text })).toEqual({ code, message });
});
