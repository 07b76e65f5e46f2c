// Every way to lose a bucket event ends in the one stored count and the finding `events-lost`. Both outlast the
// nodes that saw the loss, and end when an operator acknowledges it.

import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';

import { SecretCipher } from '../../../../src/auth/secret-cipher.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom as random } from '../../../../src/base/platform/random.ts';
import {
  LeaderLease,
  leaseBucket,
  publishedSequence,
  resumePublisherAt,
} from '../../../../src/cluster/election/leader-lease.ts';
import { eventFindingsOf } from '../../../../src/cluster/health/event-findings.ts';
import { LOSS_CAUSES, lossText } from '../../../../src/contracts/lost-events.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { webhookArn } from '../../../../src/contracts/webhooks.ts';
import { EventLog } from '../../../../src/features/events/event-log.ts';
import { EventPublisher } from '../../../../src/features/events/event-publisher.ts';
import { BACKLOG_STREAM, BacklogStream } from '../../../../src/features/webhooks/backlog-stream.ts';
import { DISPATCHER_LEASE, WebhookDispatcher } from '../../../../src/features/webhooks/dispatcher.ts';
import { LostEvents } from '../../../../src/features/webhooks/lost-events.ts';
import { PublishingReport } from '../../../../src/features/webhooks/publishing-report.ts';
import { WebhookAdmin } from '../../../../src/features/webhooks/webhook-admin.ts';
import { WebhookMetrics } from '../../../../src/features/webhooks/webhook-metrics.ts';
import { WEBHOOKS } from '../../../../src/features/webhooks/webhook-records.ts';
import { StatusStore } from '../../../../src/features/webhooks/webhook-status.ts';
import { METADATA_STREAM, objectSubject, TRUNCATION_SUBJECT } from '../../../../src/metadata/subjects.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import {
  restoreStreamSnapshot,
  takeStreamSnapshot,
} from '../../../../src/net/bus/jetstream/stream-snapshot.ts';
import { StreamClient } from '../../../../src/net/bus/jetstream/stream-client.ts';
import { publishingLines } from '../../../../src/tools/cli/commands/webhook-text.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { startNats } from '../../../support/nats-server.ts';
import { openGate } from '../../../support/open-gate.ts';
import { someBucket, someObject } from '../../../support/sample-records.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';
import { WebhookReceiver } from '../../../support/webhook-receiver.ts';

const ACCOUNT = '111111111111';
const EVENTS_MAX = 5;
const HOUR_MS = 3_600_000;
jest.setTimeout(60_000);

const clock = systemClock;
const cipher = new SecretCipher(random.bytes(32));
const bucketOf = (name, QueueArn) => {
  const QueueConfigurations = [{ Id: 'all', QueueArn, Events: ['s3:ObjectCreated:*'] }];
  return someBucket(name, { account: ACCOUNT, settings: { notification: { QueueConfigurations } } });
};
const photos = bucketOf('photos', webhookArn('hook'));

let nats, planes, plane, connection, streams, stream, values, receiver, node;
let isHeld, refusal, laterMs;

/** The parts of one node. Nothing but NATS connects it with the next one. */
function startNode(id) {
  const table = plane.records(WEBHOOKS);
  const backlog = new BacklogStream({ connection, table });
  const lost = new LostEvents({ values, clock });
  const gate = { admit: (...step) => (isHeld ? undefined : openGate().admit(...step)) };
  const statuses = new StatusStore(values);
  const parts = { connection, table, backlog, lost, gate, statuses, cipher, clock, random, logger };
  const lease = (key) =>
    new LeaderLease({ values, clock: new TestClock({ speed: 16 }), holder: `${id}.a`, key });
  const dispatcher = new WebhookDispatcher({
    ...parts,
    lease: lease(DISPATCHER_LEASE),
    metrics: new WebhookMetrics(noMetrics),
    eventsMax: EVENTS_MAX,
    bytesMax: Infinity,
  });
  const publisher = new EventPublisher({
    ...parts,
    admin: () => StreamAdmin.open(connection),
    buckets: plane.buckets,
    disclosures: plane.disclosures,
    delays: plane.leases.delays,
    localSequence: () => plane.localSequence,
    history: () => undefined,
    lease: lease(),
    events: new EventLog(connection),
    webhooks: { append: (event) => refusal?.() ?? backlog.append(event) },
    metrics: noMetrics,
  });
  const publishing = new PublishingReport({
    ...parts,
    stream,
    buckets: plane.buckets,
    clock: { nowMs: () => clock.nowMs() + laterMs, monotonicMs: () => clock.monotonicMs() + laterMs },
    publishedSequence: () => publishedSequence(values),
  });
  const recovery = { releaseFor: async () => undefined };
  const admin = new WebhookAdmin({ ...parts, publishing, recovery });
  const start = () => [dispatcher, publisher].forEach((part) => part.start());
  return { id, admin, start, stop: () => Promise.all([dispatcher.stop(), publisher.stop()]) };
}

