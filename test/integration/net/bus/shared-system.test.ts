// A node serves on a second NATS system. Both systems are real servers, and the store is in memory.

import { headers } from '@nats-io/transport-node';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { SharedSystem, isServedOnSharedSystem } from '../../../../src/net/bus/shared/shared-system.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { OPERATIONS_RUNNING_MAX } from '../../../../src/base/core/limits.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { testAdmission } from '../../../support/admission.ts';
import { BusFixture, busOptions, CONTEXT, md5, patternBytes, serve } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const MIB = 1024 * 1024;
const HEAD = JSON.stringify({ Bucket: 'photos' });
const PATIENT = { timeout: 60_000 };
let ownNats, sharedNats, own, shared, counts;
let stops;

beforeAll(async () => {
  [ownNats, sharedNats] = await Promise.all([startNats(), startNats()]);
});
afterAll(() => Promise.all([ownNats.stop(), sharedNats.stop()]));
beforeEach(() => {
  [own, shared] = [new BusFixture(ownNats.urls), new BusFixture(sharedNats.urls)];
  [stops, counts] = [[], {}];
});
afterEach(async () => {
  for (const stop of stops.reverse()) await stop();
  await Promise.all([own.close(), shared.close()]);
});

const metrics = {
  ...noMetrics,
  counter: (name) => ({
    add: (amount, { outcome = name } = {}) => (counts[outcome] = (counts[outcome] ?? 0) + amount),
  }),
};
const refusals = () => counts.predastore_shared_nats_refused_total;

/** The node's own system passes for an embedded one, which saves the probe, unless `isExternal` is set. */
async function startSystem({ id = 1, urls = sharedNats.urls, connect, service, isExternal, ...more } = {}) {
  const bus = await own.bus(`node ${id}`);
  if (!isExternal) Object.assign(bus.control.nats.info, { server_name: 'predastore-1', auth_required: true });
  const system = new SharedSystem({
    connect: { ...busOptions(urls, `shared ${id}`), ...connect },
    service: { node: nodeId(id), operations: own.store.served(), version: '0.1.0', ...service },
    ...{ own: bus, replyPrefixes: ['_INBOX'], admission: testAdmission(), relaysEvents: true, metrics },
    ...more,
  });
  stops.push(() => system.stop(500));
  return Object.assign(system, { ownBus: bus });
}

async function whenUp(system) {
  await until(async () => system.status().shared_nats_up);
  await system.ownBus.control.nats.flush();
  return system;
}
const serving = async (options?) => whenUp(await startSystem(options));
const whenProblem = (system, pattern) =>
  until(async () => pattern.test(system.status().shared_nats_problem ?? ''));

async function otherServer(config) {
  const nats = await startNats({ config });
  stops.push(() => nats.stop());
  return nats;
}

function headersOf(fields) {
  const all = headers();
  for (const [name, value] of Object.entries(fields)) all.set(name, value);
  return all;
}

async function listen(connection, subject) {
  const messages = [];
  connection.subscribe(subject, { callback: (_error, message) => void messages.push(message) });
  await connection.flush();
  return messages;
}

/** HeadBucket, whose handler waits until the test lets it go on. */
function heldOperation() {
  const held = { running: 0 };
  const gate = new Promise((resolve) => (held.release = resolve));
  held.operations = [
    serve('HeadBucket', async () => {
      held.running += 1;
      await gate;
      return { result: {} };
    }),
  ];
  return held;
}

