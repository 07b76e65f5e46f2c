// Scenarios of the conformance suite: each option of PutObject means the same for each kind of body.

import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import { operations } from '../../../src/contracts/operations.ts';
import { md5, patternBytes } from '../bus-fixture.ts';
import { TEST_CREDENTIALS } from '../cluster.ts';
import { carries, CONTENTS, CUSTOMER_KEY, isReplyWith, PART_BYTES, readOf } from './bench.ts';
import { ALGORITHMS, checksumOf } from './checksums.ts';

const BODIES = [
  ['small', 'bytes'],
  ['small', 'stream'],
  ['medium', 'file'],
  ['large', 'stream'],
];
const OWNER = `id="${TEST_CREDENTIALS.accountId}"`;
const OTHER = Buffer.from('other bytes');

/**
 * The options for given bytes. They are sent for a key that has `OTHER`, in a bucket with Object Lock unless
 * they name another. `fails` is the code with which the node refuses them.
 */
const OPTIONS = {
  properties: () => ({
    ...{ ContentType: 'image/png', CacheControl: 'no-cache', ContentDisposition: 'inline' },
    ...{ ContentEncoding: 'gzip', ContentLanguage: 'de', Expires: 'Fri, 01 Jan 2100 00:00:00 GMT' },
    ...{ Metadata: { owner: 'ann' }, Tagging: 'a=b', WebsiteRedirectLocation: '/other' },
    ...{ StorageClass: 'STANDARD_IA', ACL: 'private', RequestPayer: 'requester' },
    ...{ ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: '2100-01-01T00:00:00.000Z' },
    ...{ ObjectLockLegalHoldStatus: 'ON', ExpectedBucketOwner: TEST_CREDENTIALS.accountId },
  }),
  grants: () => ({
    ...{ GrantFullControl: OWNER, GrantRead: OWNER, GrantReadACP: OWNER },
    ...{ GrantWrite: OWNER, GrantWriteACP: OWNER },
  }),
  'SSE-KMS': () => ({
    ...{ ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/aws/s3', BucketKeyEnabled: true },
    SSEKMSEncryptionContext: btoa('{"a":"b"}'),
  }),
  'SSE-C': () => CUSTOMER_KEY,
  SkipMD5: () => ({ SkipMD5: true }),
  'SkipMD5 and another checksum': () => ({
    SkipMD5: true,
    ChecksumAlgorithm: 'CRC32',
    fails: 'InvalidRequest',
  }),
  'an append': () => ({ Bucket: 'plain', WriteOffsetBytes: OTHER.length }),
  'an append at the wrong offset': () => ({
    Bucket: 'plain',
    WriteOffsetBytes: 0,
    fails: 'InvalidWriteOffset',
  }),
  'a true condition': () => ({ IfMatch: `"${md5(OTHER)}"` }),
  'a false IfMatch': () => ({ IfMatch: '"0"', fails: 'PreconditionFailed' }),
  'a false IfNoneMatch': () => ({ IfNoneMatch: '*', fails: 'PreconditionFailed' }),
  'an empty IfMatch': () => ({ IfMatch: '', fails: 'ValidationError' }),
  'an empty IfNoneMatch': () => ({ IfNoneMatch: '', fails: 'ValidationError' }),
  'another owner': () => ({ ExpectedBucketOwner: '999999999999', fails: 'AccessDenied' }),
  'the right length': (bytes) => ({ ContentLength: bytes.length }),
  'a greater length': (bytes) => ({ ContentLength: bytes.length + 1, fails: 'IncompleteBody' }),
  'a smaller length': (bytes) => ({ ContentLength: bytes.length - 1, fails: 'IncompleteBody' }),
  ContentMD5: async (bytes) => ({ ContentMD5: await checksumOf('MD5', bytes) }),
  'a wrong ContentMD5': async () => ({ ContentMD5: await checksumOf('MD5', OTHER), fails: 'BadDigest' }),
};
for (const name of ALGORITHMS)
  OPTIONS[`a given ${name}`] = async (bytes) => ({ [`Checksum${name}`]: await checksumOf(name, bytes) });
for (const name of ['CRC32', 'SHA256']) {
  OPTIONS[`a computed ${name}`] = () => ({ ChecksumAlgorithm: name });
  OPTIONS[`a wrong ${name}`] = async () => ({
    [`Checksum${name}`]: await checksumOf(name, OTHER),
    fails: 'BadDigest',
  });
}

/** The members with which sites replicate and import. The round trip of every field covers them. */
const OF_SITES = /^(Replica|ImportedAs)/;

/** The checksum that a client adds, and that a plain request must therefore bring. */
function algorithmOf(options) {
  const given = ALGORITHMS.find((algorithm) => `Checksum${algorithm}` in options);
  return given ?? options.ChecksumAlgorithm ?? (options.SkipMD5 ? 'CRC64NVME' : 'CRC32C');
}

export function describeUploads(bench) {
  /** Everything that the node says about an object, except for what differs between any two. */
  async function factsOf(object, { SSECustomerKey }) {
    const read = { ...object, ...(SSECustomerKey && CUSTOMER_KEY), ChecksumMode: 'ENABLED' };
    const head = await bench.ask('HeadObject', read);
    const { LastModified: _time, VersionId: _id, ETag: _tag, ContentRange: _range, ...shared } = head;
    const { TagSet } = await bench.ask('GetObjectTagging', object);
    const { Grants } = await bench.ask('GetObjectAcl', object);
    return { ...shared, TagSet, Grants };
  }

  test('has a scenario for every member of PutObject', async () => {
    const inputs = await Promise.all(Object.values(OPTIONS).map(async (optionsFor) => optionsFor(OTHER)));
    const covered = new Set(['Key', 'Body', ...inputs.flatMap((input) => Object.keys(input))]);
    const members = Object.keys(operations.PutObject.request.schema.properties);
    expect(members.filter((name) => !covered.has(name) && !OF_SITES.test(name))).toEqual([]);
  });

  describe.each(BODIES)('of a %s body as %s', (size, kind) => {
    const bytes = CONTENTS[size];
    const body = (then) => bench.body(size, kind, then);

    test.each(Object.keys(OPTIONS))('with %s does what a plain request does', async (name) => {
      const { fails, Bucket = 'versioned', ...options } = await OPTIONS[name](bytes);
      const object = await bench.stored(OTHER, Bucket);
      const { output, error } = await bench.put({ ...object, ...options }, body());
      expect(error).toEqual(fails && { code: fails, message: expect.any(String), outcomeUnknown: false });
      const isAdded = !fails && Bucket === 'versioned';
      expect(await bench.countsOf(object)).toEqual({ versions: isAdded ? 2 : 1, uploads: 0 });
      if (fails) return;

      const algorithm = algorithmOf(options);
      const checksum = { [`Checksum${algorithm}`]: await checksumOf(algorithm, bytes) };
      const model = await bench.stored(OTHER, Bucket);
      const expected = await bench.ask('PutObject', { ...model, ...options, ...checksum }, bytes);
      const [facts, modelFacts] = [await factsOf(object, options), await factsOf(model, options)];
      // An object may also keep the CRC32C that has protected its transfer.
      const ofTransfer = algorithm === 'CRC32C' ? {} : { ChecksumCRC32C: undefined };
      expect({ ...facts, ...ofTransfer }).toEqual(modelFacts);
      // These ETags are not digests of the bytes alone.
      const hasOwnEtag = /^SSE|append/.test(name) || (options.SkipMD5 && size === 'large');
      expect({ ...output, ...ofTransfer }).toEqual({
        ...expected,
        ...(hasOwnEtag && { ETag: expect.any(String) }),
        ...(isAdded && { VersionId: expect.any(String) }),
      });
    });

    test('runs once for an idempotency key, whatever the kind of the second body', async () => {
      const [object, options] = [bench.newObject('versioned'), { idempotencyKey: randomUUID() }];
      const input = { ...object, IfNoneMatch: '*', Metadata: { a: 'b' } };
      // A failed attempt does not use the key up.
      expect((await bench.put(input, bench.body(size, 'stream', 'fail'), options)).error.code).toBe(
        'ReadError',
      );
      const first = await bench.put(input, body(), options);
      expect(first).toEqual({ output: expect.objectContaining({ VersionId: expect.any(String) }) });
      for (const again of ['bytes', 'stream'])
        expect(await bench.put(input, bench.body(size, again), options)).toEqual(first);
      const mismatch = { error: { code: 'IdempotentParameterMismatch' } };
      expect(await bench.put({ ...input, Metadata: { a: 'c' } }, body(), options)).toMatchObject(mismatch);
      const otherBody = bench.body(object.Key, 'stream');
      writeFileSync(otherBody.file, Buffer.alloc(bytes.length));
      expect(await bench.put(input, otherBody, options)).toMatchObject(mismatch);
      expect(await bench.countsOf(object)).toEqual({ versions: 1, uploads: 0 });
      expect(await bench.get(object)).toEqual(readOf(bytes));
    });

    test('can be a part of a multipart upload', async () => {
      const object = bench.newObject();
      const { UploadId } = await bench.ask('CreateMultipartUpload', object);
      const part = await bench.driver.start(
        'UploadPart',
        { ...object, UploadId, PartNumber: 1 },
        { body: body() },
      ).done;
      expect(part).toMatchObject({ output: { ETag: `"${md5(bytes)}"` } });
    });

    test('stores nothing if a byte changes on its way', async () => {
      const object = bench.newObject();
      bench.link.atNext(carries(bytes, 100), ({ payload }) => (payload[0] ^= 1));
      expect((await bench.put(object, body())).error).toMatchObject({
        code: 'BadDigest',
        outcomeUnknown: false,
      });
      expect(await bench.countsOf(object)).toEqual({ versions: 0, uploads: 0 });
    });

    test('reports the warnings of its first write', async () => {
      const added = 'X-Spx-Degraded-Write: 1\r\nX-Predastore-Pool-Pressure: nearfull\r\n';
      bench.link.atNext(isReplyWith('"ETag"'), (message) => {
        message.headers = message.headers.replace('\r\n', `\r\n${added}`);
      });
      const { warnings } = await bench.put(bench.newObject(), body());
      expect(warnings).toEqual({ DegradedWrite: 1, PoolPressure: 'nearfull' });
    });
  });

  test.each([0, PART_BYTES - 1, PART_BYTES, PART_BYTES + 1, 2 * PART_BYTES])(
    'of a stream of %d bytes stores them, with their MD5 as the ETag',
    async (lengthBytes) => {
      const [object, bytes] = [bench.newObject(), patternBytes(lengthBytes)];
      const body = bench.body(object.Key, 'stream');
      writeFileSync(body.file, bytes);
      expect(await bench.put(object, body)).toMatchObject({ output: { ETag: `"${md5(bytes)}"` } });
      expect(await bench.get(object)).toEqual(readOf(bytes));
    },
  );

  test.each(BODIES)('of a %s body as %s passes a policy that requires a condition', async (size, kind) => {
    const object = bench.newObject('guarded');
    expect((await bench.put(object, bench.body(size, kind))).error).toMatchObject({ code: 'AccessDenied' });
    expect((await bench.put({ ...object, IfNoneMatch: '*' }, bench.body(size, kind))).error).toBeUndefined();
    expect(await bench.countsOf(object)).toEqual({ versions: 1, uploads: 0 });
  });

  test.each([{ IfNoneMatch: '*' }, { IfMatch: '"0"' }])(
    'of a stream is refused after one part if %j is false',
    async (condition) => {
      const input = { ...(await bench.stored(OTHER)), ...condition };
      const { error } = await bench.put(input, bench.body('large', 'stream', 'fail'));
      expect(error).toMatchObject({ code: 'PreconditionFailed', outcomeUnknown: false });
    },
  );

  test.each([
    ['metadata', { Metadata: { a: 'v'.repeat(1_100_000) } }, {}],
    ['an idempotency key', {}, { idempotencyKey: 'i'.repeat(2_000_000) }],
  ])('with %s larger than a message is the mistake of its caller', async (_, more, options) => {
    for (const [size, kind] of BODIES.slice(0, 3)) {
      const { error } = await bench.put({ ...bench.newObject(), ...more }, bench.body(size, kind), options);
      expect(error).toMatchObject({ code: 'ValidationError', outcomeUnknown: false });
    }
  });

  test('of a long stream with its length and a checksum that parts cannot have stores it', async () => {
    const [object, { large }] = [bench.newObject(), CONTENTS];
    const input = { ...object, ChecksumAlgorithm: 'SHA256' };
    const body = bench.body('large', 'stream');
    for (const ContentLength of [large.length - 1, large.length + 1])
      expect((await bench.put({ ...input, ContentLength }, body)).error.code).toBe('IncompleteBody');
    expect(await bench.countsOf(object)).toEqual({ versions: 0, uploads: 0 });
    expect((await bench.put({ ...input, ContentLength: large.length }, body)).error).toBeUndefined();
    expect(await bench.get(object)).toEqual(readOf(large));
  });

  test.each(['small', 'large'])('of a %s stream that fails stores nothing, and says why', async (size) => {
    const object = bench.newObject();
    const { error } = await bench.put(object, bench.body(size, 'stream', 'fail'));
    expect(error).toMatchObject({ code: 'ReadError', outcomeUnknown: false });
    expect(await bench.countsOf(object)).toEqual({ versions: 0, uploads: 0 });
  });
}
