// When a node may read under its lease, and which replies wait for the leases of other nodes.

import { readFileSync } from 'node:fs';
import { beforeEach, describe, expect, jest, test } from '@jest/globals';
import { S3Error } from '../../../src/contracts/s3-errors.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { CLUSTER_LEASE } from '../../../src/metadata/tables/cluster-lease.ts';
import { openLeases } from '../../../src/metadata/leases/open-leases.ts';
import { encodeObject, encodeRecord } from '../../../src/metadata/records/record-codec.ts';
import * as subjects from '../../../src/metadata/subjects.ts';
import { bucketTable } from '../../../src/metadata/tables/bucket-table.ts';
import { accessKeyTable } from '../../../src/metadata/tables/key-tables.ts';
import { objectTable } from '../../../src/metadata/tables/object-table.ts';
import { DecodedTables } from '../../../src/metadata/view/decoded-tables.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { withDelayedReplies } from '../../../src/s3/service/fast-reads/delayed-replies.ts';
import { leasedRecordOf, leasing } from '../../../src/s3/service/fast-reads/leased-reads.ts';
import { TestClock } from '../../support/test-clock.ts';
import { someBlob, someObject } from '../../support/sample-records.ts';
import { ModelFeed } from '../../support/model-feed.ts';
import { REVOCATIONS, ROLES } from '../../../src/metadata/records/kinds.ts';

const LEASE_MS = 100;
/** The lease, its margin, and the rounding of timers. */
const DELAY_MS = 111;
const OBJECT = someObject();
const ignore = () => undefined;

let clock, feed, view, log, delays, records, cluster, barrier, isViewSound, connection, parts;

function bucketOf(name, leaseMs = 0) {
  const settings =
    leaseMs === 0 ? {} : { fastReads: { rules: [{ keys: 'chunks/*', writeOnce: true }], leaseMs } };
  const fixed = {
    v: 1,
    account: '111111111111',
    region: 'r',
    state: 'active',
    public: false,
    declared: false,
  };
  return { id: name, name, created: '2026-01-02T03:04:05.678Z', settings, ...fixed };
}

const bucket = (name, leaseMs) => [subjects.bucketSubject(name), encodeRecord(bucketOf(name, leaseMs))];
const object = (key, record, name = 'disks') => [
  subjects.objectSubject(name, key),
  record && encodeObject(record),
];

const STARTED = '2026-01-02T03:04:05.678Z';
const RESTARTED = '2026-01-02T04:00:00.000Z';
/** The longest possible delay. */
const SETTLE_MS = 2_201;
const member = (id, startedAt = STARTED) => [
  subjects.nodeSubject(id),
  encodeRecord({
    v: 1,
    id,
    host: 'h',
    port: id,
    peerId: 'p',
    startedAt,
  }),
];

function acknowledge(id, changed = {}) {
  const notice = { stream: view.stream, startedAt: STARTED, position: feed.position, ...changed };
  const [, { onMessage }] = connection.subscribe.mock.calls[0];
  onMessage({ subject: `s3.applied.${id}`, data: Buffer.from(JSON.stringify(notice)) });
}

/** Delivers one batch as the follower of the view does. `skipped` messages before it were dropped by the stream. */
function deliver(changes, { skipped = 0, isSafe = true } = {}) {
  const messages = changes.map(([subject, payload = Buffer.alloc(0), beginsPair], index) => ({
    subject,
    payload,
    beginsPair,
    sequence: feed.position + skipped + index + 1,
  }));
  const applied = messages.at(-1).sequence;
  const batch = { messages, applied, safe: isSafe ? applied : feed.start.safe };
  view.decoded.anticipate(batch);
  delays.noteBatch(batch);
  void feed.apply(batch);
  return applied;
}

const isDelayed = (revealed) => delays.wait(revealed) !== undefined;
const isKeyDelayed = (key, name = 'disks') => isDelayed({ bucket: name, keys: [key] });

beforeEach(async () => {
  clock = new TestClock();
  ({ feed } = new ModelFeed(clock));
  view = { stream: 'created', decoded: new DecodedTables(ignore, ignore) };
  log = { committedTo: 0 };
  isViewSound = true;
  barrier = jest.fn(async () => feed.position);
  connection = { publish: jest.fn(), subscribe: jest.fn() };
  parts = {
    ...{ self: 1, view, feed, log, clock, connection, barrier, logger: silentLogger, metrics: noMetrics },
    tables: { log, view, delivered: feed.delivered, read: async (subject) => feed.recordAt(subject) },
    objects: objectTable({ peek: (subject) => feed.recordAt(subject) }),
    members: { ownStartedAt: () => STARTED, onChange: ignore },
    isViewSound: () => isViewSound,
  };
  ({ delays, records, cluster } = openLeases(parts));
  deliver([member(1), member(2), member(3)]);
  deliver([bucket('disks', LEASE_MS), bucket('plain')]);
  deliver([object('chunks/1', OBJECT), object('state', OBJECT), object('chunks/1', OBJECT, 'plain')]);
  await clock.advance(DELAY_MS);
});

