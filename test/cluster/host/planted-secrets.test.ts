// Plants a distinct secret in everything that accepts one, and searches the support bundle and the node's
// debug log for each. Every peer refuses its secret, because failures are what a node writes about.

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { createUser } from '@nats-io/nkeys';
import { Machines } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

const ACCOUNT = '000000000000';
const Bucket = 'planted';
/** The secrets by the name of their place. */
const planted = new Map();
/** The requests that the HTTP peer has refused. */
const refused = [];
let machines;
let machine;
let original;
let httpPeer;
let natsPeer;

function plant(place, secret = randomBytes(16).toString('hex')) {
  planted.set(place, secret);
  return secret;
}

function privateFile(content) {
  const file = join(machine.directory, `file-${randomBytes(4).toString('hex')}`);
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}

const plantFile = (place, secret) => privateFile(plant(place, secret));
const urlOf = (scheme, server) => `${scheme}://127.0.0.1:${server.address().port}`;
const newSeed = () => Buffer.from(createUser().getSeed()).toString();

beforeAll(async () => {
  // It repeats the request in its answer, as some error pages do.
  httpPeer = createServer((request, response) => {
    refused.push(request.url);
    response.writeHead(503).end(JSON.stringify([request.url, request.headers]));
  }).listen(0, '127.0.0.1');
  natsPeer = createTcpServer((socket) => {
    socket.on('error', () => socket.destroy());
    socket.write('INFO {"auth_required":true,"nonce":"abc","max_payload":1048576,"headers":true}\r\n');
    socket.once('data', () => socket.end("-ERR 'Authorization Violation'\r\n"));
  }).listen(0, '127.0.0.1');
  await Promise.all([once(httpPeer, 'listening'), once(natsPeer, 'listening')]);
  machines = await Machines.create();
  machine = machines.add({ environment: { PREDASTORE_LOG_LEVEL: 'debug' } });
  await machine.init();
  original = readFileSync(join(machine.configDir, 'cluster.toml'), 'utf8');
}, 180_000);

afterAll(async () => {
  await machines?.close();
  httpPeer.close();
  natsPeer.close();
}, 60_000);

/** The places whose secrets are in a new bundle or in the log. */
async function leaks() {
  const file = join(machine.directory, `bundle-${planted.size}.tar.gz`);
  const { missing } = await machine.json('support-bundle', '--output', file);
  expect(missing).toEqual([]);
  const bundle = execFileSync('tar', ['-xzOf', file], { encoding: 'utf8', maxBuffer: 2 ** 26 });
  expect(bundle).toContain(`"url": "${urlOf('http', httpPeer)}`);
  return Object.entries({ bundle, log: await machine.log() }).flatMap(([name, text]) =>
    [...planted].filter(([, secret]) => text.includes(secret)).map(([place]) => `${place} in the ${name}`),
  );
}

async function plantInWebhook() {
  const url = `${urlOf('http', httpPeer)}/${plant('webhook path')}?code=${plant('webhook query')}`;
  const secret = `whsec_${plant('webhook secret', randomBytes(24).toString('base64'))}`;
  await machine.json(
    ...['webhook', 'add', 'hook', '--account', '*', '--url', url],
    ...['--secret-file', privateFile(secret), '--token-file', plantFile('webhook token')],
  );
  plant('rotated webhook secret', (await machine.json('webhook', 'set', 'hook', '--rotate-secret')).secret);
  const QueueConfigurations = [{ QueueArn: 'arn:predastore:webhook:::hook', Events: ['s3:ObjectCreated:*'] }];
  const NotificationConfiguration = { QueueConfigurations };
  await machine
    .s3()
    .send(new PutBucketNotificationConfigurationCommand({ Bucket, NotificationConfiguration }));
}

