// A real node beside members of its queue group that go silent at chosen moments, on a shared NATS system.

import { randomBytes } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { connect, headers } from '@nats-io/transport-node';
import { connectStore } from '../../../src/net/client/index.ts';
import { storeOver } from '../../../src/net/client/store.ts';
import { BusFixture } from '../../support/bus-fixture.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { startNats } from '../../support/nats-server.ts';
import { until, untilValue } from '../../support/until.ts';

const LIMIT_MS = 120_000;
const Bucket = 'volumes';
const { accountId } = TEST_CREDENTIALS;
const SUFFIX = 'f'.repeat(24);
const RESTRICTED = `{ user: restricted, password: secret, permissions: { publish: ["s3.putobject", "s3.watch"] } }`;
let shared, cluster, nats, store;
const cleanUps: (() => unknown)[] = [];

beforeAll(async () => {
  shared = await startNats({
    config: `authorization { users: [{ user: all, password: secret }, ${RESTRICTED}] }\nno_auth_user: all`,
  });
  process.env['PREDASTORE_SHARED_NATS'] = shared.server.url;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  nats = await connect({ servers: shared.urls });
  store = await connectStore({ servers: shared.urls, accountId });
  // A node is ready before it has connected to the shared system.
  await untilValue(() => store.listBuckets({}));
  await store.createBucket({ Bucket });
  await store.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  await until(async () => (await probe()).token !== '');
}, LIMIT_MS);

afterEach(() => Promise.all(cleanUps.splice(0).map((cleanUp) => cleanUp())));

afterAll(async () => {
  await Promise.all([store?.close(), nats?.close()]);
  await Promise.all([cluster?.close(), shared?.stop()]);
}, LIMIT_MS);

function headersOf(values) {
  const all = headers();
  for (const [name, value] of Object.entries(values)) all.set(name, value as string);
  return all;
}

function ask(subject, payload, values) {
  return nats.request(subject, payload, { headers: headersOf(values), timeout: LIMIT_MS });
}

async function probe(subject = 's3.putobject') {
  const answer = (await ask(subject, '', { 'S3-Probe': '1', 'S3-Accept': '{"v":0}' })).headers;
  return { subject: `s3.putobject-${answer.get('S3-Node')}`, token: answer.get('S3-Write-Token') };
}

/** A write with a token of its own, which is sent and cancelled by hand. */
async function prepare(Key, account = accountId) {
  const { subject, token } = await probe();
  const caller = { 'X-Account-ID': account, 'X-Amz-Request-Id': randomBytes(8).toString('hex') };
  const parameters = { 'S3-Params': JSON.stringify({ Bucket, Key }), ...caller };
  const stream = JSON.stringify({ v: 1, kind: 'stream', length: 5, ack: '_INBOX.unused' });
  return {
    send: async () => (await ask(subject, 'block', { ...parameters, 'S3-Write-Token': token })).json(),
    cancel: async (given = token) =>
      (await ask(subject, '', { ...parameters, 'S3-Send': stream, 'S3-Cancel': given })).json(),
    token,
  };
}

async function versionsOf(Prefix) {
  return (await store.listObjectVersions({ Bucket, Prefix })).Versions ?? [];
}

async function newStore(options = {}) {
  const opened = await connectStore({ servers: shared.urls, accountId, ...options });
  cleanUps.push(() => opened.close());
  return opened;
}

/** Like a client on another machine, it prefers no node. */
async function farStore(options = {}) {
  const fixture = new BusFixture(shared.urls);
  cleanUps.push(() => fixture.close());
  return storeOver(await fixture.client(), { accountId, ...options });
}

/** Members that receive nine of ten requests to a subject. */
async function joinQueueGroup(subject, callback) {
  for (let count = 0; count < 9; count += 1) {
    const member = nats.subscribe(subject, { queue: 'predastore', callback: (_, msg) => callback(msg) });
    cleanUps.push(() => member.unsubscribe());
  }
  await nats.flush();
}

/** Writes until a node takes a write and goes silent. Returns that request and the reply that the caller got. */
async function writeThroughSilentNode(prefix, onWrite) {
  const { subject: real } = await probe();
  let taken;
  const own = nats.subscribe(`s3.putobject-${SUFFIX}`, {
    callback: (_, msg) => {
      if (taken !== undefined) return;
      if (msg.headers.has('S3-Probe')) return void msg.respond('{}', { headers: msg.headers });
      taken = () => nats.request(real, msg.data, { headers: msg.headers, timeout: LIMIT_MS });
      void onWrite(taken);
      for (const cleanUp of leave) cleanUp();
    },
  });
  const client = await farStore();
  const before = cleanUps.length;
  await joinQueueGroup('s3.putobject', async (msg) => {
    const values = { 'S3-Probe': '1', 'S3-Node': SUFFIX, 'S3-Write-Token': (await probe(real)).token };
    msg.respond('{}', { headers: headersOf(values) });
  });
  const leave = cleanUps.splice(before);
  cleanUps.push(() => own.unsubscribe());
  for (let count = 0; ; count += 1) {
    const Key = `${prefix}-${count}.`;
    const reply = await client.putObject({ Bucket, Key, Body: 'block' });
    if (taken !== undefined) return { Key, reply, deliver: taken };
  }
}

