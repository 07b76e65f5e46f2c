// Whole processes: what a kill, an orphaned NATS server and a restart leave of acknowledged objects.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { connect } from 'node:tls';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nativeCore } from '../../../src/base/native/addon.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { DRAIN_LIMIT_MS } from '../../../src/node/running-parts.ts';
import { until } from '../../support/until.ts';
import { PREDASTORE, TestCluster } from '../../support/cluster.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket: 'objects' }));
}, 120_000);
afterAll(async () => {
  await cluster.close();
}, 60_000);

const body = randomBytes(1_500_000);
const digest = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

async function put(client: S3Client, key: string): Promise<void> {
  await client.send(new PutObjectCommand({ Bucket: 'objects', Key: key, Body: body }));
}

async function read(client: S3Client, key: string): Promise<string> {
  const reply = await client.send(new GetObjectCommand({ Bucket: 'objects', Key: key }));
  return digest(await reply.Body!.transformToByteArray());
}

test('an object written through one node is read through every other', async () => {
  await put(cluster.s3(1), 'anywhere');
  for (const node of [1, 2, 3]) expect(await read(cluster.s3(node), 'anywhere')).toBe(digest(body));
});

test('with one machine gone, what was acknowledged is read and new objects are written', async () => {
  await put(cluster.s3(1), 'before');
  await cluster.powerOff(3);
  const patient = cluster.s3(1, 5);
  expect(await read(patient, 'before')).toBe(digest(body));
  await put(patient, 'during');
  await cluster.restart(3);
  expect(await read(cluster.s3(3, 5), 'during')).toBe(digest(body));
}, 120_000);

test('a node that was killed ends its orphaned NATS server at the next start, and knows every object', async () => {
  await cluster.killProcess(2);
  await cluster.restart(2);
  expect(await cluster.log(2)).toContain('ended the nats-server of an earlier run');
  const list = await cluster.s3(2, 5).send(new ListObjectsV2Command({ Bucket: 'objects' }));
  expect(list.Contents?.map(({ Key }) => Key)).toEqual(['anywhere', 'before', 'during']);
}, 120_000);

/** A body whose second half comes when the test says so. */
function heldBack(): { readonly stream: Readable; readonly finish: () => void } {
  let finish = (): void => undefined;
  const asked = new Promise<void>((resolve) => (finish = resolve));
  async function* halves(): AsyncGenerator<Buffer> {
    yield body.subarray(0, body.length / 2);
    await asked;
    yield body.subarray(body.length / 2);
  }
  return { stream: Readable.from(halves()), finish };
}

async function putSlowly(client: S3Client, key: string, stream: Readable): Promise<unknown> {
  const request = { Bucket: 'objects', Key: key, Body: stream, ContentLength: body.length };
  return client.send(new PutObjectCommand(request)).then(
    () => 'stored',
    (error: unknown) => error,
  );
}

test('SIGTERM lets running requests finish, aborts the rest after a timeout, and exits with code 0', async () => {
  await cluster.stop(3);
  const node = cluster.spawn(3);
  let output = '';
  node.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
  const ended = new Promise<number | null>((resolve) => node.once('close', resolve));
  // Files that change while a node starts are read again when it is ready.
  await until(() => Promise.resolve(output.includes('"starting"')));
  node.kill('SIGHUP');
  await until(async () => (await cluster.probe(3, '/-/readyz')) !== '');
  await until(() => Promise.resolve(output.includes('the encryption key was read again')));
  const [slow, stuck] = [heldBack(), heldBack()];
  const [finishing, hanging] = [cluster.s3(3), cluster.s3(3)];
  const finished = putSlowly(finishing, 'finished', slow.stream);
  const cut = putSlowly(hanging, 'cut', stuck.stream);
  await until(async () => (await cluster.probe(3, '/-/metrics')).includes('predastore_s3_in_flight 2'));

  const askedMs = Date.now();
  node.kill('SIGTERM');
  await until(async () => (await cluster.probe(3, '/-/readyz')) === '');
  // Load balancers move on, and clients without a choice are served while the others finish.
  expect(await read(cluster.s3(3), 'anywhere')).toBe(digest(body));
  slow.finish();
  expect(await finished).toBe('stored');
  expect(await cut).toBeInstanceOf(Error);
  expect(await ended).toBe(0);
  expect(Date.now() - askedMs).toBeLessThan(DRAIN_LIMIT_MS + 5_000);
  expect(output).toMatch(/"msg":"stopped"\}\s*$/);
  expect(output).not.toMatch(/stopping .* failed|did not stop in time/);
  stuck.finish();
  expect(await read(cluster.s3(1, 5), 'finished')).toBe(digest(body));
  await expect(read(cluster.s3(1, 5), 'cut')).rejects.toThrow('key does not exist');
  await cluster.restart(3);
}, 120_000);

