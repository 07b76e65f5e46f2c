// `s3d --auto-setup` with the variables of the image, but without a container. image.test.ts runs the image.

import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  GetObjectCommand,
  ListBucketsCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { parse } from 'smol-toml';
import { NODE_PROCESS_FLAGS } from '../../../src/base/platform/process-flags.ts';
import { ENTRY, PREDASTORE, natsServerPath, sdkClientOf } from '../../support/cluster.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { refusal } from '../../support/sdk.ts';
import { until } from '../../support/until.ts';

type Variables = Record<string, string>;

const SECRET = 'first-secret-0123456789';
const KEY = { PREDASTORE_ACCESS_KEY_ID: 'first', PREDASTORE_SECRET_ACCESS_KEY: SECRET };
const LIMIT_MS = 180_000;
const network = reserveNetwork();
const children: ChildProcess[] = [];
let directory: string;
let natsServer: string;

beforeAll(async () => {
  natsServer = await natsServerPath();
  directory = await mkdtemp(join(tmpdir(), 'predastore-volumes-'));
});

afterAll(async () => {
  const running = children.filter((child) => (child.exitCode ?? child.signalCode) === null);
  await Promise.all(running.filter((child) => child.kill()).map((child) => once(child, 'close')));
  await rm(directory, { recursive: true, force: true });
}, LIMIT_MS);

const newVolume = () => mkdtemp(join(directory, 'volume-'));
/** Tests must not listen on every address. */
const at = (host: number) => ({
  PREDASTORE_ADDRESS: `${network}.${host}`,
  PREDASTORE_HOST: `${network}.${host}`,
});

function start(volume: string, variables: Variables, args: string[] = [], program = ENTRY) {
  const image = { PREDASTORE_AUTO_SETUP: '1', PREDASTORE_BASE_PATH: volume, NATS_SERVER_BIN: natsServer };
  const flags = program === ENTRY ? NODE_PROCESS_FLAGS : [];
  const child = spawn(process.execPath, [...flags, program, ...args], { env: { ...image, ...variables } });
  children.push(child);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  const ended = once(child, 'close').then(([code]) => ({ code, output }));
  return { child, ended, output: () => output };
}

async function serve(volume: string, variables: Variables, args: string[] = []) {
  const { child, ended, output } = start(volume, variables, args);
  await until(() => output().includes('"ready"') || child.exitCode !== null, LIMIT_MS);
  expect(output()).toContain('"ready"');
  return { log: output(), stop: () => (child.kill(), ended) };
}

function clientOf(endpoint: string, accessKeyId: string, secretAccessKey: string, ca = Buffer.alloc(0)) {
  const credentials = { accessKeyId, secretAccessKey };
  return sdkClientOf(ca, { endpoint, region: 'us-east-1', credentials, maxAttempts: 1 });
}

const s3TableOf = async (volume: string) =>
  parse(await readFile(join(volume, 'config/cluster.toml'), 'utf8')).s3;

const abortRuleIn = async (s3: ReturnType<typeof clientOf>, Bucket: string) =>
  (await s3.send(new CreateMultipartUploadCommand({ Bucket, Key: 'k' }))).AbortRuleId;

const bucketsOf = async (s3: ReturnType<typeof clientOf>) =>
  (await s3.send(new ListBucketsCommand({}))).Buckets?.map(({ Name }) => Name);

