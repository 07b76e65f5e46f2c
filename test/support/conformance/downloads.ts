// Scenarios of the conformance suite: a download delivers the stored bytes, or fails.

import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, test } from '@jest/globals';
import { COMMAND_FLAGS, PREDASTORE } from '../cluster.ts';
import { carries, CONTENTS, CUSTOMER_KEY, isReplyWith, isRequest, PART_BYTES, readOf } from './bench.ts';
import { ALGORITHMS, checksumOf } from './checksums.ts';

const { small, medium, large } = CONTENTS;
const ENCRYPTIONS = {
  'SSE-S3': { write: { ServerSideEncryption: 'AES256' } },
  'SSE-KMS': { write: { ServerSideEncryption: 'aws:kms' } },
  'SSE-C': { write: CUSTOMER_KEY, read: CUSTOMER_KEY },
};
const CRCS = ['CRC32', 'CRC32C', 'CRC64NVME'];

const whole =
  (write = {}) =>
  (bench, object, bytes) =>
    bench.ask('PutObject', { ...object, ...write }, bytes);

const withChecksum = (algorithm, write) => async (bench, object, bytes) =>
  whole({ ...write, [`Checksum${algorithm}`]: await checksumOf(algorithm, bytes) })(bench, object, bytes);

const inParts =
  (create = {}, each = {}) =>
  async (bench, object, bytes) => {
    const { UploadId } = await bench.ask('CreateMultipartUpload', { ...object, ...create });
    const [upload, Parts] = [{ ...object, ...each, UploadId }, []];
    const { ChecksumAlgorithm: algorithm, ChecksumType } = create;
    for (let at = 0; at < bytes.length; at += PART_BYTES) {
      const piece = bytes.subarray(at, at + PART_BYTES);
      const checksum = algorithm && { [`Checksum${algorithm}`]: await checksumOf(algorithm, piece) };
      const part = { PartNumber: Parts.length + 1, ...checksum };
      Parts.push({ ...part, ETag: (await bench.ask('UploadPart', { ...upload, ...part }, piece)).ETag });
    }
    await bench.ask('CompleteMultipartUpload', { ...upload, ChecksumType, MultipartUpload: { Parts } });
  };

const copied = (store) => async (bench, object, bytes) => {
  const source = bench.newObject();
  await store(bench, source, bytes);
  await bench.ask('CopyObject', { ...object, CopySource: `${source.Bucket}/${source.Key}` });
};

async function appended(bench, object, bytes) {
  await bench.ask('PutObject', object, bytes.subarray(0, 1_000));
  await bench.ask('PutObject', { ...object, WriteOffsetBytes: 1_000 }, bytes.subarray(1_000));
}

/** Each kind has its content, the function that stores it, and optionally more members for the read. */
const KINDS = {
  'an inline object': [small, whole()],
  'a streamed object': [medium, whole()],
  'an object without an MD5': [medium, withChecksum('CRC64NVME', { SkipMD5: true })],
  'an appended object': [medium, appended],
  'a copy': [medium, copied(whole())],
  'a copy of parts': [large, copied(inParts())],
  'one inline part': [small, inParts()],
  'parts without a checksum': [large, inParts()],
  'the first part': [large, inParts(), { PartNumber: 1 }, PART_BYTES],
  'a range': [medium, whole(), { Range: 'bytes=0-599999' }, 600_000],
  'an inline range': [medium, whole(), { Range: 'bytes=0-4095' }, 4_096],
  'a malformed range, which selects everything': [medium, inParts(), { Range: '0-4095' }],
};
for (const ChecksumAlgorithm of ALGORITHMS) {
  // Without a key, the ETag would reveal the change, too.
  const encrypted = withChecksum(ChecksumAlgorithm, ENCRYPTIONS['SSE-KMS'].write);
  KINDS[`an encrypted object with ${ChecksumAlgorithm}`] = [small, encrypted];
  const types = [
    ...(CRCS.includes(ChecksumAlgorithm) ? ['FULL_OBJECT'] : []),
    ...(ChecksumAlgorithm === 'CRC64NVME' ? [] : ['COMPOSITE']),
  ];
  for (const ChecksumType of types) {
    const store = inParts({ ChecksumAlgorithm, ChecksumType });
    KINDS[`parts with a ${ChecksumType} ${ChecksumAlgorithm}`] = [large, store];
  }
}
for (const [name, { write, read }] of Object.entries(ENCRYPTIONS)) {
  KINDS[`an inline object under ${name}`] = [small, whole(write), read];
  KINDS[`a streamed object under ${name}`] = [medium, whole(write), read];
  KINDS[`parts under ${name}`] = [large, inParts(write, read), read];
}

/** Some kinds for each way to verify. */
const VERIFICATIONS = {
  'a streamed object': 'etag',
  'parts with a FULL_OBJECT CRC32C': 'checksum',
  'parts with a COMPOSITE SHA256': 'transfer',
  'a streamed object under SSE-C': 'transfer',
  'the first part': 'transfer',
  'a range': 'transfer',
};

/** The objects that all clients read. */
const prepared = new Map();

async function prepare(bench, kind) {
  const [content, store, read, lengthBytes] = KINDS[kind];
  if (!prepared.has(kind)) {
    const object = bench.newObject();
    await store(bench, object, content);
    prepared.set(kind, object);
  }
  return { input: { ...prepared.get(kind), ...read }, bytes: content.subarray(0, lengthBytes) };
}

