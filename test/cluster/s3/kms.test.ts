// Objects under keys of the cluster (SSE-KMS), as clients and operators see them.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { request } from 'node:https';
import { join, relative } from 'node:path';
import { constants, gunzipSync } from 'node:zlib';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetBucketEncryptionCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketEncryptionCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  UpdateObjectEncryptionCommand,
  UploadPartCommand,
  UploadPartCopyCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { packRecord } from '../../../src/metadata/rows/packed-record.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { TestCluster, TEST_CREDENTIALS, TEST_REGION } from '../../support/cluster.ts';
import { storedRecord } from '../../support/metadata-stream.ts';
import { until } from '../../support/until.ts';
import { BOUNDARY, formBody, signedFields } from '../../support/upload-form.ts';

const { accountId: account } = TEST_CREDENTIALS;
const ARN = /^arn:aws:kms:ap-southeast-2:111111111111:key\/[0-9a-f-]{36}$/;
const Bucket = 'secrets';
const body = randomBytes(700_000);
let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  for (const name of [Bucket, 'plain']) await cluster.s3(1).send(new CreateBucketCommand({ Bucket: name }));
}, 120_000);
afterAll(async () => {
  await cluster?.close();
}, 60_000);

const put = (Key, more = {}, client = cluster.s3(1)) =>
  client.send(new PutObjectCommand({ Bucket, Key, Body: body, ...more }));
const get = (Key, more = {}, client = cluster.s3(2)) =>
  client.send(new GetObjectCommand({ Bucket, Key, ...more }));
const bytesOf = async (reply) => Buffer.from(await (await reply).Body.transformToByteArray());
const ofCluster = { ServerSideEncryption: 'aws:kms' };

/** As `predastore kms` asks, without a process for each question. */
async function kms(action, more) {
  const { keys } = await cluster.ask(1, 'AdminKms', { action, account, ...more });
  return keys[0];
}

test('an account has a default key, and every node reads its objects, whole and in ranges', async () => {
  const context = Buffer.from('{"tenant":"a"}').toString('base64');
  const written = await put('usual', {
    ...ofCluster,
    BucketKeyEnabled: true,
    SSEKMSEncryptionContext: context,
  });
  expect(written).toMatchObject({ ...ofCluster, BucketKeyEnabled: true, SSEKMSEncryptionContext: context });
  expect(written.SSEKMSKeyId).toMatch(ARN);
  for (const node of [1, 2, 3]) {
    const reply = await get('usual', {}, cluster.s3(node));
    expect(reply).toMatchObject({
      ...ofCluster,
      SSEKMSKeyId: written.SSEKMSKeyId,
      ContentLength: body.length,
    });
    expect((await bytesOf(reply)).equals(body)).toBe(true);
  }
  const part = await bytesOf(get('usual', { Range: 'bytes=99999-300000' }));
  expect(part.equals(body.subarray(99_999, 300_001))).toBe(true);
  expect((await put('again', { ServerSideEncryption: 'aws:kms:dsse' })).SSEKMSKeyId).toBe(
    written.SSEKMSKeyId,
  );
  const { text } = await cluster.predastore('kms', 'list', '--json');
  expect(JSON.parse(text)).toMatchObject([{ account, alias: 'alias/aws/s3', state: 'enabled' }]);
});

