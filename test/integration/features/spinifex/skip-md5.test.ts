// Viperblock's chunks get an ETag of their CRC64NVME, and everything that reads ETags still works.

import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { afterEach, expect, test } from '@jest/globals';
import { resumingBody } from '../../../../src/net/client/resuming-body.ts';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { asksToSkipMd5, withMd5Always } from '../../../../src/s3/gateway/skip-md5.ts';
import { decodeEmbeddedRecord } from '../../../../src/objects/write/embedded-record.ts';
import { createDigest } from '../../../../src/base/platform/digests.ts';
import { digestsOf } from '../../../../src/features/replication/copy-headers.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn } from '../../../support/service-bench.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

const Bucket = 'photos';
const Body = randomBytes(300_000);
const md5Of = (bytes, encoding = 'hex') => createHash('md5').update(bytes).digest(encoding);
const digest = await createDigest('crc64nvme');
digest.update(Body);
const crc = digest.finish();
const ChecksumCRC64NVME = crc.toString('base64');
const CRC_ETAG = `"${crc.toString('hex')}00000000000493e0"`;
const MD5_ETAG = `"${md5Of(Body)}"`;
let close;

afterEach(() => close());

/** The AWS SDK, a gateway, the service and real objects. */
async function start(parts = {}, wrap = (client) => client) {
  const stores = new ObjectBench();
  const bench = await benchOn(stores, parts);
  const call = (operation, parameters, { body }) =>
    bench.ask(operation, parameters, { account: ACCOUNT, body });
  const gateway = await startGateway({ client: wrap({ call }) });
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  const options = { region: REGION, credentials, forcePathStyle: true, maxAttempts: 1 };
  const s3 = new S3Client({ endpoint: gateway.endpoint, ...options });
  close = () => (s3.destroy(), gateway.close());
  const put = (input = {}, headers = { 'x-spinifex-ebs': 'true' }) => {
    const command = new PutObjectCommand({ Bucket, Key: 'chunk', Body, ChecksumCRC64NVME, ...input });
    const addHeaders = (next) => (args) => (Object.assign(args.request.headers, headers), next(args));
    command.middlewareStack.add(addHeaders, { step: 'build' });
    return s3.send(command);
  };
  return { bench, stores, put, s3 };
}

test('the ETag is the CRC and the length only if both headers come with a plain body', async () => {
  const { put } = await start();
  expect(await put()).toMatchObject({ ETag: CRC_ETAG, ChecksumCRC64NVME });
  const empty = await put({ Body: '', ContentLength: 0, ChecksumCRC64NVME: 'AAAAAAAAAAA=' });
  expect(empty.ETag).toBe(`"${md5Of('')}"`);
  const streamed = { Body: Readable.from([Body]), ContentLength: Body.length, ChecksumAlgorithm: 'CRC32' };
  const others = [
    await put({}, {}),
    await put({}, { 'x-spinifex-ebs': 'false' }),
    await put({ ChecksumCRC64NVME: undefined }),
    await put({ ...streamed, ChecksumCRC64NVME: undefined }),
    await put({ ContentMD5: md5Of(Body, 'base64') }),
  ];
  const chunked = { 'x-spinifex-ebs': 'true', 'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER' };
  expect(asksToSkipMd5(chunked, { kind: { algorithm: 'crc64nvme' } })).toBe(false);
  expect(others.map(({ ETag }) => ETag)).toEqual(others.map(() => MD5_ETAG));
});

test('a wrong CRC, Content-MD5 or signed SHA-256 stores nothing', async () => {
  const { put, bench } = await start();
  await expect(put({ ChecksumCRC64NVME: 'AAAAAAAAAAA=' })).rejects.toMatchObject({ name: 'BadDigest' });
  await expect(put({ ContentMD5: md5Of('', 'base64') })).rejects.toMatchObject({ name: 'BadDigest' });
  const signed = { 'x-spinifex-ebs': 'true', 'x-amz-content-sha256': 'a'.repeat(64) };
  await expect(put({}, signed)).rejects.toMatchObject({ name: 'XAmzContentSHA256Mismatch' });
  expect(await bench.refusalCode('HeadObject', { Bucket, Key: 'chunk' })).toBe('NoSuchKey');
  expect(await bench.refusalCode('PutObject', { Bucket, Key: 'k', SkipMD5: true }, { body: 'x' })).toBe(
    'InvalidRequest',
  );
});

