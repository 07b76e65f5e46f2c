// The TypeScript client against a real cluster: it verifies every kind of download, and a request means the
// same with every kind of body.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { loadMasterKey } from '../../src/base/platform/master-key.ts';
import { S3Error } from '../../src/contracts/s3-errors.ts';
import { deriveNkey } from '../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../src/net/client/environment.ts';
import { connectClient, storeOver } from '../../src/net/client/index.ts';
import { inPieces, md5, patternBytes } from '../support/bus-fixture.ts';
import { TEST_CREDENTIALS } from '../support/cluster.ts';
import { sharedCluster } from '../support/shared-cluster.ts';

jest.setTimeout(120_000);

const Bucket = 'client-bodies';
const PART = 5 << 20;
const BYTES = patternBytes(PART + 700_000);
const digestOf = (algorithm, bytes = BYTES) => createHash(algorithm).update(bytes).digest('base64');
const SECRET = patternBytes(32, 9);
const SSE_C = {
  SSECustomerAlgorithm: 'AES256',
  SSECustomerKey: SECRET.toString('base64'),
  SSECustomerKeyMD5: digestOf('md5', SECRET),
};
const KMS = { ServerSideEncryption: 'aws:kms' };
const outcomeOf = (call) =>
  call.then(
    () => 'done',
    (error) => error.code,
  );
let cluster, connected, store, called;
/** Stands between the store and the low-level client. */
let between;

beforeAll(async () => {
  cluster = await sharedCluster();
  const { seed } = deriveNkey(await loadMasterKey(join(cluster.directory, 'encryption.key')), 'client');
  const servers = [`nats://${new URL(cluster.endpoint(1)).hostname}:4222`];
  connected = await connectClient({
    servers,
    auth: { kind: 'nkey', seed },
    inboxPrefix: CLIENT_INBOX_PREFIX,
  });
  const call = (name, parameters, options) => {
    called.push(name);
    return (between ?? pass)(name, parameters, options);
  };
  called = [];
  store = storeOver({ call }, { accountId: TEST_CREDENTIALS.accountId, partSizeBytes: PART });
  await store.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
});
afterAll(async () => {
  await connected?.close();
  await cluster?.close();
});
beforeEach(() => {
  [between, called] = [undefined, []];
});

const pass = (name, parameters, options) => connected.client.call(name, parameters, options);

/** Applies each change to the body of one reply, in order. */
function changing(...changes) {
  return async (name, parameters, options) => {
    const reply = await pass(name, parameters, options);
    const change = changes.shift();
    return change === undefined
      ? reply
      : { ...reply, body: { ...reply.body, bytes: change(reply.body.bytes) } };
  };
}

async function* flipped(pieces) {
  let mask = 1;
  for await (const piece of pieces) {
    yield Buffer.concat([Buffer.of(piece[0] ^ mask), piece.subarray(1)]);
    mask = 0;
  }
}

/** Ends without an error after the first piece. */
async function* cut(pieces) {
  for await (const piece of pieces) return yield piece;
}

