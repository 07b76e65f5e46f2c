// Events come from the metadata stream: the publisher may die between a commit and its event.

import { afterAll, beforeAll, expect, test } from '@jest/globals';

import { connectBus, type Bus } from '../../../../src/net/bus/connection.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { validateMessage } from '../../../support/validate-message.ts';
import type { BucketRecord } from '../../../../src/contracts/records.ts';
import { nodeId, NULL_VERSION } from '../../../../src/base/core/ids.ts';
import { EVENT_STREAM, EventLog, type OutgoingEvent } from '../../../../src/features/events/event-log.ts';
import { EventPublisher } from '../../../../src/features/events/event-publisher.ts';
import {
  LeaderLease,
  leaseBucket,
  resumePublisherAt,
} from '../../../../src/cluster/election/leader-lease.ts';
import { LostEvents } from '../../../../src/features/webhooks/lost-events.ts';
import type { MetadataPlane } from '../../../../src/metadata/metadata-store.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { someObject } from '../../../support/sample-records.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';

interface Told {
  readonly subject: string;
  readonly name: string;
  readonly key: string;
  readonly object: Readonly<Record<string, unknown>>;
}

const planes = new MetadataPlanes();
const clock = systemClock;
let nats: TestNats;
let bus: Bus;
let plane: MetadataPlane;

beforeAll(async () => {
  nats = await startNats();
  bus = await connectBus(busOptions(nats.urls, 'events test'));
  ({ plane } = await planes.open(nats.urls, 1));
});
afterAll(async () => {
  await planes.closeAll();
  await bus.close();
  await nats.stop();
});

function publisher(holder: string, events = new EventLog(bus.control), overrides = {}): EventPublisher {
  const connection = bus.control;
  const parts = { connection, clock, random: systemRandom };
  const values = leaseBucket(parts.connection, parts);
  return new EventPublisher({
    ...parts,
    admin: () => StreamAdmin.open(connection),
    buckets: plane.buckets,
    disclosures: plane.disclosures,
    delays: plane.leases.delays,
    localSequence: () => plane.localSequence,
    history: () => undefined,
    // The lease of a dead holder ends in a second instead of sixteen.
    lease: new LeaderLease({ values, clock: new TestClock({ speed: 16 }), holder }),
    events,
    webhooks: { append: () => Promise.reject(new Error('these buckets have no webhooks')) },
    lost: new LostEvents({ values, clock }),
    logger: silentLogger,
    metrics: noMetrics,
    ...overrides,
  });
}

/** Sends nothing from its `dies`-th event on: what a process that was killed there has not sent. */
class DyingLog extends EventLog {
  readonly died: Promise<void>;
  #left: number;
  #die: () => void = () => undefined;