describe('cancelling a write', () => {
  test('refuses the request however late it arrives', async () => {
    const write = await prepare('late');
    expect(await write.cancel()).toMatchObject({ Code: 'WriteCancelled' });
    expect(await write.send()).toMatchObject({ Code: 'WriteCancelled' });
    expect(await versionsOf('late')).toEqual([]);
  });

  test('returns its reply if it was stored, also after the key was overwritten and deleted', async () => {
    const write = await prepare('stored');
    const reply = await write.send();
    expect(await write.cancel()).toEqual(reply);
    await store.putObject({ Bucket, Key: 'stored', Body: 'other' });
    expect(await write.cancel()).toEqual(reply);
    for (const { VersionId } of await versionsOf('stored'))
      await store.deleteObject({ Bucket, Key: 'stored', VersionId });
    expect(await write.cancel()).toEqual(reply);
  });

  test(
    'agrees with what was stored when it races with the commit',
    async () => {
      for (let delayMs = 0; delayMs < 20; delayMs += 1) {
        const write = await prepare(`race-${delayMs}.`);
        const sending = write.send();
        await new Promise((resolve) => setTimeout(resolve, delayMs));
        const [{ VersionId }] = await Promise.all([write.cancel(), sending]);
        const stored = (await versionsOf(`race-${delayMs}.`)).map((version) => version.VersionId);
        expect(stored).toEqual(VersionId === undefined ? [] : [VersionId]);
      }
    },
    LIMIT_MS,
  );

  test('is refused for an append, which would not obey it', async () => {
    const { subject, token } = await probe();
    const parameters = JSON.stringify({ Bucket, Key: 'log', WriteOffsetBytes: 0 });
    const values = { 'X-Account-ID': accountId, 'S3-Params': parameters, 'S3-Write-Token': token };
    expect((await ask(subject, 'block', values)).json().Message).toMatch(/append cannot be cancelled/);
  });

  test('needs the right to write, and a token of the cluster', async () => {
    const write = await prepare('foreign');
    const other = await prepare('foreign', '999999999999');
    expect(await other.cancel(write.token)).toMatchObject({ Code: 'AccessDenied' });
    expect(await write.cancel(`x${write.token.slice(1)}`)).toMatchObject({ Code: 'InvalidRequest' });
    expect(await write.send()).toHaveProperty('VersionId');
  });
});

describe('the TypeScript client', () => {
  test(
    'stores once a write whose node went silent before the commit, and resumes later',
    async () => {
      const { Key, reply, deliver } = await writeThroughSilentNode('before', () => undefined);
      expect((await deliver()).json()).toMatchObject({ Code: 'WriteCancelled' });
      expect(await versionsOf(Key)).toMatchObject([{ VersionId: reply.VersionId }]);
    },
    LIMIT_MS,
  );

  test(
    'stores once a write whose node went silent after the commit',
    async () => {
      const { Key, reply } = await writeThroughSilentNode('after', (deliver) => deliver());
      expect(await versionsOf(Key)).toMatchObject([{ VersionId: reply.VersionId }]);
    },
    LIMIT_MS,
  );

  test(
    'sends no write to a silent member, and no read once it has met one',
    async () => {
      const lost: string[] = [];
      for (const subject of ['s3.putobject', 's3.getobject', 's3.deleteobject']) {
        const callback = (_, msg) => msg.headers.has('S3-Probe') || lost.push(msg.subject);
        const member = nats.subscribe(subject, { queue: 'predastore', callback });
        cleanUps.push(() => member.unsubscribe());
      }
      await nats.flush();
      const client = await farStore({ attempts: 1 });
      for (let count = 0; count < 20; count += 1) {
        await client.putObject({ Bucket, Key: 'avoided', Body: `text ${count}` });
        const { Body } = await client.getObject({ Bucket, Key: 'avoided' });
        expect(await Body.text()).toBe(`text ${count}`);
        await client.deleteObject({ Bucket, Key: 'avoided' });
      }
      expect([[], ['s3.getobject']]).toContainEqual(lost);
    },
    LIMIT_MS,
  );

  test(
    'waits for the only node while that is busy',
    async () => {
      const client = await newStore({ attempts: 1 });
      await cluster.pause(1);
      const calls = Promise.all([
        client.putObject({ Bucket, Key: 'busy', Body: 'block' }),
        client.headBucket({ Bucket }),
      ]);
      await new Promise((resolve) => setTimeout(resolve, 4_000));
      await cluster.resume(1);
      const [{ VersionId }] = await calls;
      expect(await versionsOf('busy')).toMatchObject([{ VersionId }]);
    },
    LIMIT_MS,
  );

  test('writes with NATS permissions that allow only the general subjects', async () => {
    const auth = { kind: 'password', user: 'restricted', password: 'secret' };
    const client = await newStore({ auth, attempts: 1 });
    for (const Body of ['one', 'two']) await client.putObject({ Bucket, Key: 'restricted', Body });
    expect(await versionsOf('restricted')).toHaveLength(2);
  });

  test('waits for a long poll on a node that it may not probe', async () => {
    const client = await newStore({ auth: { kind: 'password', user: 'restricted', password: 'secret' } });
    const other = { headers: headersOf({ 'S3-Probe': '1', 'S3-Node': SUFFIX }) };
    const polling = client.watch({ Bucket, Prefix: 'nothing', WaitMs: 4_000 });
    await client.putObject({ Bucket, Key: 'sent-later', Body: '' });
    const lost: string[] = [];
    await joinQueueGroup('s3.watch', (msg) =>
      msg.headers.has('S3-Probe') ? msg.respond('{}', other) : lost.push(msg.subject),
    );
    expect(await polling).toMatchObject({ Changes: [] });
    expect(lost).toEqual([]);
  });
});
