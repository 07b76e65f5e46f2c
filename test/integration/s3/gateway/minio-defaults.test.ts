// The settings for clients of MinIO: any region, default CORS origins and ignored canned ACLs.

import * as S3 from '@aws-sdk/client-s3';
import { createHmac } from 'node:crypto';
import { deriveSigningKey } from '../../../../src/auth/canonical-request.ts';
import { BenchClient } from '../../../support/bench-client.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { refusal } from '../../../support/sdk.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, ACCOUNT, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

const Bucket = 'photos';
const AT = { Bucket, Key: 'k' };
const APP = 'https://app.example.org';
const ON = { anyRegion: true, defaultCorsOrigins: ['https://*.example.org'], ignoresCannedAcls: true };
let bench, gateway, s3;

async function start(settings, region = REGION) {
  bench = await benchOn(new ObjectBench(), settings);
  gateway = await startGateway({ client: new BenchClient(bench), ...settings });
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  s3 = new S3.S3Client({ endpoint: gateway.endpoint, region, credentials, forcePathStyle: true });
}
afterEach(async () => {
  s3.destroy();
  await gateway.close();
});

const put = (more = {}) => s3.send(new S3.PutObjectCommand({ ...AT, Body: 'meow', ...more }));
const send = (path, init) => fetch(gateway.endpoint + path, init);
const preflight = (path, origin = APP, method = 'PUT') =>
  send(path, {
    method: 'OPTIONS',
    headers: { origin, 'access-control-request-method': method, 'access-control-request-headers': 'X-Own' },
  });
const allowedOrigin = async (reply) => (await reply).headers.get('access-control-allow-origin');
const CreateBucketConfiguration = { LocationConstraint: 'us-west-2' };

function postForm(region) {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const fields = {
    key: 'k',
    acl: 'public-read',
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': `${ACCESS_KEY}/${time.slice(0, 8)}/${region}/s3/aws4_request`,
    'x-amz-date': time,
  };
  const conditions = Object.entries({ bucket: Bucket, ...fields }).map(([name, value]) => ({
    [name]: value,
  }));
  const policy = btoa(JSON.stringify({ expiration: '2999-01-01T00:00:00Z', conditions }));
  const key = deriveSigningKey(SECRET_KEY, time.slice(0, 8), region);
  const signature = createHmac('sha256', key).update(policy).digest('hex');
  const body = new FormData();
  for (const entry of Object.entries({ ...fields, policy, 'x-amz-signature': signature })) body.set(...entry);
  body.set('file', new Blob(['meow']));
  return send(`/${Bucket}`, { method: 'POST', body, headers: { origin: APP } });
}

test('without the settings, each refusal names the one that lifts it', async () => {
  await start({});
  expect(await (await postForm('auto')).text()).toContain('s3.any_region');
  const create = (more) => s3.send(new S3.CreateBucketCommand({ Bucket: 'other', ...more }));
  await expect(create({ CreateBucketConfiguration })).rejects.toThrow('s3.any_region');
  const refused = await bench.refusal('CreateBucket', { Bucket: 'other', ACL: 'public-read' });
  expect(refused.message).toContain('s3.ignore_canned_acls');
  await expect(put({ ACL: 'public-read' })).rejects.toThrow('s3.ignore_canned_acls');
  expect(await (await preflight('/photos/k')).text()).toContain('s3.default_cors_origins');
  expect(await allowedOrigin(send('/', { headers: { origin: APP } }))).toBeNull();
});

describe('any_region', () => {
  test('accepts headers and forms, and buckets stay in the region of the store', async () => {
    await start(ON, 'us-west-2');
    await s3.send(new S3.CreateBucketCommand({ Bucket: 'other', CreateBucketConfiguration }));
    const location = await s3.send(new S3.GetBucketLocationCommand({ Bucket: 'other' }));
    expect(location.LocationConstraint ?? 'us-east-1').toBe(bench.parts.region);
    expect((await s3.send(new S3.ListBucketsCommand({ BucketRegion: 'us-west-2' }))).Buckets).toHaveLength(2);
    await put();
    for (const region of ['auto', '']) expect((await postForm(region)).status).toBe(204);
  });

  test('still checks the signature, and limits what the key cache holds', async () => {
    await start(ON, 'auto');
    const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: 'wrong' };
    const other = new S3.S3Client({ endpoint: gateway.endpoint, region: 'auto', credentials });
    expect(await refusal(other.send(new S3.ListBucketsCommand({})))).toBe('403 SignatureDoesNotMatch');
    other.destroy();
    expect(await (await postForm('r'.repeat(65))).text()).toContain('at most 64 characters');
  });
});

