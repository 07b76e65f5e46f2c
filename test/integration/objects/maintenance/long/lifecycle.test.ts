// Lifecycle rules carried out on a real metadata stream, on days that pass as the test says.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { LifecycleRule } from '../../../../../src/contracts/bucket-settings.ts';
import type { BucketRecord } from '../../../../../src/contracts/records.ts';
import { AWS_CALENDAR } from '../../../../../src/objects/expiry.ts';
import { Lifecycle, type LifecycleSources } from '../../../../../src/objects/maintenance/lifecycle.ts';
import type { MetadataPlane } from '../../../../../src/metadata/metadata-store.ts';
import { tryCommit, checkPreconditions } from '../../../../../src/objects/commit/commit-object.ts';
import { ReplicationClaims } from '../../../../../src/objects/removal.ts';
import { KeyLocks } from '../../../../../src/base/platform/key-locks.ts';
import type { ObjectContext } from '../../../../../src/objects/object-context.ts';
import { createObjectStore } from '../../../../../src/objects/stored-objects.ts';
import { createMultipartStore } from '../../../../../src/objects/multipart/stored-uploads.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { TestClock } from '../../../../support/test-clock.ts';
import { MetadataPlanes } from '../../../../support/metadata-planes.ts';
import { someBucket, someObject, somePart } from '../../../../support/sample-records.ts';
import { startNats, type TestNats } from '../../../../support/nats-server.ts';
import { ringWith, rulesWith } from '../../../../support/placement.ts';
import { unlimitedScheduler } from '../../../../support/scheduler.ts';
import { holdGate, openGate, timeOf } from '../../../../support/open-gate.ts';
import { DeletionGate } from '../../../../../src/objects/deletion-gate.ts';
import { Timeline } from '../../../../../src/cluster/time/timeline.ts';

const DAY_MS = 86_400_000;
const planes = new MetadataPlanes();
let nats: TestNats;
let plane: MetadataPlane;
let clock: TestClock;
let context: ObjectContext;
let buckets = 0;

beforeAll(async () => {
  nats = await startNats();
  ({ plane } = await planes.open(nats.urls, 1));
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});
beforeEach(async () => {
  clock = new TestClock({ startMs: 1_000_000, hasRealTimers: true });
  const parts = { metadata: plane, clock, random: systemRandom, turns: new KeyLocks(), self: 1 };
  context = {
    ...parts,
    time: timeOf(clock),
    replicationClaims: new ReplicationClaims(),
    rules: rulesWith({ k: 2, m: 1 }),
    ring: ringWith([1, 2, 3]),
  } as unknown as ObjectContext;
  // Every test begins with buckets of its own and without a history of passes.
  for (const { record, revision } of await plane.buckets.list())
    await plane.buckets.remove(record.name, { revision });
  const kept = await plane.lifecycle.get();
  if (kept !== undefined) await plane.lifecycle.put({ v: 1, holder: '' }, kept.revision);
});

async function bucketWith(
  rules: Partial<LifecycleRule>[],
  versioning?: 'Enabled' | 'Suspended',
): Promise<BucketRecord> {
  const Rules = rules.map((rule, at) => ({ ID: `r${at}`, Status: 'Enabled' as const, Filter: {}, ...rule }));
  buckets += 1;
  const bucket = someBucket(`lifecycle-${buckets}`, {
    settings: { lifecycle: { Rules } },
    ...(versioning && { versioning }),
  });
  await plane.buckets.put(bucket, 'absent');
  await plane.buckets.list();
  return bucket;
}

async function write(
  bucket: BucketRecord,
  key: string,
  fields: Parameters<typeof someObject>[0] = {},
): Promise<void> {
  const target = { bucket, key, conditions: {}, requestId: 'request' };
  const basis = await checkPreconditions(context, target);
  if (basis.kind === 'refused') throw new Error(basis.verdict);
  const modified = new Date(clock.nowMs()).toISOString();
  const ending = await tryCommit(
    context,
    target,
    someObject({ blobs: [], size: 0, modified, ...fields }),
    basis,
  );
  if (ending.kind !== 'committed') throw new Error(ending.kind);
}

async function remove(bucket: BucketRecord, key: string): Promise<void> {
  await createObjectStore(context).remove({ bucket, key, conditions: {}, requestId: 'request' });
}