describe('a download', () => {
  /** Without a checksum, as other clients may send it. */
  const bare = (name, parameters, options) =>
    pass(name, parameters, {
      ...options,
      body: options.body && { ...options.body, announced: [], claims: () => [] },
    });
  const single = (more) => (object) => store.putObject({ ...object, ...more, Body: BYTES });
  const inParts = (more) => async (object) => {
    const upload = {
      ...object,
      UploadId: (await store.createMultipartUpload({ ...object, ...more })).UploadId,
    };
    const { ChecksumAlgorithm } = more;
    const Parts = [];
    for (const [index, Body] of [BYTES.subarray(0, PART), BYTES.subarray(PART)].entries()) {
      const part = await store.uploadPart({ ...upload, PartNumber: index + 1, ChecksumAlgorithm, Body });
      const member = `Checksum${ChecksumAlgorithm}`;
      Parts.push({ PartNumber: index + 1, ETag: part.ETag, [member]: part[member] });
    }
    await store.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
  };
  const copied = (write) => async (object) => {
    await write({ Bucket, Key: 'source' });
    await store.copyObject({ ...object, CopySource: `${Bucket}/source` });
  };
  const whole = [0, BYTES.length];

  test.each([
    ['an MD5', single({}), {}, whole, 'etag'],
    ['a CRC64NVME', single({ SkipMD5: true }), {}, whole, 'checksum'],
    ['a SHA-256 and KMS', single({ ChecksumAlgorithm: 'SHA256', ...KMS }), {}, whole, 'checksum'],
    ['KMS', single(KMS), {}, whole, 'transfer'],
    ['SSE-C', single(SSE_C), SSE_C, whole, 'transfer'],
    ['a source under KMS', copied(single(KMS)), {}, whole, expect.stringMatching(/etag|transfer/)],
    ['parts', inParts({}), {}, whole, 'transfer'],
    [
      'a full CRC32',
      inParts({ ChecksumAlgorithm: 'CRC32', ChecksumType: 'FULL_OBJECT' }),
      {},
      whole,
      'checksum',
    ],
    ['a composite SHA-256', inParts({ ChecksumAlgorithm: 'SHA256' }), {}, whole, 'transfer'],
    ['a part', inParts({ ChecksumAlgorithm: 'CRC32' }), { PartNumber: 2 }, [PART], 'transfer'],
    ['a range', single({}), { Range: 'bytes=5-999999' }, [5, 1_000_000], 'transfer'],
    ['a short range', single({}), { Range: 'bytes=5-8' }, [5, 9], 'transfer'],
  ])('with %s is verified, also across a resumption', async (...row) => {
    const [Key, write, more, range, verification] = row;
    between = bare;
    await write({ Bucket, Key });
    const read = async (...changes) => {
      between = changing(...changes);
      const { Body } = await store.getObject({ Bucket, Key, ...more });
      expect(Body.verification).toEqual(verification);
      const pieces = [];
      const outcome = await outcomeOf(
        (async () => {
          for await (const piece of Body) pieces.push(piece);
        })(),
      );
      const bytes = Buffer.concat(pieces);
      expect(await outcomeOf(Body.bytes())).toBe('InvalidRequest');
      // A reader that counts bytes must not take a damaged body for complete.
      expect(bytes.length === Body.lengthBytes).toBe(outcome === 'done');
      return outcome === 'done' ? bytes.equals(BYTES.subarray(...range)) : outcome;
    };
    expect(await read()).toBe(true);
    expect(await read(flipped)).toBe('BadDigest');
    expect(await read(cut, cut)).toBe(true);
    expect(await read((pieces) => cut(flipped(pieces)))).toBe('BadDigest');
    if (Key !== 'a short range') expect(await read(cut, flipped)).toBe('BadDigest');
  });

  test('from a node that sends no checksum says so, unless another node has begun it', async () => {
    const object = { Bucket, Key: 'earlier' };
    await inParts({})(object);
    const earlier = (name, parameters, options) =>
      pass(name, parameters, { ...options, wantsChecksum: false });
    between = earlier;
    const unverified = (await store.getObject(object)).Body;
    expect([unverified.verification, BYTES.equals(await unverified.bytes())]).toEqual(['none', true]);
    between = changing(cut);
    const { Body } = await store.getObject(object);
    [between, called] = [earlier, []];
    expect(BYTES.equals(await Body.bytes())).toBe(true);
    expect(called).toHaveLength(3);
  });

  test('above the limit of bytes() is refused, and stays readable', async () => {
    await single({})({ Bucket, Key: 'limit' });
    const { Body } = await store.getObject({ Bucket, Key: 'limit' });
    expect(await outcomeOf(Body.bytes(1000))).toBe('EntityTooLarge');
    expect(BYTES.equals(await Body.bytes())).toBe(true);
  });
});