/** Runs `meanwhile` while no node publishes or delivers. */
async function changeNode(meanwhile = async () => undefined) {
  await node.stop();
  await meanwhile();
  node = startNode(node.id + 1);
  node.start();
}

async function write(count, { id: bucketId } = photos, name = 'key') {
  for (let at = 0; at < count; at += 1)
    await plane.objects.put({ bucketId, key: name + at }, someObject(), 'any');
}

const lastSequence = async () => (await streams.state(METADATA_STREAM)).lastSequence;
const append = (subject, text) =>
  stream.append({ subject, payload: Buffer.from(text), messageId: random.bytes(8).toString('hex') }, 5_000);
const addWebhook = () => node.admin.add({ name: 'hook', url: receiver.url, accounts: [ACCOUNT] });
const untilList = (holds) => until(async () => holds(await node.admin.list()));
const untilArrived = (key) => until(async () => receiver.accepted.some((one) => one.key === key));
const codesOf = (report) => eventFindingsOf(report, clock.nowMs()).map(({ code }) => code);
const codes = async () => codesOf(await node.admin.list());

/** Resolves with the number of changes that the publisher had not read. */
async function truncate(upTo, noted = upTo) {
  await plane.buckets.list();
  await append(TRUNCATION_SUBJECT, JSON.stringify({ v: 1, upTo: noted }));
  const published = await publishedSequence(values);
  await streams.truncate(METADATA_STREAM, upTo);
  return upTo - published;
}

async function fillBacklog(count) {
  receiver.answer = () => 500;
  await write(count);
  await untilList(({ webhooks }) => webhooks[0].backlog === count && webhooks[0].failure !== undefined);
}

/** Also waits until the status of the webhook has the size of the backlog. */
async function saveBacklog(count) {
  await fillBacklog(count);
  const { id } = plane.records(WEBHOOKS).get('hook');
  await until(async () => (await new StatusStore(values).read(id)).waiting?.events === count);
}

/** Gives the backlogs a new stream, as the growth to three members does. */
async function carryBacklogs() {
  const chunks = [];
  const head = await takeStreamSnapshot(
    { connection, clock },
    BACKLOG_STREAM,
    async (chunk) => void chunks.push(chunk),
  );
  await streams.remove(BACKLOG_STREAM);
  await restoreStreamSnapshot(connection, BACKLOG_STREAM, head, Readable.from(chunks));
}

async function refuseEvents() {
  refusal = () => Promise.reject(new Error('the stream is full'));
  await write(3);
  laterMs = HOUR_MS;
  expect(await codes()).toEqual(['events-behind']);
}

beforeEach(async () => {
  [isHeld, refusal, laterMs] = [false, undefined, 0];
  [nats, receiver, planes] = [await startNats(), await new WebhookReceiver().start(), new MetadataPlanes()];
  const opened = await planes.open(nats.urls, 1);
  [plane, connection] = [opened.plane, opened.bus.control];
  [streams, stream] = [await StreamAdmin.open(connection), new StreamClient(connection, METADATA_STREAM)];
  values = leaseBucket(connection, { clock, random });
  node = startNode(1);
  await addWebhook();
  await plane.buckets.put(photos, 'absent');
  node.start();
  await write(1, photos, 'first');
  await untilList((list) => list.unchecked_changes + list.webhooks[0].backlog === 0);
});

afterEach(async () => {
  await node.stop();
  await receiver.stop();
  await planes.closeAll();
  await nats.stop();
});