test('a node that is short of descriptors answers SlowDown, still serves operators, and recovers', async () => {
  const pid = String(await cluster.pidOf(1));
  const client = cluster.s3(1);
  expect(await read(client, 'anywhere')).toBe(digest(body));
  const setLimit = (soft: number): Buffer => execFileSync('prlimit', ['--pid', pid, `--nofile=${soft}:`]);
  const before = Number(/^Max open files\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'utf8'))?.[1]);
  try {
    let refusal: unknown;
    await until(async () => {
      // The margin is two descriptors, and idle connections of earlier tests close meanwhile.
      setLimit(Math.ceil(readdirSync(`/proc/${pid}/fd`).length / 0.93));
      refusal = await read(client, 'anywhere').catch((error: unknown) => error);
      return typeof refusal !== 'string';
    });
    expect(refusal).toMatchObject({ name: 'SlowDown', $metadata: { httpStatusCode: 503 } });
    expect(refusal).toHaveProperty('$response.headers.retry-after', '1');
    const status = await cluster.ask<ReplyOf<'AdminStatus'>>(1, 'AdminStatus');
    expect(status.node_id).toBe('1');
  } finally {
    setLimit(before);
  }
  await until(async () => (await read(client, 'anywhere')) === digest(body));
  expect(await cluster.log(1)).toContain('under pressure');
}, 60_000);

/** `predastore …` on a machine that has nothing of the cluster but what is named. */
function elsewhere(args: readonly string[], variables = {}): { code: number | null; text: string } {
  const env = { PATH: process.env['PATH'], HOME: '/nonexistent', ...variables };
  const { status, stdout, stderr } = spawnSync(process.execPath, [PREDASTORE, ...args], { env });
  return { code: status, text: `${stdout.toString()}${stderr.toString()}` };
}

test('a cluster is operated remotely, with its configuration and key or with an address and an operator key', async () => {
  const config = join(cluster.directory, 'cluster.toml');
  const missing = elsewhere(['status', config]);
  expect(missing).toEqual({
    code: 2,
    text: expect.stringMatching(/no key at .*--encryption-key-file FILE/),
  });
  const byKey = ['--encryption-key-file', join(cluster.directory, 'encryption.key'), config];
  const status = elsewhere(['status', '--json', ...byKey]);
  expect(status.code).toBe(0);
  expect(JSON.parse(status.text)).toMatchObject({
    ready: true,
    nodes: [1, 2, 3].map((node) => ({ node, endpoint: cluster.endpoint(node), status: { ready: true } })),
  });
  const { native_core: core } = await cluster.ask<ReplyOf<'AdminStatus'>>(1, 'AdminStatus');
  expect(core === 'loaded').toBe(nativeCore !== null);
  expect(await cluster.probe(1, '/-/metrics')).toMatch(
    new RegExp(`^predastore_native_core_loaded\\{.*state="${core}".*\\} ${core === 'loaded' ? 1 : 0}$`, 'm'),
  );
  const keyFile = join(cluster.directory, 'operator.nk');
  const { text } = elsewhere(['client-key', '--role', 'operator', keyFile, ...byKey]);
  const variables = Object.fromEntries(
    [...text.matchAll(/^export (PREDASTORE_\w+)=(.*)$/gm)].map(([, ...pair]) => pair),
  );
  const verbose = elsewhere(['status', '--verbose'], variables);
  expect(verbose).toEqual({ code: 0, text: expect.stringMatching(/^node 3 {2}ready/m) });
  expect(verbose.text).toContain(
    `The native core is ${core === 'loaded' ? '' : 'not '}loaded on nodes 1, 2, 3`,
  );
  expect(elsewhere(['tasks', 'status', 'repair'], variables)).toEqual({
    code: 0,
    text: expect.stringMatching(/^node 3 {2}(last|no) sweep/m),
  });
  expect(elsewhere(['node', 'drain', '9'], variables)).toEqual({
    code: 3,
    text: expect.stringContaining('node 9 is not in the ring'),
  });
}, 60_000);

