// Access keys and sessions connect to the embedded NATS servers as themselves.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { HeadBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { connect, headers, nkeyAuthenticator } from '@nats-io/transport-node';
import { ConfiguredCredentials } from '../../../src/auth/credentials.ts';
import { SessionTokens } from '../../../src/auth/sessions/session-tokens.ts';
import { Sessions } from '../../../src/auth/sessions/sessions.ts';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { natsRecordFile } from '../../../src/cluster/nats-server/nats-supervisor.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { deriveSecret } from '../../../src/base/platform/master-key.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { PREDASTORE, TestCluster } from '../../support/cluster.ts';
import { freezeProcess } from '../../support/freeze-process.ts';
import { until, untilValue } from '../../support/until.ts';

jest.setTimeout(60_000);

const [ALICE, BOB] = ['222222222222', '333333333333'];
const NOTIFY = {
  QueueConfigurations: [
    {
      Id: 'all',
      QueueArn: 'arn:predastore:nats:::events',
      Events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'],
    },
  ],
};

let cluster;
let alice;
let bob;
const opened = [];
const secrets = [];

const urlOf = (node) => `nats://${new URL(cluster.endpoint(node)).hostname}:4222`;
const variablesOf = ({ id, secret, token }, node = 1) => ({
  NATS_URL: urlOf(node),
  AWS_ACCESS_KEY_ID: id,
  AWS_SECRET_ACCESS_KEY: secret,
  AWS_SESSION_TOKEN: token,
});
const kept = (connection) => (opened.push(connection), connection);
const storeOf = async (key, more = {}) =>
  kept(await connectStore({ ...optionsFrom(variablesOf(key)), attempts: 1, ...more }));
const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });

async function createKey(account, more = {}) {
  const key = await cluster.ask(1, 'AdminCreateKey', { account, ...more });
  secrets.push(key.secret_access_key);
  return { id: key.access_key_id, secret: key.secret_access_key };
}

/** Issued here, because STS has no sessions that expire within a test. */
async function sessionOf({ id, secret }, account, durationSeconds) {
  const sessions = new Sessions({
    tokens: new SessionTokens(deriveSecret(await cluster.masterKey(), 'session tokens v1'), systemClock),
    tables: { revokedSessions: { epoch: () => '', hour: () => undefined } },
    keys: new ConfiguredCredentials([{ accessKeyId: id, secretAccessKey: secret, accountId: account }]),
    clock: systemClock,
    random: systemRandom,
  } as never);
  const { credential } = await sessions.issueSession({ account, durationSeconds, accessKeyId: id });
  secrets.push(credential.secretAccessKey, credential.sessionToken);
  return { id: credential.accessKeyId, secret: credential.secretAccessKey, token: credential.sessionToken };
}

/** A plain NATS client, with the options that the manual gives for the `nats` command. */
async function plain({ id, secret, token }, node = 2) {
  const pass = token === undefined ? secret : `${secret}:${token}`;
  const inboxPrefix = `s3.inbox.${id}`;
  return kept(await connect({ servers: urlOf(node), user: id, pass, inboxPrefix, reconnect: false }));
}

async function withNkey(masterKey, role) {
  const authenticator = nkeyAuthenticator(Buffer.from(deriveNkey(masterKey, role).seed));
  return kept(
    await connect({ servers: urlOf(1), authenticator, inboxPrefix: `_INBOX_${role}`, reconnect: false }),
  );
}

function headersOf(values) {
  const all = headers();
  for (const [name, value] of Object.entries(values)) all.set(name, value);
  return all;
}

/** The messages of a subscription, once every server knows it. `refused` is set if the server denies it. */
async function listen(connection, subject) {
  const heard = { messages: [], refused: false };
  connection.subscribe(subject, {
    callback: (error, message) => (error ? (heard.refused = true) : heard.messages.push(message)),
  });
  await connection.flush();
  return heard;
}

const keysIn = ({ messages }) => messages.map((message) => message.json().Records[0].s3.object.key);

