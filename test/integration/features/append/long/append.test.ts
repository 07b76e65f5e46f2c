// Appends over the real metadata of two nodes: races, merges, encryption, permissions and refusals.

import { createHash, randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../../src/auth/policy/document.ts';
import { bodyOf, collect } from '../../../../../src/base/core/body.ts';
import { PredastoreError } from '../../../../../src/base/core/errors.ts';
import { digestInEtag } from '../../../../../src/base/core/etag.ts';
import { appendToObject } from '../../../../../src/features/append/append-object.ts';
import { startAppend } from '../../../../../src/features/append/start-append.ts';
import { reassemble } from '../../../../../src/objects/recovery/appended-objects.ts';
import { describeBlob } from '../../../../../src/objects/repair/rebuild-shard.ts';
import { decodeEmbeddedRecord } from '../../../../../src/objects/write/embedded-record.ts';
import { NEVER, WIDE } from '../../../../support/reencoding-bench.ts';
import { ACCOUNT, OTHER_ACCOUNT } from '../../../../support/service-bench.ts';
import { SnapshotReadBench } from '../../../../support/snapshot-read-bench.ts';
import { outcomeOf } from '../../../../support/tenants/callers.ts';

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
afterEach(async () => {
  jest.restoreAllMocks();
  // A pass of the re-encoder would also copy the objects of earlier tests.
  for (const key of [Key, 'copy']) await ask('DeleteObject', { Key: key });
});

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

const firstNode = async () => ({
  ...bench.stores.nodes[0],
  bucket: (await bench.stores.plane.buckets.get(Bucket)).record,
});

/** Pauses the next commit of a longer object on the first node until `meanwhile` has run. */
function beforeNextCommit(meanwhile) {
  const { objects } = bench.stores.plane;
  const commit = objects.put;
  const spy = jest.spyOn(objects, 'put').mockImplementation(async (at, next, ...rest) => {
    if (next.size > (await record()).size) {
      spy.mockRestore();
      await meanwhile(next);
    }
    return commit(at, next, ...rest);
  });
}

/** The result of `work`, and the writes that it leaves although no record names them. */
async function leaving(work) {
  const before = new Set(bench.stores.storedWrites());
  const result = await work();
  await bench.stores.reclaim();
  for (const { write } of await bench.stores.blobs()) before.add(write);
  return { result, unnamed: bench.stores.storedWrites().filter((write) => !before.has(write)) };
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

test('keeps the tags, class and re-encoded blobs that come during the upload and the merge', async () => {
  await put('old', customerKey);
  const whole = await grow('old', 7, customerKey);
  const { bucket, objects } = await firstNode();
  const transition = async () => {
    const version = await bench.stores.plane.objects.get(address);
    const request = { bucket, key: Key, version, storageClass: 'GLACIER_IR', isInForce: () => true };
    expect(await objects.transition(request)).toBe(true);
    expect(await bench.stores.pass(WIDE)).toEqual([]);
    await bench.stores.reclaim();
  };
  beforeNextCommit(async () => {
    await ask('PutObjectTagging', { Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] } });
    expect(await bench.stores.pass({ k: 3, m: 2 })).toEqual([]);
  });
  await append(whole.length, sentAfter(transition, 'newest'), customerKey);
  await bench.stores.reclaim();
  expect(await record()).toMatchObject({
    tags: { a: 'b' },
    storageClass: 'GLACIER_IR',
    blobs: [{ k: 3 }, { k: 2, size: 48 }],
  });
  expect(await read(customerKey)).toBe(`${whole}newest`);
});

test('the re-encoder discards its copies of blobs that an append has merged meanwhile', async () => {
  await put('old');
  const whole = await grow('old', 7);
  let appending;
  const shards = bench.stores.intercept('stat', () => (appending ??= append(whole.length, 'newest')));
  expect(await leaving(() => bench.stores.pass(WIDE, { shards }))).toEqual({ result: [], unnamed: [] });
  expect([(await record()).blobs.map(({ k }) => k), await read()]).toEqual([[4, 2], `${whole}newest`]);
});

test('a read that began before the first append survives it and a re-encoding', async () => {
  const { bucket } = await firstNode();
  const { uploadId } = await bench.stores.upload(Key, [randomBytes(5 << 20), randomBytes(9)], { bucket });
  await bench.stores.multipart.complete(bench.stores.request(Key, { bucket, uploadId, parts: [] }));
  const whole = await bench.stores.read(Key, { bucket });
  const { body } = await services[0].ask('GetObject', { Bucket, Key });
  await append(whole.length, 'new');
  await bench.stores.pass(WIDE);
  await bench.stores.reclaim();
  expect((await collect(body.bytes, whole.length)).equals(whole)).toBe(true);
});