/** Every version as `key`, with ` marker` and ` old` where it is one. */
async function listed(bucket: BucketRecord): Promise<string[]> {
  const query = {
    bucketId: bucket.id,
    prefix: '',
    delimiter: '',
    keyMarker: '',
    versionMarker: '',
    limit: 10_000,
  };
  const { entries } = await plane.versions.list(query);
  return entries.flatMap((entry) => {
    if (entry.kind === 'prefix') return [];
    const { key, isLatest, record } = entry.version;
    return [`${key}${record.deleteMarker === true ? ' marker' : ''}${isLatest ? '' : ' old'}`];
  });
}

/** A node that carries out rules. */
function node(changes: Partial<LifecycleSources> & { readonly members?: object } = {}): {
  readonly lifecycle: Lifecycle;
  readonly stop: AbortController;
} {
  const stop = new AbortController();
  const sources: LifecycleSources = {
    self: 1,
    metadata: {
      buckets: plane.buckets,
      members: changes.members ?? plane.members,
      viewedBucket: (name) => plane.viewedBucket(name),
      lifecycle: plane.lifecycle,
    },
    multipart: createMultipartStore(context),
    clock,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
    scheduler: unlimitedScheduler(clock),
    gate: openGate(clock),
    ...changes,
    objects: { ...createObjectStore(context), ...changes.objects },
  };
  const limits = { calendar: AWS_CALENDAR, deletionsPerSecondMax: Infinity, stopping: stop.signal };
  return { lifecycle: new Lifecycle(sources, limits), stop };
}

test('transitions start on the day on which their class is applied, and change only the class', async () => {
  const StorageClass = 'GLACIER_IR';
  const bucket = await bucketWith(
    [
      {
        Transitions: [{ Days: 1, StorageClass }],
        NoncurrentVersionTransitions: [{ NoncurrentDays: 1, StorageClass }],
      },
      { Filter: { Prefix: 'expires' }, Expiration: { Days: 1 } },
    ],
    'Enabled',
  );
  const size = 1 << 20;
  for (const key of ['a', 'a', 'marked']) await write(bucket, key, { size });
  await remove(bucket, 'marked');
  const query = {
    bucketId: bucket.id,
    prefix: '',
    delimiter: '',
    keyMarker: '',
    versionMarker: '',
    limit: 9,
  };
  const records = async () => (await plane.versions.list(query)).entries.map(({ version }) => version.record);
  const before = await records();
  const members = {
    cluster: { revision: 1, record: { storageClasses: [{ name: StorageClass, pending: true }] } },
  };
  const { lifecycle } = node({ members });
  clock.skip(3 * DAY_MS);
  await lifecycle.pass();
  expect(await records()).toEqual(before);

  members.cluster = { revision: 1e9, record: { storageClasses: [{ name: StorageClass }] } };
  await lifecycle.pass();
  const moved = before.map((record) =>
    record.deleteMarker ? record : { ...record, storageClass: StorageClass },
  );
  expect(await records()).toEqual(moved);

  await write(bucket, 'expires', { size });
  clock.skip(3 * DAY_MS);
  await lifecycle.pass();
  expect(lifecycle.report).toMatchObject({ transitioned: 3, marked: 1, passedOver: 0 });
});