  constructor(left: number) {
    super(bus.control, 1);
    this.#left = left;
    this.died = new Promise((resolve) => (this.#die = resolve));
  }

  override async publish(event: OutgoingEvent): Promise<void> {
    this.#left -= 1;
    if (this.#left >= 0) return super.publish(event);
    this.#die();
    throw new Error('dead');
  }
}

function notified(name: string, events: readonly string[], rules: readonly object[] = []): BucketRecord {
  const target = {
    Id: 'all',
    Events: events,
    TopicArn: 'arn:predastore:nats:::events',
    Filter: { Key: { FilterRules: rules as { Name: string; Value: string }[] } },
  };
  return {
    v: 1,
    id: `id-${name.replaceAll('.', '-')}`,
    name,
    account: '111111111111',
    region: 'r',
    created: '2026-01-01T00:00:00.000Z',
    state: 'active',
    public: false,
    declared: false,
    settings: { notification: { TopicConfigurations: [target] } },
  };
}

/** Every event of the stream from a sequence on, once there are `count` of them. */
async function told(subject: string, count: number): Promise<readonly Told[]> {
  const client = await StreamAdmin.open(bus.control);
  const found: Told[] = [];
  for (let sequence = 1; found.length < count;) {
    const state = await client.state(EVENT_STREAM);
    if (state === undefined || state.lastSequence < sequence) {
      await clock.sleep(50);
      continue;
    }
    const message = await client.manager.streams.getMessage(EVENT_STREAM, { seq: sequence });
    sequence += 1;
    if (!message?.subject.startsWith(subject)) continue;
    expect(validateMessage('object-event.v1', message.json())).toBeUndefined();
    const { Records } = message.json<{
      Records: readonly { eventName: string; s3: { object: { key: string } } }[];
    }>();
    const [record] = Records;
    if (record === undefined) throw new Error('an event has a record');
    const { object } = record.s3;
    found.push({ subject: message.subject, name: record.eventName, key: object.key, object: { ...object } });
  }
  return found;
}

async function write(bucketId: string, key: string): Promise<void> {
  const outcome = await plane.objects.put({ bucketId, key }, someObject(), 'any');
  expect(outcome.kind).toBe('committed');
}

test('what was committed when the publisher died is published by the next one, once and in order', async () => {
  const bucket = notified('photos', ['s3:ObjectCreated:*', 's3:ObjectRemoved:*']);
  await plane.buckets.put(bucket, 'absent');
  const log = new DyingLog(3);
  const first = publisher('first', log);
  first.start();
  for (let at = 0; at < 6; at += 1) await write(bucket.id, at % 2 === 0 ? 'one' : 'dir/two words');
  await plane.objects.remove({ bucketId: bucket.id, key: 'one' }, 'r', 'any');
  await log.died;
  await first.stop();
  const second = publisher('second');
  second.start();
  try {
    const events = await told('s3.events.photos.', 7);
    const names = (key: string): string[] => events.filter((e) => e.key === key).map(({ name }) => name);
    expect(names('one')).toEqual([...Array<string>(3).fill('ObjectCreated:Put'), 'ObjectRemoved:Delete']);
    expect(names('dir/two+words')).toEqual(Array<string>(3).fill('ObjectCreated:Put'));
    for (const key of ['one', 'dir/two+words']) {
      const order = events.filter((e) => e.key === key).map(({ object }) => String(object['sequencer']));
      expect(order).toEqual([...order].sort());
    }
    // Everything before the marker is there, and there once.
    await write(bucket.id, 'marker');
    expect((await told('s3.events.photos.', 8))[7]).toMatchObject({
      subject: 's3.events.photos.created',
      key: 'marker',
      object: { size: 5, eTag: '5d41402abc4b2a76b9719d911017c592' },
    });
  } finally {
    await second.stop();
  }
});

test('events cover filters, versions and copies, and a mere rewrite of a record is no event', async () => {
  const wanted = notified(
    'my.logs',
    ['s3:ObjectCreated:Copy', 's3:ObjectCreated:Put', 's3:ObjectRemoved:*', 's3:LifecycleExpiration:*'],
    [
      { Name: 'Prefix', Value: 'in/' },
      { Name: 'suffix', Value: '.txt' },
    ],
  );
  await plane.buckets.put(wanted, 'absent');
  const address = { bucketId: wanted.id, key: 'in/a.txt' };
  const [older, newer] = ['0'.repeat(31) + '1', '0'.repeat(31) + '2'].map((versionId) =>
    someObject({ versionId }),
  );
  if (older === undefined || newer === undefined) throw new Error('two records');
  const third = publisher('third');
  third.start();
  try {
    await write(wanted.id, 'out/a.txt');
    await write(wanted.id, 'in/a.png');
    const one = await plane.objects.put(address, older, 'absent');
    const two = await plane.objects.change(address, {
      head: newer,
      expected: { revision: revisionOf(one) },
      archived: older,
    });
    // Tags.
    const three = await plane.objects.put(address, newer, { revision: revisionOf(two) }, { kind: 'revised' });
    const archived = await plane.versions.newest(wanted.id, address.key);
    const four = await plane.objects.change(address, {
      head: older,
      expected: { revision: revisionOf(three) },
      dropped: { version: older.versionId ?? '', revision: archived?.revision ?? 0 },
      note: { kind: 'removed', version: newer.versionId ?? '' },
    });
    const marker = someObject({ versionId: '0'.repeat(31) + '3', deleteMarker: true, blobs: [], size: 0 });
    const five = await plane.objects.change(address, {
      head: marker,
      expected: { revision: revisionOf(four) },
      archived: older,
    });
    const last = await plane.versions.newest(wanted.id, address.key);
    await plane.versions.remove(
      { ...address, version: older.versionId ?? '' },
      { revision: last?.revision ?? 0 },
    );
    await plane.objects.put(
      address,
      someObject({ versionId: '0'.repeat(31) + '4', nullVersion: true }),
      { revision: revisionOf(five) },
      { kind: 'copied' },
    );
    // What lifecycle rules end has names of its own.
    const expired = { ...address, key: 'in/b.txt' };
    await plane.objects.put(expired, older, 'absent');
    await plane.objects.put(expired, marker, 'any', { kind: 'expired' });
    await plane.objects.remove(expired, '', 'any', { kind: 'expired', version: marker.versionId ?? '' });
    const all = await told('s3.events.my_logs.', 9);
    const endings = all.filter(({ key }) => key === expired.key);
    expect(endings.map(({ name, object }) => [name, object['versionId']])).toEqual([
      ['ObjectCreated:Put', older.versionId],
      ['LifecycleExpiration:DeleteMarkerCreated', marker.versionId],
      ['LifecycleExpiration:Delete', marker.versionId],
    ]);
    const events = all.filter(({ key }) => key !== expired.key);
    expect(events.map(({ name, object }) => [name, object['versionId']])).toEqual([
      ['ObjectCreated:Put', older.versionId],
      ['ObjectCreated:Put', newer.versionId],
      ['ObjectRemoved:Delete', newer.versionId],
      ['ObjectRemoved:DeleteMarkerCreated', marker.versionId],
      ['ObjectRemoved:Delete', older.versionId],
      ['ObjectCreated:Copy', NULL_VERSION],
    ]);
    expect(new Set(events.map(({ key }) => key))).toEqual(new Set(['in/a.txt']));
  } finally {
    await third.stop();
  }
});

test('a form upload is a Post, or a Put for a rule that asks only for Put; filters match in both spellings', async () => {
  const filter = [{ Name: 'prefix', Value: 'day%3D1/my+files/' }];
  const forms = notified('forms', ['s3:ObjectCreated:Post'], filter);
  const puts = notified('puts', ['s3:ObjectCreated:Put'], [{ Name: 'suffix', Value: '100%' }]);
  for (const bucket of [forms, puts]) await plane.buckets.put(bucket, 'absent');
  const post = (bucketId: string, key: string) =>
    plane.objects.put({ bucketId, key }, someObject(), 'any', { kind: 'posted' });
  const running = publisher('forms');
  running.start();
  try {
    await write(forms.id, 'day=1/my files/put');
    for (const key of ['day=2/a', 'day=1/my files/a', 'day%3D1/my+files/b']) await post(forms.id, key);
    await post(puts.id, '100%');
    const events = [...(await told('s3.events.forms.', 2)), ...(await told('s3.events.puts.', 1))];
    expect(events.map(({ name, key }) => `${name} ${key}`).sort()).toEqual([
      'ObjectCreated:Post day%253D1/my%2Bfiles/b',
      'ObjectCreated:Post day%3D1/my+files/a',
      'ObjectCreated:Put 100%25',
    ]);
  } finally {
    await running.stop();
  }
});

test('rapid overwrites of one key lose no event while the publisher is away', async () => {
  const bucket = notified('overwritten', ['s3:ObjectCreated:*']);
  await plane.buckets.put(bucket, 'absent');
  const sizes = Array.from({ length: 30 }, (_, size) => size);
  for (const size of sizes)
    await plane.objects.put({ bucketId: bucket.id, key: 'key' }, someObject({ size }), 'any');
  const running = publisher('late');
  running.start();
  try {
    const events = await told('s3.events.overwritten.', sizes.length);
    expect(events.map(({ object }) => object['size'])).toEqual(sizes);
  } finally {
    await running.stop();
  }
});

function revisionOf(outcome: { readonly kind: string; readonly revision?: number }): number {
  if (outcome.revision === undefined) throw new Error(outcome.kind);
  return outcome.revision;
}

test.each([
  ['none', undefined],
  ['ahead', { v: 1, holder: '2.old', active: true, sequence: 1_000_000 }],
])(
  'after a restore events go on, with no bucket record in the stream (position: %s)',
  async (name, position) => {
    const bucket = notified(`restored-${name}`, ['s3:ObjectCreated:*']);
    await plane.buckets.put(bucket, 'absent');
    await plane.buckets.get(bucket.name);
    const admin = await StreamAdmin.open(bus.control);
    const upTo = (await admin.state('KV_s3'))!.lastSequence;
    await admin.forget('KV_s3', `$KV.s3.b.${bucket.name}`, upTo);
    const parts = { connection: bus.control, clock, random: systemRandom };
    const values = leaseBucket(parts.connection, parts);
    const expectedSequence = (await values.read('publisher'))?.sequence ?? 0;
    await values.write({
      key: 'publisher',
      value: position && Buffer.from(JSON.stringify(position)),
      expectedSequence,
    });
    await resumePublisherAt(values, nodeId(1), upTo);
    await write(bucket.id, 'later');
    const running = publisher('1.new');
    running.start();
    try {
      expect(await told(`s3.events.${bucket.name}.`, 1)).toMatchObject([{ key: 'later' }]);
    } finally {
      await running.stop();
    }
  },
);

test('the event of a deleted write-once key is not published while a read lease may still serve the key', async () => {
  const leaseMs = 1_000;
  const plain = notified('leased', ['s3:ObjectRemoved:*']);
  const fastReads = { rules: [{ keys: '*', writeOnce: true }], leaseMs };
  await plane.buckets.put({ ...plain, settings: { ...plain.settings, fastReads } }, 'absent');
  const running = publisher('leased');
  running.start();
  try {
    // The first event shows that the publisher follows the stream.
    for (const [index, key] of ['first', 'second'].entries()) {
      await write(plain.id, key);
      await plane.objects.remove({ bucketId: plain.id, key }, 'r', 'any');
      await told('s3.events.leased.', index + 1);
      expect(plane.leases.delays.wait({ bucket: 'leased', keys: [key] })).toBeUndefined();
    }
  } finally {
    await running.stop();
  }
});

test.each([1, 2])(
  'a publisher stops while it prepares to follow the stream (request %i)',
  async (request) => {
    await plane.buckets.put(notified(`stopping-${request}`, ['s3:ObjectCreated:*']), 'absent');
    let left = request;
    await new Promise<void>((resolve) => {
      const admin = (): Promise<StreamAdmin> => {
        left -= 1;
        if (left === 0) resolve(running.stop());
        return StreamAdmin.open(bus.control);
      };
      const running = publisher(`1.stopping-${request}`, undefined, { admin });
      running.start();
    });
    expect(left).toBeLessThanOrEqual(0);
  },
  20_000,
);

test('truncation that passes an idle publisher is counted, and later commits have their events', async () => {
  const admin = await StreamAdmin.open(bus.control);
  const sequence = (await admin.state('KV_s3'))!.lastSequence;
  const bucket = notified('passed', ['s3:ObjectCreated:*']);
  await plane.buckets.put(bucket, 'absent');
  await write(bucket.id, 'lost');
  await plane.buckets.list();
  const upTo = (await admin.state('KV_s3'))!.lastSequence;
  await write(bucket.id, 'later');
  await admin.truncate('KV_s3', upTo);
  const values = leaseBucket(bus.control, { clock, random: systemRandom });
  await values.write({
    key: 'publisher',
    value: Buffer.from(JSON.stringify({ v: 1, holder: '1.old', active: false, sequence })),
    expectedSequence: (await values.read('publisher'))?.sequence ?? 0,
  });
  const metrics = createMetrics();
  const running = publisher('1.passed', undefined, { metrics });
  running.start();
  try {
    expect(await told('s3.events.passed.', 1)).toMatchObject([{ key: 'later' }]);
    expect(await metrics.render()).toContain(`predastore_events_missed_commits_total ${upTo - sequence}\n`);
  } finally {
    await running.stop();
  }
});

test('a commit that reuses the sequence of a lost one is no duplicate for the stream or a receiver', async () => {
  const bucket = notified('recovered', ['s3:ObjectCreated:*']);
  await plane.buckets.put(bucket, 'absent');
  const upTo = await plane.blobs.catchUp().then(() => plane.localSequence);
  await write(bucket.id, 'key');
  const sequencers = [];
  for (const history of [undefined, { id: 'second', sinceMs: clock.nowMs(), upTo, earlierMs: 0 }]) {
    await resumePublisherAt(leaseBucket(bus.control, { clock, random: systemRandom }), nodeId(1), upTo);
    const one = publisher('1.recovered', undefined, { history: () => history });
    one.start();
    const events = await told('s3.events.recovered.', sequencers.length + 1).finally(() => one.stop());
    sequencers.push(events.at(-1).object.sequencer);
  }
  expect(sequencers[1] > sequencers[0]).toBe(true);
});