describe('a read', () => {
  const isLeased = (key = 'chunks/1', version) => records.find('disks', key, version) !== undefined;
  const takeLease = async () => {
    expect(isLeased()).toBe(false);
    await clock.advance(0);
    expect(isLeased()).toBe(true);
  };

  test('uses the lease only for the current version of a matching key that exists', async () => {
    await takeLease();
    deliver([object('chunks/marker', someObject({ deleteMarker: true, blobs: [], size: 0 }))]);
    expect(['state', 'chunks/absent', 'chunks/marker'].filter((key) => isLeased(key))).toEqual([]);
    expect([isLeased('chunks/1', 'null'), isLeased('chunks/1', 'another')]).toEqual([true, false]);
    expect(records.find('plain', 'chunks/1')).toBeUndefined();
  });

  test('has no lease from a barrier that took longer than the lease', async () => {
    barrier.mockImplementation(() => clock.sleep(LEASE_MS).then(() => feed.position));
    isLeased();
    await clock.advance(LEASE_MS);
    expect(barrier).toHaveBeenCalledTimes(2);
    expect(isLeased()).toBe(false);
  });

  test.each([
    ['the machine was suspended', 'nowMs', LEASE_MS],
    ['the wall clock was set back', 'nowMs', -1],
    ['the wall clock stood still', 'monotonicMs', LEASE_MS],
  ])('has no lease after %s', async (_, reading, byMs) => {
    await takeLease();
    const shifted = clock[reading]() + byMs;
    clock[reading] = () => shifted;
    expect(isLeased()).toBe(false);
  });

  test('has no lease while the view is unsound or lacks skipped messages', async () => {
    await takeLease();
    isViewSound = false;
    expect(isLeased()).toBe(false);
    isViewSound = true;
    deliver([object('state', OBJECT)], { skipped: 1, isSafe: false });
    expect(isLeased()).toBe(false);
  });

  test('keeps the lease renewed for some seconds, and then the node is idle', async () => {
    await takeLease();
    await clock.advance(4_000);
    expect(isLeased()).toBe(true);
    await clock.advance(6_000);
    expect(clock.pending).toBe(0);
  });

  test.each([
    ['is refused', () => Promise.reject(new S3Error('AccessDenied'))],
    ['finds the shards reclaimed', () => Promise.reject(new PredastoreError('shards-unavailable', 'gone'))],
    ['meets an overwrite', async () => ({ result: deliver([object('chunks/1', someObject())]) })],
  ])('is repeated with a barrier if it %s', async (_, handler) => {
    await takeLease();
    const read = leasing(records, handler, async (call) => ({ result: leasedRecordOf(call) ?? 'proven' }));
    expect(await read({ parameters: { Bucket: 'disks', Key: 'chunks/1' } })).toEqual({ result: 'proven' });
  });
});

