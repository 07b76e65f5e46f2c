// Creating, listing, locking, deleting and comparing snapshots, and who may do it.

import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { policyWithScope } from '../../../../../src/auth/policy/key-scope.ts';
import { DAY_MS } from '../../../../../src/base/platform/clock.ts';
import { someBucket } from '../../../../support/sample-records.ts';
import { ENDPOINT, GUEST, policyOf } from '../../../../support/proxy-header.ts';
import { allowing, SnapshotService } from '../../../../support/snapshot-service.ts';
import { outcomeOf } from '../../../../support/service-bench.ts';

jest.setTimeout(60_000);
const service = new SnapshotService();
beforeAll(() => service.start());
afterAll(() => service.stop());
afterEach(() => jest.restoreAllMocks());

const inDays = (days) => new Date(service.nowMs + days * DAY_MS).toISOString();
const take = async (ask, request) => String((await ask('CreateSnapshot', request)).Number);
const namesOf = ({ Buckets }) => Buckets.map(({ Name }) => Name);

async function pages(ask, name, request) {
  const all = [await ask(name, request)];
  while (all.at(-1).ContinuationToken !== undefined)
    all.push(await ask(name, { ...request, ContinuationToken: all.at(-1).ContinuationToken }));
  return all;
}

describe('CreateSnapshot', () => {
  test('needs a scope, existing buckets and a name that is no number', async () => {
    const { ask, a } = await service.tenant();
    const requests = [
      {},
      { Buckets: [a], AllBuckets: true },
      { Buckets: [a, 'missing'] },
      { Buckets: [a], Name: '12' },
    ];
    const outcomes = await Promise.all(requests.map((request) => outcomeOf(ask('CreateSnapshot', request))));
    expect(outcomes).toEqual(['InvalidRequest', 'InvalidRequest', 'NoSuchBucket', 'ValidationError']);
    expect((await ask('ListSnapshots')).Snapshots).toEqual([]);
  });

  test('gives a name to one of two concurrent callers, and again to another account', async () => {
    const [one, other] = [await service.tenant(), await service.tenant()];
    const request = { AllBuckets: true, Name: 'daily' };
    const outcomes = await Promise.all(
      [0, 1].map((node) => outcomeOf(one.ask('CreateSnapshot', request, node))),
    );
    expect(outcomes.sort()).toEqual(['SnapshotAlreadyExists', 'ok']);
    expect(namesOf(await other.ask('CreateSnapshot', request))).toEqual([other.a, other.b]);
  });

  test('of all buckets includes one that another node creates just before the commit', async () => {
    const { ask, a, b, account } = await service.tenant();
    const { catalog } = service.nodes[0].snapshots;
    const create = catalog.create.bind(catalog);
    jest.spyOn(catalog, 'create').mockImplementationOnce(async (decide) => {
      await ask('CreateBucket', { Bucket: `c-${account}` }, 1);
      return create(decide);
    });
    await ask('CreateSnapshot', { AllBuckets: true, Name: 'all', LockedUntil: inDays(1) });
    expect((await ask('ListSnapshots')).Snapshots.map(namesOf)).toEqual([[a, b, `c-${account}`]]);
  });

  test('is refused while the history is incomplete, as are schedules, but a policy may name its action', async () => {
    const { ask, a } = await service.tenant();
    const problem = 'The history is incomplete.';
    jest.spyOn(service.nodes[0].snapshots, 'completenessProblem').mockReturnValue(problem);
    await expect(ask('CreateSnapshot', { Buckets: [a] })).rejects.toThrow(problem);
    const schedule = { Name: 's', Buckets: [a], IntervalSeconds: 60, KeepCount: 1 };
    await expect(ask('PutSnapshotSchedule', schedule)).rejects.toThrow(problem);
    for (const Action of ['s3:Snapshot*', 's3:ListBucket*']) {
      const Statement = [{ Effect: 'Deny', Principal: '*', Action, Resource: `arn:aws:s3:::${a}` }];
      const Policy = JSON.stringify({ Statement });
      expect(await outcomeOf(ask('PutBucketPolicy', { Bucket: a, Policy }))).toBe('ok');
    }
  });
});