describe('an append that is due to merge', () => {
  const length = 3 + 7 * 6;
  const shardReads = () => bench.stores.shards.reads.length;
  let whole;
  beforeEach(async () => {
    await put('old');
    whole = await grow('old', 7);
  });

  test.each([
    ['has a wrong checksum', () => append(length, 'newest', { ContentMD5: md5Of('other') })],
    ['loses its offset during the upload', () => append(length, sentAfter(winElsewhere, 'newest'))],
  ])('copies nothing if it %s', async (_, send) => {
    const before = shardReads();
    const { result, unnamed } = await leaving(() => outcomeOf(send()));
    expect([result === 'ok', shardReads() - before, unnamed]).toEqual([false, 0, []]);
  });

  test('is merged once, although several writers of a node race', async () => {
    const before = shardReads();
    const race = () => Promise.all([1, 2, 3].map(() => outcomeOf(append(length, 'newest'))));
    const { result, unnamed } = await leaving(race);
    expect(result.sort()).toEqual(['InvalidWriteOffset', 'InvalidWriteOffset', 'ok']);
    expect([shardReads() - before, unnamed]).toEqual([8, []]);
  });

  test('takes turns with other transfers, and stops copying when another node wins', async () => {
    const { bucket, context } = await firstNode();
    const beforeMoving = jest.fn(() => winElsewhere().then(record));
    const reservation = { bytes: 0, shrink: () => undefined };
    const body = {
      ...bodyOf(Buffer.from('newest')),
      admission: { reserveUpload: () => reservation, beforeMoving },
    };
    const request = bench.stores.request(Key, { bucket, body, offsetBytes: length, signal: NEVER });
    const { result, unnamed } = await leaving(() =>
      appendToObject(context, { ...request, admit: () => undefined }),
    );
    expect([result, beforeMoving.mock.calls.length, unnamed]).toEqual([{ kind: 'wrong-offset' }, 1, []]);
  });

  test('loses to another node while it is paused before its commit', async () => {
    beforeNextCommit(winElsewhere);
    const outcome = await leaving(() => outcomeOf(append(length, 'newest')));
    expect([outcome, await read()]).toEqual([{ result: 'InvalidWriteOffset', unnamed: [] }, `${whole}w`]);
  });

  test('is not committed after the orphan collector has taken the merged blob', async () => {
    beforeNextCommit(({ blobs }) => bench.stores.nodes[1].plane.blobs.markOrphans([blobs.at(-1).write]));
    expect([await outcomeOf(append(length, 'newest')), await read()]).toEqual(['shards-unavailable', whole]);
  });

  test('succeeds although the merge cannot read its blobs', async () => {
    jest.spyOn(bench.stores.shards, 'get').mockResolvedValue({ kind: 'absent' });
    await append(length, 'newest');
    jest.restoreAllMocks();
    expect([(await record()).blobs.length, await read()]).toEqual([9, `${whole}newest`]);
  });

  test('succeeds although the merged blob does not fit into the storage class', async () => {
    const { shards, nodes } = bench.stores;
    const { rules } = nodes[0].context;
    rules.storageClasses = [{ name: 'STANDARD' }];
    const store = shards.put.bind(shards);
    const refuse = jest.fn(() => Promise.reject(new PredastoreError('store-full', 'no room')));
    jest
      .spyOn(shards, 'put')
      .mockImplementation((node, shard) => (shard.lengthBytes > 6 ? refuse() : store(node, shard)));
    await append(length, 'newest').finally(() => delete rules.storageClasses);
    expect(refuse).toHaveBeenCalled();
    expect([(await record()).blobs.length, await read()]).toEqual([9, `${whole}newest`]);
  });

  /** Its single byte causes no merge. */
  function winElsewhere() {
    return services[1].ask('PutObject', { Bucket, Key, WriteOffsetBytes: length }, { body: 'w' });
  }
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

test('versioning during the upload also stops an append that would create the object', async () => {
  const body = sentAfter(() =>
    configure('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } }),
  );
  expect([await outcomeOf(append(0, body)), await read()]).toEqual(['InvalidRequest', 'NoSuchKey']);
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
  const made = reassemble({
    candidates: records,
    records,
    embeddedIn: () => undefined,
    isReadable: () => true,
  });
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