async function createNotifiedBucket(store, Bucket) {
  await store.createBucket({ Bucket });
  await store.putBucketNotificationConfiguration({ Bucket, NotificationConfiguration: NOTIFY });
}

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  alice = await createKey(ALICE);
  bob = await createKey(BOB);
  alice.store = await storeOf(alice);
  bob.store = await storeOf(bob);
  await createNotifiedBucket(alice.store, 'alice');
  await createNotifiedBucket(bob.store, 'bob');
}, 120_000);

afterAll(async () => {
  await Promise.all(opened.map((connection) => connection.close()));
  await cluster?.close();
});

describe('a login', () => {
  test('streams bodies in both directions', async () => {
    const store = await storeOf(alice);
    const Body = randomBytes(5 * 1024 * 1024);
    await store.putObject({ Bucket: 'alice', Key: 'large', Body });
    const read = await store.getObject({ Bucket: 'alice', Key: 'large' });
    expect((await buffer(read.Body)).equals(Body)).toBe(true);
  });

  test('follows the change feed', async () => {
    const { Position } = await alice.store.watch({ Bucket: 'alice' });
    const waiting = alice.store.watch({ Bucket: 'alice', Since: Position, WaitMs: 20_000 });
    await alice.store.putObject({ Bucket: 'alice', Key: 'watched', Body: 'x' });
    expect((await waiting).Changes).toMatchObject([{ Key: 'watched' }]);
  });

  test('works for the object commands, and for an id with a dot', async () => {
    const key = await createKey(ALICE, { access_key_id: 'with.dot', secret_access_key: 'secret:with-colon' });
    const { stdout } = await promisify(execFile)(process.execPath, [PREDASTORE, 'ls'], {
      env: variablesOf(key),
    });
    expect(stdout).toContain('alice');
    expect(stdout).not.toContain('bob');
  });

  test('acts only as its own account and under its own policy', async () => {
    const denied = { code: 'AccessDenied' };
    await expect(bob.store.listObjectsV2({ Bucket: 'alice' })).rejects.toMatchObject(denied);
    const posing = await storeOf(bob, { accountId: ALICE });
    await expect(posing.listObjectsV2({ Bucket: 'alice' })).rejects.toMatchObject(denied);
    await expect(bob.store.adminStatus({})).rejects.toMatchObject(denied);
    const reader = await storeOf(await createKey(ALICE, { read_only: true }));
    await expect(reader.listObjectsV2({ Bucket: 'alice' })).resolves.toMatchObject({ Name: 'alice' });
    await expect(reader.putObject({ Bucket: 'alice', Key: 'k', Body: '' })).rejects.toMatchObject(denied);
  });

  test('is refused with a wrong secret, as is a wrong NKEY', async () => {
    await expect(storeOf({ ...alice, secret: bob.secret })).rejects.toThrow(
      /rejected the credentials.*revoked/,
    );
    await expect(withNkey(randomBytes(32), 'client')).rejects.toThrow(/Authorization Violation/);
  });
});

describe('NATS', () => {
  const foreignSubjects = () => [
    `s3.as.${alice.id}.listbuckets`,
    `s3.inbox.${alice.id}.x`,
    `s3.streams.1.x.${alice.id}.1`,
    `s3.account.${ALICE}.events.alice.created`,
    's3.logins.check',
    's3.logins.check.all',
    's3.admin.status',
    's3.node.1.listbuckets',
    '$JS.API.INFO',
    '$SYS.REQ.USER.AUTH',
    '_INBOX_node.x',
  ];

  async function expectNoAccess(connection, subjects) {
    for (const subject of subjects) {
      await expect(connection.request(subject, '{}', { timeout: 20_000 })).rejects.toThrow(
        /Permissions Violation/,
      );
      expect([subject, (await listen(connection, subject)).refused]).toEqual([subject, true]);
    }
  }

  test('keeps a login to its own subjects', async () => {
    const connection = await plain(bob);
    const reply = await connection.request(`s3.as.${bob.id}.listbuckets`, '{}', { timeout: 20_000 });
    expect(reply.json().Buckets).toMatchObject([{ Name: 'bob' }]);
    const shared = [
      's3.listbuckets',
      's3.io.1.x.1',
      's3.events.alice.created',
      '$SRV.PING',
      '_INBOX_client.x',
    ];
    await expectNoAccess(connection, [...foreignSubjects(), ...shared]);
    for (const subject of ['>', 's3.>', 's3.inbox.*.>', 's3.account.*.events.>'])
      expect((await listen(connection, subject)).refused).toBe(true);
  });

  test("keeps the shared client key from a login's subjects", async () => {
    await expectNoAccess(await withNkey(await cluster.masterKey(), 'client'), foreignSubjects());
  });
});