describe('ListSnapshots', () => {
  test('pages, shows derived names, and marks a bucket that was deleted and created again', async () => {
    const { ask, a, b } = await service.tenant();
    const numbers = [await take(ask, { Buckets: [b, a, b] }), await take(ask, { Buckets: [b] })];
    await ask('DeleteBucket', { Bucket: a });
    await ask('CreateBucket', { Bucket: a });
    const listed = await pages(ask, 'ListSnapshots', { MaxSnapshots: 1 });
    expect(listed.map(({ Snapshots }) => Snapshots.flatMap(({ Buckets }) => Buckets))).toEqual([
      [
        { Name: a, Alias: `${a}-snap-${numbers[0]}-s3alias`, Deleted: true },
        { Name: b, Alias: `${b}-snap-${numbers[0]}-s3alias` },
      ],
      [{ Name: b, Alias: `${b}-snap-${numbers[1]}-s3alias` }],
    ]);
  });

  test('continues a snapshot of more buckets than fit on a page', async () => {
    const { ask, account } = await service.tenant();
    const many = Array.from({ length: 2500 }, (_, at) => someBucket(`many-${1000 + at}`, { account }));
    jest.spyOn(service.nodes[0].snapshots, 'allBuckets').mockResolvedValue(many);
    expect((await ask('CreateSnapshot', { AllBuckets: true })).BucketCount).toBe(2500);
    const listed = await pages(ask, 'ListSnapshots', {});
    expect(listed).toHaveLength(2);
    expect(listed.flatMap(({ Snapshots }) => Snapshots.flatMap(namesOf))).toEqual(
      many.map(({ name }) => name),
    );
  });

  test("shows a tenant only its own part of an operator's snapshot, which it cannot change", async () => {
    const [{ ask, a, b }, other] = [await service.tenant(), await service.tenant()];
    const Snapshot = await take(service.operator(), { AllBuckets: true, Name: 'secret-plan' });
    const [seen] = (await ask('ListSnapshots')).Snapshots;
    expect([seen.Owner, seen.Name, seen.BucketCount, namesOf(seen)]).toEqual([
      'operator',
      undefined,
      2,
      [a, b],
    ]);
    const refusals = [
      ask('ListSnapshots', { Snapshot: 'secret-plan' }),
      ask('DiffSnapshots', { BucketName: other.a, From: Snapshot }),
      ask('DeleteSnapshot', { Snapshot }),
      ask('LockSnapshot', { Snapshot, LockedUntil: inDays(1) }),
    ];
    expect(await Promise.all(refusals.map(outcomeOf))).toEqual([
      'NoSuchSnapshot',
      'NoSuchBucket',
      'AccessDenied',
      'AccessDenied',
    ]);
    await service.operator()('DeleteSnapshot', { Snapshot: 'secret-plan' });
  });
});

describe('a lock', () => {
  test('can be extended, but neither the owner nor an operator can shorten or bypass it', async () => {
    const { ask, a, account } = await service.tenant();
    const Snapshot = await take(ask, { Buckets: [a], LockedUntil: inDays(1) });
    await ask('LockSnapshot', { Snapshot, LockedUntil: inDays(3) });
    for (const caller of [ask, service.operator(), service.operator(account)]) {
      expect(await outcomeOf(caller('LockSnapshot', { Snapshot, LockedUntil: inDays(2) }))).toBe(
        'SnapshotLocked',
      );
      expect(await outcomeOf(caller('DeleteSnapshot', { Snapshot }))).toBe('SnapshotLocked');
    }
    service.nowMs += 3 * DAY_MS;
    await ask('DeleteSnapshot', { Snapshot });
    expect(await outcomeOf(ask('DeleteSnapshot', { Snapshot }, 1))).toBe('NoSuchSnapshot');
  });

  test('holds on a node whose clock is ahead', async () => {
    const { ask, a } = await service.tenant();
    const Snapshot = await take(ask, { Buckets: [a], LockedUntil: inDays(1) });
    jest.replaceProperty(service.nodes[1], 'skewMs', 2 * DAY_MS);
    expect(await outcomeOf(ask('DeleteSnapshot', { Snapshot }, 1))).toBe('SnapshotLocked');
  });

  test('that is set while a deletion is under way wins', async () => {
    const { ask, a } = await service.tenant();
    const Snapshot = await take(ask, { Buckets: [a] });
    const { catalog } = service.nodes[0].snapshots;
    const change = catalog.change.bind(catalog);
    jest.spyOn(catalog, 'change').mockImplementationOnce(async (number, changed) => {
      await ask('LockSnapshot', { Snapshot, LockedUntil: inDays(1) }, 1);
      return change(number, changed);
    });
    expect(await outcomeOf(ask('DeleteSnapshot', { Snapshot }))).toBe('SnapshotLocked');
  });

  test('must end at a real time within the limit', async () => {
    const { ask, a } = await service.tenant();
    const Snapshot = await take(ask, { Buckets: [a] });
    for (const LockedUntil of [
      inDays(-1),
      inDays(3651),
      '2031-02-30T00:00:00Z',
      '2031-01-01T00:00:00',
      'soon',
    ])
      expect(await outcomeOf(ask('LockSnapshot', { Snapshot, LockedUntil }))).toBe('InvalidArgument');
  });
});