describe('a delay', () => {
  test.each([
    ['a deletion', undefined],
    ['an overwrite', someObject()],
    ['a new tag', { ...OBJECT, tags: { a: 'b' } }],
  ])('follows %s, covers only its key and listings of it, and outlasts the lease', async (_, record) => {
    deliver([object('chunks/1', record)]);
    await clock.advance(LEASE_MS + 9);
    expect([isKeyDelayed('chunks/1'), isDelayed({ bucket: 'disks', prefix: 'chunks/' })]).toEqual([
      true,
      true,
    ]);
    expect([isKeyDelayed('chunks/2'), isDelayed({ bucket: 'disks', prefix: 'st' })]).toEqual([false, false]);
    await clock.advance(2);
    expect(delays.isDelaying).toBe(false);
  });

  test.each([
    ['chunks/1', 'elsewhere'],
    ['state', 'chunks/1'],
  ])('covers both keys when %s is renamed to %s', (from, to) => {
    deliver([[...object(to, someObject()), true], object(from), object('later', OBJECT)]);
    expect([from, to, 'later'].map((key) => isKeyDelayed(key))).toEqual([true, true, false]);
  });

  test('is not made for a new key, moved shards, other keys or other buckets', () => {
    deliver([object('chunks/2', OBJECT), object('chunks/1', { ...OBJECT, blobs: [someBlob()] })]);
    deliver([object('state'), object('chunks/1', undefined, 'plain'), bucket('plain')]);
    expect(delays.isDelaying).toBe(false);
  });

  test('is made if the earlier record was in the same batch, or may have been skipped', () => {
    deliver([object('chunks/2', OBJECT), object('chunks/2', someObject())]);
    deliver([object('chunks/3', OBJECT)], { skipped: 1 });
    expect([isKeyDelayed('chunks/2'), isKeyDelayed('chunks/3')]).toEqual([true, true]);
  });

  test("on a user's first key covers the user's other keys, and no others", async () => {
    const first = { v: 1, id: 'FIRST', account: '111111111111', name: '', secret: '', created: 'then' };
    const derived = { user: 'FIRST', root: 'FIRST', creators: ['FIRST'], omitted: 0, userCreated: 'then' };
    const keys = [first, { ...first, v: 2, id: 'SECOND', derived }, { ...first, id: 'OTHER' }];
    deliver(keys.map((key) => [subjects.accessKeySubject(key.id), encodeRecord(key)]));
    await clock.advance(DELAY_MS);
    deliver([[subjects.accessKeySubject('FIRST')]]);
    expect([isDelayed({ accessKeyId: 'SECOND' }), isDelayed({ accessKeyId: 'OTHER' })]).toEqual([
      true,
      false,
    ]);
  });

  test('covers everything after a start, unless no bucket has the setting', () => {
    const start = () => openLeases(parts).delays;
    expect(start().wait({ accessKeyId: 'ANY' })).toBeDefined();
    deliver([bucket('disks')]);
    expect(start().isDelaying).toBe(false);
  });

  test('covers the whole bucket when there are too many', () => {
    deliver(Array.from({ length: 9_000 }, (_, index) => object(`chunks/${index}`)));
    expect([isKeyDelayed('chunks/8999'), isKeyDelayed('state'), isKeyDelayed('state', 'plain')]).toEqual([
      true,
      true,
      false,
    ]);
  });

  test.each([0, 20])('has ended before a lease of %d ms replaces a longer one', async (leaseMs) => {
    const commits = [];
    log.commit = async ({ subject, record }) => {
      commits.push({ atMs: clock.monotonicMs(), setting: JSON.parse(record.toString()).settings.fastReads });
      return { kind: 'committed', revision: deliver([[subject, record]]) };
    };
    const { revision } = view.decoded.buckets.get('disks');
    const putting = bucketTable({ log, view, delays }).put(bucketOf('disks', leaseMs), { revision });
    await clock.advance(DELAY_MS);
    expect((await putting).kind).toBe('committed');
    expect(commits.map(({ setting }) => setting)).toEqual([
      { rules: [{ keys: 'chunks/*' }], leaseMs: LEASE_MS },
      bucketOf('disks', leaseMs).settings.fastReads,
    ]);
    expect(commits[1].atMs - commits[0].atMs).toBeGreaterThan(LEASE_MS);
  });
});