describe('a node', () => {
  test('publishes to no foreign subject that a caller names', async () => {
    const [connection, victim] = [await plain(bob), await plain(alice)];
    const client = await withNkey(await cluster.masterKey(), 'client');
    const targets = [`s3.inbox.${alice.id}.x`, '_INBOX_client.x'];
    const heard = [await listen(victim, `s3.inbox.${alice.id}.>`), await listen(client, '_INBOX_client.>')];
    const ask = (operation, parameters, values) =>
      connection.request(`s3.as.${bob.id}.${operation}`, JSON.stringify(parameters), {
        headers: headersOf(values),
        timeout: 10_000,
      });
    const object = { Bucket: 'bob', Key: 'large' };
    await bob.store.putObject({ ...object, Body: randomBytes(2 * 1024 * 1024) });
    const offer = await ask('getobject', object, { 'S3-Accept': '{"v":1,"stream":true}' });
    const { ack } = JSON.parse(offer.headers.get('S3-Body'));
    client.publish('s3.listbuckets', '{}', { reply: targets[0] });
    for (const reply of targets) {
      connection.publish(`s3.as.${bob.id}.listbuckets`, '{}', { reply });
      for (const subject of [`${ack}.0`, `${ack}unknown`, `${ack}unknown.0`])
        connection.publish(subject, 'x', { reply });
      const send = JSON.stringify({ v: 1, kind: 'stream', length: 1, ack: reply });
      expect((await ask('putobject', object, { 'S3-Send': send })).json().Code).toBe('ValidationError');
    }
    // The stream has not started, so it still goes to the caller's own inbox.
    const own = await listen(connection, `s3.inbox.${bob.id}.data`);
    connection.publish(`${ack}.0`, '', { reply: `s3.inbox.${bob.id}.data` });
    await until(async () => own.messages.length > 0, 10_000);
    await Promise.all([victim.flush(), client.flush()]);
    expect(heard.flatMap(({ messages }) => messages.map(({ subject }) => subject))).toEqual([]);
  });
});