describe('expiration', () => {
  test('deletes an object from an unversioned bucket, and not a day early', async () => {
    const bucket = await bucketWith([{ Filter: { Prefix: 'logs/' }, Expiration: { Days: 2 } }]);
    await write(bucket, 'logs/a');
    await write(bucket, 'other');
    const { lifecycle } = node();
    clock.skip(2 * DAY_MS);
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['logs/a', 'other']);
    clock.skip(DAY_MS);
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['other']);
    expect(lifecycle.report).toMatchObject({ expired: 1, passedOver: 0, running: false, holder: '1' });
  });

  test('adds a delete marker in a versioned bucket, with the id null if versioning is suspended', async () => {
    const enabled = await bucketWith([{ Expiration: { Days: 1 } }], 'Enabled');
    const suspended = await bucketWith([{ Expiration: { Days: 1 } }], 'Suspended');
    for (const bucket of [enabled, suspended]) await write(bucket, 'a');
    clock.skip(2 * DAY_MS);
    await node().lifecycle.pass();
    expect(await listed(enabled)).toEqual(['a marker', 'a old']);
    expect(await listed(suspended)).toEqual(['a marker']);
    const marker = await plane.objects.get({ bucketId: suspended.id, key: 'a' });
    expect(marker?.record.nullVersion).toBe(true);
  });

  test('deletes noncurrent versions beyond those to keep, then the remaining marker, in one pass', async () => {
    const rule = {
      NoncurrentVersionExpiration: { NoncurrentDays: 1 },
      Expiration: { ExpiredObjectDeleteMarker: true },
    };
    const bucket = await bucketWith(
      [
        { ...rule, Filter: { Prefix: 'gone/' } },
        {
          Filter: { Prefix: 'kept/' },
          NoncurrentVersionExpiration: { NoncurrentDays: 1, NewerNoncurrentVersions: 2 },
        },
      ],
      'Enabled',
    );
    for (const key of ['gone/a', 'kept/a']) for (let at = 0; at < 5; at += 1) await write(bucket, key);
    await remove(bucket, 'gone/a');
    clock.skip(2 * DAY_MS);
    const { lifecycle } = node();
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['kept/a', 'kept/a old', 'kept/a old']);
    expect(lifecycle.report).toMatchObject({ noncurrent: 7, markers: 1 });
  });

  test('deletes a marker no sooner than the last version behind it', async () => {
    const bucket = await bucketWith([{ Expiration: { Days: 1 } }], 'Enabled');
    await write(bucket, 'a');
    await remove(bucket, 'a');
    clock.skip(9 * DAY_MS);
    await node().lifecycle.pass();
    expect(await listed(bucket)).toEqual(['a marker', 'a old']);
  });

  test('counts from the correction if a wrong clock has dated a marker in the future', async () => {
    const rules = [{ NoncurrentVersionExpiration: { NoncurrentDays: 5 }, Expiration: { Days: 1 } }];
    const bucket = await bucketWith(rules, 'Enabled');
    const ahead = { ...context, clock: new TestClock({ startMs: 400 * DAY_MS, hasRealTimers: true }) };
    const markAhead = (key) =>
      createObjectStore(ahead).remove({ bucket, key, conditions: {}, requestId: 'r' });
    const { lifecycle } = node();
    const versionsAfter = async (days) => {
      clock.skip(days * DAY_MS);
      await lifecycle.pass();
      return listed(bucket);
    };
    for (const key of ['a', 'b']) await write(bucket, key);
    await markAhead('a');
    clock.skip(20 * DAY_MS);
    await markAhead('b');
    const all = ['a marker', 'a old', 'b marker', 'b old'];
    expect([await versionsAfter(0), await versionsAfter(4)]).toEqual([all, all]);
    expect(await versionsAfter(3)).toEqual([]);
  });

  test('does not age such a marker by the correction of a clock that was behind', async () => {
    const bucket = await bucketWith([{ NoncurrentVersionExpiration: { NoncurrentDays: 5 } }], 'Enabled');
    // The machine has no hardware clock, and starts with the time at which it went off.
    const saved = { provenMs: clock.nowMs(), gaps: [] };
    const stale = { nowMs: () => clock.nowMs() - 30 * DAY_MS, monotonicMs: () => clock.monotonicMs() };
    await write(bucket, 'a');
    clock.skip(30 * DAY_MS);
    const ahead = { ...context, clock: new TestClock({ startMs: 400 * DAY_MS, hasRealTimers: true }) };
    await createObjectStore(ahead).remove({ bucket, key: 'a', conditions: {}, requestId: 'r' });
    const timeline = new Timeline(stale, saved, () => {});
    const { lifecycle } = node({ gate: new DeletionGate(timeline) });
    await lifecycle.pass();
    timeline.choose(30 * DAY_MS);
    timeline.confirm(stale.nowMs() - stale.monotonicMs());
    clock.skip(DAY_MS);
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['a marker', 'a old']);
  });

  const query = { prefix: '', delimiter: '', keyMarker: '', uploadIdMarker: '', limit: 10 };
  const uploadsIn = async ({ id }) =>
    (await plane.uploads.list({ bucketId: id, ...query })).entries.map(({ upload }) => upload.record);
  const begin = (bucket: BucketRecord, key: string) => {
    const request = { bucket, key, headers: {}, meta: {}, account: bucket.account, requestId: 'r' };
    return createMultipartStore(context).create(request);
  };

  test('aborts uploads that no client completes', async () => {
    const bucket = await bucketWith([
      { Filter: { Prefix: 'up/' }, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } },
    ]);
    for (const key of ['up/a', 'up/a', 'else']) {
      await begin(bucket, key);
    }
    clock.skip(2 * DAY_MS);
    await node().lifecycle.pass();
    expect((await uploadsIn(bucket)).map(({ key }) => key)).toEqual(['else']);
  });

  test('by default aborts only idle uploads that no configured rule selects', async () => {
    const AbortIncompleteMultipartUpload = { DaysAfterInitiation: 30 };
    const Rules = [
      { ID: 'a', Status: 'Enabled', Prefix: 'longer', AbortIncompleteMultipartUpload },
      { ID: 'b', Status: 'Disabled', Prefix: 'never', AbortIncompleteMultipartUpload },
      { ID: 'c', Status: 'Enabled', Prefix: '', Expiration: { Days: 1 } },
    ];
    const all = [
      someBucket('earlier'),
      someBucket('default', { settings: { abortsUploads: true } }),
      someBucket('ruled', { settings: { abortsUploads: true, lifecycle: { Rules } } }),
    ];
    const keysAfter = async (days: number) => {
      clock.skip(days * DAY_MS);
      await node().lifecycle.pass();
      return Promise.all(all.map(async (one) => (await uploadsIn(one)).map(({ key }) => key).join()));
    };
    const every = 'idle,longer,never,slow';
    for (const bucket of all) {
      await plane.buckets.put(bucket, 'absent');
      for (const key of every.split(',')) await begin(bucket, key);
    }
    const slow = { bucketId: all[1].id, key: 'slow', uploadId: (await uploadsIn(all[1]))[3].id };
    const sendPart = (number: number) =>
      plane.uploads.putPart(slow, somePart({ number, modified: new Date(clock.nowMs()).toISOString() }));
    // The recent part is on the second page.
    for (let number = 1; number <= 500; number += 1) await sendPart(number);
    expect(await keysAfter(6)).toEqual([every, every, every]);
    await sendPart(501);
    expect(await keysAfter(2)).toEqual([every, 'slow', 'longer,never']);
    expect(await keysAfter(30)).toEqual([every, '', 'never']);
  });
});

