// Documents at and beyond their limits, in front of the real service.

import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { createHash } from 'node:crypto';
import { admitAnonymousDocument } from '../../../../src/s3/service/access/anonymous-documents.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { ConsolePages } from '../../../../src/s3/gateway/console-pages.ts';
import { BenchClient } from '../../../support/bench-client.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import {
  RawConnection,
  startGateway,
  type RawReply,
  type TestGateway,
} from '../../../support/test-gateway.ts';
import { REGION, signedHead } from '../../../support/test-signer.ts';
import { until } from '../../../support/until.ts';
import { formBody, formHead } from '../../../support/upload-form.ts';
import { Admission } from '../../../../src/net/admission/admission.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';

let gateway: TestGateway;
/** It has room for one of the longest documents. */
const admission = new Admission({
  ...{ clock: systemClock, metrics: noMetrics, budgetBytes: 32 * 2 ** 20, uploadsMax: 10 },
  ...{ utilizationMeter: () => () => 0, pressure: () => undefined },
});

beforeAll(async () => {
  const bench = await benchOn(new ObjectBench(), { region: REGION });
  const { parts } = bench;
  gateway = await startGateway({
    client: new BenchClient(bench),
    console: new ConsolePages({ directory: 'unused', region: REGION, random: systemRandom }),
    plainCustomerKeys: true,
    reserveMemory: admission.reserveDocument,
    admitAnonymous: (name, bucket) => admitAnonymousDocument(parts, name, bucket),
  });
});
afterEach(() => until(() => admission.reservedBytes === 0));
afterAll(() => gateway.close());

async function send(
  method: string,
  target: string,
  { body, headers = {}, anonymous = false, length = body.length },
): Promise<RawReply> {
  const [path, query] = target.split('?');
  const head = anonymous
    ? `${method} ${target} HTTP/1.1\r\nhost: h\r\n`
    : signedHead({ method, path, query, headers }).head;
  const connection = await RawConnection.open(gateway.port);
  connection.send(`${head}content-length: ${length}\r\n\r\n${body}`);
  return connection.reply().finally(() => connection.close());
}

/** Announces far more than it sends: a reply shows that the rest was not waited for. */
function begun(line: string, body: string, anonymous = false): Promise<RawReply> {
  const [method, target] = line.split(' ');
  return send(method, target, { body, anonymous, length: 2_000_000 });
}

function allow(Action: string): Promise<RawReply> {
  const Statement = { Effect: 'Allow', Principal: '*', Action, Resource: 'arn:aws:s3:::photos/open/*' };
  return send('PUT', '/photos?policy=', { body: JSON.stringify({ Statement }) });
}

const codeOf = ({ body }: RawReply) => /<Code>(\w+)</.exec(body)?.[1];