describe('events', () => {
  test('name the caller, but not its address', async () => {
    await createNotifiedBucket(alice.store, 'attributed');
    const heard = await listen(await plain(alice), `s3.account.${ALICE}.events.attributed.*`);
    const s3 = cluster.s3(1, 5, { accessKeyId: alice.id, secretAccessKey: alice.secret });
    await s3.send(new PutObjectCommand({ Bucket: 'attributed', Key: 'k', Body: '' }));
    await alice.store.putObject({ Bucket: 'attributed', Key: 'last', Body: '' });
    const records = () => heard.messages.map((message) => message.json().Records[0]);
    await until(async () => ['k', 'last'].every((key) => keysIn(heard).includes(key)), 20_000);
    for (const record of records())
      expect(record).toMatchObject({
        userIdentity: { principalId: `AWS:${alice.id}` },
        requestParameters: { sourceIPAddress: '0.0.0.0' },
        responseElements: { 'x-amz-request-id': expect.stringMatching(/^\S+$/) },
      });
  });

  test('stay with the original owner when another account takes the bucket name', async () => {
    await createNotifiedBucket(alice.store, 'handed-over');
    const [before, after] = [await plain(alice), await plain(bob)];
    const ofAlice = await listen(before, `s3.account.${ALICE}.events.>`);
    const ofBob = await listen(after, `s3.account.${BOB}.events.handed-over.*`);
    await alice.store.deleteBucket({ Bucket: 'handed-over' });
    await createNotifiedBucket(bob.store, 'handed-over');
    // A node whose view still has the earlier bucket would ask for a retry of the PUT.
    for (const node of cluster.nodeIds)
      await cluster
        .s3(node, 5, { accessKeyId: bob.id, secretAccessKey: bob.secret })
        .send(new HeadBucketCommand({ Bucket: 'handed-over' }));
    await bob.store.putObject({ Bucket: 'handed-over', Key: 'of-bob', Body: '' });
    await until(async () => keysIn(ofBob).includes('of-bob'), 20_000);
    await alice.store.putObject({ Bucket: 'alice', Key: 'of-alice', Body: '' });
    await until(async () => keysIn(ofAlice).includes('of-alice'), 20_000);
    expect(keysIn(ofAlice)).not.toContain('of-bob');
  });

  test('are granted only for buckets that the key may list completely', async () => {
    await createNotifiedBucket(alice.store, 'partly');
    const list = (bucket) => ({
      Effect: 'Allow',
      Action: 's3:ListBucket',
      Resource: `arn:aws:s3:::${bucket}`,
    });
    const policy = policyOf(list('alice'), {
      ...list('partly'),
      Condition: { StringLike: { 's3:prefix': 'a/*' } },
    });
    const connection = await plain(await createKey(ALICE, { policy }));
    const isRefused = async (tail) =>
      (await listen(connection, `s3.account.${ALICE}.events.${tail}`)).refused;
    expect([await isRefused('alice.*'), await isRefused('partly.*'), await isRefused('>')]).toEqual([
      false,
      true,
      true,
    ]);
  });

  test('end when a bucket policy revokes the permission to list', async () => {
    const key = await createKey(BOB);
    const first = await plain(key);
    await createNotifiedBucket(bob.store, 'closed');
    const Principal = { AWS: `arn:aws:iam::${BOB}:user/${key.id}` };
    const Policy = policyOf({
      Effect: 'Deny',
      Principal,
      Action: 's3:ListBucket',
      Resource: 'arn:aws:s3:::closed',
    });
    await bob.store.putBucketPolicy({ Bucket: 'closed', Policy });
    await first.closed();
    const heard = await listen(await plain(key), `s3.account.${BOB}.events.>`);
    await bob.store.putObject({ Bucket: 'closed', Key: 'hidden', Body: '' });
    await until(async () => {
      await bob.store.putObject({ Bucket: 'bob', Key: 'visible', Body: '' });
      return keysIn(heard).includes('visible');
    }, 20_000);
    expect(keysIn(heard)).not.toContain('hidden');
  });
});