test('conditions, copies and the record in the shards use that ETag; a copied part has an MD5', async () => {
  const { put, bench, stores } = await start();
  await put();
  await expect(put({ IfMatch: MD5_ETAG })).rejects.toMatchObject({ name: 'PreconditionFailed' });
  await put({ IfMatch: CRC_ETAG });
  const copy = { Bucket, Key: 'copy', CopySource: `${Bucket}/chunk`, CopySourceIfMatch: CRC_ETAG };
  const copied = await bench.ask('CopyObject', { ...copy, ChecksumAlgorithm: 'SHA256' });
  expect(copied.result.CopyObjectResult.ETag).toBe(CRC_ETAG);
  const { UploadId } = (await bench.ask('CreateMultipartUpload', { Bucket, Key: 'copy' })).result;
  const part = await bench.ask('UploadPartCopy', { ...copy, UploadId, PartNumber: 1 });
  expect(part.result.CopyPartResult.ETag).toBe(MD5_ETAG);
  const records = [...stores.metadata.held.values()].map(({ record }) => record);
  const [{ write, nodes }] = records[0].blobs;
  const embedded = await stores.shards.describe(nodes[0], { writeId: write, index: 0 });
  expect(`"${decodeEmbeddedRecord(embedded.record).record.etag}"`).toBe(CRC_ETAG);
  // Replication must not offer the ETag as an MD5, not even for the copy, which has lost the CRC.
  expect(records.map((record) => Object.keys(digestsOf(record)))).toEqual([
    ['x-amz-checksum-crc64nvme'],
    ['x-amz-checksum-sha256'],
  ]);
});

test('a whole read over NATS has a ContentRange, so that earlier client libraries compare no MD5', async () => {
  const { put, bench, s3 } = await start();
  await put();
  await put({ Key: 'plain' }, {});
  const read = async (Key, asked) => {
    const { result, body } = await bench.ask('GetObject', { Bucket, Key }, asked);
    expect((await collect(body.bytes, Body.length)).equals(Body)).toBe(true);
    return result;
  };
  const result = await read('chunk');
  expect(result.ContentRange).toBe('bytes 0-299999/300000');
  expect((await read('plain')).ContentRange).toBeUndefined();
  expect((await read('chunk', { origin: { secure: true } })).ContentRange).toBeUndefined();

  // The calls of this gateway have no origin, as if the node could not verify it.
  const overHttp = await s3.send(new GetObjectCommand({ Bucket, Key: 'chunk' }));
  await overHttp.Body.transformToByteArray();
  expect([overHttp.$metadata.httpStatusCode, overHttp.ContentRange]).toEqual([200, undefined]);

  const download = (bytes) => {
    const endings = { closed: new AbortController().signal };
    return resumingBody({ result, body: bodyOf(bytes), parameters: {}, options: {}, endings }).bytes();
  };
  expect((await download(Body)).equals(Body)).toBe(true);
  await expect(download(randomBytes(Body.length))).rejects.toMatchObject({ code: 'BadDigest' });
});

test('under a customer key the ETag reveals nothing, as usual', async () => {
  const { bench } = await start();
  const key = randomBytes(32);
  const secret = {
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey: key.toString('base64'),
    SSECustomerKeyMD5: md5Of(key, 'base64'),
  };
  const request = { Bucket, Key: 'chunk', ChecksumAlgorithm: 'CRC64NVME', SkipMD5: true, ...secret };
  const { result } = await bench.ask('PutObject', request, { body: 'hello' });
  expect(result.ETag).toMatch(/^"[0-9a-f]{32}"$/);
  expect(result.ETag).not.toMatch(/0{15}5"$/);
});

test('the ETag stays an MD5 if the gateway has no storage', async () => {
  expect((await (await start({}, withMd5Always)).put()).ETag).toBe(MD5_ETAG);
});