describe('DiffSnapshots', () => {
  test('compares in either order and with the live bucket, by prefix and in pages', async () => {
    const { ask, a } = await service.tenant();
    for (const key of ['x/changed', 'x/gone', 'x/same', 'y']) await service.write(a, key, 1);
    const first = await take(ask, { Buckets: [a] });
    for (const [key, size] of [['x/changed', 2], ['x/gone'], ['x/new', 3], ['y', 4]])
      await service.write(a, key, size);
    const second = await take(ask, { Buckets: [a] });
    await service.write(a, 'x/same', 5);
    const diff = async (sides) =>
      (await pages(ask, 'DiffSnapshots', { BucketName: a, Prefix: 'x/', MaxKeys: 2, ...sides }))
        .flatMap(({ Changes }) => Changes)
        .map(({ Key, Type, Before, After }) => `${Type} ${Key} ${Before?.Size ?? '-'} ${After?.Size ?? '-'}`);
    expect(await diff({ From: first, To: second })).toEqual([
      'Modified x/changed 1 2',
      'Deleted x/gone 1 -',
      'Added x/new - 3',
    ]);
    expect(await diff({ From: second, To: first })).toEqual([
      'Modified x/changed 2 1',
      'Added x/gone - 1',
      'Deleted x/new 3 -',
    ]);
    expect(await diff({ From: second })).toEqual(['Modified x/same 1 5']);
    expect(await diff({ From: second, To: second })).toEqual([]);
  });

  test('keeps a page of long keys within one message', async () => {
    const { ask, a } = await service.tenant();
    const From = await take(ask, { Buckets: [a] });
    const keys = Array.from({ length: 150 }, (_, at) => `${100 + at}${'\u0002'.repeat(1000)}`);
    await Promise.all(keys.map((key) => service.write(a, key, 1)));
    const all = await pages(ask, 'DiffSnapshots', { BucketName: a, From });
    expect(all).toHaveLength(2);
    expect(all.flatMap(({ Changes }) => Changes.map(({ Key }) => Key))).toEqual(keys);
  });

  test('does not compare two buckets that had the same name', async () => {
    const { ask, a } = await service.tenant();
    const From = await take(ask, { Buckets: [a] });
    await ask('DeleteBucket', { Bucket: a });
    await ask('CreateBucket', { Bucket: a });
    const To = await take(ask, { Buckets: [a] });
    expect(await outcomeOf(ask('DiffSnapshots', { BucketName: a, From, To }))).toBe('InvalidRequest');
    expect(await outcomeOf(ask('DiffSnapshots', { BucketName: a, From }))).toBe('NoSuchBucket');
  });
});