async function plantInIdentities() {
  plant('first key', machine.access.secretAccessKey);
  plant('encryption key', readFileSync(join(machine.configDir, 'encryption.key')).toString('base64'));
  plant('node key', readFileSync(join(machine.nodeDir, 'node.key'), 'utf8').split('\n')[1]);
  plant('join token', await machine.token());
  plant('created key', (await machine.json('key', 'add', '--admin')).secret_access_key);
  plant('user', (await machine.json('user', 'add', 'carol', '--bucket', 'carols')).secret_access_key);
  await machine.json('key', 'add', '--admin', '--id', 'IMPORTED', '--secret-file', plantFile('imported key'));
  await machine.json(
    ...['replication', 'site', 'add', 'far', '--endpoint', urlOf('http', httpPeer), '--account', '*'],
    ...['--access-key-id', 'FAR', '--secret-file', plantFile('site')],
  );
  const provider = [urlOf('https', httpPeer), '--account', ACCOUNT];
  await machine.json(
    ...['oidc', 'add', ...provider, '--display-name', 'Staff', '--client-id', 'console'],
    ...['--group-role', 'staff=staff', '--client-secret-file', plantFile('OIDC client')],
    ...['--jwks-url', `${urlOf('https', httpPeer)}/keys?code=${plant('key set URL')}`],
  );
  expect((await machine.predastore('oidc', 'test', ...provider)).code).toBe(1);
}

async function plantInRequests() {
  const key = randomBytes(32);
  const object = { Bucket, Key: 'a' };
  const encryption = {
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey: plant('SSE-C key', key.toString('base64')),
    SSECustomerKeyMD5: createHash('md5').update(key).digest('base64'),
  };
  await machine.s3().send(new PutObjectCommand({ ...object, ...encryption, Body: plant('object body') }));
  const session = { accessKeyId: 'ASIAUNKNOWN', secretAccessKey: 'a', sessionToken: plant('session token') };
  await expect(machine.s3(1, session).send(new GetObjectCommand(object))).rejects.toThrow();
}

test('the secrets of commands and requests reach neither the bundle nor the log', async () => {
  await machine.s3().send(new CreateBucketCommand({ Bucket }));
  await plantInWebhook();
  await plantInIdentities();
  await plantInRequests();
  await until(() => refused.some((url) => url.includes(planted.get('webhook path'))));
  expect(await leaks()).toEqual([]);
}, 180_000);

const keyAndSite = (secret) => `
[[auth]]
access_key_id = "STATIC"
account_id = "${ACCOUNT}"
${secret('[[auth]]')}
[[site]]
name = "declared"
endpoint = "${urlOf('http', httpPeer)}"
access_key_id = "DECLARED"
${secret('[[site]]')}`;

const iam = () => `[iam]
master_key_path = "${plantFile(`IAM master key ${planted.size}`)}"
nats_url = "${urlOf('nats', natsPeer)}"`;
const vault = () => `[vault]\naddress = "${urlOf('http', httpPeer)}"`;
const sharedNats = () => `[shared_nats]\nurls = ["${urlOf('nats', natsPeer)}"]`;

// The settings of one table exclude each other.
test.each([
  [
    'inline secrets, a Vault token and a NATS password',
    () => `${keyAndSite((table) => `secret_access_key = "${plant(table)}"`)}
${iam()}\nnats_token = "${plant('IAM token')}"
${vault()}\ntoken_file = "${plantFile('Vault token')}"
${sharedNats()}\nuser = "nodes"\npassword_file = "${plantFile('NATS password')}"`,
  ],
  [
    'secret files, an AppRole and an NKEY',
    () => `${keyAndSite((table) => `secret_access_key_file = "${plantFile(`${table} file`)}"`)}
${iam()}\nnats_token_file = "${plantFile('IAM token file')}"
${vault()}\nrole_id = "nodes"\nsecret_id_file = "${plantFile('Vault secret ID')}"
${sharedNats()}\nnkey_seed_file = "${plantFile('NKEY seed', newSeed())}"`,
  ],
])(
  'a configuration with %s leaks none of them',
  async (_name, tables) => {
    await machine.stop();
    const metrics = `[s3]\nmetrics = true\nmetrics_token_file = "${plantFile(`metrics ${planted.size}`)}"\n`;
    const text = original.includes('[s3]\n')
      ? original.replace('[s3]\n', metrics)
      : `${original}\n${metrics}`;
    writeFileSync(join(machine.configDir, 'cluster.toml'), `${text}\n${tables()}\n`);
    await machine.start();
    expect(await leaks()).toEqual([]);
  },
  180_000,
);
