// The operator commands against a running node: their JSON, their exit codes, and whom they trust.

import { spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, ListMultipartUploadsCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { RUNNING_RELEASE } from '../../../src/base/platform/version.ts';
import { sizeOfPart } from '../../../src/net/client/stream-parts.ts';
import { PREDASTORE, TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  await until(async () => (await cluster.ask(1, 'AdminHealth')).state === 'healthy', 90_000);
}, 180_000);
afterAll(() => cluster.close(), 60_000);

const pathOf = (name) => join(cluster.directory, name);

function start(args, variables = {}, last = pathOf('cluster.toml')) {
  const env = { PATH: process.env['PATH'], PREDA_DIR: cluster.directory, ...variables };
  const child = spawn(process.execPath, [PREDASTORE, ...args, last], { env });
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr']) child[name].on('data', (bytes) => (printed[name] += bytes));
  return { child, printed, closed: once(child, 'close') };
}

async function run(line, variables) {
  const { printed, closed } = start(line.split(' '), variables);
  const [code] = await closed;
  return { code, ...printed };
}

async function json(line, variables) {
  const { code, stdout, stderr } = await run(`${line} --json`, variables);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return JSON.parse(stdout);
}

/** What a command that runs until Ctrl-C has printed when `pattern` first matches. */
async function watch(line, pattern, variables) {
  const { child, printed, closed } = start(line.split(' '), variables);
  try {
    await until(async () => pattern.test(printed.stdout), 50_000);
  } finally {
    child.kill('SIGINT');
    await closed;
  }
  return printed.stdout;
}

test('status begins with the verdict, and with --verbose shows capacity and where the node is', async () => {
  expect((await run('status')).stdout).toMatch(
    /^Healthy: [^]*^Stored: .*\nStill fits: .*\n\nnode 1 {2}ready .*\n$/m,
  );
  const { code, stdout } = await run('status --verbose');
  const { hostname } = new URL(cluster.endpoint(1));
  expect(code).toBe(0);
  expect(stdout).toMatch(/^Healthy: /);
  expect(stdout).toMatch(/^Capacity: \S+ \w+ raw, \S+ \w+ usable with RS 1\+0, \S+ \w+ used/m);
  expect(stdout).toMatch(/^ {2}disk 1 {2}\S+ {2}active /m);
  expect(stdout).toMatch(/^node 1 {2}ready .*\n {2}address \S+ {2}version \d.* {2}metadata role leader$/m);
  expect(await json('status')).toMatchObject({
    summary: stdout.split('\n')[0],
    nodes: [{ node: 1, address: hostname, metadata_role: 'leader' }],
    health: { capacity: { raw_bytes: expect.any(Number) } },
  });
}, 60_000);

test.each([
  ['upgrade', { state: 'finalized', cluster_version: 6, nodes: [{ node: 1, ...RUNNING_RELEASE }] }],
  ['upgrade finalize', { cluster_version: 6, changed: false }],
  ['node', { nodes: [{ node: 1, ...RUNNING_RELEASE }] }],
  ['tasks status repair', { nodes: [{ node: 1, repair: { sweep_lost: 0 } }] }],
  ['tasks status orphans', { nodes: [{ node: 1, orphans: { collected: 0 } }] }],
  ['tasks status lifecycle', { nodes: [{ node: 1, lifecycle: { expired: 0 } }] }],
  ['tasks start scrub', { nodes: [{ node: 1, scrub: { damaged: 0 } }] }],
  ['tasks status backups', { nodes: [{ node: 1, backups: { failures: 0 } }] }],
  [
    'tasks',
    {
      nodes: [
        {
          node: 1,
          tasks: expect.arrayContaining([
            expect.objectContaining({ name: 'monitoring the health of the cluster' }),
          ]),
        },
      ],
    },
  ],
  ['env', { environment: { AWS_ACCESS_KEY_ID: TEST_CREDENTIALS.accessKeyId } }],
  ['env --endpoints', { endpoints: [expect.stringMatching(/^https:/)] }],
  ['dev certs', { ca_file: expect.stringMatching(/ca\.pem$/) }],
  ['nats-users', { nats_conf: expect.stringContaining('users: [') }],
  ['nats-users --nsc', { commands: expect.arrayContaining([expect.stringContaining('nsc')]) }],
])(
  '%s --json prints one document',
  async (line, document) => expect(await json(line)).toMatchObject(document),
  60_000,
);