describe('documents', () => {
  const deletion = (keys: readonly string[]) =>
    `<Delete>${keys.map((key) => `<Object><Key>${key}</Key></Object>`).join('')}</Delete>`;

  test.each([
    ['POST /photos?delete=', deletion(Array(9000).fill('k')), /too many elements/],
    ['POST /photos?delete=', deletion(Array(1500).fill('k'.repeat(500))), /too many elements/],
    ['POST /photos?delete=', '<a>'.repeat(50_000), /nested too deeply/],
    ['POST /photos?delete=', `<Delete>${'<!---->'.repeat(30_000)}`, /too many elements/],
    ['POST /photos?delete=', `<Delete>${'x'.repeat(300_000)}`, /text that is too long/],
    [
      'POST /photos/k?uploadId=1',
      `<CompleteMultipartUpload>${'<Part/>'.repeat(40_000)}`,
      /too many elements/,
    ],
    ['PUT /photos?cors=', `<CORSConfiguration>${'<CORSRule/>'.repeat(20_000)}`, /too many elements/],
    ['PUT /photos/k?tagging=', '', /MaxMessageLengthExceeded/],
    ['PUT /photos?versioning=', '', /MaxMessageLengthExceeded/],
    ['PUT /photos?policy=', '', /MalformedPolicy.*maximum allowed/],
  ])('that are too large for %s are refused before their end (%#)', async (line, start, words) => {
    expect((await begun(line, start)).body).toMatch(words);
  });

  test('that are policies are not stored with deep nesting in a member that nothing reads', async () => {
    const Statement = {
      Sid: 0,
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:*',
      Resource: 'arn:aws:s3:::photos',
    };
    const body = JSON.stringify({ Statement }).replace('0', '['.repeat(5000) + ']'.repeat(5000));
    expect(codeOf(await send('PUT', '/photos?policy=', { body }))).toBe('MalformedPolicy');
  });

  test('may name 1000 keys of 1024 ampersands', async () => {
    const key = '&amp;'.repeat(1024);
    const body = deletion(Array(1000).fill(key));
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const reply = await send('POST', '/photos?delete=', { body, headers });
    expect(reply.body.split(`<Deleted><Key>${key}</Key>`)).toHaveLength(1001);
    await until(() => admission.reservedBytes === 0);
    const damaged = await send('POST', '/photos?delete=', { body: body.replace('&amp;', '&#38;'), headers });
    expect(codeOf(damaged)).toBe('BadDigest');
  });

  test('are refused as a whole for a key that is too long', async () => {
    const body = deletion(['k', '"'.repeat(8000)]);
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const reply = await send('POST', '/missing?delete=', { body, headers });
    expect([reply.status, codeOf(reply), reply.body.length < 1000]).toEqual([400, 'KeyTooLongError', true]);
  });

  test('hold memory until the reply is read, and the excess is refused unread', async () => {
    const body = deletion(Array(1000).fill('"'.repeat(1024)));
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const { head } = signedHead({ method: 'POST', path: '/photos', query: 'delete=', headers });
    const slow = await RawConnection.open(gateway.port);
    slow.send(`${head}content-length: ${body.length}\r\n\r\n${body}`);
    await new Promise((resolve) => slow.socket.once('data', () => resolve(slow.socket.pause())));
    expect(codeOf(await begun('POST /photos?delete=', ''))).toBe('SlowDown');
    expect((await send('DELETE', '/photos?policy=', { body: '' })).status).toBe(204);
    slow.socket.resume();
    expect((await slow.reply()).status).toBe(200);
    await until(() => admission.reservedBytes === 0);
    slow.close();
  });

  test('of anonymous callers are read only where the bucket may allow the operation', async () => {
    expect(codeOf(await begun('POST /nowhere?delete', '', true))).toBe('NoSuchBucket');
    expect((await allow('s3:GetObject')).status).toBe(204);
    expect(codeOf(await begun('POST /photos?delete', '', true))).toBe('AccessDenied');
    await allow('s3:DeleteObject');
    const reply = await send('POST', '/photos?delete', { body: deletion(['open/k']), anonymous: true });
    expect(reply.body).toContain('<Deleted><Key>open/k</Key>');
  });
});

describe('forms', () => {
  async function replyTo(request: string | Buffer): Promise<RawReply> {
    const connection = await RawConnection.open(gateway.port);
    connection.send(request);
    return connection.reply().finally(() => connection.close());
  }

  async function withFullBudget(check: () => Promise<void>): Promise<void> {
    const releases = [];
    for (let bytes = 2 ** 20; bytes >= 1024; bytes /= 2)
      expect(() => {
        for (;;) releases.push(admission.reserveDocument(undefined, bytes));
      }).toThrow();
    await check().finally(() => releases.forEach((release) => release()));
  }

  const FORM = 'content-type: application/x-www-form-urlencoded\r\n';
  const IAM = 'authorization: AWS4-HMAC-SHA256 Credential=KEY/20270101/us-east-1/iam/aws4_request\r\n';
  const sized = (text) => `content-length: ${text.length}\r\n\r\n${text}`;
  const chunked = (text) =>
    `transfer-encoding: chunked\r\n\r\n${text.length.toString(16)}\r\n${text}\r\n0\r\n\r\n`;
  const post = (path, headers, body) => replyTo(`POST ${path} HTTP/1.1\r\nhost: h\r\n${headers}${body}`);

  test.each([
    ['STS', '/', FORM, sized],
    ['STS without a length', '/', FORM, chunked],
    ['IAM', '/', FORM + IAM, sized],
    ['the sign-in', '/-/sign-in/FinishSignIn', '', sized],
  ])('of %s need room in the budget if they may be long', async (_name, path, headers, framed) => {
    const [ifFull, ifRead] = path === '/' ? ['Throttling', 'InvalidAction'] : ['SlowDown', 'InvalidRequest'];
    const [long, short] = [framed('x'.repeat(40_000)), sized('x')];
    await withFullBudget(async () => {
      expect(codeOf(await post(path, headers, long))).toBe(ifFull);
      expect(codeOf(await post(path, headers, short))).toBe(ifRead);
    });
    expect(codeOf(await post(path, headers, long))).toBe(ifRead);
  });

  test('without a signature take memory only where the bucket may allow an upload', async () => {
    const body = formBody({ key: 'open/form' }, { bytes: Buffer.alloc(40_000) });
    const upload = () => replyTo(Buffer.concat([Buffer.from(formHead(body.length)), body]));
    await allow('s3:GetObject');
    await withFullBudget(async () => expect(codeOf(await upload())).toBe('AccessDenied'));
    await allow('s3:PutObject');
    await withFullBudget(async () => expect(codeOf(await upload())).toBe('SlowDown'));
    expect((await upload()).status).toBe(204);
  });
});
