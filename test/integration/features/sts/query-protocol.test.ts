// The wire format of STS and IAM at the S3 endpoint: what is recognized, what a signature covers, and errors.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { CreateGroupCommand, IAMClient } from '@aws-sdk/client-iam';
import {
  GetAccessKeyInfoCommand,
  GetCallerIdentityCommand,
  GetSessionTokenCommand,
} from '@aws-sdk/client-sts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { SignatureV4 } from '@smithy/signature-v4';
import { redacted } from '../../../../src/features/access-log/redact.ts';
import { recordEndpoint } from '../../../../src/s3/gateway/sender.ts';
import { outcomeOf } from '../../../support/access-bench.ts';
import { ACCOUNT, REGION } from '../../../support/service-bench.ts';
import { keysOf, OWNER, startStsBench } from '../../../support/sts-bench.ts';
import { RawConnection } from '../../../support/test-gateway.ts';

const FORM = { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' };
const WHO = 'Action=GetCallerIdentity&Version=2011-06-15';
const WHO_QUERY = { Action: 'GetCallerIdentity', Version: '2011-06-15' };

let bench;
beforeAll(async () => {
  bench = await startStsBench();
});
afterAll(() => bench.close());

const whoAmI = (keys, options) => bench.sts(keys, options).send(new GetCallerIdentityCommand({}));

function signerFor(service, region = REGION) {
  const { sha256 } = bench.sts(OWNER).config;
  return new SignatureV4({ service, region, sha256, credentials: OWNER, applyChecksum: service === 's3' });
}

const requestOf = ({ headers, ...more }) => ({
  ...{ method: 'POST', path: '/', query: {}, ...more },
  headers: { host: '127.0.0.1', ...headers },
});
const signed = (service, request, region) => signerFor(service, region).sign(requestOf(request));

async function send({ method, path, query, headers, body = '' }) {
  const search = new URLSearchParams(query).toString();
  const framing = 'transfer-encoding' in headers ? {} : { 'content-length': body.length };
  const lines = Object.entries({ ...framing, ...headers }).map(([name, value]) => `${name}: ${value}\r\n`);
  const connection = await RawConnection.open(bench.gateway.port);
  connection.send(`${method} ${path}${search && `?${search}`} HTTP/1.1\r\n${lines.join('')}\r\n${body}`);
  const reply = await connection.reply();
  connection.close();
  const [root, code] = [/<(\w+)[ >]/, /<Code>(.*?)</].map((pattern) => pattern.exec(reply.body)?.[1]);
  return { ...reply, summary: [reply.status, root, code].filter(Boolean).join(' ') };
}
const summaryOf = async (request) => (await send(await request)).summary;

test("a result has AWS's document and the id of the request", async () => {
  const { body, headers } = await send(await signed('sts', { headers: FORM, body: WHO }));
  expect(body).toBe(
    '<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult>' +
      `<UserId>AKIAOWNER</UserId><Account>${ACCOUNT}</Account><Arn>arn:aws:iam::${ACCOUNT}:user/AKIAOWNER</Arn>` +
      `</GetCallerIdentityResult><ResponseMetadata><RequestId>${headers['x-amzn-requestid']}</RequestId>` +
      '</ResponseMetadata></GetCallerIdentityResponse>\n',
  );
});

describe('a signature', () => {
  const OK = '200 GetCallerIdentityResponse';

  test.each(['us-east-1', 'aws-global', ''])('may be for the region "%s"', async (region) => {
    expect(await summaryOf(signed('sts', { headers: FORM, body: WHO }, region))).toBe(OK);
  });

  test.each(['GET', 'POST'])(
    'may be in the URL of a %s, and then covers that URL and no body',
    async (method) => {
      const url = await signerFor('sts').presign(requestOf({ method, query: WHO_QUERY }));
      expect(await summaryOf(url)).toBe(OK);
      const mismatch = '403 ErrorResponse SignatureDoesNotMatch';
      expect(await summaryOf({ ...url, query: { ...url.query, Action: 'GetSessionToken' } })).toBe(mismatch);
      expect(await summaryOf({ ...url, body: 'DurationSeconds=900' })).toBe(mismatch);
    },
  );

  test('covers the body, even if a header says that it does not', async () => {
    const other = 'Action=GetSessionToken&Version=2011-06-15';
    for (const more of [{}, { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' }]) {
      const request = await signed('sts', { headers: { ...FORM, ...more }, body: WHO });
      expect(await summaryOf({ ...request, body: other })).toBe('403 ErrorResponse SignatureDoesNotMatch');
    }
  });

  test('covers a body that is sent in chunks', async () => {
    const request = await signed('sts', { headers: FORM, body: WHO });
    const headers = { ...request.headers, 'transfer-encoding': 'chunked' };
    expect(
      await summaryOf({ ...request, headers, body: `${WHO.length.toString(16)}\r\n${WHO}\r\n0\r\n\r\n` }),
    ).toBe(OK);
  });

  test('is valid for one service only', async () => {
    for (const service of ['s3', 'iam'])
      expect(await summaryOf(signed(service, { headers: FORM, body: WHO }))).toBe(
        '400 ErrorResponse IncompleteSignature',
      );
    for (const path of ['/', '/photos'])
      expect(await summaryOf(signed('sts', { method: 'GET', path }))).toBe(
        '400 Error AuthorizationHeaderMalformed',
      );
  });

  test("that is missing or wrong gets AWS's error", async () => {
    expect(await summaryOf(requestOf({ headers: FORM, body: WHO }))).toBe(
      '403 ErrorResponse MissingAuthenticationToken',
    );
    expect(await outcomeOf(whoAmI({ ...OWNER, secretAccessKey: 'other' }))).toBe('403 SignatureDoesNotMatch');
    expect(await outcomeOf(whoAmI({ ...OWNER, accessKeyId: 'AKIANOBODY' }))).toBe('403 InvalidClientTokenId');
    const session = keysOf(await bench.sts(OWNER).send(new GetSessionTokenCommand({})));
    expect(await outcomeOf(whoAmI({ ...session, sessionToken: 'PDS1.AAAA' }))).toBe(
      '403 InvalidClientTokenId',
    );
  });
});

test('S3 requests keep their meaning', async () => {
  expect(await summaryOf(signed('s3', { method: 'GET', query: WHO_QUERY }))).toBe(
    '200 ListAllMyBucketsResult',
  );
  const form = { headers: FORM, body: WHO };
  const others = [
    requestOf({ ...form, query: { snapshots: '' } }),
    requestOf({ ...form, path: '/photos' }),
    requestOf({ ...form, headers: { ...FORM, host: 'photos.s3.test.example' } }),
  ];
  for (const request of others) expect(await summaryOf(request)).toMatch(/^4\d\d Error /);
});

describe('other calls get an error that SDKs parse', () => {
  test('STS and IAM', async () => {
    const info = bench.sts(OWNER).send(new GetAccessKeyInfoCommand({ AccessKeyId: OWNER.accessKeyId }));
    expect(await outcomeOf(info)).toBe('400 InvalidAction');
    await expect(
      bench.sdk(IAMClient, OWNER).send(new CreateGroupCommand({ GroupName: 'bob' })),
    ).rejects.toMatchObject({
      name: 'InvalidAction',
      message: expect.stringContaining('CreateGroup'),
      $metadata: { httpStatusCode: 400, requestId: expect.stringMatching(/^[0-9A-F]{16}$/) },
    });
  });

  test.each(['ListBuckets', 'AdminListKeys', 'constructor', ''])('the action "%s"', async (action) => {
    const request = signed('sts', { headers: FORM, body: `Action=${action}` });
    expect(await summaryOf(request)).toBe('400 ErrorResponse InvalidAction');
  });

  test('KMS', async () => {
    const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'TrentService.ListKeys' };
    const reply = await send(await signed('kms', { headers, body: '{}' }));
    expect(reply).toMatchObject({ status: 400, headers: { 'content-type': headers['content-type'] } });
    expect(JSON.parse(reply.body)).toEqual({
      __type: 'UnsupportedOperationException',
      message: expect.stringContaining('TrentService.ListKeys'),
    });
  });

  test('under pressure', async () => {
    const { endpoint } = await bench.addGateway({ pressure: () => 'memory' });
    expect(await outcomeOf(whoAmI(OWNER, { endpoint }))).toBe('400 Throttling');
  });
});

test.each([
  ['a parameter with two values', { body: `${WHO}&Action=GetSessionToken` }],
  ['bad percent-encoding', { body: `${WHO}&a=%ff` }],
  ['too many parameters', { body: WHO + '&'.repeat(300) }],
  ['a large body, before it is sent', { headers: { ...FORM, 'content-length': 2 ** 30 } }],
  [
    'a large chunked body',
    { headers: { ...FORM, 'transfer-encoding': 'chunked' }, body: `20000\r\n${'x'.repeat(0x20000)}` },
  ],
])('%s is refused', async (_what, request) => {
  expect(await summaryOf(requestOf({ headers: FORM, ...request }))).toBe('400 ErrorResponse ValidationError');
});

test('credentials do not travel over plain HTTP where the node has TLS', async () => {
  const { endpoint } = await bench.addGateway({ plainCustomerKeys: false });
  const sts = bench.sts(OWNER, { endpoint });
  expect(await outcomeOf(sts.send(new GetSessionTokenCommand({})))).toBe('403 AccessDenied');
  expect(await outcomeOf(sts.send(new GetCallerIdentityCommand({})))).toBe('ok');
});

test('a VPC endpoint issues no credentials', async () => {
  const front = createServer((socket) => {
    recordEndpoint(socket, '10.0.0.5', { id: 'vpce-1', vpcId: 'vpc-1', accountId: ACCOUNT });
    bench.gateway.listener.take(socket);
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  const sts = bench.sts(OWNER, { endpoint: `http://127.0.0.1:${front.address().port}` });
  const refusal = await sts.send(new GetSessionTokenCommand({})).catch((error) => error);
  front.close();
  expect(refusal).toMatchObject({ name: 'AccessDenied', message: 'A VPC endpoint serves only S3.' });
});

test('a web identity token in a URL is removed from access logs', () => {
  expect(redacted('/?WebIdentityToken=a.b.c&RoleArn=r')).toBe('/?WebIdentityToken=XXXX&RoleArn=r');
});

test("the password and the token that MinIO's SDKs put into a URL are removed from access logs", () => {
  expect(redacted('/?Action=A&LDAPPassword=p&Token=t&continuation-token=c')).toBe(
    '/?Action=A&LDAPPassword=XXXX&Token=XXXX&continuation-token=c',
  );
});

describe('a web page', () => {
  const origin = 'https://notebook.example.org';
  const allowedOrigin = async (request) => (await send(await request)).headers['access-control-allow-origin'];

  test('gets an answer to its preflight', async () => {
    const asked = 'authorization, x-amz-date';
    const headers = {
      origin,
      'access-control-request-method': 'POST',
      'access-control-request-headers': asked,
    };
    const reply = await send(requestOf({ method: 'OPTIONS', headers }));
    expect(reply).toMatchObject({
      status: 200,
      headers: {
        'access-control-allow-origin': '*',
        'access-control-allow-methods': 'GET, POST',
        'access-control-allow-headers': asked,
      },
    });
    expect(reply.headers).not.toHaveProperty('access-control-allow-credentials');
  });

  test('reads the results and errors of STS, but not the replies of IAM or ListBuckets', async () => {
    const form = { headers: { ...FORM, origin }, body: WHO };
    expect(await allowedOrigin(signed('sts', form))).toBe('*');
    expect(await allowedOrigin(requestOf(form))).toBe('*');
    expect(await allowedOrigin(signed('iam', { ...form, body: 'Action=ListAccessKeys' }))).toBeUndefined();
    expect(await allowedOrigin(signed('s3', { method: 'GET', headers: { origin } }))).toBeUndefined();
  });
});