test('`predastore top` shows the requests of every node, until it is interrupted', async () => {
  const key = ['--encryption-key-file', join(cluster.directory, 'encryption.key')];
  const config = join(cluster.directory, 'cluster.toml');
  const top = spawn(process.execPath, [PREDASTORE, 'top', '--seconds', '1', ...key, config]);
  let text = '';
  top.stdout.on('data', (bytes) => (text += bytes));
  const busy = /^ *2 +[1-9][\d.]* +[\d.]+ ms +0\.0 +[\d.]+ MiB +.*ready$/m;
  await until(async () => {
    await put(cluster.s3(2), 'watched');
    return busy.test(text);
  });
  top.kill('SIGINT');
  expect(await once(top, 'exit')).toEqual([0, null]);
  expect(text).toMatch(/^nodes 3\/3 up \| metadata leader/);
}, 60_000);

test('a key that an operator creates works on every node at once, within its permissions, until it is revoked', async () => {
  const made = await cluster.predastore('key', 'add', '--bucket', 'objects', '--read-only', '--json');
  const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = JSON.parse(made.text);
  const ask = (node) =>
    cluster
      .s3(node, 1, { accessKeyId, secretAccessKey })
      .send(new ListObjectsV2Command({ Bucket: 'objects' }));
  for (const node of [1, 2, 3]) expect((await ask(node)).Name).toBe('objects');
  await expect(put(cluster.s3(2, 1, { accessKeyId, secretAccessKey }), 'mine')).rejects.toThrow(
    /not authorized/,
  );
  expect((await cluster.predastore('key', 'list')).text).toContain(`${accessKeyId}  account`);
  const limited = await cluster.predastore('key', 'limit', accessKeyId, '--bucket', 'objects');
  expect(limited).toMatchObject({ code: 0, text: expect.stringContaining('read-only in objects') });
  const writing = await cluster.predastore('key', 'limit', accessKeyId, '--read-write');
  expect(writing).toMatchObject({ code: 0, text: expect.stringContaining('read-write in objects') });
  await put(cluster.s3(2, 1, { accessKeyId, secretAccessKey }), 'mine');
  expect(await cluster.predastore('key', 'remove', accessKeyId)).toMatchObject({ code: 0 });
  for (const node of [1, 2, 3]) await expect(ask(node)).rejects.toThrow(/does not exist in our records/);
}, 60_000);

test('status says why a node cannot use Vault', async () => {
  const sealed = createServer((_request, response) => response.writeHead(503).end('{"sealed":true}'));
  await once(sealed.listen(0, '127.0.0.1'), 'listening');
  const tokenFile = join(cluster.directory, 'vault.token');
  writeFileSync(tokenFile, 'hvs.test', { mode: 0o600 });
  const { port } = sealed.address() as AddressInfo;
  const config = `[vault]\naddress = "http://127.0.0.1:${port}"\ntoken_file = "${tokenFile}"`;
  const single = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
  try {
    await until(async () => !(await single.predastore('status')).text.includes('not been checked yet'));
    expect((await single.predastore('status')).text).toMatch(
      /critical +Vault cannot be used by node 1: Vault is sealed\./,
    );
  } finally {
    await single.close();
    sealed.close();
  }
}, 60_000);

test('after SIGHUP a node serves the new certificate file, and its status shows the expiry', async () => {
  const { hostname: host, port } = new URL(cluster.endpoint(1));
  const certificates = join(cluster.directory, 'certs');
  const ca = readFileSync(join(certificates, 'ca.pem'));
  const shown = (): Promise<{ serialNumber: string; valid_to: string }> =>
    new Promise((resolve, reject) => {
      const socket = connect({ host, port: Number(port), ca }, () => {
        resolve(socket.getPeerCertificate());
        socket.destroy();
      });
      socket.once('error', reject);
    });
  const before = await shown();
  rmSync(join(certificates, 'server.pem'));
  expect(await cluster.predastore('dev', 'certs')).toMatchObject({ code: 0 });
  process.kill((await cluster.pidOf(1))!, 'SIGHUP');
  // By itself it would look ten seconds later.
  await until(async () => (await shown()).serialNumber !== before.serialNumber, 5_000);
  const status = await cluster.ask<ReplyOf<'AdminStatus'>>(1, 'AdminStatus');
  expect(status).toMatchObject({ ready: true, free_fraction: expect.any(Number) });
  expect(Date.parse(status.certificate_expires!)).toBe(Date.parse((await shown()).valid_to));
}, 60_000);

test('a second process on the same data directory is refused', async () => {
  const child = cluster.spawn(1);
  let complaint = '';
  child.stderr.on('data', (chunk: Buffer) => (complaint += chunk.toString()));
  const code = await new Promise((resolve) => child.once('close', resolve));
  expect(code).toBe(2);
  expect(complaint).toMatch(/is in use by process \d+/);
});
