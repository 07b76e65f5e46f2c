// Requests for other AWS services at the S3 endpoint: the tag calls of S3 Control are served, and the rest is
// refused in the format of its service.

import {
  CreateBucketCommand,
  GetBucketTaggingCommand,
  PutBucketPolicyCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { SignatureV4 } from '@smithy/signature-v4';
import { ACCOUNT, OTHER_ACCOUNT, REGION } from '../../../support/service-bench.ts';
import { allow, FOREIGNER, OWNER, policyOf, startStsBench } from '../../../support/sts-bench.ts';
import { RawConnection } from '../../../support/test-gateway.ts';

const FORM = { 'content-type': 'application/x-www-form-urlencoded' };
const CONTROL = { host: `${ACCOUNT}.s3.test.example`, 'x-amz-account-id': ACCOUNT };

const DENIED_ACTIONS = ['ListTagsForResource', 'TagResource', 'UntagResource'];
const keyDenied = (action) => ({
  accessKeyId: `PDSK${action}`,
  secretAccessKey: 'secret of a limited key',
  policy: policyOf(allow('s3:*BucketTagging'), { ...allow(`s3:${action}`), Effect: 'Deny' }),
});

let bench, s3;
beforeAll(async () => {
  bench = await startStsBench(DENIED_ACTIONS.map(keyDenied));
  s3 = bench.sdk(S3Client, OWNER);
});
afterAll(() => bench.close());

async function send(
  service,
  { credentials = OWNER, method = 'GET', path = '/', query = {}, body = '', ...more },
) {
  const request = { method, path, query, body, headers: { host: '127.0.0.1', ...more.headers } };
  const { sha256 } = s3.config;
  const signer = new SignatureV4({
    service,
    region: REGION,
    sha256,
    credentials,
    uriEscapePath: service !== 's3',
  });
  const { headers } = service === undefined ? request : await signer.sign(request);
  const pairs = Object.entries(query).flatMap(([name, values]) => [values].flat().map((one) => [name, one]));
  const search = pairs.map((pair) => pair.map(encodeURIComponent).join('=')).join('&');
  const lines = Object.entries({ 'content-length': body.length, ...headers }).map(
    (pair) => `${pair.join(': ')}\r\n`,
  );
  const connection = await RawConnection.open(bench.gateway.port);
  connection.send(`${method} ${path}${search && `?${search}`} HTTP/1.1\r\n${lines.join('')}\r\n${body}`);
  const reply = await connection.reply();
  connection.close();
  const [root, code] = [/<(\w+)[ >]/, /<Code>(.*?)</].map((pattern) => pattern.exec(reply.body)?.[1]);
  return { ...reply, summary: [reply.status, root, code].filter(Boolean).join(' ') };
}

describe('S3 Control', () => {
  let buckets = 0;
  let Bucket;
  beforeEach(async () => {
    Bucket = `tagged-${(buckets += 1)}`;
    const Tags = [{ Key: 'team', Value: 'storage' }];
    await s3.send(new CreateBucketCommand({ Bucket, CreateBucketConfiguration: { Tags } }));
  });

  const pathOf = (arn) => `/v20180820/tags/${encodeURIComponent(arn)}`;
  const control = (method, more) =>
    send('s3', { method, path: pathOf(`arn:aws:s3:::${Bucket}`), headers: CONTROL, ...more });
  const tagsXml = (pairs) =>
    `<Tags>${pairs.map(([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`).join('')}</Tags>`;
  const tag = (pairs, more) =>
    control('POST', { body: `<TagResourceRequest>${tagsXml(pairs)}</TagResourceRequest>`, ...more });
  const untag = (tagKeys, more) => control('DELETE', { query: { tagKeys }, ...more });
  async function stored() {
    const { TagSet } = await s3.send(new GetBucketTaggingCommand({ Bucket }));
    return Object.fromEntries(TagSet.map(({ Key, Value }) => [Key, Value]));
  }

  test('lists, merges and removes the tags that S3 shows', async () => {
    expect((await control('GET')).body).toContain(tagsXml([['team', 'storage']]));
    expect((await tag(Object.entries({ cost: '1', 'a b+': '' }))).summary).toBe('204');
    expect((await tag([['cost', '17']])).summary).toBe('204');
    expect(await stored()).toEqual({ team: 'storage', cost: '17', 'a b+': '' });
    expect((await untag(['team', 'a b+', 'absent'])).summary).toBe('204');
    expect(await stored()).toEqual({ cost: '17' });
    await untag(['cost']);
    expect(await control('GET')).toMatchObject({ status: 200, body: expect.stringContaining(tagsXml([])) });
    await expect(stored()).rejects.toMatchObject({ name: 'NoSuchTagSet' });
  });

  test('concurrent calls keep the tags of each other', async () => {
    await Promise.all([tag([['a', '1']]), tag([['b', '2']]), untag(['team'])]);
    expect(await stored()).toEqual({ a: '1', b: '2' });
  });

  test('bad input changes nothing', async () => {
    const fifty = Array.from({ length: 50 }, (_, at) => [`k${at}`, '']);
    const replies = await Promise.all([
      tag(fifty),
      tag([['aws:own', '']]),
      control('POST', { body: '<TagResourceRequest><Tags>' }),
      control('POST'),
      control('GET', { path: pathOf('arn:aws:s3:::absent') }),
      control('GET', { path: pathOf(`arn:aws:s3:${REGION}:${ACCOUNT}:accesspoint/${Bucket}`) }),
    ]);
    expect(replies.map(({ summary }) => summary.replace(' ErrorResponse ', ': '))).toEqual([
      ...['400: BadRequest', '400: InvalidTag', '400: MalformedXML', '400: MalformedXML'],
      ...['404: NoSuchBucket', '400: InvalidURI'],
    ]);
    expect(await stored()).toEqual({ team: 'storage' });
  });

  test('refuses the callers that ?tagging refuses', async () => {
    async function expectDenied(more) {
      for (const reply of [control('GET', more), tag([['a', 'b']], more), untag(['team'], more)])
        expect((await reply).summary).toBe('403 ErrorResponse AccessDenied');
    }
    await expectDenied({ credentials: FOREIGNER });
    await expectDenied({ headers: { ...CONTROL, 'x-amz-account-id': OTHER_ACCOUNT } });
    const unsigned = await send(undefined, { path: pathOf(`arn:aws:s3:::${Bucket}`), headers: CONTROL });
    expect(unsigned.summary).toBe('403 ErrorResponse AccessDenied');
    const Action = ['s3:GetBucketTagging', 's3:PutBucketTagging'];
    const Policy = policyOf({ Effect: 'Deny', Principal: '*', Action, Resource: `arn:aws:s3:::${Bucket}` });
    await s3.send(new PutBucketPolicyCommand({ Bucket, Policy }));
    await expectDenied({});
  });

  test.each(DENIED_ACTIONS)('a Deny on s3:%s refuses that call, and no other', async (action) => {
    const credentials = keyDenied(action);
    const more = { credentials };
    const replies = [await control('GET', more), await tag([['a', 'b']], more), await untag(['c'], more)];
    expect(replies.map(({ summary }) => summary.slice(0, 2))).toEqual(
      DENIED_ACTIONS.map((one) => (one === action ? '40' : '20')),
    );
    expect(replies[DENIED_ACTIONS.indexOf(action)].body).toMatch(new RegExp(`s3:${action} .*explicit deny`));
    await tag([['a', 'b']]);
    await bench.sdk(S3Client, credentials).send(new GetBucketTaggingCommand({ Bucket }));
  });

  test('another call is refused by name, and does not touch a bucket with the name of the account', async () => {
    await s3.send(new CreateBucketCommand({ Bucket: ACCOUNT }));
    const path = '/v20180820/configuration/publicAccessBlock';
    expect(await control('PUT', { path, body: '<PublicAccessBlockConfiguration/>' })).toMatchObject({
      summary: '501 ErrorResponse NotImplemented',
      body: expect.stringContaining(`PUT ${path}`),
    });
    expect((await send('s3', { path, headers: { host: CONTROL.host } })).summary).toBe('404 Error NoSuchKey');
  });

  test('a bucket or a key that is named like its path is still a bucket or a key', async () => {
    await s3.send(new CreateBucketCommand({ Bucket: 'v20180820' }));
    const path = pathOf('arn:aws:s3:::photos');
    expect((await send('s3', { path })).body).toContain('<Key>tags/arn:aws:s3:::photos</Key>');
    const { body } = await send('s3', { path, headers: { host: `${Bucket}.s3.test.example` } });
    expect(body).toContain('<Key>v20180820/tags/arn:aws:s3:::photos</Key>');
  });
});

describe.each(['127.0.0.1', 'photos.s3.test.example'])('at %s', (host) => {
  test.each([
    ['sns', { method: 'POST', headers: FORM, body: 'Action=ListTopics' }, '400 ErrorResponse InvalidAction'],
    ['sqs', { path: `/${ACCOUNT}/jobs`, query: { Action: 'PurgeQueue' } }, '400 ErrorResponse InvalidAction'],
    ['ec2', { method: 'POST', headers: FORM, body: 'Action=DescribeVpcs' }, '400 Response InvalidAction'],
    ['route53', { path: '/2013-04-01/hostedzone' }, '400 ErrorResponse InvalidAction'],
    [
      'sts',
      { method: 'POST', headers: FORM, body: 'Action=GetCallerIdentity' },
      '200 GetCallerIdentityResponse',
    ],
    ['s3express', { path: '/photos' }, '400 Error AuthorizationHeaderMalformed'],
  ])('a call to %s gets its own XML', async (service, request, summary) => {
    expect((await send(service, { ...request, headers: { host, ...request.headers } })).summary).toBe(
      summary,
    );
  });

  test.each([
    ['lambda', { path: '/2015-03-31/functions' }],
    ['s3tables', { method: 'PUT', path: '/buckets', body: '{}' }],
    ['dynamodb', { method: 'POST', headers: { 'x-amz-target': 'DynamoDB_20120810.ListTables' }, body: '{}' }],
  ])('a call to %s gets JSON', async (service, request) => {
    const { headers, body } = await send(service, { ...request, headers: { host, ...request.headers } });
    expect(headers['x-amzn-errortype']).toBe('UnsupportedOperationException');
    expect(JSON.parse(body).message).toContain(request.path ?? 'ListTables');
  });

  test('a call to CloudWatch gets CBOR', async () => {
    const path = '/service/GraniteServiceVersion20100801/operation/ListMetrics';
    const headers = { host, 'smithy-protocol': 'rpc-v2-cbor' };
    expect(await send('monitoring', { method: 'POST', path, headers })).toMatchObject({
      status: 400,
      headers: { 'content-type': 'application/cbor', 'smithy-protocol': 'rpc-v2-cbor' },
      body: expect.stringContaining('y\0\x06__typey\0\x1dUnsupportedOperationException'),
    });
  });

  test('an unsigned call of an SDK reaches STS', async () => {
    const headers = { host, ...FORM, 'amz-sdk-invocation-id': '1' };
    const { summary } = await send(undefined, { method: 'POST', headers, body: 'Action=GetCallerIdentity' });
    expect(summary).toBe('403 ErrorResponse MissingAuthenticationToken');
  });
});