test(
  "MinIO's command starts a store, and a restart applies changed variables and keeps the objects",
  async () => {
    const volume = await newVolume();
    // What a first start leaves if it is killed before it has written the configuration.
    await mkdir(join(volume, 'config'));
    await mkdir(join(volume, 'node-1'));
    await writeFile(join(volume, 'config/setup.json'), '{"v":1,"comm');
    await writeFile(join(volume, 'config/encryption.key'), '');

    await mkdir(join(volume, 'of-mkdir/prefix'), { recursive: true });

    const minio = {
      ...{ MINIO_ROOT_USER: 'first', MINIO_ROOT_PASSWORD: SECRET, MINIO_UPDATE: 'off' },
      ...{ MINIO_DOMAIN: 'files.test', MINIO_SERVER_URL: 'http://files.test:9000' },
    };
    const command = ['server', volume, '--console-address', ':9001'];
    const first = await serve(volume, { ...minio, ...at(1), PREDASTORE_BUCKETS: 'minio, spare' }, command);
    expect(first.log).toContain('MINIO_UPDATE has no effect');
    expect(first.log).toContain('the console is at /-/console on port 9000');
    const endpoint = `http://${network}.1:9000`;
    const get = async (path: string) => (await fetch(`${endpoint}${path}`)).text();
    const plain = clientOf(endpoint, 'first', SECRET);
    expect(await bucketsOf(plain)).toEqual(['minio', 'of-mkdir', 'spare']);
    expect(await s3TableOf(volume)).toMatchObject({
      ...{ any_region: true, default_cors_origins: ['*'], ignore_canned_acls: true, minio_dialect: true },
      ...{ domains: ['files.test'], public_endpoint: 'http://files.test:9000' },
    });
    expect(await abortRuleIn(plain, 'minio')).toBe('predastore-abandoned-uploads');
    await plain.send(new DeleteBucketCommand({ Bucket: 'spare' }));
    expect(await get('/-/console')).toContain('<html');

    const object = { Bucket: 'minio', Key: 'health/live' };
    await plain.send(new PutObjectCommand({ ...object, Body: 'an object' }));
    expect([await get('/minio/health/live'), await get('/minio/health/ready')]).toEqual(['ok\n', 'ready\n']);
    const Statement = [
      { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::minio/*' },
    ];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    await plain.send(new PutBucketPolicyCommand({ Bucket: 'minio', Policy }));
    expect([await get('/minio/health/live'), await get('/minio/health/ready')]).toEqual([
      'an object',
      'ready\n',
    ]);

    expect(await start(volume, { ...KEY, ...at(3) }).ended).toEqual({
      code: 2,
      output: expect.stringContaining('another container is using the volume'),
    });
    expect(await start(volume, at(1), ['ready']).ended).toEqual({ code: 0, output: 'ready\n' });
    const stopped = await first.stop();
    expect(stopped.code).toBe(0);
    expect(stopped.output).not.toContain(SECRET);
    expect(await start(volume, at(1), ['ready']).ended).toMatchObject({ code: 1 });
    expect(await start(volume, { PREDASTORE_REGION: 'eu-west-1' }).ended).toEqual({
      code: 2,
      output: expect.stringContaining('the buckets of this volume are in region us-east-1'),
    });

    const secretFile = join(directory, 'secret');
    await writeFile(secretFile, 'second-secret-0123456789\n');
    const disk = await newVolume();
    const second = await serve(volume, {
      ...at(2),
      PREDASTORE_ACCESS_KEY_ID: 'second',
      PREDASTORE_SECRET_ACCESS_KEY_FILE: secretFile,
      PREDASTORE_TLS: 'on',
      PREDASTORE_BUCKETS: 'later',
      PREDASTORE_DISKS: `${disk}/`,
      PREDASTORE_SETTINGS: '[access_log]\nfile = "requests.log"',
    });
    expect(second.log).toContain('the first key is now second');
    expect(second.log).not.toContain('has no effect');
    const [ca, secure] = [await readFile(join(volume, 'config/ca.pem')), `https://${network}.2:9000`];
    const s3 = clientOf(secure, 'second', 'second-secret-0123456789', ca);
    expect(await bucketsOf(s3)).toEqual(['later', 'minio', 'of-mkdir']);
    expect(await (await s3.send(new GetObjectCommand(object))).Body?.transformToString()).toBe('an object');
    expect(await refusal(bucketsOf(clientOf(secure, 'first', SECRET, ca)))).toBe('403 InvalidAccessKeyId');

    expect(await readdir(disk)).toContain('label.json');
    expect(existsSync(join(volume, 'config/requests.log'))).toBe(true);

    // It is an ordinary node: commands find it, and another machine can join.
    const { output } = await start(volume, {}, ['token', 'add', '--json'], PREDASTORE).ended;
    const other = await newVolume();
    const flags = ['--address', `${network}.3`, '--port', '9001', '--data-dir', other, '--no-start'];
    const joined = await start(other, {}, ['join', JSON.parse(output).token, ...flags], PREDASTORE).ended;
    expect(joined).toEqual({ code: 0, output: expect.stringContaining('Node 2 is set up') });
    expect(existsSync(join(other, 'config/cluster.toml'))).toBe(true);
    expect((await second.stop()).code).toBe(0);
  },
  2 * LIMIT_MS,
);

test(
  'a named disk on another file system brings parity, whatever its size',
  async () => {
    const [volume, disk] = [await newVolume(), await mkdtemp('/dev/shm/predastore-disk-')];
    const node = await serve(volume, { ...at(9), ...KEY, PREDASTORE_DISKS: disk });
    try {
      const command = async (...args: string[]) => (await start(volume, {}, args, PREDASTORE).ended).output;
      expect(await command('status', '--wait')).toMatch(/^Healthy/m);
      expect(JSON.parse(await command('rs', '--json'))).toMatchObject({ data_shards: 1, parity_shards: 1 });
    } finally {
      await node.stop();
      await rm(disk, { recursive: true });
    }
  },
  LIMIT_MS,
);

test(
  "a store starts again after fsGroup, unless its key was supplied, and MinIO's command adds no deletions",
  async () => {
    const volume = await newVolume();
    const find = (...tests: string[]) =>
      execFileSync('find', [volume, '-mindepth', '1', ...tests], { encoding: 'utf8' })
        .trim()
        .split('\n');
    await (await serve(volume, { ...KEY, ...at(6) })).stop();
    const secrets = find('!', '-perm', '/077');
    execFileSync('chmod', ['-R', 'g+rwX', volume]);
    const later = { ...at(6), PREDASTORE_BUCKETS: 'later', PREDASTORE_SETTINGS: 's3.minio_dialect = true' };
    const second = await serve(volume, later, ['server', volume]);
    expect(second.log).toContain('has made its files private again');
    expect(await abortRuleIn(clientOf(`http://${network}.6:9000`, 'first', SECRET), 'later')).toBeUndefined();
    await second.stop();
    expect(find('-perm', '/077').filter((path) => secrets.includes(path))).toEqual([]);

    execFileSync('chmod', ['-R', 'g+rwX', volume]);
    const supplied = { ...at(6), PREDASTORE_ENCRYPTION_KEY_FILE: join(volume, 'config/encryption.key') };
    expect(await start(volume, supplied).ended).toEqual({
      code: 2,
      output: expect.stringContaining('accessible to other users (mode 0660)'),
    });
  },
  LIMIT_MS,
);

/** Sets up the volume, and stops before the node serves. Resolves with the log. */
async function prepare(volume: string, variables: Variables, args: string[]) {
  const { child, ended, output } = start(volume, { ...at(5), ...variables, NATS_SERVER_BIN: '/none' }, args);
  await until(() => output().includes('"starting"') || child.exitCode !== null, LIMIT_MS);
  child.kill();
  return (await ended).output;
}

test(
  "only a store that was set up with MinIO's command follows MinIO's variables",
  async () => {
    const [earlier, lenient] = [await newVolume(), await newVolume()];
    const variables = { MINIO_DOMAIN: 'a.test,b.test', MINIO_API_CORS_ALLOW_ORIGIN: 'https://*.a.test' };
    await prepare(earlier, { ...KEY, PREDASTORE_PORT: '9000', PREDASTORE_TLS: 'off' }, []);
    const before = await s3TableOf(earlier);
    await mkdir(join(directory, '.minio/certs'), { recursive: true });
    for (const name of ['public.crt', 'private.key'])
      await writeFile(join(directory, '.minio/certs', name), '');
    const listeners = { MINIO_ADDRESS: ':9100', HOME: directory };
    expect(await prepare(earlier, { ...variables, ...listeners }, ['server', earlier])).toContain(
      'MINIO_DOMAIN has no effect on this store: use PREDASTORE_DOMAINS',
    );
    expect(await s3TableOf(earlier)).toEqual(before);

    const forTests = { PREDASTORE_ALLOW_MINIOADMIN: 'on', MINIO_SITE_REGION: 'eu-west-1' };
    expect(await prepare(lenient, forTests, ['server', lenient])).toContain('can log in with minioadmin');
    await prepare(lenient, variables, ['minio', 'server', lenient]);
    expect(await s3TableOf(lenient)).toMatchObject({
      ...{ any_region: false, ignore_canned_acls: true },
      ...{ domains: ['a.test', 'b.test'], default_cors_origins: ['https://*.a.test'] },
    });
  },
  LIMIT_MS,
);

test(
  "a new store follows MinIO's environment file, and one from 0.8.0 starts as it did",
  async () => {
    const [volume, file] = [await newVolume(), join(directory, 'minio.env')];
    await writeFile(file, `MINIO_ROOT_USER=filed\nMINIO_ROOT_PASSWORD="${SECRET}"\nMINIO_BROWSER=off\n`);
    const variables = { ...at(7), MINIO_CONFIG_ENV_FILE: file };
    const endpoint = `http://${network}.7:9000`;
    const first = await serve(volume, variables, ['server', volume]);
    expect(await bucketsOf(clientOf(endpoint, 'filed', SECRET))).toEqual([]);
    expect((await fetch(`${endpoint}/-/console`)).status).toBe(404);
    expect((await first.stop()).output).not.toContain(SECRET);

    await writeFile(file, 'MINIO_ROOT_USER=other\nMINIO_ROOT_PASSWORD=hunter2-hunter2\n');
    const withKms = { ...variables, MINIO_KMS_SECRET_KEY: 'name:hunter2' };
    expect(await start(volume, withKms, ['server', volume]).ended).toMatchObject({ code: 2 });
    await rm(join(volume, 'config/strict-setup'));
    const earlier = await serve(volume, withKms, ['server', volume]);
    expect(await bucketsOf(clientOf(endpoint, 'filed', SECRET))).toEqual([]);
    for (const name of ['MINIO_KMS_SECRET_KEY', 'MINIO_CONFIG_ENV_FILE'])
      expect(earlier.log).toContain(`${name} has no effect, and a new store would refuse it`);
    expect((await earlier.stop()).output).not.toContain('hunter2');
  },
  2 * LIMIT_MS,
);

test.each<[string, Variables, RegExp, string[]]>([
  ['no key', {}, /needs an access key\. Set PREDASTORE_ACCESS_KEY_ID/, []],
  ['half a key', { MINIO_ROOT_USER: 'first' }, /PREDASTORE_SECRET_ACCESS_KEY is not\. Set both/, []],
  [
    'a short secret',
    { ...KEY, PREDASTORE_SECRET_ACCESS_KEY: 'hunter2' },
    /8 to 128 characters\. Use a random/,
    [],
  ],
  [
    "MinIO's default",
    { MINIO_ROOT_USER: 'first', MINIO_ROOT_PASSWORD: 'minioadmin' },
    /MINIO_ROOT_PASSWORD is MinIO's.*PREDASTORE_ALLOW_MINIOADMIN=on/,
    [],
  ],
  [
    'a bad bucket name',
    { ...KEY, PREDASTORE_BUCKETS: 'good,Bad' },
    /PREDASTORE_BUCKETS: "Bad" must consist/,
    [],
  ],
  [
    "a secret that equals its ID, although MinIO's default is allowed",
    { MINIO_ROOT_USER: SECRET, MINIO_ROOT_PASSWORD: SECRET, PREDASTORE_ALLOW_MINIOADMIN: 'on' },
    /equals the access key ID/,
    [],
  ],
  ['a bad switch', { ...KEY, PREDASTORE_TLS: 'plain' }, /PREDASTORE_TLS must be "on" or "off"/, []],
  ["MinIO's KMS", { ...KEY, MINIO_KMS_SECRET_KEY: 'name:hunter2' }, /MINIO_KMS_SECRET_KEY: all objects/, []],
  ["MinIO's drives", KEY, /exactly one directory.*Remove the command/, ['server', '/data{1...4}']],
])('%s is refused in one line, and the volume stays empty', async (_what, variables, message, args) => {
  const volume = await newVolume();
  const { code, output } = await start(volume, { ...at(4), ...variables }, args).ended;
  expect({ code, lines: output.trimEnd().split('\n') }).toEqual({
    code: 2,
    lines: [expect.stringMatching(message)],
  });
  expect(output).not.toMatch(/hunter2|first-secret/);
  expect(await readdir(volume)).toEqual([]);
});

test.each([
  ['.minio.sys', /data of MinIO.*docs\/guide\/migrate-from-minio\.md/],
  ['node-1', /holds node-1, but no configuration/],
])('a volume that holds %s is not touched', async (entry, message) => {
  const volume = await newVolume();
  await mkdir(join(volume, entry));
  expect(await start(volume, { ...KEY, ...at(4) }).ended).toEqual({
    code: 2,
    output: expect.stringMatching(message),
  });
  expect(await readdir(volume)).toEqual([entry]);
});

test('a directory with files is not taken for a bucket, because they would not become objects', async () => {
  const volume = await newVolume();
  await mkdir(join(volume, 'photos/2026'), { recursive: true });
  await writeFile(join(volume, 'photos/2026/cat.jpg'), 'meow');
  expect(await start(volume, { ...KEY, ...at(4) }, ['server', volume]).ended).toEqual({
    code: 2,
    output: expect.stringContaining('holds photos, but no configuration'),
  });
  expect(await readdir(volume)).toEqual(['photos']);
});