describe('acknowledgements', () => {
  const change = () => deliver([object('chunks/1', someObject())]);
  const acknowledgeAll = () => [2, 3].map((id) => acknowledge(id));
  const isLeased = () => records.find('disks', 'chunks/1') !== undefined;

  describe('once the members have settled', () => {
    beforeEach(async () => {
      await clock.advance(SETTLE_MS);
      connection.publish.mockClear();
    });

    test('end a delay when the last member has the change', async () => {
      change();
      const waiting = delays.wait({ bucket: 'disks', keys: ['chunks/1'] });
      acknowledge(2);
      expect(delays.isDelaying).toBe(true);
      acknowledge(3);
      await waiting;
      expect(delays.isDelaying).toBe(false);
    });

    test('are sent only for a batch that makes a delay', () => {
      deliver([object('chunks/2', OBJECT), object('state')]);
      const position = change();
      expect(connection.publish.mock.calls.map(([subject, text]) => [subject, JSON.parse(text)])).toEqual([
        ['s3.applied.1', { stream: 'created', startedAt: STARTED, position }],
      ]);
    });

    test.each([
      ['an earlier position', () => ({ position: feed.position - 1 })],
      ['another stream', () => ({ stream: 'another' })],
      ['another process', () => ({ startedAt: RESTARTED })],
    ])('of %s leave the timeout', async (_, changed) => {
      change();
      acknowledge(2);
      acknowledge(3, changed());
      expect(delays.isDelaying).toBe(true);
      await clock.advance(DELAY_MS);
      expect(delays.isDelaying).toBe(false);
    });

    test.each([
      ['a member was removed', () => deliver([[subjects.nodeSubject(3)]]), STARTED],
      ['a member has started again', () => deliver([member(3, RESTARTED)]), RESTARTED],
      ['a skipped member was removed', () => deliver([[subjects.nodeSubject(4)]], { skipped: 1 }), STARTED],
      ['the view was replaced', () => delays.noteNewView(), STARTED],
    ])('end no delay while a lease may remain from before %s', async (_, event, startedAt) => {
      const isDelayedAfterAll = () => {
        change();
        acknowledge(2);
        acknowledge(3, { startedAt });
        return delays.isDelaying;
      };
      event();
      expect(isDelayedAfterAll()).toBe(true);
      await clock.advance(SETTLE_MS);
      expect(isDelayedAfterAll()).toBe(false);
    });

    test('are needed from a member that has joined', async () => {
      deliver([member(4)]);
      await clock.advance(SETTLE_MS);
      change();
      acknowledgeAll();
      expect(delays.isDelaying).toBe(true);
    });

    test('end no delay while the view may lack the record of a member', () => {
      deliver([object('chunks/1')], { skipped: 1, isSafe: false });
      acknowledgeAll();
      expect(delays.isDelaying).toBe(true);
    });

    test('bind a node whose view is replaced by an older one', async () => {
      isLeased();
      await clock.advance(0);
      const older = feed.start;
      change();
      expect(isLeased()).toBe(true);
      jest.spyOn(feed, 'start', 'get').mockReturnValue(older);
      delays.noteNewView();
      expect(isLeased()).toBe(false);
    });

    test.each([
      ['was removed', [subjects.nodeSubject(1)]],
      ['was replaced by another process', member(1, RESTARTED)],
    ])('are not sent by a node that %s, and it uses no lease', async (_, record) => {
      isLeased();
      await clock.advance(0);
      expect(isLeased()).toBe(true);
      deliver([record]);
      change();
      expect([isLeased(), connection.publish.mock.calls]).toEqual([false, []]);
    });
  });
});

describe('the lease of the cluster', () => {
  let commits;
  beforeEach(async () => {
    commits = [];
    log.commit = async ({ subject, record }) => {
      commits.push({ atMs: clock.monotonicMs(), record: record && CLUSTER_LEASE.decode(record) });
      return { kind: 'committed', revision: deliver([[subject, record]]) };
    };
    deliver([bucket('disks')]);
    await cluster.set(LEASE_MS);
    await clock.advance(DELAY_MS);
  });

  test('is stored like the golden sample', () => {
    const golden = readFileSync('test/golden/fast-read-records/cluster-lease-v1.json');
    expect({ ...commits[0].record, isEnding: true }).toEqual(CLUSTER_LEASE.decode(golden));
  });

  test('covers the keys of a later bucket, and delays their changes', async () => {
    deliver([bucket('later'), object('any', OBJECT, 'later')]);
    records.find('later', 'any');
    await clock.advance(DELAY_MS);
    expect(records.find('later', 'any')).toBeDefined();
    deliver([object('any', undefined, 'later')]);
    expect([isKeyDelayed('any', 'later'), isKeyDelayed('other', 'later')]).toEqual([true, false]);
  });

  test.each([
    [[subjects.bucketSubject('plain')], { bucket: 'plain' }],
    [[subjects.accessKeySubject('KEY')], { accessKeyId: 'KEY' }],
  ])('delays the removal of %s', (removal, revealed) => {
    deliver([removal]);
    expect(isDelayed(revealed)).toBe(true);
  });

  test.each([0, 20])('has ended before a lease of %d ms replaces it', async (leaseMs) => {
    records.find('plain', 'chunks/1');
    const setting = cluster.set(leaseMs);
    await clock.advance(LEASE_MS);
    expect([commits.length, records.find('plain', 'chunks/1')]).toEqual([2, undefined]);
    await clock.advance(DELAY_MS - LEASE_MS);
    await setting;
    expect(await cluster.readMs()).toBe(leaseMs);
  });
});