describe('permissions', () => {
  const schedule = (a) => ({ Name: 's', Buckets: [a], IntervalSeconds: 60, KeepCount: 1 });
  const ROWS = [
    ['CreateSnapshot', 'SnapshotCreate', (a) => ({ Buckets: [a] })],
    ['CreateSnapshot', 'SnapshotCreate SnapshotLock', () => ({ AllBuckets: true, LockedUntil: inDays(1) })],
    ['DeleteSnapshot', 'SnapshotDelete', () => ({ Snapshot: 'first' })],
    ['LockSnapshot', 'SnapshotLock', () => ({ Snapshot: 'first', LockedUntil: inDays(1) })],
    ['DiffSnapshots', 'ListSnapshotChanges ListBucket', (a) => ({ BucketName: a, From: 'first' })],
    ['PutSnapshotSchedule', 'SnapshotSchedule SnapshotCreate SnapshotDelete', schedule],
    [
      'PutSnapshotSchedule',
      'SnapshotSchedule SnapshotCreate SnapshotDelete SnapshotLock',
      (a) => ({ ...schedule(a), LockSeconds: 60 }),
    ],
    ['DeleteSnapshotSchedule', 'SnapshotSchedule', () => ({ Name: 's' })],
  ];

  async function prepared() {
    const tenant = await service.tenant();
    await tenant.ask('CreateSnapshot', { Buckets: [tenant.a], Name: 'first' });
    await tenant.ask('PutSnapshotSchedule', schedule(tenant.a));
    return tenant;
  }

  test.each(ROWS)(
    '%s needs %s from the key, the bucket policy and the VPC endpoint',
    async (name, words, requestOf) => {
      const { ask, a, key } = await prepared();
      const actions = words.split(' ').map((word) => `s3:${word}`);
      const attempt = (caller) => outcomeOf(caller(name, requestOf(a)));
      for (const Action of actions) {
        const endpoint = { ...ENDPOINT, policy: policyOf({}, { Effect: 'Deny', Action }) };
        expect(await attempt(key(allowing(['ec2:*', ...actions.filter((other) => other !== Action)])))).toBe(
          'AccessDenied',
        );
        expect(await attempt(key(allowing('*'), { sourceIp: GUEST, endpoint }))).toBe('AccessDenied');
        const Statement = [{ Effect: 'Deny', Principal: '*', Action, Resource: `arn:aws:s3:::${a}` }];
        await ask('PutBucketPolicy', { Bucket: a, Policy: JSON.stringify({ Statement }) });
        expect(await attempt(ask)).toBe('AccessDenied');
        await ask('DeleteBucketPolicy', { Bucket: a });
      }
      expect(await attempt(key(allowing(actions)))).toBe('ok');
    },
  );

  test('read-only keys and patterns for ordinary writes list and compare, but change nothing', async () => {
    const { a, key } = await prepared();
    const readOnly = policyWithScope('', { read_only: true });
    for (const caller of [
      key(readOnly),
      key(allowing(['s3:Get*', 's3:List*', 's3:Put*', 's3:Create*', 's3:Delete*'])),
    ]) {
      for (const [name, , requestOf] of ROWS)
        expect(await outcomeOf(caller(name, requestOf(a)))).toBe(
          name === 'DiffSnapshots' ? 'ok' : 'AccessDenied',
        );
      expect((await caller('ListSnapshots')).Snapshots).toHaveLength(1);
      expect((await caller('ListSnapshotSchedules')).Schedules).toHaveLength(1);
    }
  });

  test('a key for one bucket neither sees nor affects the others', async () => {
    const { ask, a, b, key } = await prepared();
    const Snapshot = await take(ask, { AllBuckets: true });
    const limited = key(policyWithScope('', { buckets: [b] }));
    expect((await limited('ListSnapshots')).Snapshots.map(namesOf)).toEqual([[b]]);
    expect((await limited('ListSnapshotSchedules')).Schedules).toEqual([]);
    const refused = [
      limited('CreateSnapshot', { AllBuckets: true }),
      limited('DeleteSnapshot', { Snapshot }),
      limited('PutSnapshotSchedule', schedule(b)),
      limited('DeleteSnapshotSchedule', { Name: 's' }),
    ];
    for (const { reason } of await Promise.allSettled(refused))
      expect([reason?.code, reason?.message.includes(a)]).toEqual(['AccessDenied', false]);
    expect(await outcomeOf(limited('CreateSnapshot', { Buckets: [b] }))).toBe('ok');
  });

  test('a policy that denies listing snapshots denies a diff', async () => {
    const { ask, a } = await prepared();
    const Condition = { Bool: { 'predastore:IsSnapshot': 'true' } };
    const Resource = `arn:aws:s3:::${a}`;
    const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:ListBucket', Resource, Condition }];
    await ask('PutBucketPolicy', { Bucket: a, Policy: JSON.stringify({ Statement }) });
    expect(await outcomeOf(ask('DiffSnapshots', { BucketName: a, From: 'first' }))).toBe('AccessDenied');
  });

  test('a key that may list one prefix compares only that prefix', async () => {
    const { a, key } = await prepared();
    const Statement = [
      { Effect: 'Allow', Action: 's3:ListSnapshotChanges', Resource: '*' },
      {
        Effect: 'Allow',
        Action: 's3:ListBucket',
        Resource: '*',
        Condition: { StringLike: { 's3:prefix': 'own/*' } },
      },
    ];
    const diff = (more) =>
      outcomeOf(
        key(JSON.stringify({ Statement }))('DiffSnapshots', { BucketName: a, From: 'first', ...more }),
      );
    expect([await diff({}), await diff({ Prefix: 'o' }), await diff({ Prefix: 'own/' })]).toEqual([
      'AccessDenied',
      'AccessDenied',
      'ok',
    ]);
  });
});