test('a bucket encrypts objects, parts and copies under its key', async () => {
  const key = await kms('create', { alias: 'volumes' });
  const rule = {
    ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'alias/volumes' },
  };
  const client = cluster.s3(1);
  await client.send(
    new PutBucketEncryptionCommand({ Bucket, ServerSideEncryptionConfiguration: { Rules: [rule] } }),
  );
  const told = await client.send(new GetBucketEncryptionCommand({ Bucket }));
  expect(told.ServerSideEncryptionConfiguration.Rules).toMatchObject([rule]);
  expect(await put('default')).toMatchObject({ ...ofCluster, SSEKMSKeyId: key.arn });

  const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket, Key: 'parts' }));
  const half = randomBytes(5 * 1024 * 1024);
  const Parts = [];
  for (const [index, Body] of [half, body].entries()) {
    const part = { Bucket, Key: 'parts', UploadId, PartNumber: index + 1 };
    const { ETag, SSEKMSKeyId } = await client.send(new UploadPartCommand({ ...part, Body }));
    expect(SSEKMSKeyId).toBe(key.arn);
    Parts.push({ ETag, PartNumber: index + 1 });
  }
  const upload = { Bucket, Key: 'parts', UploadId, MultipartUpload: { Parts } };
  expect((await client.send(new CompleteMultipartUploadCommand(upload))).SSEKMSKeyId).toBe(key.arn);
  expect((await bytesOf(get('parts'))).equals(Buffer.concat([half, body]))).toBe(true);

  const copy = (from, to, Key) => {
    const source = `${from}/${Key}`;
    return client.send(new CopyObjectCommand({ Bucket: to, Key: `copy-of-${Key}`, CopySource: source }));
  };
  expect((await copy(Bucket, 'plain', 'default')).ServerSideEncryption).toBe('AES256');
  expect((await bytesOf(get('copy-of-default', { Bucket: 'plain' }))).equals(body)).toBe(true);
  await put('open', { Bucket: 'plain' });
  expect((await copy('plain', Bucket, 'open')).SSEKMSKeyId).toBe(key.arn);
  expect((await bytesOf(get('copy-of-open'))).equals(body)).toBe(true);
}, 60_000);

const ca = () => readFileSync(join(cluster.directory, 'certs/ca.pem'));

