// Runs "Containers and pods" of docs/guide/recovery.md with real nodes. test/support/containers/engine.sh
// stands in for the container engine and for Kubernetes; test/kubernetes holds a pod with the real one.

import { execFile, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { natsServerPath, sdkClientOf } from '../../support/cluster.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { hasHelm } from '../../support/kubernetes/render-chart.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 240_000;
/** It is too weak to seal the keys. */
const WEAK_SECRET = 'first-secret-0123456789';
const ENGINE = resolve('test/support/containers/engine.sh');
const asUser = process.getuid() === 0 ? [] : ['--map-root-user'];
const canMount =
  spawnSync('unshare', ['--mount', ...asUser, 'mount', '-t', 'tmpfs', 'x', '/mnt']).status === 0;
const network = reserveNetwork();

const blocks = (heading: string, count = 1) => documentedCommands('recovery.md', heading, count);
const [SAVE_CONFIG, SAVE_VOLUMES] = blocks('Back up a container', 2);
const [RESTORE_KEY, RECOVER_DISK] = blocks('A lost first volume', 2);
const [REPORT, ACCEPT] = blocks('Accept the recovery of a container', 2);
const [RECOVER] = blocks('Recover a container');

jest.setTimeout(4 * LIMIT_MS);
let directory: string;
let image: string[];
let functions: string;
let names: string[];
let objects: Map<string, Buffer>;
let ca: Buffer;
let secret: string;

const path = (...parts: string[]) => join(directory, ...parts);
const logOf = (name: string) => fs.readFileSync(path(name, 'log'), 'utf8');
const untilLogged = (name: string, text: string) => until(() => logOf(name).includes(text), LIMIT_MS);
const untilExited = (name: string) => until(() => !fs.existsSync(path(name, 'pid')), LIMIT_MS);
const addressOf = (name: string) => `${network}.${names.indexOf(name) + 1}`;

async function run(commands: string): Promise<string> {
  const env = {
    ...{ PATH: process.env.PATH, ENGINE: directory, IMAGE_VARIABLES: image.join(' ') },
    CHART: resolve('config/helm/predastore'),
  };
  const script = `. ${ENGINE}\n${functions}\nexec </dev/null\n${commands}`;
  const options = { cwd: directory, env, timeout: LIMIT_MS };
  return (await promisify(execFile)('bash', ['--norc', '-ec', script], options)).stdout;
}

function empty(name: string, ...volumes: string[]): void {
  for (const volume of volumes) {
    fs.rmSync(path(name, volume), { recursive: true, force: true });
    fs.mkdirSync(path(name, volume), { recursive: true });
  }
}

function define(name: string, more: string[] = []): void {
  const own = [`PREDASTORE_ADDRESS=${addressOf(name)}`, `PREDASTORE_HOST=${addressOf(name)}`];
  const key = ['PREDASTORE_ACCESS_KEY_ID=admin', `PREDASTORE_SECRET_ACCESS_KEY=${secret}`];
  const store = ['PREDASTORE_BUCKETS=photos', 'PREDASTORE_DISKS=/mnt/big'];
  empty(name, 'data', 'big');
  fs.writeFileSync(path(name, 'env'), `${[...image, ...own, ...key, ...store, ...more].join('\n')}\n`);
}

function client() {
  const credentials = { accessKeyId: 'admin', secretAccessKey: secret };
  return sdkClientOf(ca, {
    endpoint: `https://${addressOf(names[0])}:8443`,
    region: 'us-east-1',
    credentials,
  });
}

async function fill(code: string): Promise<void> {
  for (const name of names) await untilLogged(name, '"ready"');
  await run(`in_node predastore status --wait; in_node predastore rs set ${code} --wait`);
  ca = Buffer.from(await run('in_node predastore ca'));
  for (const bytes of [10, 70_000, 300_000]) {
    const [Key, Body] = [`object-${bytes}`, randomBytes(bytes)];
    await client().send(new PutObjectCommand({ Bucket: 'photos', Key, Body }));
    objects.set(Key, Body);
  }
}

async function acceptAndRead(): Promise<void> {
  if (/is provisional/.test(await run(REPORT))) await run(ACCEPT);
  expect(await run('in_node predastore recovery status')).not.toMatch(/is provisional/);
  for (const [Key, content] of objects) {
    const { Body } = await client().send(new GetObjectCommand({ Bucket: 'photos', Key }));
    expect(content.equals(await Body.transformToByteArray())).toBe(true);
  }
}

beforeEach(async () => {
  directory = fs.mkdtempSync(join(tmpdir(), 'predastore-engine-'));
  objects = new Map();
  secret = WEAK_SECRET;
  image = [
    `PATH=${resolve('bin')}:${dirname(process.execPath)}:/usr/bin:/bin`,
    `NATS_SERVER_BIN=${await natsServerPath()}`,
    ...['PREDASTORE_AUTO_SETUP=1', 'PREDASTORE_BASE_PATH=/var/lib/predastore'],
  ];
});

afterEach(async () => {
  await run(`halt ${names.join(' ')}`);
  fs.rmSync(directory, { recursive: true });
});

(canMount ? describe : describe.skip)('a container with a mirror (needs mount namespaces)', () => {
  async function start(platform: string): Promise<void> {
    [functions] = blocks(platform);
    names = ['container'];
    define('container');
    await run('start_node');
    await fill('1+1');
  }

  async function expectRefusal(message: RegExp): Promise<void> {
    await untilExited('container');
    expect(logOf('container')).toMatch(message);
  }

  test('with Docker, an empty first volume makes no key or cluster, and the mirror restores it', async () => {
    await start('With Docker');
    fs.copyFileSync(path('container/data/config/encryption.key'), path('saved.key'));
    await run('stop_node');
    empty('container', 'data');
    await expect(run('on_volume predastore recover')).rejects.toThrow('Start the container once');
    await run('start_node');
    await expectRefusal(/a new encryption key would not open it/);
    expect(fs.existsSync(path('container/data/config'))).toBe(false);

    fs.writeFileSync(path('encryption.key'), randomBytes(32));
    await run(RESTORE_KEY);
    await expectRefusal(/is not the key of its cluster/);
    expect(fs.readdirSync(path('container/data/config'))).toEqual(['encryption.key']);

    fs.copyFileSync(path('saved.key'), path('encryption.key'));
    await run(RESTORE_KEY);
    await expectRefusal(/`predastore recover --disk \/mnt\/big`/);
    // The engine restarts it, and it must not come up as an empty store.
    await run('start_node');
    await untilLogged('container', 'If its disk was lost, run `predastore recover`');
    await run(RECOVER_DISK);
    await acceptAndRead();
  });

  test('a random secret in the variables brings the keys back from the second volume', async () => {
    secret = '7c1e94b0d2f6a8351e0b47c9d3a5f2688b4d1e07';
    await start('With Docker');
    await run('stop_node');
    empty('container', 'data');
    await run('start_node');
    await expectRefusal(/`predastore recover --disk \/mnt\/big`/);
    await run(RECOVER_DISK);
    await acceptAndRead();
  });

  test('with Compose, the saved configuration and the archive restore the store', async () => {
    await start('With Compose');
    await run(SAVE_CONFIG + SAVE_VOLUMES);
    await untilLogged('container', '"ready"');
    await run('stop_node');
    empty('container', 'data');
    await run(blocks('Restore the configuration')[0] + RECOVER_DISK);
    await acceptAndRead();

    await run('stop_node');
    empty('container', 'data', 'big');
    await run(blocks('Restore the volumes')[0] + RECOVER);
    await acceptAndRead();
  });
});

(canMount && hasHelm ? describe : describe.skip)('the Helm chart (needs helm and mount namespaces)', () => {
  async function install(replicas: number, code: string): Promise<void> {
    names = Array.from({ length: replicas }, (_, at) => `predastore-${at}`);
    functions = `${blocks('With the Helm chart')[0]}pods=${names.join(',')}`;
    const values = `replicas: ${replicas}\nimage: { repository: p }\nkeys: { existingSecret: mine }\n`;
    fs.writeFileSync(path('my-values.yaml'), values);
    fs.writeFileSync(path('encryption.key'), randomBytes(32), { mode: 0o600 });
    const group = [
      `PREDASTORE_PEERS=${names.map(addressOf).join(',')}`,
      `PREDASTORE_ENCRYPTION_KEY_FILE=${path('encryption.key')}`,
    ];
    for (const name of names) define(name, group);
    await run('start_node');
    await until(() => names.map(listensOnOwnAddress).every(Boolean), LIMIT_MS);
    await fill(code);
  }

  /** These pods share a network, where one that joins cannot inherit a wildcard address from another. */
  function listensOnOwnAddress(name: string): boolean {
    const file = path(name, 'data/config/cluster.toml');
    if (!fs.existsSync(file) || fs.existsSync(path(name, 'data/config/setup.json'))) return false;
    const text = fs.readFileSync(file, 'utf8');
    const wildcard = /(?<=")(0\.0\.0\.0|::)(?=")/;
    if (!wildcard.test(text)) return true;
    fs.writeFileSync(`${file}.new`, text.replace(wildcard, addressOf(name)), { mode: 0o600 });
    fs.renameSync(`${file}.new`, file);
    return true;
  }

  test('the only pod is held, and recovered from its mirror', async () => {
    await install(1, '1+1');
    await run('halt predastore-0');
    empty('predastore-0', 'data');
    await run(RECOVER_DISK);
    await acceptAndRead();
  });

  test('one of three pods returns by itself, and three without first volumes create no cluster', async () => {
    await install(3, '1+2');
    await run('halt predastore-1');
    empty('predastore-1', 'data');
    await run('create_pod predastore-1');
    await untilLogged('predastore-1', '"ready"');
    await run('in_node predastore status --wait');

    await run(`halt ${names.join(' ')}`);
    for (const name of names) empty(name, 'data');
    await run('start_node');
    await untilLogged('predastore-0', 'no answer from');
    await untilLogged('predastore-2', 'hold this container');
    expect(names.filter((name) => fs.existsSync(path(name, 'data/config')))).toEqual([]);
    await run(RECOVER_DISK);
    for (const name of names) await untilLogged(name, '"ready"');
    await run(REPORT);
  });
});
