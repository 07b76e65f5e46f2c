// What Spinifex's installer writes on three machines runs as it is: another encryption key on each, one key that they share, the
// variables of its unit, IAM in a NATS server of its own.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { Agent, get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { issueNatsCertificate, natsAuthorityPem } from '../../../src/net/pki/nats-certificates.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { NODE_PROCESS_FLAGS } from '../../../src/base/platform/process-flags.ts';
import { ENTRY } from '../../support/cluster.ts';
import { startNats } from '../../support/nats-server.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { ADMIN_PORT, NORTHSTAR_KEY, SYSTEM_KEY, spinifexFile } from '../../support/spinifex-files.ts';
import { until } from '../../support/until.ts';

const READY_LIMIT_MS = 90_000;
const USUAL_PORTS = { gate: 8443, meta: 7660, blob: 6660 };
const MOVING_PORTS = { gate: 18_443, meta: 17_660, blob: 16_660 };
const network = reserveNetwork();
const machines = [1, 2, 3].map((id) => `${network}.${id}`);
const body = randomBytes(3_000_000);
let root;
let nats;
let ca;
let running = [];

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'machines-'));
  nats = await startNats({ config: 'authorization { token: "token-of-the-cluster" }' });
  const authorityKey = randomBytes(32);
  ca = await natsAuthorityPem(authorityKey);
  const shared = randomBytes(32);
  for (const address of machines) {
    const settings = join(root, address);
    await mkdir(join(settings, 'predastore'), { recursive: true });
    const { certPem, keyPem } = await issueNatsCertificate(authorityKey, [address], systemRandom);
    await writeFile(join(settings, 'ca.pem'), ca);
    await writeFile(join(settings, 'server.pem'), certPem);
    await writeFile(join(settings, 'server.key'), keyPem, { mode: 0o640 });
    await writeFile(join(settings, 'master.key'), shared, { mode: 0o640 });
    await writeFile(join(settings, 'predastore', 'encryption.key'), randomBytes(32), { mode: 0o600 });
  }
}, 60_000);

afterAll(async () => {
  await stop();
  await nats.stop();
  await rm(root, { recursive: true });
}, 60_000);

async function start(ports, hasOptionalSettings = false) {
  for (const [index, address] of machines.entries()) {
    const settings = join(root, address);
    const dataDirectory = join(settings, 'data');
    const text = spinifexFile({
      machines,
      ports,
      settings,
      dataDirectory,
      natsUrl: nats.urls[0],
      hasOptionalSettings,
    });
    const file = join(settings, 'predastore', 'predastore.toml');
    await writeFile(file, text);
    const env = {
      PATH: process.env['PATH'],
      NATS_SERVER_BIN: process.env['NATS_SERVER_BIN'],
      SPINIFEX_PREDASTORE_CONFIG_PATH: file,
      SPINIFEX_PREDASTORE_BASE_PATH: dataDirectory,
      SPINIFEX_PREDASTORE_ENCRYPTION_KEY_FILE: join(settings, 'predastore', 'encryption.key'),
    };
    const stdio = ['ignore', 'ignore', 'inherit'];
    running.push(
      spawn(process.execPath, [...NODE_PROCESS_FLAGS, ENTRY, '-host', String(index + 1)], { env, stdio }),
    );
    if (!hasOptionalSettings || index > 0) continue;
    // The first node has no quorum yet, but its admin port answers.
    await until(
      async () => (await admin(0, '/healthz').catch(() => undefined))?.code === 200,
      READY_LIMIT_MS,
    );
    expect(await admin(0, '/readyz')).toEqual({ code: 503, status: 'unready', checks: {} });
  }
  for (const address of machines)
    await until(() => isReady(`https://${address}:${ports.gate}/-/readyz`), READY_LIMIT_MS);
}

async function stop() {
  const alive = running.filter(({ exitCode }) => exitCode === null);
  const ended = alive.map((child) => once(child, 'exit'));
  for (const child of alive) child.kill();
  await Promise.all(ended);
  running = [];
}

async function admin(machine, path) {
  const reply = await fetch(`http://${machines[machine]}:${ADMIN_PORT}${path}`);
  return { code: reply.status, ...(await reply.json()) };
}

function isReady(url) {
  return new Promise((resolve) => {
    const request = get(url, { ca, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode === 200);
    });
    request.once('error', () => resolve(false));
  });
}

async function withS3(machine, { gate }, credentials, work) {
  const s3 = new S3Client({
    endpoint: `https://${machines[machine]}:${gate}`,
    region: 'ap-southeast-2',
    credentials,
    forcePathStyle: true,
    requestHandler: { httpsAgent: new Agent({ ca }) },
  });
  try {
    return await work(s3);
  } finally {
    s3.destroy();
  }
}

async function read(s3) {
  const { Body } = await s3.send(new GetObjectCommand({ Bucket: 'ecr-000000000001', Key: 'layer' }));
  return Buffer.from(await Body.transformToByteArray());
}

test('the nodes form a cluster, the keys have the permissions that Spinifex expects, and other ports change nothing', async () => {
  await start(MOVING_PORTS);
  await withS3(0, MOVING_PORTS, SYSTEM_KEY, async (s3) => {
    // No bucket of its `policy`.
    await s3.send(new CreateBucketCommand({ Bucket: 'ecr-000000000001' }));
    await s3.send(new PutObjectCommand({ Bucket: 'ecr-000000000001', Key: 'layer', Body: body }));
  });
  expect(body.equals(await withS3(2, MOVING_PORTS, SYSTEM_KEY, read))).toBe(true);
  await expect(withS3(1, MOVING_PORTS, NORTHSTAR_KEY, read)).rejects.toMatchObject({ name: 'AccessDenied' });
  await stop();
  await start(USUAL_PORTS, true);
  expect(body.equals(await withS3(1, USUAL_PORTS, SYSTEM_KEY, read))).toBe(true);
}, 300_000);

test('the admin port reports what the node observes', async () => {
  const untilChecks = async (code, checks) => {
    let reply;
    const fits = () => Object.entries(checks).every(([name, result]) => reply.checks[name] === result);
    await until(async () => (reply = await admin(0, '/readyz')).code === code && fits(), READY_LIMIT_MS);
    return reply;
  };
  const ok = {
    meta_leader: 'ok',
    meta_reachable: 'ok',
    blob_nodes: 'ok',
    blob_node_4: 'ok',
    blob_node_5: 'ok',
  };
  const checks = { ...ok, blob_node_6: 'ok' };
  expect(await untilChecks(200, checks)).toEqual({ code: 200, status: 'ready', checks });
  await until(async () => (await admin(0, '/repair')).passes > 0, READY_LIMIT_MS);
  expect(await admin(0, '/repair')).toMatchObject({
    enabled: true,
    pending: 0,
    last_pass: { outcome: 'complete' },
  });
  // Only s3d is paused, so the metadata keeps its quorum.
  try {
    running[2].kill('SIGSTOP');
    await untilChecks(200, { ...ok, blob_node_6: 'failed' });
    running[1].kill('SIGSTOP');
    await untilChecks(503, { blob_nodes: 'failed', blob_node_4: 'ok' });
    expect(await admin(0, '/healthz')).toEqual({ code: 200, status: 'ok' });
  } finally {
    for (const child of running) child.kill('SIGCONT');
  }
}, 300_000);