describe('a flood', () => {
  const CHUNK = Buffer.alloc(512 * 1024);

  /** Ends when the server closes the connection. A fast node keeps up with large messages alone. */
  async function floodUntilClosed(connection, subject, options) {
    while (!connection.isClosed()) {
      for (let count = 0; count < 16; count += 1) connection.publish(subject, CHUNK, options);
      for (let count = 0; count < 20_000; count += 1)
        connection.publish(subject, 'x', { reply: options.reply });
      await Promise.race([Promise.allSettled([connection.flush()]), connection.closed()]);
    }
  }

  // It comes first, because a connection that a flood has closed may return to another server.
  test('shares no connection with control messages, and no route with Raft', async () => {
    const system = await withNkey(await cluster.masterKey(), 'system');
    const ask = async (verb, options) => {
      const subject = `$SYS.REQ.SERVER.${system.info.server_id}.${verb}`;
      return (await system.request(subject, JSON.stringify(options), { timeout: 10_000 })).json().data;
    };
    const holdersOf = (all, prefix) =>
      all.filter(({ subscriptions_list: subjects = [] }) => subjects.some((one) => one.startsWith(prefix)));
    const { connections } = await ask('CONNZ', { subscriptions: true });
    const serving = holdersOf(connections, 's3.as.');
    expect(serving.length).toBeGreaterThan(0);
    for (const { subscriptions_list: subjects } of serving)
      expect(subjects.filter((subject) => !subject.startsWith('s3.as.'))).toEqual([]);
    const { routes } = await ask('ROUTEZ', { subscriptions: true });
    const accountsOf = (prefix) => holdersOf(routes, prefix).map(({ account }) => account);
    expect([accountsOf('$NRG.'), accountsOf('s3.as.')]).toEqual([
      ['$SYS', '$SYS'],
      [undefined, undefined],
    ]);
  });

  test('is not detected for thousands of legitimate parallel requests', async () => {
    const key = await createKey('666666666666');
    const connection = await plain(key);
    const [subject, inbox] = [`s3.as.${key.id}.listbuckets`, `s3.inbox.${key.id}.many`];
    const heard = await listen(connection, inbox);
    for (let count = 0; count < 4000; count += 1) connection.publish(subject, '{}', { reply: inbox });
    await until(async () => heard.messages.length >= 4000, 40_000);
    expect(connection.isClosed()).toBe(false);
  });

  test('of requests disconnects its sender, and neither a node nor another tenant', async () => {
    const key = await createKey('444444444444', { read_only: true });
    const [loud, quiet] = [await plain(key, 1), await plain(bob, 1)];
    await floodUntilClosed(loud, `s3.as.${key.id}.putobject`, {
      reply: `s3.inbox.${key.id}.r`,
      headers: headersOf({ 'S3-Params': '{"Bucket":"none","Key":"k"}' }),
    });
    await until(
      async () =>
        (await quiet.request(`s3.as.${bob.id}.listbuckets`, '{}', { timeout: 20_000 })).json().Buckets,
      20_000,
    );
    for (const node of [1, 2, 3]) {
      const log = await readFile(join(cluster.directory, `node-${node}`, 'nats', 'nats.log'), 'utf8');
      expect(log).not.toMatch(/predastore-\d" .*Slow Consumer/);
    }
  });

  test('of chunks for a stream that does not exist disconnects its sender', async () => {
    const key = await createKey('555555555555');
    const [store, loud] = [await storeOf(key), await plain(key)];
    await store.createBucket({ Bucket: 'chunks' });
    await store.close();
    const send = JSON.stringify({ v: 1, kind: 'stream', length: 1, ack: `s3.inbox.${key.id}.ack` });
    const grant = await loud.request(`s3.as.${key.id}.putobject`, '{"Bucket":"chunks","Key":"k"}', {
      headers: headersOf({ 'S3-Send': send }),
      timeout: 10_000,
    });
    await floodUntilClosed(loud, `${JSON.parse(grant.headers.get('S3-Grant')).to}unknown`, {
      reply: `s3.inbox.${key.id}.ack.1`,
    });
    await until(async () => (await cluster.log(2)).includes('555555555555'));
  });

  test('is not detected for the client library, however many uploads a program starts', async () => {
    const store = await storeOf(alice);
    const upload = () =>
      store.putObject({ Bucket: 'missing', Key: 'k', Body: CHUNK }).catch(({ code }) => code);
    expect(new Set(await Promise.all(Array.from({ length: 200 }, upload)))).toEqual(
      new Set(['NoSuchBucket']),
    );
  });
});

describe('the end of a login', () => {
  test('a revoked key is refused at once, disconnected, and cannot return', async () => {
    const key = await createKey(ALICE);
    const connection = await plain(key);
    await cluster.ask(3, 'AdminRevokeKey', { access_key_id: key.id });
    const outcome = await connection.request(`s3.as.${key.id}.listbuckets`, '{}', { timeout: 10_000 }).then(
      (reply) => reply.json().Code,
      () => 'disconnected',
    );
    expect(['AccessDenied', 'InvalidAccessKeyId', 'disconnected']).toContain(outcome);
    await connection.closed();
    await expect(plain(key)).rejects.toThrow(/Authorization Violation/);
  });

  test('a revoked key is refused while the node of its server is frozen, and disconnected afterwards', async () => {
    const key = await createKey(ALICE);
    const connection = await plain(key, 2);
    const answer = () =>
      connection.request(`s3.as.${key.id}.listbuckets`, '{}', { timeout: 2_000 }).then(
        (reply) => reply.json(),
        () => undefined, // The frozen node has received it.
      );
    freezeProcess(await cluster.pidOf(2));
    try {
      expect(await cluster.predastore('key', 'remove', key.id)).toMatchObject({
        code: 0,
        text: expect.stringMatching(/nodes? [\d, ]*2[\d, ]* did not answer/),
      });
      const reply = await untilValue(answer, (one) => one !== undefined, 60_000);
      expect(['AccessDenied', 'InvalidAccessKeyId']).toContain(reply.Code);
    } finally {
      await cluster.resume(2);
    }
    await connection.closed();
  }, 120_000);

  test('a session needs its token, and ends with its key', async () => {
    const key = await createKey(ALICE, { read_only: true });
    const session = await sessionOf(key, ALICE, 900);
    const store = await storeOf(session);
    await expect(store.headObject({ Bucket: 'alice', Key: 'watched' })).resolves.toMatchObject({
      ContentLength: 1,
    });
    await expect(store.deleteObject({ Bucket: 'alice', Key: 'watched' })).rejects.toMatchObject({
      code: 'AccessDenied',
    });
    await expect(plain({ ...session, token: undefined })).rejects.toThrow(/Authorization Violation/);
    await expect(plain({ ...session, secret: key.secret })).rejects.toThrow(/Authorization Violation/);
    const connection = await plain(session);
    const bare = await connection.request(`s3.as.${session.id}.listbuckets`, '{}', { timeout: 10_000 });
    expect(bare.json().Code).toBe('InvalidAccessKeyId');
    await cluster.ask(1, 'AdminRevokeKey', { access_key_id: key.id });
    await connection.closed();
  });

  test('the server itself ends a session at its expiry', async () => {
    const connection = await plain(await sessionOf(alice, ALICE, 5));
    const errors = [];
    // The node's own check of its logins could come first, and disconnects without a message.
    freezeProcess(await cluster.pidOf(2));
    try {
      for await (const status of connection.status())
        if (status.type === 'error') errors.push(status.error.message);
    } finally {
      await cluster.resume(2);
    }
    expect(`${errors.join()} ${await connection.closed()}`).toMatch(/authentication expired/i);
  });

  test('a connection with too many subscriptions is closed', async () => {
    const connection = await plain(bob);
    for (let index = 0; index <= 1024; index += 1) connection.subscribe(`s3.inbox.${bob.id}.${index}`);
    await connection.closed();
    await until(async () => (await cluster.log(2)).includes('more than 1024 subscriptions'));
  });
});

test('a login returns after its server has reloaded its configuration, or was restarted', async () => {
  const directory = join(cluster.directory, 'node-1', 'nats');
  const isServed = async () => (await alice.store.listBuckets({})).Buckets.length > 0;
  process.kill(JSON.parse(await readFile(natsRecordFile(directory), 'utf8')).pid, 'SIGHUP');
  await until(
    async () => (await readFile(join(directory, 'nats.log'), 'utf8')).includes('Reloaded server'),
    10_000,
  );
  await until(isServed, 20_000);
  await cluster.killNats(1);
  await until(isServed, 30_000);
  expect((await plain(bob, 1)).isClosed()).toBe(false);
});

test('NKEYs depend on no node, and a wrong one is refused without metadata', async () => {
  await Promise.all([cluster.powerOff(2), cluster.powerOff(3)]);
  await expect(withNkey(randomBytes(32), 'node')).rejects.toThrow(/Authorization Violation/);
  await cluster.killProcess(1);
  for (const role of ['node', 'gateway', 'client', 'operator', 'system'])
    expect((await withNkey(await cluster.masterKey(), role)).isClosed()).toBe(false);
});

test('no log contains a secret', async () => {
  const files = (await readdir(cluster.directory, { recursive: true })).filter((name) =>
    name.endsWith('.log'),
  );
  const logs = (await Promise.all(files.map((name) => readFile(join(cluster.directory, name), 'utf8')))).join(
    '',
  );
  expect(logs).toContain('the access key is unknown');
  expect(logs).toContain('disconnected a NATS login');
  expect(secrets.filter((secret) => logs.includes(secret))).toEqual([]);
});

test('no key logs in if the operator has turned logins off', async () => {
  await cluster.close();
  cluster = await TestCluster.start({
    nodes: 1,
    dataShards: 1,
    parityShards: 0,
    config: '[nats]\nlogins = false',
  });
  await expect(plain(await createKey(ALICE), 1)).rejects.toThrow(/Authorization Violation/);
  const log = join(cluster.directory, 'node-1', 'nats', 'nats.log');
  await until(async () => (await readFile(log, 'utf8')).includes('[nats] logins is false'), 10_000);
}, 120_000);