describe('an entry that changed after it was evaluated is kept', () => {
  /** A node at whose deletions something happens just before them. */
  function disturbed(disturb: (key: string) => Promise<void>): Lifecycle {
    const objects = createObjectStore(context);
    const meddling = {
      remove: async (request: Parameters<typeof objects.remove>[0]) => {
        await disturb(request.key);
        return objects.remove(request);
      },
    };
    return node({ objects: meddling }).lifecycle;
  }

  test.each(['Enabled', undefined] as const)(
    'an object that is overwritten (versioning: %s)',
    async (versioning) => {
      const bucket = await bucketWith([{ Expiration: { Days: 1 } }], versioning);
      await write(bucket, 'a');
      clock.skip(2 * DAY_MS);
      const lifecycle = disturbed((key) => write(bucket, key));
      await lifecycle.pass();
      expect(await listed(bucket)).toEqual(versioning === undefined ? ['a'] : ['a', 'a old']);
      expect(lifecycle.report).toMatchObject({ passedOver: 1, expired: 0, marked: 0 });
    },
  );

  test('a noncurrent version that became current again', async () => {
    const bucket = await bucketWith([{ NoncurrentVersionExpiration: { NoncurrentDays: 1 } }], 'Enabled');
    await write(bucket, 'a');
    await write(bucket, 'a');
    clock.skip(2 * DAY_MS);
    const newest = await plane.objects.get({ bucketId: bucket.id, key: 'a' });
    const lifecycle = disturbed(async () => {
      const versionId = newest?.record.versionId ?? '';
      await createObjectStore(context).remove({
        bucket,
        key: 'a',
        versionId,
        conditions: {},
        requestId: 'r',
      });
    });
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['a']);
  });
});