test('config get --all does not offer the setting for tests', async () => {
  const { stdout } = await run('config get --all');
  expect(stdout).toMatch(/^lifecycle\./m);
  expect(stdout).not.toContain('debug_day_seconds');
}, 60_000);

test('ca prints the same certificate as text and as JSON', async () => {
  const pem = await readFile(pathOf('certs/ca.pem'), 'utf8');
  expect([(await run('ca')).stdout, await json('ca')]).toEqual([pem, { pem }]);
}, 60_000);

test('ca --with-nats adds the CA certificate of the NATS servers', async () => {
  const { stdout } = await run('ca --with-nats');
  expect(stdout).toContain(await readFile(pathOf('certs/ca.pem'), 'utf8'));
  expect(new Set(stdout.match(/-----BEGIN CERTIFICATE-----[^-]+/g)).size).toBe(2);
}, 60_000);

describe('put -', () => {
  const [Bucket, PART] = ['piped', 16 * 1024 * 1024];
  const bytes = randomBytes(2 * PART + 1);
  const get = (Key) => cluster.s3(1).send(new GetObjectCommand({ Bucket, Key }));
  const uploads = async () =>
    (await cluster.s3(1).send(new ListMultipartUploadsCommand({ Bucket }))).Uploads ?? [];
  const put = (key) => {
    const variables = {
      PREDASTORE_CONFIG: pathOf('cluster.toml'),
      PREDASTORE_ACCOUNT: TEST_CREDENTIALS.accountId,
      TMPDIR: pathOf('missing'),
    };
    return start(['put', '--json', '-'], variables, `${Bucket}/${key}`);
  };
  beforeAll(() => cluster.s3(1).send(new CreateBucketCommand({ Bucket })));

  test.each([0, PART, 2 * PART + 1])(
    'stores %d bytes with a checksum, and without a temporary file',
    async (Size) => {
      const { child, printed, closed } = put('whole');
      child.stdin.end(bytes.subarray(0, Size));
      expect([await closed, printed.stderr]).toEqual([[0, null], '']);
      const { Body, ETag, ChecksumCRC32C } = await get('whole');
      expect(bytes.subarray(0, Size).equals(await Body.transformToByteArray())).toBe(true);
      expect(JSON.parse(printed.stdout)).toEqual({ Bucket, Key: 'whole', Size, ETag });
      expect(ETag).toBe(`"${hash('md5', bytes.subarray(0, Size))}"`);
      expect(ChecksumCRC32C).toHaveLength(8);
    },
    60_000,
  );

  test.each(['SIGINT', 'SIGTERM'])(
    'leaves nothing after %s',
    async (signal) => {
      const { child, closed } = put('cut');
      child.stdin.write(bytes.subarray(0, PART + 1));
      await until(async () => (await uploads()).length === 1, 50_000);
      child.kill(signal);
      // Ctrl-C also ends the writer of the pipe.
      if (signal === 'SIGINT') child.stdin.end();
      expect([await closed, await uploads()]).toEqual([[null, signal], []]);
      await expect(get('cut')).rejects.toMatchObject({ name: 'NoSuchKey' });
    },
    60_000,
  );

  test('leaves no upload when a part is refused', async () => {
    await json(`bucket quota --bucket ${Bucket} --size 40M`);
    const { child, printed, closed } = put('large');
    child.stdin.end(bytes.subarray(0, PART + 1));
    expect((await closed)[0]).toBeGreaterThan(0);
    expect([printed.stderr, await uploads()]).toEqual([expect.stringMatching(/quota/i), []]);
  }, 60_000);

  test('has room for the 5 TiB of a single PUT', () => {
    const sizes = Array.from({ length: 10_000 }, (_, index) => sizeOfPart(index, PART));
    expect(sizes.reduce((sum, size) => sum + size)).toBeGreaterThan(5 * 2 ** 40);
  });
});

