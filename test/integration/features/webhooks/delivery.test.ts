// Events travel from the metadata stream through the backlog to real HTTP endpoints. The concurrent tests
// share one publisher and one dispatcher, so each also shows that the faults of the others do not affect it.

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';

import { SecretCipher } from '../../../../src/auth/secret-cipher.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { webhookArn } from '../../../../src/contracts/webhooks.ts';
import { EventLog } from '../../../../src/features/events/event-log.ts';
import { EventPublisher } from '../../../../src/features/events/event-publisher.ts';
import {
  LeaderLease,
  leaseBucket,
  publishedSequence,
} from '../../../../src/cluster/election/leader-lease.ts';
import { systemClock as clock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { systemRandom as random } from '../../../../src/base/platform/random.ts';
import { BACKLOG_STREAM, BacklogStream } from '../../../../src/features/webhooks/backlog-stream.ts';
import { DISPATCHER_LEASE, WebhookDispatcher } from '../../../../src/features/webhooks/dispatcher.ts';
import { LostEvents } from '../../../../src/features/webhooks/lost-events.ts';
import { PublishingReport } from '../../../../src/features/webhooks/publishing-report.ts';
import { StreamClient } from '../../../../src/net/bus/jetstream/stream-client.ts';
import { WebhookAdmin } from '../../../../src/features/webhooks/webhook-admin.ts';
import { WebhookMetrics } from '../../../../src/features/webhooks/webhook-metrics.ts';
import { StatusStore } from '../../../../src/features/webhooks/webhook-status.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { someBucket, someObject } from '../../../support/sample-records.ts';
import { startNats } from '../../../support/nats-server.ts';
import { openGate } from '../../../support/open-gate.ts';
import { until } from '../../../support/until.ts';
import { validateMessage } from '../../../support/validate-message.ts';
import { isSignedWith, WebhookReceiver } from '../../../support/webhook-receiver.ts';
import { WEBHOOKS } from '../../../../src/features/webhooks/webhook-records.ts';

const [ALICE, BOB] = ['111111111111', '222222222222'];
const EVENTS_MAX = 40;
const LONG_MS = 90_000;

const planes = new MetadataPlanes();
const metrics = createMetrics();
const receivers = [];
const logged = [];
const record = (message, fields) => void logged.push(JSON.stringify({ message, ...fields }));
const logger = { ...silentLogger, info: record, warn: record, error: record };
let nats, plane, connection, values, parts, admin, publisher, dispatcher;
let wasIdle;

function startPublisher(webhooks = parts.backlog) {
  publisher = new EventPublisher({
    ...parts,
    admin: () => StreamAdmin.open(connection),
    buckets: plane.buckets,
    disclosures: plane.disclosures,
    delays: plane.leases.delays,
    localSequence: () => plane.localSequence,
    history: () => undefined,
    lease: new LeaderLease({ values, clock, holder: `1.${random.bytes(4).toString('hex')}` }),
    events: new EventLog(connection),
    webhooks,
    metrics: noMetrics,
  });
  publisher.start();
}

function startDispatcher(overrides = {}) {
  const holder = `1.${random.bytes(4).toString('hex')}`;
  const lease = new LeaderLease({ values, clock, holder, key: DISPATCHER_LEASE });
  dispatcher = new WebhookDispatcher({
    ...parts,
    lease,
    metrics: new WebhookMetrics(metrics),
    eventsMax: EVENTS_MAX,
    bytesMax: Infinity,
    ...overrides,
  });
  dispatcher.start();
}

const notification = (name) => ({
  QueueConfigurations: [
    { Id: 'all', QueueArn: webhookArn(name), Events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'] },
  ],
});

async function bucketFor(webhook, account = ALICE) {
  const bucket = someBucket(`${webhook}-${account}`, {
    account,
    settings: { notification: notification(webhook) },
  });
  await plane.buckets.put(bucket, 'absent');
  const write = async (...keys) => {
    for (const key of keys) await plane.objects.put({ bucketId: bucket.id, key }, someObject(), 'any');
  };
  return { bucket, write };
}

async function register(name, settings = {}) {
  const receiver = await new WebhookReceiver().start();
  receivers.push(receiver);
  const { secret } = await admin.add({ name, url: receiver.url, accounts: [ALICE, BOB], ...settings });
  return { receiver, secret, ...(await bucketFor(name)) };
}

const reportOf = async (name) => (await admin.list()).webhooks.find((webhook) => webhook.name === name);
const untilReport = (name, holds) => until(async () => holds(await reportOf(name)));
const untilAccepted = (receiver, count) => until(async () => receiver.accepted.length >= count);
const keysOf = (requests) => requests.map(({ key }) => key);
const numbered = (prefix, count) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

beforeAll(async () => {
  nats = await startNats();
  const opened = await planes.open(nats.urls, 1);
  [plane, connection] = [opened.plane, opened.bus.control];
  values = leaseBucket(connection, { clock, random });
  const table = plane.records(WEBHOOKS);
  const backlog = new BacklogStream({ connection, table });
  const cipher = new SecretCipher(random.bytes(32));
  parts = {
    connection,
    gate: openGate(),
    table,
    backlog,
    cipher,
    lost: new LostEvents({ values, clock }),
    statuses: new StatusStore(values),
    clock,
    random,
    logger,
  };
  admin = new WebhookAdmin({
    ...parts,
    recovery: { releaseFor: async () => undefined },
    publishing: new PublishingReport({
      ...parts,
      buckets: plane.buckets,
      stream: new StreamClient(connection, 'KV_s3'),
      publishedSequence: () => publishedSequence(values),
    }),
  });
  startDispatcher();
  expect(await admin.list()).toEqual({ webhooks: [], lost_events: [] });
  const stream = await (await StreamAdmin.open(connection)).state(BACKLOG_STREAM);
  wasIdle = stream === undefined && (await values.read(DISPATCHER_LEASE)) === undefined;
  await register('first');
  startPublisher();
}, LONG_MS);

afterAll(async () => {
  await Promise.all([publisher?.stop(), dispatcher.stop()]);
  await Promise.all(receivers.map((receiver) => receiver.stop()));
  await planes.closeAll();
  await nats.stop();
});

test('a webhook is added although its stream is electing a leader, as it does just after its creation', async () => {
  const electing = new PredastoreError('metadata-unavailable', 'the stream has no leader just now');
  const ensure = jest.spyOn(parts.backlog, 'ensure').mockRejectedValueOnce(electing);
  const settings = { url: 'http://127.0.0.1:9/', accounts: [ALICE] };
  await expect(admin.add({ name: 'during-election', ...settings })).resolves.toMatchObject(settings);
  ensure.mockRejectedValueOnce(new Error('permissions violation'));
  await expect(admin.add({ name: 'refused', ...settings })).rejects.toThrow('grant the permissions');
  ensure.mockRestore();
  await admin.remove({ name: 'during-election' });
});

test('until a webhook is registered there is neither a stream nor a lease', () => {
  expect(wasIdle).toBe(true);
});

test.concurrent(
  'events have the AWS format, and verify with either secret during a rotation',
  async () => {
    const { receiver, secret, write } = await register('signed', { bearer_token: 'open-sesame' });
    await write('a b/ü');
    await untilAccepted(receiver, 1);
    const { secret: next } = await admin.set({ name: 'signed', rotate_secret: true });
    await write('during');
    await untilAccepted(receiver, 2);
    await admin.set({ name: 'signed', unset: ['old_secrets', 'bearer_token'] });
    await write('after');
    await untilAccepted(receiver, 3);
    const seen = receiver.accepted.map((one) => [
      one.key,
      isSignedWith(one, secret),
      isSignedWith(one, next),
      one.headers.authorization,
    ]);
    expect(seen).toEqual([
      ['a+b/%C3%BC', true, false, 'Bearer open-sesame'],
      ['during', true, true, 'Bearer open-sesame'],
      ['after', false, true, undefined],
    ]);
    expect(validateMessage('object-event.v1', JSON.parse(receiver.accepted[0].body))).toBeUndefined();
    const visible = JSON.stringify([plane.records(WEBHOOKS).get('signed'), await admin.list(), logged]);
    for (const hidden of [secret, next, 'open-sesame']) expect(visible).not.toContain(hidden);
    expect(JSON.stringify([logged, await admin.listFor(ALICE)])).not.toContain('secret-path');
  },
  LONG_MS,
);

test.concurrent(
  'an endpoint that was down receives every event, in order for each key',
  async () => {
    const { receiver, write } = await register('returning');
    await receiver.stop();
    await write('a', 'b', 'a', 'b', 'a', 'b');
    await untilReport(
      'returning',
      ({ backlog, failure }) => backlog === 6 && failure?.includes('ECONNREFUSED'),
    );
    await receiver.start();
    await untilReport(
      'returning',
      ({ backlog, last_delivery }) => backlog === 0 && last_delivery !== undefined,
    );
    expect(await reportOf('returning')).not.toHaveProperty('failure');
    for (const key of ['a', 'b']) {
      const order = receiver.accepted.filter((one) => one.key === key).map(({ sequencer }) => sequencer);
      expect(order).toEqual([...new Set(order)].sort());
      expect(order).toHaveLength(3);
    }
  },
  LONG_MS,
);

test.concurrent(
  'a rejected event is repeated with the same id, and holds back only its own key',
  async () => {
    const { receiver, write } = await register('poisoned');
    receiver.answer = ({ key }) => (key === 'bad' ? 400 : 200);
    const others = numbered('good', 20);
    await write('bad', 'bad', ...others);
    const bad = () => receiver.requests.filter(({ key }) => key === 'bad');
    await until(async () => receiver.accepted.length === others.length && bad().length >= 2);
    expect(new Set(bad().map(({ id }) => id)).size).toBe(1);
    await untilReport(
      'poisoned',
      ({ backlog, failure }) => backlog === 2 && failure === 'the endpoint answered 400',
    );
    receiver.answer = () => 200;
    await admin.set({ name: 'poisoned' });
    await untilAccepted(receiver, others.length + 2);
    const [first, second] = receiver.accepted.slice(-2);
    expect(first.id).toBe(bad()[0].id);
    expect(first.sequencer < second.sequencer).toBe(true);
  },
  LONG_MS,
);

test.concurrent(
  'an endpoint that never answers has 32 requests in flight, and removal ends them',
  async () => {
    const { receiver, write } = await register('hanging');
    let open = 0;
    receiver.answer = (_, response) => void ((open += 1), response.on('close', () => (open -= 1)));
    await write(...numbered('key', 36));
    await untilReport('hanging', ({ backlog }) => backlog === 36 && open >= 32);
    expect(open).toBe(32);
    const { id } = plane.records(WEBHOOKS).get('hanging');
    expect(await admin.remove({ name: 'hanging' })).toEqual({ discarded: 36 });
    await until(async () => open === 0);
    expect(await parts.backlog.counts({ webhookId: id })).toEqual([]);

    // A new webhook of the same name gets only new events.
    const successor = await new WebhookReceiver().start();
    receivers.push(successor);
    await admin.add({ name: 'hanging', url: successor.url, accounts: [ALICE] });
    await write('key0');
    await untilReport('hanging', ({ backlog }) => backlog === 0 && successor.accepted.length > 0);
    expect(keysOf(successor.requests)).toEqual(['key0']);
  },
  LONG_MS,
);

test.concurrent(
  'a redirect is not followed, and an endless response is cut off',
  async () => {
    const { receiver } = await register('odd');
    receiver.answer = (_, response) => void response.writeHead(307, { location: '/elsewhere' }).end();
    const failure = 'the endpoint answered 307, and redirects are not followed';
    expect(await admin.test({ name: 'odd' })).toEqual({ delivered: false, failure });
    receiver.answer = (_, response) => {
      const more = () => response.write(Buffer.alloc(100_000));
      response.on('drain', more);
      more();
    };
    expect(await admin.test({ name: 'odd' })).toEqual({ delivered: true });
    expect(receiver.requests.map(({ path }) => path)).toEqual(['/secret-path', '/secret-path']);
  },
  LONG_MS,
);

test.concurrent(
  'at the limit, the account with the most events loses its oldest, and that is reported',
  async () => {
    const { receiver, write } = await register('full');
    const bob = await bucketFor('full', BOB);
    receiver.answer = () => 500;
    await bob.write(...numbered('bob', 5));
    await write('oldest');
    await until(async () => keysOf(receiver.requests).includes('oldest'));
    await write(...numbered('alice', 59));
    await untilReport('full', ({ backlog, dropped }) => backlog === EVENTS_MAX && dropped === 25);
    expect(await reportOf('full')).toMatchObject({
      last_drop_reason: 'overflow',
      by_account: [
        { account: ALICE, backlog: 35, dropped: 25 },
        { account: BOB, backlog: 5, dropped: 0 },
      ],
    });
    expect((await admin.listFor(ALICE)).Webhooks).toContainEqual({
      Name: 'full',
      Arn: webhookArn('full'),
      Backlog: 35,
      Dropped: 25,
    });
    expect(logged.filter((line) => line.includes('is full') && line.includes(ALICE))).not.toEqual([]);
    expect(await metrics.render({ withTenants: true })).toContain(
      'predastore_webhook_dropped_total{webhook="full",reason="overflow"} 25',
    );
    expect(await metrics.render()).not.toContain('"full"');
    receiver.answer = () => 200;
    await admin.set({ name: 'full' });
    await untilAccepted(receiver, EVENTS_MAX);
    expect(keysOf(receiver.accepted)).toEqual(expect.arrayContaining(numbered('bob', 5)));
    expect(keysOf(receiver.accepted)).not.toContain('oldest');
  },
  LONG_MS,
);

test.concurrent(
  'waiting events are dropped when an operator discards them or withdraws the account',
  async () => {
    const { receiver, write } = await register('withdrawn');
    const bob = await bucketFor('withdrawn', BOB);
    receiver.answer = () => 500;
    await write('alice-discarded');
    await bob.write('bob-waiting');
    await untilReport('withdrawn', ({ backlog }) => backlog === 2);
    expect(await admin.discard({ name: 'withdrawn', account: ALICE })).toEqual({ discarded: 1 });
    expect(plane.records(WEBHOOKS).get('withdrawn').discard).toBeUndefined();
    expect(await reportOf('withdrawn')).toMatchObject({
      backlog: 1,
      dropped: 1,
      last_drop_reason: 'discarded',
    });
    await admin.set({ name: 'withdrawn', accounts: [ALICE] });
    await bob.write('bob-later');
    await untilReport('withdrawn', ({ backlog, dropped }) => backlog === 0 && dropped === 3);
    receiver.answer = () => 200;
    await write('alice-later');
    await untilAccepted(receiver, 1);
    expect(keysOf(receiver.accepted)).toEqual(['alice-later']);
    expect(keysOf(receiver.requests)).not.toContain('bob-later');
    expect(admin.arnsFor(BOB)).not.toContain(webhookArn('withdrawn'));
  },
  LONG_MS,
);

test(
  'a restarted dispatcher continues the backlog and the counts',
  async () => {
    const { receiver, write } = await register('restarted');
    receiver.answer = () => undefined;
    await write('a', 'a');
    await until(async () => receiver.requests.length === 1);
    await dispatcher.stop();
    receiver.answer = () => 200;
    startDispatcher();
    await untilReport('restarted', ({ backlog }) => backlog === 0 && receiver.accepted.length === 2);
    expect(receiver.accepted[0].id).toBe(receiver.requests[0].id);
    expect(await reportOf('withdrawn')).toMatchObject({ dropped: 3 });
  },
  LONG_MS,
);

test(
  'a dropped event has left the stream before a later event of its key is sent',
  async () => {
    const { receiver, write } = await register('overtaken');
    const filter = { webhookId: plane.records(WEBHOOKS).get('overtaken').id };
    await dispatcher.stop();
    await write('key', 'key');
    await untilReport('overtaken', ({ backlog }) => backlog === 2);
    const dropped = await parts.backlog.first(filter);
    // A successor would send whatever is still in the stream.
    const firstWhenSent = [];
    receiver.answer = (_, response) => {
      void parts.backlog.first(filter).then((first) => (firstWhenSent.push(first.sequence), response.end()));
    };
    // There is room for one of the two events.
    startDispatcher({ bytesMax: 2 * dropped.payload.length });
    await untilReport('overtaken', ({ backlog }) => backlog === 0);
    expect(firstWhenSent).toEqual([dropped.sequence + 1]);
    expect(await reportOf('overtaken')).toMatchObject({ dropped: 1 });
    await dispatcher.stop();
    startDispatcher();
  },
  LONG_MS,
);

test(
  'events are published although their configuration is gone when the publisher resumes or retries',
  async () => {
    const { receiver, bucket, write } = await register('brief');
    await write('first');
    const { revision } = await plane.objects.get({ bucketId: bucket.id, key: 'first' });
    await untilAccepted(receiver, 1);
    await publisher.stop();
    expect(JSON.parse(Buffer.from((await values.read('publisher')).payload)).sequence).toBeGreaterThanOrEqual(
      revision,
    );
    await write('configured');
    await plane.buckets.put({ ...bucket, settings: {} }, 'any');
    await write('unconfigured');
    await plane.buckets.put({ ...bucket, settings: {} }, 'any');
    let failures = 1;
    startPublisher({
      append: (event) => (failures-- > 0 ? Promise.reject(new Error('lost')) : parts.backlog.append(event)),
    });
    await untilAccepted(receiver, 2);
    await plane.buckets.put(bucket, 'any');
    await write('unconfigured');
    await untilReport('brief', ({ backlog }) => backlog === 0 && receiver.accepted.length >= 3);
    expect(keysOf(receiver.accepted)).toEqual(['first', 'configured', 'unconfigured']);
  },
  LONG_MS,
);

test(
  'a configuration that came and went while the publisher was idle has its events',
  async () => {
    await publisher.stop();
    for (const { record: bucket } of await plane.buckets.list())
      await plane.buckets.put({ ...bucket, settings: {} }, 'any');
    const { lastSequence: sequence } = await (await StreamAdmin.open(connection)).state('KV_s3');
    const value = Buffer.from(JSON.stringify({ v: 1, holder: '1.old', active: false, sequence }));
    await values.write({
      key: 'publisher',
      value,
      expectedSequence: (await values.read('publisher')).sequence,
    });
    const { receiver, bucket, write } = await register('fleeting');
    await write('key');
    await plane.buckets.put({ ...bucket, settings: {} }, 'any');
    startPublisher();
    await untilAccepted(receiver, 1);
    expect(keysOf(receiver.accepted)).toEqual(['key']);
  },
  LONG_MS,
);

test(
  'the list counts the changes whose events have not entered a backlog yet',
  async () => {
    const { receiver, write } = await register('behind');
    await publisher.stop();
    await write('key');
    expect((await reportOf('behind')).backlog).toBe(0);
    expect((await admin.list()).unchecked_changes).toBeGreaterThan(0);
    startPublisher();
    await until(async () => (await admin.list()).unchecked_changes === 0, LONG_MS);
    await untilAccepted(receiver, 1);
  },
  LONG_MS,
);