/** Each function loses events, and resolves with the count to expect. The last one removes a lasting cause. */
const WAYS = [
  [
    'truncation passes the publisher',
    'truncated',
    async () => {
      let gone;
      await changeNode(async () => {
        await write(3);
        gone = await truncate(await lastSequence());
      });
      return gone;
    },
  ],
  [
    'truncation also removes the end of the configuration',
    'truncated',
    async () => {
      let gone;
      await changeNode(async () => {
        await write(3);
        await plane.buckets.put({ ...photos, settings: {} }, 'any');
        gone = await truncate(await lastSequence());
      });
      return gone;
    },
    () => plane.buckets.put(photos, 'any'),
  ],
  [
    'events are refused until truncation passes them and a new configuration',
    'truncated',
    async () => {
      await refuseEvents();
      const later = bucketOf('later', webhookArn('hook'));
      await plane.buckets.put(later, 'absent');
      const gone = await truncate(await lastSequence());
      await untilList(({ lost_events: losses }) => losses.length > 0);
      [refusal, laterMs] = [undefined, 0];
      await write(1, later, 'later');
      await untilArrived('later0');
      return gone;
    },
  ],
  [
    'a commit cannot be decoded',
    'unreadable',
    async () => (await append(objectSubject(photos.id, 'odd'), '{"v":99}'), 1),
  ],
  [
    'a backlog overflows',
    'overflow',
    async () => {
      await fillBacklog(EVENTS_MAX);
      await write(2);
      return 2;
    },
  ],
  [
    'the backlog of a held webhook overflows',
    'overflow',
    async () => {
      isHeld = true;
      await write(EVENTS_MAX + 3);
      expect(await codes()).toContain('webhook-held');
      return 3;
    },
  ],
  [
    'an account is taken off the list',
    'not-allowed',
    async () => {
      await fillBacklog(2);
      await node.admin.set({ name: 'hook', accounts: [] });
      expect(await codes()).toContain('webhook-unusable');
      await write(1);
      return 3;
    },
    () => node.admin.set({ name: 'hook', accounts: [ACCOUNT] }),
  ],
  [
    'a bucket names a removed webhook',
    'no-webhook',
    async () => {
      await node.admin.remove({ name: 'hook' });
      expect(await codes()).toEqual(['webhook-unusable']);
      await write(2);
      return 2;
    },
    addWebhook,
  ],
  [
    'the stream of the backlogs is deleted',
    'backlog-deleted',
    async () => {
      await fillBacklog(2);
      await streams.remove(BACKLOG_STREAM);
      return 2;
    },
  ],
  [
    'that stream is lost while no node delivers',
    'backlog-deleted',
    async () => {
      await saveBacklog(2);
      await changeNode(() => streams.remove(BACKLOG_STREAM));
      return 2;
    },
  ],
  [
    'a recovery starts without the checkpoint',
    'recovery',
    async () => {
      await changeNode(async () => {
        await write(3);
        const upTo = await lastSequence();
        await truncate(upTo);
        await streams.truncate('KV_s3_events', (await streams.state('KV_s3_events')).lastSequence);
        await resumePublisherAt(values, 1, upTo);
      });
      return 1;
    },
  ],
];

test('the table has every cause', () => {
  expect(new Set(WAYS.map(([, cause]) => cause))).toEqual(new Set(LOSS_CAUSES));
});

test.each(WAYS.map(([title, cause, lose, repair]) => ({ title, cause, lose, repair })))(
  'the loss is counted and reported when $title',
  async ({ cause, lose, repair }) => {
    const loss = { cause, count: await lose() };
    await untilList(({ lost_events: [one] }) => one?.count >= loss.count);
    await repair?.();
    [isHeld, receiver.answer] = [false, () => 200];
    await untilList((list) => list.unchecked_changes + list.webhooks[0].backlog === 0);
    await changeNode();
    await write(1, photos, 'last');
    await untilArrived('last0');

    const report = await node.admin.list();
    expect(validateReply('AdminListWebhooks', report)).toBeUndefined();
    expect(report.lost_events).toMatchObject([loss]);
    expect(publishingLines(report).join('\n')).toContain(lossText(loss));
    expect(eventFindingsOf(report, clock.nowMs() + 1000 * HOUR_MS)).toContainEqual(
      expect.objectContaining({ code: 'events-lost', severity: 'warning' }),
    );
    expect(await node.admin.acknowledge()).toEqual({ lost_events: report.lost_events });
    expect(await codes()).toEqual([]);
  },
);

test.each([
  [
    'an operator discards events',
    async () => {
      await fillBacklog(2);
      await node.admin.discard({ name: 'hook' });
    },
  ],
  [
    'refused events are accepted in time',
    async () => {
      await refuseEvents();
      [refusal, laterMs] = [undefined, 0];
      await untilArrived('key2');
    },
  ],
  [
    'the cluster was stopped for an hour',
    () =>
      changeNode(async () => {
        await write(1);
        laterMs = HOUR_MS;
        expect(codesOf(await startNode(9).admin.list())).toEqual([]);
      }),
  ],
  [
    'truncation ends at the checkpoint, before a message that was purged',
    () =>
      changeNode(async () => {
        await append('$KV.s3._m.purged', '{}');
        await truncate(await lastSequence(), await publishedSequence(values));
      }),
  ],
  [
    'the stream is carried over to three servers',
    () =>
      changeNode(async () => {
        await append('$KV.s3._m.last', '{}');
        const upTo = await lastSequence();
        await truncate(upTo);
        await resumePublisherAt(values, 1, upTo, true);
      }),
  ],
  [
    'waiting events are carried over to three servers',
    async () => {
      await saveBacklog(2);
      await changeNode(carryBacklogs);
    },
  ],
])('no loss is reported when %s', async (_title, happen) => {
  await happen();
  receiver.answer = () => 200;
  await write(1, photos, 'last');
  await untilArrived('last0');
  await untilList((list) => list.unchecked_changes + list.webhooks[0].backlog === 0);
  expect(await codes()).toEqual([]);
});
