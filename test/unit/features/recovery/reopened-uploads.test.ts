// Which open uploads a recovery takes for lost objects, for each source of the metadata.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import { isReplicationScope, policyWithScope } from '../../../../src/auth/policy/key-scope.ts';
import { bodyOf } from '../../../../src/base/core/body.ts';
import { ReopenedUploads } from '../../../../src/features/recovery/reopened-uploads.ts';
import { decodePart, decodeUpload, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { RECOVERY_SUBJECT } from '../../../../src/metadata/recovery/provisional-recovery.ts';
import * as subjects from '../../../../src/metadata/subjects.ts';
import { scanParts, scanUploads } from '../../../../src/metadata/view/upload-listing.ts';
import { AWS_CALENDAR } from '../../../../src/objects/expiry.ts';
import { BucketWalk } from '../../../../src/objects/maintenance/lifecycle-bucket.ts';
import { addLaterWrites } from '../../../../src/objects/recovery/later-writes.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import { embeddedBucketOf } from '../../../../src/objects/write/embedded-record.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { timeOf } from '../../../support/open-gate.ts';
import * as bench from '../../../support/rebuild-bench.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { TestClock } from '../../../support/test-clock.ts';

bench.useRebuildBench();

const { BUCKET, NODES } = bench;
const AT = Date.parse('2026-06-01T00:00:00Z');
const MIB = 2 ** 20;
const [MINUTE, HOUR] = [60_000, 3_600_000];
const STREAM = '2026-01-01T00:00:00.000Z';
const iso = (timeMs) => new Date(timeMs).toISOString();
/** A version such as `5, raised` was raised to 6 after the uploads of these tests. */
const version = (name) => {
  const [number, earlier] = [parseInt(name), { version: parseInt(name), untilMs: AT + MINUTE }];
  return [
    subjects.VERSION_SUBJECT,
    { v: 1, ...(name === number ? { version: number } : { version: 6, earlier }) },
  ];
};
const SITE_KEY = [
  subjects.accessKeySubject('SITE'),
  {
    ...{ v: 1, id: 'SITE', account: BUCKET.account, name: '', secret: 's', created: STREAM },
    policy: policyWithScope('', { buckets: ['kept'], replication: true }),
  },
];
let uploadCount = 0;

/** Stores the shards of an upload with a part for each time, and returns its records. */
function upload(key, times, more = {}, ofParts = []) {
  const id = String((uploadCount += 1)).padStart(32, '0');
  const of = {
    v: 1,
    id,
    key,
    initiated: iso(times[0]),
    headers: {},
    meta: {},
    account: '1',
    request: 'q',
    ...more,
  };
  const parts = times.map((timeMs, at) => {
    const { size, modified, blobs } = bench.objectOf(bench.blobAt(timeMs, uploadCount));
    const record = { v: 1, number: at + 1, size, etag: '1'.repeat(32), modified, blobs, request: 'q' };
    Object.assign(record, ofParts[at]);
    bench.found(blobs[0].write, { bucket: 'b1', key, in: embeddedBucketOf(BUCKET), upload: id, of, record });
    return [subjects.partSubject('b1', id, at + 1), record];
  });
  return [[subjects.uploadSubject('b1', id, key), of], ...parts];
}

const encoded = (records) => records.map(([subject, record]) => [subject, encodeRecord(record)]);
const plan = (completesUploads) => ({
  seals: bench.seals,
  view: bench.view,
  completesUploads,
  isReplicationScope,
  nowMs: AT + HOUR,
});

async function commit(records) {
  const { view } = bench;
  const all = encoded([[subjects.bucketSubject(BUCKET.name), BUCKET], ...records]);
  const messages = all.map(([subject, payload], at) => ({
    subject,
    payload,
    sequence: at + 1,
    storedMs: AT,
  }));
  const batch = { messages, applied: all.length, safe: all.length };
  await view.adopt(STREAM);
  view.decoded.anticipate(batch);
  await view.apply(batch);
}

async function fromBackup(records, completes, stream?) {
  const copy = await bench.copyOf(encoded(records), { stream: STREAM, takenMs: AT });
  return rebuildMetadata({ ...plan(completes), nodes: new Set(NODES), copy, stream });
}

async function fromView(records, completes, isViewComplete = false) {
  await commit(records);
  return addLaterWrites({ ...plan(completes), foreignUntilMs: 0, isViewComplete, unscanned: [] });
}

/** What a node that serves the view answers. Without a report, nothing was restored. */
function served(report?, versions = []) {
  const { view } = bench;
  const upTo = view.position.applied;
  const completed = [];
  const query = { bucketId: 'b1', prefix: '', delimiter: '', keyMarker: '', uploadIdMarker: '', limit: 99 };
  const stores = {
    time: { latestMs: () => AT + HOUR },
    multipart: { complete: async (request) => completed.push(request) && { kind: 'completed' } },
    objects: { listVersions: async () => ({ kind: 'page', page: { entries: versions } }) },
    metadata: {
      lineage: { restoredUpTo: report && upTo },
      members: { versionRecord: view.decoded.version?.record },
      buckets: {
        list: async () => view.decoded.buckets.list(),
        get: async (name) => view.decoded.buckets.get(name),
      },
      accessKeys: { get: (id) => view.decoded.accessKeys.get(id)?.record },
      objects: { get: async () => undefined },
      uploads: {
        list: async (page) => scanUploads(view.tables, page),
        get: async ({ key }) => scanUploads(view.tables, { ...query, prefix: key }).entries[0].upload,
        parts: async (...page) => scanParts(view.tables, ...page),
      },
    },
  };
  return { uploads: new ReopenedUploads(stores, { since: iso(AT + HOUR), upTo }, []), completed };
}

async function verdicts(report?) {
  const listed = await served(report).uploads.list(99);
  return Object.fromEntries(listed.map(({ key, left_open: left = 'reopened' }) => [key, left]));
}

/** The records that the source has. */
function history(clusterVersion) {
  const isRecorded = clusterVersion >= 6;
  const replica = isRecorded ? { replicaModified: STREAM } : { initiator: 'arn:aws:iam::1:user/SITE' };
  upload('later', [AT + MINUTE]);
  upload('replica', [AT + MINUTE], replica);
  return [
    ...[version(clusterVersion), SITE_KEY],
    ...upload('abandoned', [AT - HOUR, AT - 2 * MINUTE]),
    ...upload('just before', [AT - HOUR, AT - 1_000]),
    ...upload('resumed', [AT - HOUR, AT + MINUTE]).slice(0, 2),
    ...upload('resumed by a slow clock', [AT - HOUR, AT - 2 * MINUTE]).slice(0, 2),
    ...(isRecorded
      ? upload('slow part', [AT - HOUR], {}, [{ arrived: iso(AT - 1_000) }])
      : upload('slow part', [AT - 2 * MINUTE], {}, [{ size: 4 * MIB }])),
  ];
}

const MAY_BE_OBJECTS = ['just before', 'later', 'resumed', 'resumed by a slow clock', 'slow part'];
const LEFT_OPEN = { abandoned: 'idle', replica: 'replica' };

describe.each([
  ['a view or mirror', 5, fromView],
  ['a view or mirror', 6, fromView],
  ['a backup', 5, fromBackup],
  ['a backup', '5, raised', fromBackup],
  ['a backup', 6, fromBackup],
])('from %s at cluster version %s', (_source, clusterVersion, recover) => {
  test('only an upload that may have been completed later needs a decision', async () => {
    const records = history(clusterVersion);
    const report = await recover(records, false);
    const reopened = Object.fromEntries(MAY_BE_OBJECTS.map((key) => [key, 'reopened']));
    expect(await verdicts(report)).toEqual({ ...reopened, ...LEFT_OPEN });
    expect(await served(report).uploads.needsDecision()).toBe(true);
    expect(bench.recordOf(records[2][0])).toHaveProperty('idleAfter');
  });

  test('--complete-uploads takes the same ones, and the others need force', async () => {
    const report = await recover(history(clusterVersion), true);
    expect(report.guessed.names.toSorted()).toEqual(MAY_BE_OBJECTS.map((key) => `kept/${key}`));
    expect(await verdicts(report)).toEqual(LEFT_OPEN);
    const { uploads, completed } = served(report);
    expect(await uploads.needsDecision()).toBe(false);
    for (const listed of await uploads.list(99)) {
      expect(await uploads.complete(listed, false)).toEqual(expect.any(String));
      expect(await uploads.complete(listed, true)).toBeUndefined();
    }
    const dates = [iso(AT - 2 * MINUTE), clusterVersion >= 6 ? STREAM : iso(AT + MINUTE)];
    expect(completed.map(({ replica }) => replica.modified)).toEqual(dates);
  });
});

test('from the shards alone, every upload but a replica may have been an object', async () => {
  upload('old', [AT - HOUR]);
  upload('replica', [AT], { replicaModified: STREAM });
  expect(await verdicts(await bench.rebuild())).toEqual({ old: 'reopened', replica: 'replica' });
});

test.each([5, '5, raised'])(
  'an upload of version %s needs force in a bucket that has replicas',
  async (name) => {
    const record = bench.objectOf(bench.blobAt(AT), { replication: 'REPLICA' });
    upload('unknown', [AT]);
    bench.put('small', record, undefined, { ...BUCKET, versioning: 'Enabled' });
    await commit([
      version(name),
      [subjects.bucketSubject(BUCKET.name), { ...BUCKET, versioning: 'Enabled' }],
    ]);
    const report = await addLaterWrites({
      ...plan(true),
      foreignUntilMs: 0,
      isViewComplete: false,
      unscanned: [],
    });
    expect(report.leftOpen.names).toEqual(['kept/unknown']);
    const { uploads } = served(report, [{ kind: 'version', version: { record } }]);
    expect(await uploads.list(9)).toMatchObject([{ obstacle: 'its bucket has replicas, so it may be one' }]);
  },
);

test('a view that has every change proves that its uploads were not completed', async () => {
  expect(await verdicts(await fromView([version(6), ...upload('k', [AT])], true, true))).toEqual({
    k: 'idle',
  });
});

test.each([
  ['continues the backup', 5_000, 'idle'],
  ['begins after the backup', 5_500, 'reopened'],
])('a truncated stream that %s decides the uploads that it covers', async (_name, truncatedTo, ofBackup) => {
  const backup = [version(6), ...upload('in the backup', [AT])];
  const messages = encoded(upload('in the stream', [AT + MINUTE])).map(([subject, payload], at) => ({
    ...{ subject, payload, sequence: truncatedTo + at + 1, storedMs: AT + MINUTE },
  }));
  const stream = { created: STREAM, truncatedTo, lastSequence: truncatedTo + 2, read: () => messages };
  expect(await verdicts(await fromBackup(backup, false, stream))).toEqual({
    'in the backup': ofBackup,
    'in the stream': 'idle',
  });
});

test('a second recovery keeps the verdicts of one that was not accepted', async () => {
  const records = [
    ...[version(6), [RECOVERY_SUBJECT, { v: 1, since: iso(AT - HOUR), upTo: 1, reportedBy: 1 }]],
    ...upload('reopened', [AT - 2 * HOUR]),
    ...upload('idle', [AT - 3 * HOUR], { idleAfter: iso(AT - 3 * HOUR) }),
    ...upload('resumed', [AT - 3 * HOUR, AT + MINUTE], { idleAfter: iso(AT - 3 * HOUR) }).slice(0, 2),
  ];
  expect(await verdicts(await fromView(records, false))).toEqual({
    reopened: 'reopened',
    idle: 'idle',
    resumed: 'reopened',
  });
});

test.each([
  ['a view', fromView],
  ['a backup', fromBackup],
])('an upload that a rollback has left open stays idle in a recovery from %s', async (_source, recover) => {
  const records = [
    ...[version(6), [RECOVERY_SUBJECT, { v: 1, since: iso(AT - HOUR), upTo: 1 }]],
    ...upload('abandoned', [AT - 2 * HOUR]),
    ...upload('resumed', [AT - 2 * HOUR, AT + MINUTE]).slice(0, 2),
  ];
  expect(await verdicts(await recover(records, false))).toEqual({ abandoned: 'idle', resumed: 'reopened' });
});

test('an upload that is older than the stream of a provisional backup may have been reopened', async () => {
  const records = [
    ...[version(6), [RECOVERY_SUBJECT, { v: 1, since: STREAM, upTo: 1 }]],
    ...upload('k', [Date.parse(STREAM) - HOUR]),
  ];
  expect(await verdicts(await fromBackup(records, false))).toEqual({ k: 'reopened' });
});

test.each([4, '4, raised'])('an earlier recovery may have reopened an upload of version %s', async (name) => {
  expect(await verdicts(await fromView([version(name), ...upload('k', [AT - HOUR])], false))).toEqual({
    k: 'reopened',
  });
});

test('an upload of an archive stays open', async () => {
  await commit([version(6), ...upload('k', [AT - HOUR, AT])]);
  expect(await served().uploads.list(9)).toMatchObject([{ left_open: 'idle', last_part: iso(AT) }]);
});

describe.each([
  ['a small last part', [8, 8, 1], true],
  ['one small part', [4], true],
  ['a shorter part that another may follow', [64, 64, 30], false],
  ['a part of the least size after equal parts', [8, 8, 5], false],
  ['equal parts', [8, 8], false],
  ['one part that another may follow', [5], false],
  ['parts of any size', [7, 9, 6], false],
  ['two parts of any size', [7, 6], false],
  ['an even division', [8 + 1 / MIB, 8 + 1 / MIB, 8], false],
  ['a gap', [8, undefined, 1], false],
])('an upload with %s', (_name, sizes, isWhole) => {
  const send = () => {
    const parts = sizes.flatMap((size, at) => (size ? { number: at + 1, size: size * MIB } : []));
    upload(
      'k',
      parts.map((_part, at) => AT + at),
      {},
      parts,
    );
  };

  test(`${isWhole ? 'becomes' : 'needs force to become'} an object, and is listed`, async () => {
    send();
    const report = await bench.rebuild();
    expect(await verdicts(report)).toEqual({ k: isWhole ? 'reopened' : 'partial' });
    const { uploads, completed } = served(report);
    expect(await uploads.needsDecision()).toBe(isWhole);
    await uploads.complete((await uploads.list(1))[0], false);
    expect(completed).toHaveLength(isWhole ? 1 : 0);
  });

  test('is judged in the same way by --complete-uploads', async () => {
    send();
    expect((await bench.rebuild(true))[isWhole ? 'guessed' : 'leftOpen'].names).toEqual(['kept/k']);
  });
});

test('no rule aborts an upload that had parts at a recovery, and clients are told no date', async () => {
  const stores = new ObjectBench();
  const { metadata, multipart } = stores;
  const service = await benchOn(stores);
  const Rules = [
    { Status: 'Enabled', Filter: {}, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } },
  ];
  await service.ask('PutBucketLifecycleConfiguration', {
    Bucket: 'photos',
    LifecycleConfiguration: { Rules },
  });
  const bucket = await service.buckets.head('photos');
  const begin = async (Key, hasPart) => {
    const { UploadId } = (await service.ask('CreateMultipartUpload', { Bucket: 'photos', Key })).result;
    const request = { bucket, key: Key, uploadId: UploadId, number: 1, requestId: Key };
    if (hasPart) await multipart.uploadPart(request, bodyOf(Buffer.from('part')), stores.signal);
    return async () => (await service.ask('ListParts', { Bucket: 'photos', Key, UploadId })).result.AbortDate;
  };
  const [reopened] = [await begin('reopened', true), await begin('empty', false)];
  metadata.lineage.history = { upTo: metadata.revision };
  const later = await begin('later', true);
  expect([await reopened(), await later()]).toEqual([undefined, expect.any(String)]);

  const clock = new TestClock({ startMs: stores.context.clock.nowMs() + 72 * HOUR });
  const walk = {
    ...{ objects: stores.objects, multipart, current: () => ({ record: bucket, revision: 1 }) },
    ...{ targets: () => [], calendar: AWS_CALENDAR, scheduler: unlimitedScheduler(stores.context.clock) },
    ...{ admit: () => timeOf(clock), stopping: stores.signal, examined: () => {}, ended: () => {} },
  };
  await new BucketWalk(walk, bucket).run(undefined, async () => true);
  const { Uploads } = (await service.ask('ListMultipartUploads', { Bucket: 'photos' })).result;
  expect(Uploads.map(({ Key }) => Key)).toEqual(['reopened']);
});