describe('a stream of unknown length', () => {
  const stream = (bytes = BYTES) => inPieces(bytes, 100_000);
  const openUploads = async () => (await store.listMultipartUploads({ Bucket })).Uploads ?? [];
  const lock = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: '2090-01-01T00:00:00.000Z' };
  let keys = 0;

  /** All that a caller can see of a write, apart from what differs between any two. */
  async function resultOf(more, Body) {
    const object = { Bucket, Key: `stream-${keys++}` };
    const put = await store.putObject({ ...object, ...more, Body }).catch((error) => error.code);
    const key = more.SSECustomerKey === undefined ? {} : SSE_C;
    if (typeof put === 'string') return [put, await outcomeOf(store.headObject(object))];
    const { Body: stored, ...got } = await store.getObject({ ...object, ...key });
    expect(BYTES.equals(await stored.bytes())).toBe(true);
    const hasMd5 = !(more.SkipMD5 ?? more.SSECustomerKey ?? more.ServerSideEncryption);
    // A single request also keeps the CRC32C of its transfer, and a CRC ETag comes with a ContentRange.
    const ignored = ['VersionId', 'LastModified', ...(hasMd5 ? [] : ['ETag', 'ContentRange'])];
    if (more.SkipMD5) ignored.push('ChecksumCRC32C');
    return [put, got].map((all) =>
      Object.fromEntries(Object.entries(all).filter(([name]) => !ignored.includes(name))),
    );
  }

  test.each([
    [{ Metadata: { a: 'b' }, ContentType: 'a/b', Tagging: 'a=b', StorageClass: 'STANDARD_IA', ...lock }],
    [{ ContentMD5: digestOf('md5'), IfNoneMatch: '*' }],
    [{ ChecksumSHA256: digestOf('sha256') }],
    [KMS],
    [SSE_C],
    [{ ContentMD5: digestOf('md5', SECRET) }],
    [{ ChecksumCRC32: 'AAAAAA==' }],
    [{ ChecksumSHA1: digestOf('sha1', SECRET) }],
    [{ SkipMD5: true }],
    [{ SkipMD5: true, ChecksumAlgorithm: 'CRC32' }],
    [{ IfMatch: '"other"' }],
  ])('has the result of a buffer with %j', async (more) => {
    expect(await resultOf(more, stream())).toEqual(await resultOf(more, BYTES));
    expect(await openUploads()).toEqual([]);
  });

  test.each([0, 1, PART, PART + 1, 2 * PART])('of %d bytes is stored', async (length) => {
    const bytes = patternBytes(length);
    const { ETag } = await store.putObject({ Bucket, Key: 'length', Body: stream(bytes) });
    expect(ETag).toBe(`"${md5(bytes)}"`);
    expect(called.filter((name) => name === 'UploadPart')).toHaveLength(length > PART ? 2 : 0);
  });

  test('is refused before its parts if its condition fails', async () => {
    const object = { Bucket, Key: 'present' };
    await store.putObject(object);
    expect(await outcomeOf(store.putObject({ ...object, IfNoneMatch: '*', Body: stream() }))).toBe(
      'PreconditionFailed',
    );
    expect(called).toEqual(['PutObject', 'HeadObject']);
  });

  test.each([0, 1])(
    'shares its idempotency key with every kind of body, beginning with kind %d',
    async (start) => {
      const kinds = [
        () => ({ Body: stream() }),
        () => ({ Body: BYTES }),
        () => ({ Body: stream(), ContentLength: BYTES.length }),
      ];
      const object = { Bucket, Key: `keyed-${start}`, IfNoneMatch: '*' };
      const put = (more) => store.putObject({ ...object, ...more }, { idempotencyKey: object.Key });
      const first = await put(kinds[start]());
      for (const kind of kinds) expect(await put(kind())).toEqual(first);
      for (const other of [
        { Body: stream(patternBytes(BYTES.length, 2)) },
        { Body: stream(), ContentType: 'a/b' },
      ])
        expect(await outcomeOf(put(other))).toBe('IdempotentParameterMismatch');
      expect((await store.listObjectVersions({ Bucket, Prefix: object.Key })).Versions).toHaveLength(1);
      expect(await openUploads()).toEqual([]);
    },
  );

  test.each(['CreateMultipartUpload', 'UploadPart'])(
    'leaves nothing if it is cancelled in %s',
    async (stage) => {
      const [aborter, object] = [new AbortController(), { Bucket, Key: 'cancelled' }];
      between = (name, parameters, options) => {
        const reply = pass(name, parameters, options);
        if (name === stage) aborter.abort();
        return reply;
      };
      const call = store.putObject({ ...object, Body: stream() }, { signal: aborter.signal });
      await expect(call).rejects.toMatchObject({ code: 'RequestCanceled', outcomeUnknown: false });
      expect([await outcomeOf(store.headObject(object)), await openUploads()]).toEqual(['NoSuchKey', []]);
    },
  );

  test('is one request for a caller who may not upload in parts', async () => {
    between = (name, ...rest) =>
      name === 'UploadPart' ? Promise.reject(new S3Error('AccessDenied')) : pass(name, ...rest);
    expect((await store.putObject({ Bucket, Key: 'denied', Body: stream() })).ETag).toBe(`"${md5(BYTES)}"`);
    expect(await openUploads()).toEqual([]);
  });

  test('has the warnings of its parts', async () => {
    const warnings = [
      { 'x-spx-degraded-write': '2' },
      { 'x-spx-degraded-write': '1', 'x-predastore-pool-pressure': 'nearfull' },
    ];
    between = async (name, ...rest) => ({
      ...(await pass(name, ...rest)),
      ...(name === 'UploadPart' && { headers: warnings.shift() }),
    });
    const { Warnings } = await store.putObject({ Bucket, Key: 'warned', Body: stream() });
    expect(Warnings).toEqual({ DegradedWrite: 2, PoolPressure: 'nearfull' });
  });
});