describe('what is served', () => {
  test('of several servers, a node uses the one on its machine, where its near callers are', async () => {
    // The node takes this spelling for the name of another machine.
    const far = `nats://LOCALHOST:${(await otherServer('')).server.port}`;
    await serving({ urls: [far, ...sharedNats.urls], connect: { inOrder: true } });
    const reply = await (await shared.plain()).request('s3.headbucket', HEAD, PATIENT);
    expect(reply.json()).toEqual({ BucketRegion: 'here' });
  });

  test('bodies larger than max_payload travel in both directions', async () => {
    await serving();
    const client = await shared.client();
    const bytes = patternBytes(5 * MIB + 1);
    const object = { Bucket: 'photos', Key: 'large' };
    await client.call('PutObject', object, { context: CONTEXT, body: bodyOf(bytes) });
    const { body } = await client.call('GetObject', object, { context: CONTEXT });
    expect(md5(await collect(body.bytes, bytes.length))).toBe(md5(bytes));
    expect(own.store.calls.map(({ context }) => context.accountId)).toEqual([
      CONTEXT.accountId,
      CONTEXT.accountId,
    ]);
  });

  test('the declarations leave out admin operations, credentials and the lookups of gateways', () => {
    const others = Object.values(operations).filter(
      (description) => !isServedOnSharedSystem({ description }),
    );
    const ofIam = Object.values(operations).filter(({ action }) => action?.startsWith('iam:'));
    expect(others).toEqual(expect.arrayContaining(ofIam));
    const names = others
      .filter((one) => !one.subject.startsWith('s3.admin.') && !ofIam.includes(one))
      .map(({ name }) => name);
    expect(names.sort().join(' ')).toBe(
      'AssumeRole AssumeRoleWithWebIdentity FinishSignIn GetCallerIdentity ' +
        'GetFederationToken GetSessionToken ListSignInProviders OptionsObject ResolveWebsite ' +
        'StartSignIn',
    );
    expect(others).toEqual(
      expect.arrayContaining(Object.values(operations).filter(({ name }) => /^Admin/.test(name))),
    );
  });

  test('other subjects have no responder, and discovery lists only what is served', async () => {
    const answer = async () => ({ result: {} });
    const names = ['HeadBucket', 'AdminStatus', 'AdminHealth', 'GetSessionToken'];
    await serving({ service: { operations: names.map((name) => serve(name, answer)) } });
    const plain = await shared.plain();
    const info = (await plain.request('$SRV.INFO.predastore', '', PATIENT)).json();
    expect(JSON.stringify(info)).not.toMatch(/admin|session/i);
    expect((await plain.request('s3.headbucket', HEAD, PATIENT)).json()).toEqual({});
    const subjects = [
      'admin.status',
      'admin.1.status',
      'admin.health',
      'getsessiontoken',
      'node.1.headbucket',
    ];
    for (const subject of [...subjects, 'as.KEY.headbucket'])
      await expect(plain.request(`s3.${subject}`, '', PATIENT)).rejects.toThrow(/no responders/);
  });

  test('a caller cannot have the node publish outside the inboxes', async () => {
    await serving();
    own.store.objects.set('large', patternBytes(MIB));
    const plain = await shared.plain();
    const strays = await listen(plain, 'ec2.>');
    const object = JSON.stringify({ Bucket: 'photos', Key: 'large' });
    plain.publish('s3.headbucket', HEAD, { reply: 'ec2.reply' });
    plain.publish('$SRV.PING', '', { reply: 'ec2.ping' });
    const send = headersOf({
      'S3-Send': JSON.stringify({ v: 1, kind: 'stream', length: 1, ack: 'ec2.ack' }),
    });
    const upload = await plain.request('s3.putobject', object, { ...PATIENT, headers: send });
    expect(upload.string()).toContain('ValidationError');

    const accept = headersOf({ 'S3-Accept': '{"v":1,"stream":true}' });
    const offer = await plain.request('s3.getobject', object, { ...PATIENT, headers: accept });
    const { ack } = JSON.parse(offer.headers.get('S3-Body'));
    plain.publish(`${ack}.0`, '', { reply: 'ec2.data' });
    plain.publish(`${ack}unknown`, 'chunk', { reply: 'ec2.unknown.1' });
    // The same connection sends this chunk, so whatever the node sent before has arrived.
    expect((await plain.request(`${ack}.0`, '', PATIENT)).data.length).toBeGreaterThan(1024);
    plain.publish(`${ack}.x`, '{"Code":"RequestTimeout","Message":"not wanted"}');
    expect(strays.map(({ subject }) => subject)).toEqual([]);
    expect(own.store.calls.map(({ operation }) => operation)).toEqual(['GetObject']);
  });

  test('with several nodes, each request is answered once and each event relayed once', async () => {
    await Promise.all([serving({ id: 1 }), serving({ id: 2 })]);
    const [plain, publisher] = [await shared.plain(), await own.plain()];
    const events = await listen(plain, 's3.events.>');
    for (let n = 0; n < 50; n += 1) {
      await plain.request('s3.headbucket', HEAD, PATIENT);
      const id = headersOf({ 'Nats-Msg-Id': `id-${n}`, 'Nats-Expected-Stream': 'S3_EVENTS' });
      publisher.publish('s3.events.photos.created', `${n}`, { reply: '_INBOX.stored', headers: id });
    }
    await until(async () => events.length >= 50);
    expect(new Set(events.map((event) => event.headers.get('Nats-Msg-Id'))).size).toBe(50);
    expect(events[0].headers.keys()).toEqual(['Nats-Msg-Id']);
    expect([own.store.calls.length, counts.relayed]).toEqual([50, 50]);
  });
});