describe('a reply', () => {
  const Key = 'chunks/1';
  const yieldSlot = jest.fn();

  /** Whether the promise is still pending when the lease has passed. It has to settle when the delay ends. */
  async function waits(promise) {
    let hasEnded = false;
    const ending = Promise.allSettled([promise]).then(() => (hasEnded = true));
    await clock.advance(LEASE_MS);
    const hasWaited = !hasEnded;
    await clock.advance(DELAY_MS - LEASE_MS);
    await ending;
    return hasWaited;
  }

  function send(operation, parameters, refusal) {
    const handler = () => (refusal ? Promise.reject(new S3Error(refusal)) : Promise.resolve({ result: {} }));
    const context = { principalArn: 'arn:aws:iam::111111111111:user/KEY' };
    const table = withDelayedReplies({ leases: { delays } }, { [operation]: handler });
    return table[operation]({ operation, parameters, context, admission: { yieldSlot } });
  }

  test.each([
    ['GetObject', { Bucket: 'disks', Key }, 'NoSuchKey', true],
    ['DeleteObjects', { Bucket: 'disks', Delete: { Objects: [{ Key: 'state' }, { Key }] } }, '', true],
    ['ListObjectVersions', { Bucket: 'disks' }, '', true],
    ['ListMultipartUploads', { Bucket: 'disks' }, '', true],
    ['Watch', { Bucket: 'disks' }, '', true],
    ['CopyObject', { Bucket: 'plain', Key, CopySource: '/disks/chunks%2F1' }, 'NoSuchKey', true],
    ['CopyObject', { Bucket: 'plain', Key, CopySource: 'malformed' }, 'InvalidArgument', false],
    ['RenameObject', { Bucket: 'disks', Key: 'new', RenameSource: Key }, 'NoSuchKey', true],
    ['PutObject', { Bucket: 'disks', Key: 'chunks/2' }, '', false],
    ['HeadBucket', { Bucket: 'disks' }, '', false],
  ])('to %s %j after a deletion', async (operation, parameters, refusal, isExpected) => {
    yieldSlot.mockClear();
    deliver([object(Key)]);
    expect(await waits(send(operation, parameters, refusal))).toBe(isExpected);
    expect(yieldSlot).toHaveBeenCalledTimes(isExpected ? 1 : 0);
  });

  test('to a rename waits for a key that its source could also mean', async () => {
    deliver([object('chunks/a+b')]);
    const request = { Bucket: 'disks', Key: 'new', RenameSource: 'chunks/a+b' };
    expect(await waits(send('RenameObject', request, 'InvalidArgument'))).toBe(true);
  });

  test.each(['PutObjectTagging', 'DeleteObject'])(
    'to %s waits although the view gets its commit late',
    async (name) => {
      log.committedTo = feed.position + 1;
      const reply = send(name, { Bucket: 'disks', Key });
      await clock.advance(5);
      deliver([object(Key, someObject())]);
      expect(await waits(reply)).toBe(true);
    },
  );

  test('to a write waits for the view only if an earlier commit may have turned the setting on', async () => {
    deliver([bucket('disks')]);
    log.committedTo = feed.position + 1;
    expect(delays.noted()).toBeUndefined();
    log.committedTo += 1;
    const reply = send('DeleteObject', { Bucket: 'disks', Key });
    await clock.advance(5);
    deliver([bucket('disks', LEASE_MS)]);
    await clock.advance(DELAY_MS);
    deliver([object(Key)]);
    expect(await waits(reply)).toBe(true);
  });

  test.each([
    ['an access key', subjects.accessKeySubject('KEY'), 'GetObject', 'AccessDenied', true],
    ['an access key', subjects.accessKeySubject('KEY'), 'AdminRevokeKey', '', true],
    ['another access key', subjects.accessKeySubject('OTHER'), 'GetObject', '', false],
    ['a role', ROLES.subject('111111111111/ci'), 'GetObject', 'AccessDenied', true],
    ['a revocation', REVOCATIONS.subject('PDSS'), 'AdminRevokeKey', '', true],
    ['a KMS key', subjects.kmsKeySubject('id'), 'GetObject', 'KMS.DisabledException', true],
    ['a KMS key', subjects.kmsKeySubject('id'), 'GetObject', '', false],
  ])('after a change of %s (%s): %s %s', async (...row) => {
    const [, subject, operation, refusal, isExpected] = row;
    deliver([[subject]]);
    expect(await waits(send(operation, { Bucket: 'plain', Key }, refusal))).toBe(isExpected);
  });

  test('of the gateway that refuses a revoked key waits, too', async () => {
    deliver([[subjects.accessKeySubject('KEY')]]);
    expect(await waits(accessKeyTable({ view, read: async () => undefined }, delays).current('KEY'))).toBe(
      true,
    );
  });
});
