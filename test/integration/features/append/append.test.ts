// Appends over the real metadata of two nodes: races, merges, encryption, permissions and refusals.

import { createHash, randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { digestInEtag } from '../../../../src/base/core/etag.ts';
import { startAppend } from '../../../../src/features/append/start-append.ts';
import { reassemble } from '../../../../src/objects/recovery/appended-objects.ts';
import { describeBlob } from '../../../../src/objects/repair/rebuild-shard.ts';
import { decodeEmbeddedRecord } from '../../../../src/objects/write/embedded-record.ts';
import { removeClusterVersion } from '../../../support/metadata-planes.ts';
import { ACCOUNT, OTHER_ACCOUNT } from '../../../support/service-bench.ts';
import { SnapshotReadBench } from '../../../support/snapshot-read-bench.ts';
import { outcomeOf } from '../../../support/tenants/callers.ts';

jest.setTimeout(60_000);

const Key = 'log';
const arnOf = (name = 'one') => `arn:aws:kms:ap-southeast-2:${ACCOUNT}:key/${name}`;
const user = { principalArn: `arn:aws:iam::${ACCOUNT}:user/writer` };
let bench, services, Bucket, address, userPolicy;

beforeAll(async () => {
  bench = await SnapshotReadBench.start();
  services = bench.stores.nodes.map(({ context }, node) => {
    const keyService = {
      choose: async () => ({ arn: arnOf(), generation: 1, secret: { bytes: Buffer.alloc(32, 9) } }),
      describe: (_account, name) => ({ arn: arnOf(name), alias: '' }),
    };
    const identityOf = (accountId, arn) =>
      arn && { caller: { accountId, arns: [arn], actsAsAccount: false }, policies: [userPolicy] };
    const service = bench.serviceWith({ keyService, identities: { identityOf } }, node);
    service.table = startAppend({ objectContext: context }).wrap(service.parts, service.table);
    return service;
  });
});
afterAll(() => bench.stores.close());
beforeEach(async () => {
  Bucket = await bench.newBucket({ ObjectOwnership: 'ObjectWriter' });
  address = { bucketId: (await bench.stores.nodes[1].plane.buckets.get(Bucket)).record.id, key: Key };
});
afterEach(() => void jest.restoreAllMocks());

const ask = async (operation, more = {}, asked = {}) =>
  (await services[0].ask(operation, { Bucket, Key, ...more }, asked)).result;
const configure = (operation, more) => services[0].ask(operation, { Bucket, ...more });
const put = (body, more = {}, asked = {}) => ask('PutObject', more, { body, ...asked });
const append = (WriteOffsetBytes, body, more = {}, asked = {}) =>
  put(body, { WriteOffsetBytes, ...more }, asked);
const read = (more = {}) => bench.read(Bucket, Key, {}, more);
const record = async () => (await bench.stores.plane.objects.get(address)).record;
const md5Of = (bytes) => createHash('md5').update(bytes).digest('base64');
const keyOf = (bytes) => ({
  SSECustomerAlgorithm: 'AES256',
  SSECustomerKey: bytes.toString('base64'),
  SSECustomerKeyMD5: md5Of(bytes),
});
const customerKey = keyOf(Buffer.alloc(32, 1));

/** A body that is sent only after `meanwhile`. */
function sentAfter(meanwhile, text = 'new') {
  async function* bytes() {
    await meanwhile();
    yield Buffer.from(text);
  }
  return { ...bodyOf(Buffer.from(text)), bytes: bytes() };
}

async function grow(text, appends, { bytes = 3, ...more } = {}) {
  let whole = text;
  for (let done = 0; done < appends; done += 1) {
    const piece = randomBytes(bytes).toString('hex');
    expect((await append(whole.length, piece, more)).Size).toBe(whole.length + piece.length);
    whole += piece;
  }
  return whole;
}

test('keeps the properties, and gives the object a new ETag, time and CRC', async () => {
  const properties = {
    Tagging: 'a=b',
    ACL: 'public-read',
    StorageClass: 'STANDARD_IA',
    Metadata: { c: 'd' },
  };
  await append(0, 'old', { ...properties, ContentType: 'text/plain', ChecksumAlgorithm: 'CRC32' });
  const { etag, modified, blobs, checksums: _checksums, size: _size, ...kept } = await record();
  const reply = await append(3, 'new', { ContentType: 'other/type', ContentMD5: md5Of('new') });
  const after = await record();
  expect(after).toMatchObject({ ...kept, size: 6, blobs: [...blobs, { size: 3 }] });
  expect([after.etag === etag, after.modified > modified]).toEqual([false, true]);
  expect([reply.ETag, digestInEtag(after.etag, 6)]).toEqual([`"${after.etag}"`, undefined]);
  expect(Buffer.from(reply.ChecksumCRC32, 'base64').readUInt32BE()).toBe(crc32('oldnew'));
  const reads = [read(), read({ Range: 'bytes=2-3' }), read({ PartNumber: 1 })];
  expect(await Promise.all(reads)).toEqual(['oldnew', 'dn', 'oldnew']);
});

test('a checksum that cannot be continued is removed', async () => {
  await put('old', { ChecksumAlgorithm: 'SHA256' });
  await append(3, 'new', { ChecksumAlgorithm: 'SHA256' });
  expect((await record()).checksums).toBeUndefined();
});

test('an append to a multipart object ends its list of parts and its composite checksum', async () => {
  const { UploadId } = await ask('CreateMultipartUpload', { ChecksumAlgorithm: 'CRC32' });
  const { ETag, ChecksumCRC32 } = await ask(
    'UploadPart',
    { UploadId, PartNumber: 1, ChecksumAlgorithm: 'CRC32' },
    { body: 'old' },
  );
  await ask('CompleteMultipartUpload', {
    UploadId,
    MultipartUpload: { Parts: [{ PartNumber: 1, ETag, ChecksumCRC32 }] },
  });
  await append(3, 'new');
  const attributes = await ask('GetObjectAttributes', {
    ObjectAttributes: ['ObjectParts', 'Checksum', 'ObjectSize'],
  });
  expect(attributes).toEqual({ LastModified: expect.any(String), ObjectSize: 6 });
  expect(await read({ PartNumber: 1 })).toBe('oldnew');
});

test.each([
  [{ WriteOffsetBytes: 0 }, 'InvalidWriteOffset'],
  [{ WriteOffsetBytes: 4 }, 'InvalidWriteOffset'],
  [{ Key: 'absent' }, 'NoSuchKey'],
  [{ IfNoneMatch: '*' }, 'PreconditionFailed'],
  [{ IfMatch: '"other"' }, 'PreconditionFailed'],
  [{ Metadata: { a: 'b' } }, 'InvalidRequest'],
  [{ ACL: 'private' }, 'InvalidRequest'],
  [{ StorageClass: 'STANDARD_IA' }, 'InvalidRequest'],
  [{ ImportedAs: 'current' }, 'InvalidRequest'],
  [{ ContentMD5: md5Of('other') }, 'body-digest-mismatch'],
  [{ ServerSideEncryption: 'aws:kms' }, 'EncryptionTypeMismatch'],
  [customerKey, 'EncryptionTypeMismatch'],
])('an append with %j is refused with %s', async (more, code) => {
  await put('old');
  expect([await outcomeOf(append(3, 'new', more)), await read()]).toEqual([code, 'old']);
});

test('an empty body, a form and part 10,001 are refused', async () => {
  await put('old');
  expect(await outcomeOf(append(3, ''))).toBe('InvalidRequest');
  expect(await outcomeOf(append(3, 'new', {}, { origin: { isForm: true } }))).toBe('InvalidRequest');
  const appended = { id: 'a', from: 0, parts: 9_999 };
  await bench.stores.plane.objects.put(address, { ...(await record()), appended }, 'any');
  expect((await append(3, 'new')).ETag).toMatch(/-10000"$/);
  expect(await outcomeOf(append(6, 'new'))).toBe('TooManyParts');
});

test('one of the writers on two nodes wins each offset, also the first', async () => {
  let whole = '';
  for (let round = 0; round < 11; round += 1) {
    const request = { Bucket, Key, WriteOffsetBytes: whole.length };
    const racing = [0, 1, 2, 3].map((one) =>
      outcomeOf(services[one % 2].ask('PutObject', request, { body: `${one}` })),
    );
    const outcomes = await Promise.all(racing);
    expect(outcomes.filter((outcome) => outcome !== 'InvalidWriteOffset')).toEqual(['ok']);
    whole += outcomes.indexOf('ok');
  }
  await bench.stores.reclaim();
  expect(await read()).toBe(whole);
});

test('keeps a change of tags and of blobs that comes during the upload, also with a merge', async () => {
  await put('old');
  const whole = await grow('old', 8);
  const { write } = (await record()).blobs[0];
  const meanwhile = async () => {
    await ask('PutObjectTagging', { Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] } });
    const { blobs } = bench.stores.plane;
    await blobs.catchUp();
    const { revised } = await blobs.revise(new Set([write]), (blob) => ({ ...blob, epoch: 77 }));
    expect(revised).toBe(1);
  };
  await append(whole.length, sentAfter(meanwhile));
  expect(await record()).toMatchObject({
    tags: { a: 'b' },
    blobs: [{ epoch: 77 }, { size: 48 }, { size: 3 }],
  });
  expect(await read()).toBe(`${whole}new`);
});