describe('default_cors_origins', () => {
  test.each(['/photos/k', '/missing/k', '/'])('covers the preflight and the error of %s', async (path) => {
    await start(ON);
    const asked = await preflight(path, APP, 'GET');
    expect(asked.ok).toBe(true);
    expect(asked.headers.get('access-control-allow-headers')).toMatch(/^x-own$/i);
    for (const reply of [asked, await send(path, { headers: { origin: APP } })]) {
      expect(await allowedOrigin(reply)).toBe(APP);
      expect(reply.headers.get('access-control-allow-credentials')).toBe('true');
    }
    expect(await allowedOrigin(send(path, { headers: { origin: 'https://example.net' } }))).toBeNull();
    expect((await send(path)).headers.get('vary')).toBe('Origin');
  });

  test('exposes the ETag of an upload', async () => {
    await start(ON);
    expect((await postForm(REGION)).headers.get('access-control-expose-headers')).toContain('ETag');
  });

  test("gives way to a bucket's own rules", async () => {
    await start(ON);
    const CORSRules = [{ AllowedMethods: ['GET'], AllowedOrigins: ['https://example.net'] }];
    await s3.send(new S3.PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules } }));
    expect((await preflight('/photos/k')).status).toBe(403);
    expect(await allowedOrigin(send('/photos/k', { headers: { origin: APP } }))).toBeNull();
  });

  test('never opens the routes of the node or IAM', async () => {
    await start({ defaultCorsOrigins: ['*'] });
    const headers = { origin: APP };
    for (const path of ['/-/console', '/-/readyz', '/-/admin/AdminStatus', '/-/sign-in/x', '/-/join/x']) {
      expect(await allowedOrigin(preflight(path))).toBeNull();
      expect(await allowedOrigin(send(path, { method: 'POST', headers }))).toBeNull();
    }
    const body = new URLSearchParams({ Action: 'ListUsers', Version: '2010-05-08' });
    const authorization = `AWS4-HMAC-SHA256 Credential=${ACCESS_KEY}/20260101/x/iam/aws4_request, SignedHeaders=host, Signature=0`;
    const iam = send('/', { method: 'POST', headers: { ...headers, authorization }, body });
    expect(await allowedOrigin(iam)).toBeNull();
  });
});

describe('ignore_canned_acls', () => {
  const WRITES = { Principal: '*', Action: 's3:PutObject*', Resource: 'arn:aws:s3:::photos/*' };

  test.each(['BucketOwnerEnforced', 'ObjectWriter'])(
    'makes nothing public with %s',
    async (ObjectOwnership) => {
      await start(ON);
      const open = { Bucket, ACL: 'public-read' };
      await s3.send(new S3.CreateBucketCommand({ ...open, Bucket: 'open', ObjectOwnership }));
      await bench.ask('PutBucketOwnershipControls', {
        Bucket,
        OwnershipControls: { Rules: [{ ObjectOwnership }] },
      });
      await put(open);
      await s3.send(new S3.CopyObjectCommand({ ...open, Key: 'copy', CopySource: 'photos/k' }));
      await s3.send(new S3.CreateMultipartUploadCommand({ ...open, Key: 'parts' }));
      for (const path of ['/open', '/photos/k', '/photos/copy']) expect((await send(path)).status).toBe(403);
    },
  );

  test('needs no permission for the ACL', async () => {
    await start(ON);
    const principalArn = `arn:aws:iam::${ACCOUNT}:user/app`;
    bench.policies.set(principalArn, [{ bucket: Bucket, actions: ['s3:PutObject'] }]);
    const asked = { account: ACCOUNT, principalArn, body: 'meow' };
    await bench.ask('PutObject', { ...AT, ACL: 'public-read' }, asked);
    expect(await bench.refusalCode('PutObject', { ...AT, GrantRead: 'id=1' }, asked)).toBe('AccessDenied');
  });

  test.each([
    ['StringEquals', 'public-read', 'public-read', 'private'],
    ['StringNotEquals', 'private', 'public-read', 'private'],
  ])('keeps the verdict of a Deny with %s %s', async (operator, value, refused, allowed) => {
    await start(ON);
    await put();
    const Condition = { [operator]: { 's3:x-amz-acl': value } };
    const Statement = [{ Effect: 'Deny', ...WRITES, Condition }];
    await bench.ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Statement }) });
    const writesWith = (ACL) => [
      put({ ACL }),
      s3.send(new S3.CopyObjectCommand({ Bucket, ACL, Key: 'copy', CopySource: 'photos/k' })),
      s3.send(new S3.CreateMultipartUploadCommand({ ...AT, ACL })),
    ];
    await Promise.all(writesWith(allowed));
    expect(await Promise.all(writesWith(refused).map(refusal))).toEqual(Array(3).fill('403 AccessDenied'));
  });

  test("lets the bucket's owner read what another account uploads with bucket-owner-read", async () => {
    await start(ON);
    const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' }] };
    await bench.ask('PutBucketOwnershipControls', { Bucket, OwnershipControls });
    const Statement = [{ Effect: 'Allow', ...WRITES }];
    await bench.ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Statement }) });
    await bench.ask('PutObject', { ...AT, ACL: 'bucket-owner-read' }, { account: '999999999999', body: 'x' });
    expect((await s3.send(new S3.HeadObjectCommand(AT))).ContentLength).toBe(1);
  });

  test('accepts the default ACL on its own, and refuses every other change', async () => {
    await start(ON);
    await put();
    const { Owner, Grants } = await s3.send(new S3.GetObjectAclCommand(AT));
    await s3.send(new S3.PutObjectAclCommand({ ...AT, AccessControlPolicy: { Owner, Grants } }));
    for (const Command of [S3.PutObjectAclCommand, S3.PutBucketAclCommand]) {
      await s3.send(new Command({ ...AT, ACL: 'private' }));
      const opening = s3.send(new Command({ ...AT, ACL: 'public-read' }));
      expect(await refusal(opening)).toBe('400 AccessControlListNotSupported');
    }
  });
});