function change(bench, bytes, offset) {
  bench.link.atNext(carries(bytes, offset), ({ payload }) => {
    payload[payload.indexOf(bytes.subarray(offset, offset + 16))] ^= 1;
  });
}

export function describeDownloads(bench) {
  /** The last byte must not be delivered, because a reader that knows the length stops there. */
  async function expectBadDigest(input, bytes) {
    const { error, lengthBytes = 0 } = await bench.get(input);
    expect(error).toMatchObject({ code: 'BadDigest', outcomeUnknown: false });
    expect(lengthBytes).toBeLessThan(bytes.length);
  }

  test.each(Object.keys(KINDS))('of %s is complete, and fails if a byte changes', async (kind) => {
    const { input, bytes } = await prepare(bench, kind);
    expect(await bench.get(input)).toEqual(readOf(bytes));
    change(bench, bytes, 100);
    await expectBadDigest(input, bytes);
  });

  test('of an empty object is complete', async () => {
    const empty = Buffer.alloc(0);
    expect(await bench.get(await bench.stored(empty))).toEqual(readOf(empty));
  });

  describe.each(Object.keys(VERIFICATIONS))('of %s that is interrupted', (kind) => {
    function interrupted({ input, bytes }) {
      bench.link.lose(carries(bytes, 300_000));
      return { input, bytes };
    }

    test('resumes', async () => {
      const { input, bytes } = interrupted(await prepare(bench, kind));
      const download = await bench.open(input);
      expect((await download.done).verification).toBe(VERIFICATIONS[kind]);
      expect(await download.read()).toEqual(readOf(bytes));
      expect(bench.link.messages.filter(isRequest('GetObject')).length).toBeGreaterThan(1);
    });

    test.each([
      ['before', 100],
      ['after', 300_000],
    ])('fails if a byte changes %s the interruption', async (_, offset) => {
      const { input, bytes } = interrupted(await prepare(bench, kind));
      change(bench, bytes, offset);
      await expectBadDigest(input, bytes);
    });
  });

  test.each(['a streamed object', 'a range'])('of %s that loses its end is still verified', async (kind) => {
    const { input, bytes } = await prepare(bench, kind);
    bench.link.cut(isReplyWith('S3-Stream: end'));
    expect(await bench.get(input)).toEqual(readOf(bytes));
    bench.link.cut(isReplyWith('S3-Stream: end'));
    change(bench, bytes, 100);
    await expectBadDigest(input, bytes);
  });

  test.each([
    ['plain', { error: { code: 'PreconditionFailed' } }],
    ['versioned', readOf(large)],
    ['versioned', readOf(large), 'bytes=0-'],
  ])('that resumes in a %s bucket takes no bytes of a newer object', async (...[bucket, expected, Range]) => {
    const object = await bench.stored(large, bucket);
    bench.link.atNext(carries(large, 300_000), (message) => {
      message.isLost = true;
      return bench.ask('PutObject', object, Buffer.alloc(large.length));
    });
    const read = await bench.get({ ...object, Range });
    expect(read.error ? { error: { code: read.error.code } } : read).toEqual(expected);
  });

  test.each([
    ['an inline body', small, 100],
    ['the last chunk', medium, medium.length - 100],
  ])('does not end short if %s lacks a byte', async (_, bytes, offset) => {
    const object = await bench.stored(bytes);
    bench.link.atNext(
      carries(bytes, offset),
      (message) => (message.payload = message.payload.subarray(0, -1)),
    );
    const read = await bench.get({ ...object, Range: 'bytes=0-' });
    // A client may also fetch the rest again.
    if (read.error) expect(read.error.code).not.toBe('untyped');
    else expect(read).toEqual(readOf(bytes));
  });

  test('that has failed fails again when it is read again', async () => {
    const { input, bytes } = await prepare(bench, 'a streamed object');
    change(bench, bytes, 100);
    const download = await bench.open(input);
    expect((await download.read()).error).toMatchObject({ code: 'BadDigest' });
    expect((await download.readAgain()).error).toMatchObject({ code: expect.not.stringMatching('untyped') });
  });

  test.each(['an inline range', 'a range', 'one inline part'])('of %s cannot be read twice', async (kind) => {
    const { input, bytes } = await prepare(bench, kind);
    const download = await bench.open(input);
    expect(await download.read()).toEqual(readOf(bytes));
    expect((await download.readAgain()).error).toMatchObject({ code: expect.not.stringMatching('untyped') });
  });
}

export function describeCommandDownloads(bench) {
  test.each(['parts without a checksum', 'an inline object under SSE-KMS'])(
    'of %s fails if a byte changes, and leaves no file',
    async (kind) => {
      const { input, bytes } = await prepare(bench, kind);
      const file = join(bench.cluster.directory, input.Key);
      const args = [...COMMAND_FLAGS, PREDASTORE, 'get', `${input.Bucket}/${input.Key}`, file];
      const get = () => promisify(execFile)(process.execPath, args, { env: bench.variables });
      change(bench, bytes, 100);
      await expect(get()).rejects.toMatchObject({ stderr: expect.stringContaining('checksum') });
      expect(existsSync(file)).toBe(false);
      await get();
      expect(readOf(readFileSync(file))).toEqual(readOf(bytes));
    },
  );
}