test.each([
  ['an overwrite of the same size', () => put('two'), 'ConditionalRequestConflict', 'two'],
  ['a deletion', () => ask('DeleteObject'), 'ConditionalRequestConflict', 'NoSuchKey'],
  [
    'versioning',
    () => configure('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } }),
    'InvalidRequest',
    'old',
  ],
])('%s during the upload stops the append', async (_, meanwhile, code, content) => {
  await put('old');
  expect([await outcomeOf(append(3, sentAfter(meanwhile))), await read()]).toEqual([code, content]);
});

test.each([
  ['plain', {}, {}],
  ['SSE-C', customerKey, customerKey],
  ['SSE-KMS', { ServerSideEncryption: 'aws:kms' }, {}],
])(
  '%s appends are merged, and a slow read, a copy and a snapshot keep their bytes',
  async (_, written, key) => {
    await put('old', { ...written, ChecksumAlgorithm: 'CRC32' });
    const early = await grow('old', 4, key);
    const { alias } = await bench.snapshot(Bucket);
    await ask('CopyObject', { Key: 'copy', CopySource: `${Bucket}/${Key}`, ...sourceKeyOf(key) });
    const later = await grow(early, 2, key);
    const { body } = await services[0].ask('GetObject', { Bucket, Key, ...key });
    const whole = await grow(later, 12, key);
    const { blobs, checksums } = await record();
    expect(blobs.map(({ size }) => size)).toEqual([3, 48, 48, 6, 6]);
    expect(Buffer.from(checksums.crc32, 'base64').readUInt32BE()).toBe(crc32(whole));
    await bench.stores.reclaim();
    expect((await collect(body.bytes, 1000)).toString()).toBe(later);
    const reads = [read(key), bench.read(Bucket, 'copy'), bench.read(alias, Key, {}, key)];
    expect(await Promise.all(reads)).toEqual([whole, early, early]);
  },
);

const sourceKeyOf = (key) =>
  Object.fromEntries(Object.entries(key).map(([name, value]) => [`CopySource${name}`, value]));

test('the records in the shards of merged appends give the object again', async () => {
  await put('old', { ChecksumAlgorithm: 'CRC32' });
  await grow('old', 17);
  const whole = await record();
  const described = await Promise.all(
    whole.blobs.map((blob) => describeBlob(bench.stores.nodes[0].context, blob)),
  );
  const records = described.map((shard) => decodeEmbeddedRecord(shard.record).record);
  const made = reassemble({ candidates: records, records, isReadable: () => true });
  expect(made).toMatchObject({ written: [whole], outcome: 'reassembled' });
});

test('an encrypted object takes only its own key', async () => {
  await put('old', customerKey);
  expect(await outcomeOf(append(3, 'new'))).toBe('EncryptionTypeMismatch');
  expect(await outcomeOf(append(3, 'new', keyOf(Buffer.alloc(32, 2))))).toBe('AccessDenied');
  const kms = { ServerSideEncryption: 'aws:kms' };
  await put('old', kms);
  expect(await outcomeOf(append(3, 'new', { ...kms, SSEKMSKeyId: 'two' }))).toBe('EncryptionTypeMismatch');
  expect(await outcomeOf(append(3, 'new', { ...kms, SSEKMSKeyId: 'one' }))).toBe('ok');
});

test('a merge that cannot read its blobs does not fail the append', async () => {
  await put('old');
  const whole = await grow('old', 8);
  const { shards } = bench.stores.nodes[0].context;
  const get = jest.spyOn(shards, 'get').mockResolvedValue({ kind: 'absent' });
  await append(whole.length, 'new');
  get.mockRestore();
  expect([(await record()).blobs.length, await read()]).toEqual([10, `${whole}new`]);
});

test.each([
  ['s3:GetObject', undefined, {}],
  ['s3:PutObject', { Null: { 's3:if-none-match': 'true' } }, {}],
  ['s3:PutObjectAcl', undefined, { ACL: 'public-read' }],
  ['s3:PutObjectTagging', undefined, { Tagging: 'a=b' }],
  ['kms:Decrypt', undefined, { ServerSideEncryption: 'aws:kms' }],
  ['kms:GenerateDataKey', undefined, { ServerSideEncryption: 'aws:kms' }],
])('a Deny of %s if %j stops an append to an object with %j', async (Action, Condition, fields) => {
  const allow = { Effect: 'Allow', Action: '*', Resource: '*' };
  const policyOf = (...Statement) =>
    parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }));
  await put('old', fields);
  userPolicy = policyOf(allow, { Effect: 'Deny', Action, Resource: '*', Condition });
  expect(await outcomeOf(append(3, 'new', {}, user))).toBe('AccessDenied');
  userPolicy = policyOf(allow);
  expect(await outcomeOf(append(3, 'new', {}, user))).toBe('ok');
});

test.each([OTHER_ACCOUNT, undefined])(
  'the account %s, which may only write, cannot probe the size',
  async (account) => {
    await configure('PutBucketAcl', { ACL: 'public-read-write' });
    await put('old');
    for (const offset of [3, 4])
      expect(await outcomeOf(append(offset, 'new', {}, { account }))).toBe('AccessDenied');
  },
);

// This test is the last, because the cluster stays unfinalized.
test('is refused before the upgrade is finalized', async () => {
  await removeClusterVersion(bench.stores.nodes[0]);
  await expect(append(0, 'new')).rejects.toThrow(/upgrade finalize/);
});