describe('a system that cannot be used', () => {
  test("the cluster's own external system is recognized under another address", async () => {
    const system = await startSystem({ urls: [ownNats.server.url.replace('nats://', '')], isExternal: true });
    await whenProblem(system, /it is the NATS system of \[nats\] urls/);
    await expect((await own.plain()).request('s3.headbucket', HEAD, PATIENT)).rejects.toThrow(
      /no responders/,
    );
    expect((await serving({ isExternal: true })).status()).toEqual({ shared_nats_up: true });
  });

  test.each([
    ['server_name: predastore-1\nauthorization { token: "right" }', /is an embedded server of Predastore/],
    ['max_payload: 65536', /has a max_payload of 65536 bytes/],
    ['authorization { token: "other" }', /rejected the credentials/],
  ])('the status names the cause: %s', async (config, cause) => {
    const { urls } = await otherServer(config);
    const system = await startSystem({ urls, connect: { auth: { kind: 'token', token: 'right' } } });
    await whenProblem(system, cause);
    expect(system.status().shared_nats_up).toBe(false);
  });

  test('a refused subscription is reported', async () => {
    const user = '{ user: "u", password: "p", permissions: { subscribe: { deny: "s3.putobject" } } }';
    const { urls } = await otherServer(`authorization { users: [${user}] }`);
    const system = await startSystem({
      urls,
      connect: { auth: { kind: 'password', user: 'u', password: 'p' } },
    });
    await whenProblem(system, /refused its subscription to s3\.putobject/);
    expect(system.status().shared_nats_up).toBe(false);
  });
});

describe('outages', () => {
  test('the node connects when the system appears, and again after it restarts', async () => {
    const { server, urls } = await otherServer('');
    await server.kill();
    const system = await startSystem({ urls });
    await whenProblem(system, /^no NATS server at/);
    for (let round = 0; round < 2; round += 1) {
      await server.restart();
      await whenUp(system);
      const callers = new BusFixture(urls);
      const plain = await callers.plain();
      await until(
        async () => (await plain.request('s3.headbucket', HEAD, PATIENT)).json().BucketRegion === 'here',
      );
      const events = await listen(plain, 's3.events.>');
      (await own.plain()).publish('s3.events.photos.created', '{}', { reply: '_INBOX.stored' });
      await until(async () => events.length === 1);
      await callers.close();
      await server.kill();
      await whenProblem(system, /^the connection was lost/);
      await system.ownBus.control.nats.flush();
      // The node has left the events to the nodes that are connected.
      await expect((await own.plain()).request('s3.events.photos.created', '{}', PATIENT)).rejects.toThrow(
        /no responders/,
      );
    }
  });

  test('events do not pile up for a server that has stopped reading', async () => {
    const { server, urls } = await otherServer('');
    const system = await serving({ urls });
    server.pause();
    const publisher = await own.plain();
    const event = Buffer.alloc(MIB / 2);
    for (let sent = 1; sent <= 96; sent += 1) {
      publisher.publish('s3.events.photos.created', event, { reply: '_INBOX.stored' });
      await publisher.flush();
      await system.ownBus.control.nats.flush();
    }
    await server.kill();
    // 8 MiB in the process, and what the kernel buffers.
    expect(counts.relayed).toBeLessThan(64);
  });
});

describe('floods', () => {
  test("callers in any number of accounts get a quarter of the slots, and the node's other requests go on", async () => {
    const held = heldOperation();
    const admission = testAdmission();
    await serving({ admission, service: { operations: held.operations } });
    const plain = await shared.plain();
    const replies = await listen(plain, '_INBOX.flood');
    for (let n = 0; n < 5_000; n += 1) {
      const account = headersOf({ 'X-Account-ID': String(n % 10).padStart(12, '0') });
      plain.publish('s3.headbucket', HEAD, { reply: '_INBOX.flood', headers: account });
    }
    await until(async () => replies.length >= 5_000 - 512);
    expect(held.running).toBe(OPERATIONS_RUNNING_MAX / 4);
    expect(new Set(replies.map((reply) => reply.json().Code))).toEqual(new Set(['SlowDown']));
    for (const account of ['000000000000', CONTEXT.accountId]) (await admission.admit(account)).end();
    held.release();
    await until(async () => replies.length === 5_000);
  });

  test.each([
    ['requests', 1_500, HEAD, 512],
    ['bytes', 80, HEAD.padEnd(MIB / 2), 64],
  ])(
    'the node holds a limited number of %s, and refuses the rest at once',
    async (_limit, sent, payload, kept) => {
      const held = heldOperation();
      const gate = new Promise((resolve) => (held.admit = resolve));
      const admission = { admit: () => gate.then(() => ({ end: () => undefined })) };
      await serving({ admission, service: { operations: held.operations } });
      const plain = await shared.plain();
      const replies = await listen(plain, '_INBOX.flood');
      for (let n = 0; n < sent; n += 1) plain.publish('s3.headbucket', payload, { reply: '_INBOX.flood' });
      await until(async () => replies.length === sent - kept);
      expect([refusals(), replies[0].json().Code]).toEqual([sent - kept, 'SlowDown']);
      held.admit();
      held.release();
      await until(async () => replies.length === sent);
      expect((await plain.request('s3.headbucket', HEAD, PATIENT)).json()).toEqual({});
    },
  );
});