describe('passes', () => {
  test('run once a day, sooner for new rules, and on request', async () => {
    const bucket = await bucketWith([{ Expiration: { Date: '1970-01-02T00:00:00Z' } }]);
    clock.skip(3 * DAY_MS);
    const { lifecycle } = node();
    await lifecycle.pass();
    await write(bucket, 'a');
    clock.skip(3_600_000);
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['a']);
    const later = await bucketWith([{ Expiration: { Date: '1970-01-02T00:00:00Z' } }]);
    await write(later, 'b');
    await lifecycle.pass();
    expect([await listed(bucket), await listed(later)]).toEqual([['a'], []]);
    lifecycle.expedite();
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual([]);
  });

  test('stop as soon as the deletion gate closes, and finish on the same day once it opens', async () => {
    const bucket = await bucketWith([{ Expiration: { Days: 1 } }]);
    await write(bucket, 'a');
    clock.skip(9 * DAY_MS);
    const [gate, store] = [openGate(clock), createObjectStore(context)];
    let release;
    const closeAndRemove = (request) => {
      release ??= holdGate(gate);
      return store.remove(request);
    };
    const { lifecycle } = node({ gate, objects: { ...store, remove: closeAndRemove } });
    await lifecycle.pass();
    await lifecycle.pass();
    expect([await listed(bucket), lifecycle.report.held]).toEqual([
      ['a'],
      expect.stringContaining('Accept it.'),
    ]);
    release();
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual([]);
  });

  test('count the days after a jump of the clock, but neither the jump nor a date that it has passed', async () => {
    const aged = await bucketWith([{ Expiration: { Days: 90 } }]);
    const dated = await bucketWith([{ Expiration: { Date: new Date(300 * DAY_MS).toISOString() } }]);
    for (const bucket of [aged, dated]) await write(bucket, 'before');
    const saved = { provenMs: clock.nowMs(), gaps: [] };
    clock.skip(400 * DAY_MS);
    const { lifecycle } = node({ gate: new DeletionGate(new Timeline(clock, saved, () => {})) });
    await lifecycle.pass();
    for (const bucket of [aged, dated]) await write(bucket, 'since');
    clock.skip(89 * DAY_MS);
    await lifecycle.pass();
    expect(await listed(aged)).toEqual(['before', 'since']);
    clock.skip(2 * DAY_MS);
    await lifecycle.pass();
    expect([await listed(aged), await listed(dated)]).toEqual([[], ['before', 'since']]);
  });

  test('continue after a key and a bucket that keep failing, and are repeated once', async () => {
    const ruled = [];
    for (let count = 0; count < 3; count += 1) ruled.push(await bucketWith([{ Expiration: { Days: 1 } }]));
    const [first, unreadable, last] = ruled.sort((one, other) => (one.name < other.name ? -1 : 1));
    for (const bucket of ruled) for (const key of ['a', 'b', 'c']) await write(bucket, key);
    clock.skip(2 * DAY_MS);
    const store = createObjectStore(context);
    const fail = () => Promise.reject(new Error('damaged'));
    const { lifecycle } = node({
      objects: {
        listVersions: (query) =>
          query.bucket.id === unreadable.id ? fail() : store.listVersions({ ...query, limit: 1 }),
        remove: (request) =>
          request.bucket.id === first.id && request.key === 'a' ? fail() : store.remove(request),
      },
    });
    const message = `could not be applied to "a" in the bucket ${first.name}: damaged`;
    await expect(lifecycle.pass()).rejects.toThrow(message);
    expect([await listed(first), await listed(last)]).toEqual([['a'], []]);
    await expect(lifecycle.pass()).rejects.toThrow(message);
    await lifecycle.pass();
  });

  test('of a dead node are resumed by another node once its lease has expired', async () => {
    const bucket = await bucketWith([{ Expiration: { Days: 1 } }]);
    for (let at = 0; at < 750; at += 1) await write(bucket, `k${String(at).padStart(4, '0')}`);
    clock.skip(2 * DAY_MS);
    const objects = createObjectStore(context);
    let removed = 0;
    const first = node({
      objects: {
        remove: (request) => {
          removed += 1;
          clock.skip(10); // so that the position is written down on the way
          if (removed <= 700) return objects.remove(request);
          first.stop.abort(new Error('the machine is gone'));
          return Promise.reject(first.stop.signal.reason);
        },
      },
    });
    await expect(first.lifecycle.pass()).rejects.toThrow('the machine is gone');
    const looked: string[] = [];
    const second = node({
      self: 2,
      objects: {
        remove: objects.remove.bind(objects),
        listVersions: (query) => {
          looked.push(query.keyMarker);
          return objects.listVersions(query);
        },
      },
    });
    await second.lifecycle.pass();
    expect(looked).toEqual([]);
    clock.skip(30_000);
    await second.lifecycle.pass();
    // Not from the beginning.
    expect(looked[0]).toBe('k0498');
    expect(await listed(bucket)).toEqual([]);
    expect(second.lifecycle.report.holder).toBe('2');
  });

  test('stop when the rules are deleted, even in the middle', async () => {
    const bucket = await bucketWith([{ Expiration: { Days: 1 } }]);
    await write(bucket, 'a');
    clock.skip(2 * DAY_MS);
    const objects = createObjectStore(context);
    const { lifecycle } = node({
      objects: {
        remove: objects.remove.bind(objects),
        listVersions: async (query) => {
          const found = await plane.buckets.get(bucket.name);
          if (found !== undefined) {
            const { settings: _, ...bare } = found.record;
            await plane.buckets.put(bare, { revision: found.revision });
          }
          return objects.listVersions(query);
        },
      },
    });
    await lifecycle.pass();
    expect(await listed(bucket)).toEqual(['a']);
  });
});