test('changes of a key are reported as JSON', async () => {
  const { access_key_id: id } = await json('key add');
  const { code, stdout, stderr } = await run(`key limit ${id} --read-only --json`);
  expect({ code, stderr }).toEqual({ code: 0, stderr: expect.stringContaining('To restore the earlier') });
  expect(JSON.parse(stdout)).toMatchObject({ scope: { read_only: true } });
  expect(await json(`key remove ${id}`)).toMatchObject({ access_key_id: id });
}, 60_000);

test.each([
  ['key show NOPE', 3],
  ['key limit NOPE --read-only', 3],
  ['key remove NOPE', 3],
  ['kms describe alias/nope', 3],
  ['replication site remove nope', 3],
  ['bucket quota --bucket nope --size 1G', 3],
  ['bucket rate-limit --bucket nope --requests 5', 3],
  ['du --bucket nope', 3],
  ['node drain 9', 3],
  ['key frob', 2],
  ['key add --account 12', 2],
  ['key add --expires 2001-01-01', 2],
])(
  '%s exits with %d and one line',
  async (line, code) => {
    expect(await run(line)).toEqual({
      code,
      stdout: '',
      stderr: expect.stringMatching(/^predastore: .*\n$/),
    });
  },
  60_000,
);

test('top --json prints the rates of each interval on one line', async () => {
  const [line] = (await watch('top --seconds 1 --json', /\n/)).split('\n');
  expect(JSON.parse(line)).toMatchObject({ nodes: [{ node: 1, requests_per_second: expect.any(Number) }] });
}, 60_000);

test('an unknown CA is named as the reason for missing rates, and a CA of the system is trusted', async () => {
  // With an operator key, the command cannot derive the CA of the cluster.
  const { file } = await json(`client-key --role operator ${pathOf('operator.nk')}`);
  const untrusting = { PREDASTORE_NKEY: file };
  expect(await watch('top --seconds 1', /No rates.*\n/, untrusting)).toMatch(
    /No rates for node 1: its certificate cannot be verified .* --ca FILE/,
  );
  expect((await json('status', untrusting)).nodes[0]).toHaveProperty('endpoint_problem');
  const trusting = { ...untrusting, SSL_CERT_FILE: pathOf('certs/ca.pem') };
  expect((await json('status', trusting)).nodes[0]).not.toHaveProperty('endpoint_problem');
}, 120_000);

test('a node that starts fenced does not log that it is ready', async () => {
  expect(await cluster.log(1)).toContain('"msg":"ready"');
  await cluster.remakeMetadataStream();
  await until(async () => (await cluster.ask(1, 'AdminStatus')).state === 'Fenced');
  await cluster.stop(1);
  await cluster.launch(1);
  await until(async () => (await cluster.log(1)).includes('started fenced'));
  expect((await cluster.log(1)).split('"msg":"starting"').at(-1)).not.toContain('"msg":"ready"');
  expect((await run('status')).stdout).toMatch(/^Unavailable: the metadata is fenced/);
}, 180_000);

test('a stopped cluster is reported as unavailable, and its metadata can be examined', async () => {
  expect(await json('dev down')).toEqual({ stopped: 1, problems: [] });
  expect(await run('status')).toMatchObject({ code: 1, stdout: expect.stringMatching(/^Unavailable: /) });
  expect((await run('key list')).code).toBe(5);
  expect(await json('recover')).toMatchObject({ applied: false, nodes: [{ node: 1 }] });
}, 120_000);