test('uploads record replicas and slow parts', async () => {
  const stores = new ObjectBench();
  const { metadata, multipart, context } = stores;
  const service = await benchOn(stores);
  const bucket = await service.buckets.head('photos');
  const create = async (origin) => {
    const request = { Bucket: 'photos', Key: 'k', ReplicaModified: iso(1_000) };
    const { UploadId } = (await service.ask('CreateMultipartUpload', request, { origin })).result;
    return (await metadata.uploads.get({ bucketId: bucket.id, key: 'k', uploadId: UploadId })).record;
  };
  const [imported, replica] = [await create({}), await create({ authType: 'REST-HEADER' })];
  expect([imported.replicaModified, replica.replicaModified]).toEqual([undefined, iso(1_000)]);

  let nowMs = AT;
  const body = bodyOf(Buffer.from('part'));
  Object.assign(context, {
    clock: Object.create(context.clock, { nowMs: { value: () => (nowMs += MINUTE) } }),
  });
  const request = { bucket, key: 'k', uploadId: replica.id, number: 1, requestId: 'q' };
  const { part } = await multipart.uploadPart(request, body, stores.signal);
  expect(part.arrived > part.modified).toBe(true);
});

test('the samples of the fields of cluster version 6 are readable', () => {
  const sample = (name) => readFileSync(`test/golden/uploads/${name}.json`);
  expect(decodePart(sample('part-v1-arrived')).arrived).toBe('2027-01-04T22:05:00.000Z');
  expect(decodeUpload(sample('upload-v1-idle-replica'))).toMatchObject({
    replicaModified: '2027-01-04T21:00:00.000Z',
    idleAfter: '2027-01-04T22:00:01.000Z',
  });
});