test('a browser form selects a key as a header does', async () => {
  const { arn } = await kms('create', { alias: 'forms' });
  const { accessKeyId: accessKey, secretAccessKey: secret } = TEST_CREDENTIALS;
  const names = 'x-amz-server-side-encryption';
  const fields = { key: 'form', [names]: 'aws:kms', [`${names}-aws-kms-key-id`]: 'alias/forms' };
  const signed = signedFields({ fields, accessKey, secret, region: TEST_REGION, bucket: Bucket });
  const form = formBody(signed, { bytes: body });
  const headers = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` };
  const url = `${cluster.endpoint(1)}/${Bucket}`;
  const sent = request(url, { method: 'POST', headers, ca: ca() }).end(form);
  const [answer] = await once(sent, 'response');
  answer.resume();
  expect(answer.headers).toMatchObject({ [names]: 'aws:kms', [`${names}-aws-kms-key-id`]: arn });
  expect((await bytesOf(get('form'))).equals(body)).toBe(true);
});

test('a rotation keeps existing objects readable; a disabled key decrypts nothing, and HEAD still answers', async () => {
  const key = await kms('create', { alias: 'turned' });
  const under = { ...ofCluster, SSEKMSKeyId: 'alias/turned' };
  await put('before', under);
  expect((await kms('rotate', { key: 'alias/turned' })).rotations).toBe(1);
  await put('after', under);
  for (const Key of ['before', 'after']) expect((await bytesOf(get(Key))).equals(body)).toBe(true);

  await kms('disable', { key: key.key_id });
  for (const node of [1, 2, 3])
    await expect(get('before', {}, cluster.s3(node))).rejects.toMatchObject({
      name: 'KMS.DisabledException',
    });
  await expect(put('later', under)).rejects.toMatchObject({ name: 'KMS.DisabledException' });
  const head = await cluster.s3(2).send(new HeadObjectCommand({ Bucket, Key: 'before' }));
  expect(head.SSEKMSKeyId).toBe(key.arn);

  expect((await kms('enable', { key: key.arn })).state).toBe('enabled');
  const { text } = await cluster.predastore('kms', 'remove', key.key_id, '--days', '7');
  expect(text).toMatch(/WILL BE DELETED at .*Erasure does not reach.*replicas at other sites/s);
  await expect(get('before')).rejects.toMatchObject({ name: 'KMS.KMSInvalidStateException' });
  await expect(kms('enable', { key: key.key_id })).rejects.toThrow('restore it first');
  await kms('restore', { key: key.key_id });
  await kms('enable', { key: key.key_id });
  expect((await bytesOf(get('before'))).equals(body)).toBe(true);
}, 60_000);

const client = async (...args) => {
  const { text } = await cluster.predastore('key', 'add', '--json', ...args);
  const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = JSON.parse(text);
  return cluster.s3(1, 1, { accessKeyId, secretAccessKey });
};

test('a caller that may read the bucket but not use its key reads nothing, in the account or outside it', async () => {
  await put('guarded', ofCluster);
  const other = '222222222222';
  const Policy = JSON.stringify({
    Version: '2012-10-17',
    Statement: {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: `arn:aws:s3:::${Bucket}/*`,
    },
  });
  const otherTenant = await client('--account', other);
  await cluster.s3(1).send(new PutBucketPolicyCommand({ Bucket, Policy }));
  await expect(get('guarded', {}, otherTenant)).rejects.toMatchObject({ name: 'AccessDenied' });
  const [unsigned] = await once(
    request(`${cluster.endpoint(1)}/${Bucket}/guarded`, { ca: ca() }).end(),
    'response',
  );
  unsigned.resume();
  expect(unsigned.statusCode).toBe(400);
  // What it says of itself tells nothing of the bytes.
  const about = { Bucket, Key: 'guarded' };
  const head = new HeadObjectCommand({ ...about, ChecksumMode: 'ENABLED' });
  expect((await cluster.s3(1).send(head)).ChecksumCRC32).toBeDefined();
  const seen = await otherTenant.send(new HeadObjectCommand({ ...about, ChecksumMode: 'ENABLED' }));
  expect(seen.ContentLength).toBe(body.length);
  expect(seen.ChecksumCRC32).toBeUndefined();
  await put('unguarded', { ServerSideEncryption: 'AES256' });
  expect((await bytesOf(get('unguarded', {}, otherTenant))).equals(body)).toBe(true);

  const reader = await client('--bucket', Bucket, '--read-only');
  expect((await bytesOf(get('guarded', {}, reader))).equals(body)).toBe(true);
  await expect(put('guarded', ofCluster, reader)).rejects.toMatchObject({ name: 'AccessDenied' });
}, 60_000);

test('another account cannot write what the owner of a bucket with a default key could not read', async () => {
  const [inbox, other] = [{ Bucket: 'inbox' }, '222222222222'];
  const owner = cluster.s3(1);
  await owner.send(new CreateBucketCommand(inbox));
  const otherTenant = await client('--account', other);
  const Statement = {
    Effect: 'Allow',
    Principal: { AWS: other },
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::inbox/*',
  };
  await owner.send(
    new PutBucketPolicyCommand({ ...inbox, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) }),
  );
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' } }];
  await owner.send(
    new PutBucketEncryptionCommand({ ...inbox, ServerSideEncryptionConfiguration: { Rules } }),
  );
  const denied = { name: 'AccessDenied', message: expect.stringContaining('KMS key of its owner') };
  for (const asked of [inbox, { ...inbox, ...ofCluster }]) {
    await expect(put('letter', asked, otherTenant)).rejects.toMatchObject(denied);
    const begin = new CreateMultipartUploadCommand({ ...asked, Key: 'letter' });
    await expect(otherTenant.send(begin)).rejects.toMatchObject(denied);
  }
  await put('letter', { ...inbox, ServerSideEncryption: 'AES256' }, otherTenant);
  expect((await bytesOf(get('letter', inbox))).equals(body)).toBe(true);
}, 60_000);

test('a policy condition on the key uses the effective key: that of the request, the bucket or the upload', async () => {
  const key = await kms('create', { alias: 'asked' });
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket: 'strict' }));
  const Condition = {
    ArnNotEqualsIfExists: { 's3:x-amz-server-side-encryption-aws-kms-key-id': key.arn },
  };
  const Statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::strict/*',
    Condition,
  };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  await cluster.s3(1).send(new PutBucketPolicyCommand({ Bucket: 'strict', Policy }));
  const denied = { name: 'AccessDenied' };
  const strict = { Bucket: 'strict' };
  await expect(put('a', strict)).rejects.toMatchObject(denied);
  await expect(put('a', { ...strict, ...ofCluster })).rejects.toMatchObject(denied);
  const under = { ...strict, ...ofCluster, SSEKMSKeyId: 'alias/asked' };
  expect((await put('a', under)).SSEKMSKeyId).toBe(key.arn);
  const upload = { ...strict, Key: 'b' };
  const { UploadId } = await cluster.s3(1).send(new CreateMultipartUploadCommand({ ...under, Key: 'b' }));
  await cluster.s3(1).send(new UploadPartCommand({ ...upload, UploadId, PartNumber: 1, Body: body }));
  const ServerSideEncryptionConfiguration = {
    Rules: [
      { ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'alias/asked' } },
    ],
  };
  await cluster.s3(1).send(new PutBucketEncryptionCommand({ ...strict, ServerSideEncryptionConfiguration }));
  expect((await put('c', strict)).SSEKMSKeyId).toBe(key.arn);
}, 60_000);

test('permission to use keys may depend on the service, the alias and the object', async () => {
  await kms('create', { alias: 'shared' });
  const under = { ...ofCluster, SSEKMSKeyId: 'alias/shared' };
  await put('for/all', under);
  const allow = (Action, more = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more });
  const Condition = {
    StringEquals: { 'kms:ViaService': 's3.ap-southeast-2.amazonaws.com' },
    'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/shared' },
    StringLike: { 'kms:EncryptionContext:aws:s3:arn': `arn:aws:s3:::${Bucket}/for/*` },
  };
  const limited = await limitedTo(allow('s3:*'), allow('kms:*', { Condition }));
  expect((await bytesOf(get('for/all', {}, limited))).equals(body)).toBe(true);
  await put('for/me', under, limited);
  const denied = { name: 'AccessDenied', message: expect.stringContaining('kms:GenerateDataKey') };
  await expect(put('elsewhere', under, limited)).rejects.toMatchObject(denied);
  // The key that an account has without asking is for all of it.
  await put('elsewhere', ofCluster, limited);
}, 60_000);

/** A key with exactly this policy. */
async function limitedTo(...Statement) {
  const file = join(cluster.directory, 'policy.json');
  await writeFile(file, JSON.stringify({ Version: '2012-10-17', Statement }));
  return client('--policy', file);
}
const allowing = (...Action) => ({ Effect: 'Allow', Action, Resource: '*' });

test('parts need the permission to decrypt, and so does their completion where there are checksums', async () => {
  await kms('create', { alias: 'parted' });
  const writer = await limitedTo(allowing('s3:*', 'kms:GenerateDataKey'));
  const whole = await client('--bucket', Bucket);
  const of = { Bucket, Key: 'parted' };
  const under = { ...ofCluster, SSEKMSKeyId: 'alias/parted' };
  const denied = { name: 'AccessDenied', message: expect.stringContaining('kms:Decrypt') };
  for (const ChecksumAlgorithm of [undefined, 'CRC32']) {
    const begin = new CreateMultipartUploadCommand({ ...of, ...under, ChecksumAlgorithm });
    const upload = { ...of, UploadId: (await writer.send(begin)).UploadId };
    const part = { ...upload, PartNumber: 1, ChecksumAlgorithm };
    await expect(writer.send(new UploadPartCommand({ ...part, Body: body }))).rejects.toMatchObject(denied);
    const copy = new UploadPartCopyCommand({ ...upload, PartNumber: 1, CopySource: `${Bucket}/usual` });
    await expect(writer.send(copy)).rejects.toMatchObject(denied);
    const { ETag, ChecksumCRC32 } = await whole.send(new UploadPartCommand({ ...part, Body: body }));
    const MultipartUpload = { Parts: [{ ETag, ChecksumCRC32, PartNumber: 1 }] };
    const end = () => new CompleteMultipartUploadCommand({ ...upload, MultipartUpload });
    if (ChecksumAlgorithm === undefined) {
      await writer.send(end());
      continue;
    }
    await expect(writer.send(end())).rejects.toMatchObject(denied);
    await whole.send(end());
  }
  expect((await bytesOf(get('parted'))).equals(body)).toBe(true);
}, 60_000);

const reencrypt = (Key, KMSKeyArn, more = {}, by = cluster.s3(1)) =>
  by.send(
    new UpdateObjectEncryptionCommand({
      Bucket: 'moving',
      Key,
      ObjectEncryption: { SSEKMS: { KMSKeyArn } },
      ...more,
    }),
  );

test('an object is moved to another key in place, and stays readable after the first key is deleted', async () => {
  const [first, next] = [await kms('create', { alias: 'first' }), await kms('create', { alias: 'next' })];
  const moving = { Bucket: 'moving' };
  await cluster.s3(1).send(new CreateBucketCommand({ ...moving, ObjectLockEnabledForBucket: true }));
  const context = Buffer.from('{"tenant":"a"}').toString('base64');
  const under = { ...moving, ...ofCluster, SSEKMSKeyId: first.arn };
  const old = await put('old', { ...under, SSEKMSEncryptionContext: context, Tagging: 'a=b' });
  await put('old', under);
  const plain = await put('plain', {
    ...moving,
    ServerSideEncryption: 'AES256',
    ChecksumAlgorithm: 'SHA256',
  });
  const { UploadId } = await cluster
    .s3(1)
    .send(new CreateMultipartUploadCommand({ ...moving, Key: 'parts' }));
  const Parts = [];
  for (const [index, Body] of [randomBytes(5 * 1024 * 1024), body].entries()) {
    const part = { ...moving, Key: 'parts', UploadId, PartNumber: index + 1 };
    Parts.push({
      PartNumber: index + 1,
      ETag: (await cluster.s3(1).send(new UploadPartCommand({ ...part, Body }))).ETag,
    });
  }
  const upload = { ...moving, Key: 'parts', UploadId, MultipartUpload: { Parts } };
  const parts = await cluster.s3(1).send(new CompleteMultipartUploadCommand(upload));

  const limited = await client('--bucket', 'moving');
  for (const [Key, { VersionId, ETag }] of Object.entries({ old, plain, parts })) {
    const version = { ...moving, Key, VersionId, ChecksumMode: 'ENABLED' };
    const before = await cluster.s3(2).send(new HeadObjectCommand(version));
    await reencrypt(Key, next.arn, { VersionId }, limited);
    await kms('disable', { key: first.arn });
    for (const node of [2, 3]) {
      const { Body, $metadata: _metadata, ...after } = await get(Key, version, cluster.s3(node));
      const { $metadata: _of, ...same } = before;
      expect(after).toEqual({ ...same, ETag, ...ofCluster, SSEKMSKeyId: next.arn });
      expect(
        Buffer.from(await Body.transformToByteArray())
          .subarray(-body.length)
          .equals(body),
      ).toBe(true);
    }
    await kms('disable', { key: next.arn });
    await expect(get(Key, version)).rejects.toMatchObject({ name: 'KMS.DisabledException' });
    for (const key of [first.arn, next.arn]) await kms('enable', { key });
  }
  const part = await get('parts', { ...moving, PartNumber: 2 });
  expect([part.PartsCount, (await bytesOf(part)).equals(body)]).toEqual([2, true]);
  // The newer version stayed where it was.
  const newer = await cluster.s3(1).send(new HeadObjectCommand({ ...moving, Key: 'old' }));
  expect(newer.SSEKMSKeyId).toBe(first.arn);
}, 60_000);

test('an object that cannot move to another key gets the AWS error message', async () => {
  const { arn } = await kms('create', { alias: 'last' });
  const moving = { Bucket: 'moving' };
  const refused = async (asked, name, words) =>
    expect(asked).rejects.toMatchObject({ name, message: expect.stringMatching(words) });
  await put('layers', { ...moving, ServerSideEncryption: 'aws:kms:dsse' });
  await refused(reencrypt('layers', arn), 'InvalidRequest', /DSSE-KMS or SSE-C/);
  await put('mine', { ...moving, SSECustomerAlgorithm: 'AES256', SSECustomerKey: randomBytes(32) });
  await refused(reencrypt('mine', arn), 'InvalidRequest', /DSSE-KMS or SSE-C/);
  await put('held', { ...moving, ObjectLockLegalHoldStatus: 'ON' });
  await refused(reencrypt('held', arn), 'AccessDenied', /Object Lock/);
  await put('free', moving);
  for (const name of ['alias/last', arn.slice(-36), `${arn.slice(0, -40)}alias/last`])
    await refused(reencrypt('free', name), 'InvalidRequest', /valid AWS KMS key/);
  await refused(reencrypt('free', arn.replace(account, '222222222222')), 'AccessDenied', /same account/);
  await refused(reencrypt('absent', arn), 'NoSuchKey', /./);
  const writer = await limitedTo(allowing('s3:*', 'kms:Decrypt', 'kms:GenerateDataKey'));
  await refused(reencrypt('free', arn, {}, writer), 'AccessDenied', /kms:Encrypt/);
}, 60_000);

test('a caller that describes or deletes a key first learns what it encrypts', async () => {
  const { arn } = await kms('create', { alias: 'counted' });
  const counted = { Bucket: 'counted' };
  await cluster.s3(1).send(new CreateBucketCommand({ ...counted, ObjectLockEnabledForBucket: true }));
  const [empty] = (await cluster.predastore('kms', 'describe', 'alias/counted')).text.split('\n');
  expect(empty).toBe('nothing is under this key');
  const rule = { ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: arn } };
  const ServerSideEncryptionConfiguration = { Rules: [rule] };
  await cluster.s3(1).send(new PutBucketEncryptionCommand({ ...counted, ServerSideEncryptionConfiguration }));
  for (const Key of ['a', 'a', 'b']) await put(Key, counted, cluster.s3(3));
  await put('open', { ...counted, ServerSideEncryption: 'AES256', Metadata: { about: arn } });
  await cluster.s3(1).send(new CreateMultipartUploadCommand({ ...counted, Key: 'c' }));
  const { text } = await cluster.predastore('kms', 'remove', arn);
  expect(text.split('\n').slice(0, 3)).toEqual([
    'under this key: 2 objects of 1.3 MiB, 1 older version of 684 KiB (in buckets or snapshots), 1 open upload',
    'buckets that encrypt under it: counted',
    expect.stringContaining('WILL BE DELETED at'),
  ]);
}, 60_000);

/** The record of a key as the stream has it. With `change`, that is stored in its place. */
async function storedKey(id, change) {
  const bus = await cluster.nodeBus();
  try {
    const subject = `$KV.s3.k.kms.${id}`;
    const record = JSON.parse(String(await storedRecord(bus, subject)));
    if (change !== undefined)
      await bus.control.ask(subject, JSON.stringify({ ...record, ...change }), 10_000);
    return record;
  } finally {
    await bus.close();
  }
}

/** The files of the cluster that hold one of the secrets: as JSON, packed as in views, in binary, or in gzip. */
async function filesWith(secrets) {
  const forms = secrets.flatMap((secret) => [
    secret.slice(0, 32),
    secret.slice(32, 64),
    packRecord(Buffer.from(`["${secret}"]`)).subarray(-24, -2),
    Buffer.from(secret, 'base64').subarray(12, 44),
  ]);
  const found = [];
  for (const entry of await readdir(cluster.directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const stored = await readFile(path).catch((error) =>
      error.code === 'ENOENT' ? Buffer.alloc(0) : Promise.reject(error),
    );
    // A node may be writing the file, or may have lost power while it did.
    const bytes = path.endsWith('.copy')
      ? gunzipSync(stored, { finishFlush: constants.Z_SYNC_FLUSH })
      : stored;
    if (forms.some((form) => bytes.includes(form))) found.push(relative(cluster.directory, path));
  }
  return found;
}

test('a deleted key is erased from every file of every node, including a node that was down', async () => {
  const { key_id: key, arn } = await kms('create', { alias: 'erased' });
  await put('erased', { ...ofCluster, SSEKMSKeyId: arn });
  // More records than the stream keeps of one subject.
  for (const action of [...Array(7).fill('rotate'), 'disable', 'enable']) await kms(action, { key });
  const { secrets } = await storedKey(key);
  for (const node of [1, 2, 3]) {
    const { copies: before } = await cluster.ask(node, 'AdminMaintenance', { start: 'copies' });
    await until(async () => (await cluster.ask(node, 'AdminMaintenance')).copies.kept > before.kept);
  }
  await cluster.powerOff(3);
  const third = (name) => join(cluster.directory, 'node-3', name);
  await mkdir(third('view.aside-1'));
  for (const name of [
    'view/replaced.lmdb',
    'view.aside-1/view-10.lmdb',
    'view/damaged-1-replaced-view-10.lmdb',
  ])
    await cp(third('view/view-10.lmdb'), third(name));
  const places = [/KV_s3\/msgs/, /view-10/, /metadata-.*\.copy$/, /kms-keys/];
  const before = await filesWith(secrets);
  for (const node of [1, 2, 3])
    for (const place of places)
      expect(before.filter((path) => path.startsWith(`node-${node}/`))).toContainEqual(
        expect.stringMatching(place),
      );

  await until(() => kms('delete', { key, days: 7 }).then(Boolean));
  // The JetStream API has a leader of its own, and drops requests until node 3 is replaced in that role.
  await until(() => storedKey(key, { deletes: new Date().toISOString(), waitDays: 0 }).then(Boolean));
  await until(async () => (await kms(undefined, { key })).state === 'deleted');
  const { text } = await cluster.predastore('kms', 'show', key);
  expect(text).toMatch(/Erasure is not complete:.*node 3: It does not answer/s);

  await cluster.restart(3);
  const pendingOn = async (node) => (await cluster.ask(node, 'AdminKms', { key })).keys[0].erasure.pending;
  await until(async () => {
    await systemClock.sleep(1_000);
    const pending = await Promise.all([1, 2, 3].map(pendingOn));
    return pending.flat().length === 1 && pending[2][0].includes('damaged-1-replaced-view-10.lmdb');
  }, 200_000);
  expect(await filesWith(secrets)).toEqual(['node-3/view/damaged-1-replaced-view-10.lmdb']);
  await rm(third('view/damaged-1-replaced-view-10.lmdb'));
  await until(async () => (await pendingOn(3)).length === 0);
  expect((await cluster.predastore('kms', 'list')).text).toContain('Erased: no storage node');

  await expect(get('erased')).rejects.toMatchObject({ name: 'KMS.NotFoundException' });
  for (const node of [1, 2, 3])
    expect((await bytesOf(get('before', {}, cluster.s3(node)))).equals(body)).toBe(true);
}, 300_000);

test('encrypted objects are readable after a power failure on all nodes', async () => {
  for (const node of [1, 2, 3]) await cluster.powerOff(node);
  await Promise.all([1, 2, 3].map((node) => cluster.restart(node)));
  expect((await bytesOf(get('usual', {}, cluster.s3(3, 5)))).equals(body)).toBe(true);
}, 120_000);
