// With `[s3] workers`, worker threads serve the HTTPS port, and the node still behaves as one gateway.

import { createHash, randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { GetCallerIdentityCommand, GetSessionTokenCommand, STSClient } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../src/base/native/addon.ts';
import { ensureCertificates } from '../../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../../src/net/pki/s3-authority.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { loadMasterKey } from '../../../src/base/platform/master-key.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { TestCluster } from '../../support/cluster.ts';
import type { S3Wire, WireRequest } from '../../support/faults/s3-wire.ts';
import { keysOf } from '../../support/sts-bench.ts';
import { until } from '../../support/until.ts';

const Bucket = 'photos';
const LARGE = randomBytes(24_000_000);
const RESERVED = 'predastore_admission_reserved_bytes';
const directory = mkdtempSync(join(tmpdir(), 'predastore-workers-'));
const [accessLog, crashFile] = [join(directory, 'access.log'), join(directory, 'crash')];
/** Every gateway worker throws while the file exists. */
const CRASH_HOOK = `if (require('node:worker_threads').workerData?.worker !== undefined)
  setInterval(() => {
    if (require('node:fs').existsSync(${JSON.stringify(crashFile)})) throw new Error('injected bug');
  }, 50).unref();`;
const hangFile = join(directory, 'hang');
/** The first worker stands still while the file exists. */
const HANG_HOOK = `if (require('node:worker_threads').workerData?.worker === 1)
  setInterval(() => {
    while (require('node:fs').existsSync(${JSON.stringify(hangFile)}))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  }, 50).unref();`;
const blindFile = join(directory, 'blind');
/** While the file exists, a worker can open no shard, neither by itself nor through the main thread. */
const BLIND_HOOK = `{
  const { parentPort } = require('node:worker_threads');
  const post = parentPort?.postMessage.bind(parentPort);
  if (parentPort !== null)
    parentPort.postMessage = ([text, ...bytes], moved) => {
      const isBlind = require('node:fs').existsSync(${JSON.stringify(blindFile)});
      post([isBlind ? text.replaceAll(/"(lend|get)Shard"/g, '"unknown"') : text, ...bytes], moved);
    };
}`;
const growthFile = join(directory, 'grow');
/**
 * While the file exists, the main thread grows by 10 MiB a second. Each worker then drops an object, which
 * only a full collection finalizes, and reports that with a file of its own. The event loop counts as idle
 * meanwhile, because its utilization includes the waits for a busy machine's CPU.
 */
const GARBAGE_HOOK = `{
  const [fs, { isMainThread, workerData }] = [require('node:fs'), require('node:worker_threads')];
  const file = ${JSON.stringify(growthFile)};
  const registry = new FinalizationRegistry((worker) => fs.writeFileSync(file + worker, ''));
  const held = [];
  const measure = performance.eventLoopUtilization;
  performance.eventLoopUtilization = (...args) => ({ ...measure(...args), ...(held.length > 0 && { utilization: 0 }) });
  setInterval(() => {
    if (!fs.existsSync(file)) held.length = 0;
    else if (isMainThread) held.push(Buffer.alloc(1024 * 1024, 1));
    else registry.register({}, workerData?.worker);
  }, 100).unref();
}`;

let cluster: TestCluster;
let wire: S3Wire;

beforeAll(async () => {
  const hook = join(directory, 'hook.cjs');
  writeFileSync(hook, CRASH_HOOK + HANG_HOOK + BLIND_HOOK + GARBAGE_HOOK);
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --require ${hook}`;
  const config = `[access_log]\nfile = "${accessLog}"`;
  const shape = { nodes: 1, dataShards: 1, parityShards: 0 };
  cluster = await TestCluster.start({ ...shape, s3: 'workers = 2', config, logLevel: 'debug' });
  wire = cluster.wire(1, { silenceMs: 60_000 });
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket }));
  await wire.send({ method: 'PUT', path: `/${Bucket}/large`, body: LARGE });
}, 120_000);
afterAll(async () => {
  wire.close();
  await cluster.close();
  rmSync(directory, { recursive: true });
}, 60_000);

async function metric(series: string): Promise<number> {
  const lines = (await cluster.probe(1, '/-/metrics')).split('\n');
  expect(lines.length).toBeGreaterThan(1);
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length) ?? 0);
}

/** A request on a connection of its own. `cut` resolves with whether it ended without a whole reply. */
function begin(request: WireRequest) {
  const own = cluster.wire(1, { silenceMs: 60_000 });
  const cut = own.send(request).then(
    () => false,
    () => true,
  );
  return { cut, close: () => own.close() };
}

/** An upload that stops halfway and a download that is not read, once both are running. */
async function stalledTransfers() {
  let onHead: (response: IncomingMessage) => void = () => undefined;
  const head = new Promise<IncomingMessage>((resolve) => (onHead = resolve));
  const download = begin({ method: 'GET', path: `/${Bucket}/large`, onHead: (it) => onHead(it.pause()) });
  const response = await head;
  const halfway = new Promise(() => undefined);
  const upload = begin({ method: 'PUT', path: `/${Bucket}/cut`, body: LARGE, halfway });
  await until(async () => (await metric('predastore_s3_in_flight')) === 2 && (await metric(RESERVED)) > 0);
  return { download, upload, response };
}

/** Sends a request, and finds in the log which thread has served it. */
async function threadServing(client: S3Wire): Promise<number | 'main'> {
  const { headers } = await client.send({ method: 'GET', path: '/' });
  const entry = new RegExp(`^.*"${String(headers['x-amz-request-id'])}".*"S3 request"}$`, 'm');
  await until(async () => entry.test(await cluster.log(1)));
  return JSON.parse(entry.exec(await cluster.log(1))![0]).worker ?? 'main';
}

async function untilNothingIsHeld(): Promise<void> {
  await until(async () => (await metric('predastore_s3_in_flight')) + (await metric(RESERVED)) === 0, 10_000);
  expect((await wire.send({ method: 'HEAD', path: `/${Bucket}/cut` })).status).toBe(404);
}

test.each([0, 100, 65_536, 65_537, 3_000_000])(
  'concurrent objects of %i bytes come back unchanged',
  async (size) => {
    const s3 = cluster.s3(1);
    const roundTrip = async (_: unknown, index: number): Promise<boolean> => {
      const [Key, bytes] = [`${size}/${index}`, randomBytes(size)];
      // The SDK sends a stream in chunks, with its checksum in a trailer.
      const Body = index % 2 === 0 || size === 0 ? bytes : Readable.from([bytes]);
      await s3.send(new PutObjectCommand({ Bucket, Key, Body, ContentLength: size }));
      const reply = await s3.send(new GetObjectCommand({ Bucket, Key }));
      return bytes.equals(await reply.Body!.transformToByteArray()) && reply.ChecksumCRC32 !== undefined;
    };
    expect(await Promise.all(Array.from({ length: 6 }, roundTrip))).not.toContain(false);
  },
  60_000,
);

test('a customer key, unusual text and the request to skip MD5 reach the store', async () => {
  const s3 = cluster.s3(1);
  const [Key, Body] = ['text/é 😀\u2028"\\', randomBytes(100_000)];
  const secret = {
    Bucket,
    Key,
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey: randomBytes(32).toString('base64'),
  };
  await s3.send(new PutObjectCommand({ ...secret, Body, Metadata: { bytes: '1' } }));
  const reply = await s3.send(new GetObjectCommand(secret));
  expect(Body.equals(await reply.Body!.transformToByteArray())).toBe(true);
  expect(reply.Metadata).toEqual({ bytes: '1' });
  const { Contents } = await s3.send(
    new ListObjectsV2Command({ Bucket, Prefix: 'text/', EncodingType: 'url' }),
  );
  expect(Contents!.map((entry) => decodeURIComponent(entry.Key!))).toEqual([Key]);
  const headers = { 'x-spinifex-ebs': 'true', 'x-amz-checksum-crc64nvme': 'rosUhgp5mIg=' };
  const chunk = await wire.send({
    method: 'PUT',
    path: `/${Bucket}/chunk`,
    headers,
    body: Buffer.from('123456789'),
  });
  expect(chunk.headers.etag).toBe('"ae8b14860a7998880000000000000009"');
});

test('ranges within and across the parts of an object come back unchanged', async () => {
  const [s3, object, MIB] = [cluster.s3(1), { Bucket, Key: 'parts' }, 1024 ** 2];
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(object));
  const Parts = [];
  for (const PartNumber of [1, 2, 3, 4]) {
    const Body = LARGE.subarray((PartNumber - 1) * 6 * MIB, PartNumber * 6 * MIB);
    const { ETag } = await s3.send(new UploadPartCommand({ ...object, UploadId, PartNumber, Body }));
    Parts.push({ PartNumber, ETag });
  }
  await s3.send(new CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload: { Parts } }));
  for (const [start, length] of [
    [7 * MIB + 1, 4_112],
    [12 * MIB - 100, 4_112],
    [12 * MIB - 100_000, 200_000],
    [11 * MIB, 8 * MIB],
    [LARGE.length - 1, 1],
  ]) {
    const headers = { range: `bytes=${start}-${start + length - 1}` };
    const { body } = await wire.send({ method: 'GET', path: `/${Bucket}/parts`, headers });
    expect([start, body.equals(LARGE.subarray(start, start + length))]).toEqual([start, true]);
  }
}, 60_000);

test('a worker builds the same pages of a listing as the main thread', async () => {
  const s3 = cluster.s3(1);
  const put = (_: unknown, at: number) =>
    s3.send(new PutObjectCommand({ Bucket, Key: `list/${at}`, Body: 'é' }));
  await Promise.all(Array.from({ length: 30 }, put));
  await s3.send(new DeleteObjectCommand({ Bucket, Key: 'list/12' }));
  const asked = { Bucket, Prefix: 'list/', MaxKeys: 20 };
  const pages = async (Delimiter?: string) => {
    const first = await s3.send(new ListObjectsV2Command({ ...asked, Delimiter, FetchOwner: true }));
    const ContinuationToken = first.NextContinuationToken;
    const second = await s3.send(new ListObjectsV2Command({ ...asked, Delimiter, ContinuationToken }));
    const old = await s3.send(new ListObjectsCommand({ ...asked, Delimiter, Marker: 'list/0' }));
    return [first, second, old].map(({ $metadata: _metadata, Delimiter: _delimiter, ...page }) => page);
  };
  // The main thread builds every page that has a delimiter, and no key has this one.
  const ofMain = await pages('|');
  expect(ofMain.map(({ Contents }) => Contents.length)).toEqual([20, 9, 20]);
  expect(await pages()).toEqual(ofMain);
});

test('an error keeps its code and its fields', async () => {
  const headers = { 'content-md5': createHash('md5').update('other').digest('base64') };
  const reply = await wire.send({
    method: 'PUT',
    path: `/${Bucket}/bad`,
    headers,
    body: Buffer.from('body'),
  });
  expect(reply.body.toString()).toMatch(/<Code>BadDigest<.*<CalculatedDigest>/);
});

test("an error of the store that stands for an extension of MinIO becomes the extension's refusal", async () => {
  const headers = { 'x-minio-force-delete': 'true' };
  expect((await wire.send({ method: 'DELETE', path: `/${Bucket}`, headers })).status).toBe(501);
});

test('metrics and the access log count the requests of all threads', async () => {
  const series = 'predastore_s3_requests_total{operation="HeadObject",status="200"}';
  const before = await metric(series);
  await Promise.all(
    Array.from({ length: 20 }, () => wire.send({ method: 'HEAD', path: `/${Bucket}/large` })),
  );
  expect(await metric(series)).toBe(before + 20);
  await until(() => Promise.resolve(readFileSync(accessLog, 'utf8').match(/HeadObject/g)?.length === 20));
});

test('the node answers s3.admin.traffic', async () => {
  expect(await cluster.ask(1, 'AdminTraffic')).toMatchObject({ seconds: 15, samples: expect.any(Array) });
});

test('a revoked key is refused at once on every connection', async () => {
  const made = JSON.parse((await cluster.predastore('key', 'add', '--json')).text);
  const s3 = cluster.s3(1, 1, { accessKeyId: made.access_key_id, secretAccessKey: made.secret_access_key });
  const read = () => s3.send(new GetObjectCommand({ Bucket, Key: 'missing' })).catch(({ name }) => name);
  const outcomes = async () => new Set(await Promise.all([read(), read(), read(), read()]));
  expect(await outcomes()).toEqual(new Set(['NoSuchKey']));
  await cluster.predastore('key', 'remove', made.access_key_id);
  expect(await outcomes()).toEqual(new Set(['InvalidAccessKeyId']));
}, 60_000);

test('a long document reserves its memory on the main thread, and releases it', async () => {
  const body = Buffer.from(`<Delete>${`<Object><Key>${'k'.repeat(900)}</Key></Object>`.repeat(50)}</Delete>`);
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const reply = await wire.send({ method: 'POST', path: `/${Bucket}`, query: { delete: '' }, headers, body });
  expect(reply.status).toBe(200);
  await untilNothingIsHeld();
}, 60_000);

test('clients that go away release their memory', async () => {
  const { download, upload } = await stalledTransfers();
  download.close();
  upload.close();
  await untilNothingIsHeld();
}, 60_000);

test('a GET that the gateway refuses after the store has answered releases its memory', async () => {
  const Resource = `arn:aws:s3:::${Bucket}/large`;
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource }];
  await cluster.s3(1).send(new PutBucketPolicyCommand({ Bucket, Policy: JSON.stringify({ Statement }) }));
  const url = `${cluster.endpoint(1)}/${Bucket}/large?response-content-type=text/plain`;
  const ca = readFileSync(join(cluster.directory, 'certs', 'ca.pem'));
  const [response] = (await once(get(url, { ca }), 'response')) as [IncomingMessage];
  expect(response.resume().statusCode).toBe(400);
  await untilNothingIsHeld();
}, 60_000);

test('every thread presents a renewed certificate', async () => {
  const { hostname: host, port } = new URL(cluster.endpoint(1));
  const files = await ensureCertificates({
    directory: join(cluster.directory, 'certs'),
    hosts: [host, 'renewed.example.org'],
    authority: await openS3Authority(await loadMasterKey(join(cluster.directory, 'encryption.key'))),
    clock: systemClock,
    random: systemRandom,
  });
  const { serialNumber } = new X509Certificate(readFileSync(files.certFile));
  process.kill((await cluster.pidOf(1))!, 'SIGHUP');
  const ca = readFileSync(files.caFile);
  await until(async () => {
    const sockets = Array.from({ length: 30 }, () => connect({ host, port: Number(port), ca }));
    await Promise.all(sockets.map((socket) => once(socket, 'secureConnect')));
    const serials = sockets.map((socket) => socket.getPeerCertificate().serialNumber);
    for (const socket of sockets) socket.destroy();
    return serials.every((serial) => serial === serialNumber);
  }, 20_000);
  expect(await cluster.log(1)).toContain('reloaded the TLS certificate');
}, 60_000);

if (nativeCore === null) {
  test('without the native core the node warns that the setting has no effect', async () => {
    expect(await cluster.log(1)).toContain('[s3] workers has no effect without the native core');
  });
} else {
  test('a node that has grown and is calm collects the garbage of its workers too', async () => {
    writeFileSync(growthFile, '');
    try {
      await until(() => [1, 2].every((worker) => existsSync(growthFile + worker)), 50_000);
    } finally {
      rmSync(growthFile);
    }
    expect(await metric('predastore_s3_worker_failures_total')).toBe(0);
  }, 60_000);

  describe('with the native core', () => {
    test('connections are spread over the workers', async () => {
      const own = cluster.wire(1, { silenceMs: 60_000 });
      const threads = await Promise.all(Array.from({ length: 40 }, () => threadServing(own)));
      own.close();
      expect(new Set(threads)).toEqual(new Set([1, 2]));
    }, 60_000);

    test('a worker issues a session and accepts it', async () => {
      const { requestHandler, credentials: key } = cluster.s3(1).config;
      const options = { endpoint: cluster.endpoint(1), region: 'us-east-1', requestHandler };
      const reply = await new STSClient({ ...options, credentials: key }).send(
        new GetSessionTokenCommand({}),
      );
      const session = new STSClient({ ...options, credentials: keysOf(reply) });
      const { Arn, $metadata } = await session.send(new GetCallerIdentityCommand({}));
      expect(Arn).toMatch(/:user\//);
      const entry = new RegExp(`^.*"${$metadata.requestId}".*"S3 request"}$`, 'm');
      await until(async () => entry.test(await cluster.log(1)));
      expect(JSON.parse(entry.exec(await cluster.log(1))[0])).toHaveProperty('worker');
    });

    test('the main thread reads an object whose shards a worker cannot open', async () => {
      const body = randomBytes(100_000);
      await wire.send({ method: 'PUT', path: `/${Bucket}/unseen`, body });
      writeFileSync(blindFile, '');
      try {
        expect(body.equals((await wire.send({ method: 'GET', path: `/${Bucket}/unseen` })).body)).toBe(true);
      } finally {
        rmSync(blindFile);
      }
      await until(async () => (await cluster.log(1)).includes('the main thread repeats a read'));
      await untilNothingIsHeld();
    }, 60_000);

    test('the main thread continues a download whose next part a worker cannot open', async () => {
      // A loan that an earlier test has left would let the worker read a later part.
      await sleep(2_000);
      const onHead = () => writeFileSync(blindFile, '');
      try {
        const { body } = await wire.send({ method: 'GET', path: `/${Bucket}/parts`, onHead });
        expect(body.equals(LARGE)).toBe(true);
      } finally {
        rmSync(blindFile);
      }
      await until(async () => (await cluster.log(1)).includes('the main thread continues a download'));
      await untilNothingIsHeld();
    }, 60_000);

    test('a worker that hangs is replaced', async () => {
      const failures = await metric('predastore_s3_worker_failures_total');
      writeFileSync(hangFile, '');
      try {
        await until(async () => (await cluster.log(1)).includes('it has not answered for 10 s'), 50_000);
      } finally {
        rmSync(hangFile);
      }
      await until(async () => (await metric('predastore_s3_workers')) === 2, 20_000);
      expect(await metric('predastore_s3_worker_failures_total')).toBeGreaterThan(failures);
    }, 90_000);

    test('workers that crash release their memory, are reported and come back; the port stays open', async () => {
      const { download, upload, response } = await stalledTransfers();
      const failures = await metric('predastore_s3_worker_failures_total');
      writeFileSync(crashFile, '');
      await until(async () => (await metric('predastore_s3_worker_failures_total')) >= failures + 2);
      response.resume();
      expect([await download.cut, await upload.cut]).toEqual([true, true]);
      const single = cluster.wire(1, { silenceMs: 60_000, socketsMax: 1 });
      await until(async () => (await threadServing(single)) === 'main');
      rmSync(crashFile);
      await until(async () => (await metric('predastore_s3_workers')) === 2);
      await until(async () => (await threadServing(single)) !== 'main', 20_000);
      single.close();
      await untilNothingIsHeld();
      expect(await cluster.log(1)).toMatch(/injected bug.*a gateway worker has failed/);
    }, 60_000);
  });
}

test('a node that stops lets a running upload finish, and logs it', async () => {
  let finish: (value?: unknown) => void = () => undefined;
  const halfway = new Promise((resolve) => (finish = resolve));
  const upload = wire.send({ method: 'PUT', path: `/${Bucket}/last`, body: LARGE, halfway });
  await until(async () => (await metric('predastore_s3_in_flight')) === 1);
  const stopped = cluster.stop(1);
  await until(async () => (await cluster.probe(1, '/-/readyz').catch(() => '')) === '');
  finish();
  expect((await upload).status).toBe(200);
  await stopped;
  expect(readFileSync(accessLog, 'utf8')).toContain('"last"');
  // A debug line that was being written at the exit can follow this one.
  expect(await cluster.log(1)).toContain('"msg":"stopped"}');
}, 60_000);
