// Snapshot schedules on two nodes that look at the same moment, with clocks that the tests set.

import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { policyWithScope } from '../../../../src/auth/policy/key-scope.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { isOperatorNote } from '../../../../src/metadata/subjects.ts';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';
import { assume, changeRole, putRole } from '../../../support/session-fixtures.ts';
import { allowing, SnapshotService, START_MS } from '../../../support/snapshot-service.ts';
import { outcomeOf } from '../../../support/service-bench.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { Revocations } from '../../../../src/features/roles/revocations.ts';
import { SCHEDULES } from '../../../../src/features/snapshots/schedule-table.ts';
import { failingSchedules } from '../../../../src/features/snapshots/failing-schedules.ts';
import { holdGate } from '../../../support/open-gate.ts';

jest.setTimeout(60_000);
const HOUR_MS = 3_600_000;
const service = new SnapshotService();
let tenant;

beforeAll(() => service.start());
afterAll(() => service.stop());
beforeEach(async () => {
  tenant = await service.tenant();
  service.nowMs = START_MS;
  service.failures = [];
  service.limitLocks(undefined);
});
afterEach(async () => {
  jest.restoreAllMocks();
  const { schedules } = service.nodes[0].snapshots;
  for (const { account, name } of schedules.viewedAll())
    await schedules.change(account, name, () => undefined);
});

const put = (settings, ask = tenant.ask) =>
  ask('PutSnapshotSchedule', {
    Name: 'hourly',
    IntervalSeconds: 3600,
    ...(settings.AllBuckets ? {} : { Buckets: [tenant.a] }),
    ...settings,
  });
const snapshots = async () => (await tenant.ask('ListSnapshots')).Snapshots;
/** When the snapshots were taken, in hours from the start. */
const hours = async () =>
  (await snapshots()).map(({ Created }) => (Date.parse(Created) - START_MS) / HOUR_MS);
const listed = async () => (await tenant.ask('ListSnapshotSchedules')).Schedules[0];

/** Runs the schedulers now, and then once an hour. */
async function run(moreHours) {
  await service.tick();
  for (let hour = 0; hour < moreHours; hour += 1) await service.tick(HOUR_MS);
}

const failing = (uptimeMs = DAY_MS) =>
  failingSchedules(service.nodes[0].snapshots, { nowMs: service.nowMs, uptimeMs }).failing_schedules;

test('a schedule that no node runs is failing, but not just after a start', async () => {
  await put({ KeepCount: 10 });
  await run(0);
  await listed();
  service.nowMs += HOUR_MS + 9 * 60_000;
  expect(failing()).toBeUndefined();
  service.nowMs += 2 * 60_000;
  expect([failing(5000), failing()]).toMatchObject([undefined, { count: 1, name: 'hourly' }]);
});

test('a schedule that has left a bucket out is failing until it is replaced', async () => {
  await put({ KeepCount: 10, Buckets: [tenant.a, tenant.b] });
  await tenant.ask('DeleteBucket', { Bucket: tenant.b });
  await run(0);
  await listed();
  expect(failing()).toMatchObject({ owner: tenant.account, reason: expect.stringContaining(tenant.b) });
  await put({ KeepCount: 10 });
  expect(failing()).toBeUndefined();
});

test('the schedule of a session outlasts it, and ends with all sessions of its role', async () => {
  const [{ plane, sessions, snapshots: parts }] = service.nodes;
  const role = await putRole(plane, tenant.account, allowing('s3:*'));
  const policy = allowing('s3:*', `arn:aws:s3:::${tenant.a}`);
  const { principalArn, sessionToken } = await assume(sessions, role, { policy });
  const session = service.caller({ account: tenant.account, principalArn, sessionToken });
  expect(await outcomeOf(put({ KeepCount: 10, Buckets: [tenant.b] }, session))).toBe('AccessDenied');
  await put({ KeepCount: 10 }, session);
  expect(JSON.stringify(parts.schedules.viewedAll())).not.toContain(sessionToken);
  await run(1);
  const checked = async () => (await tenant.ask('ListSnapshotSchedules', { CheckAccess: true })).Schedules[0];
  expect(await checked()).not.toHaveProperty('AccessProblem');
  await changeRole(plane, role, { generation: 1 });
  expect(await checked()).toHaveProperty('AccessProblem');
  await service.tick(HOUR_MS);
  expect(await hours()).toEqual([0, 1]);
  expect(await listed()).toMatchObject({ ErrorCode: 'AccessDenied' });
});

test.each(['after', 'during'])('a schedule fails if its holder is revoked %s its creation', async (when) => {
  const [{ plane, sessions, snapshots: parts }] = service.nodes;
  const { account } = tenant;
  const { name, id, generation } = await putRole(plane, account, allowing('s3:*'));
  // The holder of a chained session does not follow from its role.
  const role = { name, id, generation, sessionName: 'chained', assumedBy: 'another role' };
  const request = { account, role, durationSeconds: 900, caller: { userId: when } };
  const { principalArn, sessionToken } = (await sessions.issueSession(request)).credential;
  const revocations = new Revocations(plane, silentLogger, {
    latestMs: Date.now,
  });
  const revoke = () => revocations.endRoleSessions(when, []);
  const change = parts.schedules.change.bind(parts.schedules);
  if (when === 'during')
    jest
      .spyOn(parts.schedules, 'change')
      .mockImplementationOnce((...call) => revoke().then(() => change(...call)));
  const created = put({ KeepCount: 10 }, service.caller({ account, principalArn, sessionToken }));
  expect(await outcomeOf(created)).toBe(when === 'after' ? 'ok' : 'AccessDenied');
  if (when === 'after') await revoke();
  await run(1);
  expect([await hours(), (await listed()).ErrorMessage]).toEqual([[], expect.stringContaining('revoked')]);
  await put({ KeepCount: 10 });
  await run(0);
  expect(await hours()).toEqual([1]);
});

test("the operator's limit applies to the locks of tenants, also to those of existing schedules", async () => {
  const inDays = (days) => new Date(START_MS + days * DAY_MS).toISOString();
  const month = { KeepCount: 10, LockSeconds: 30 * 86_400 };
  await put(month);
  service.limitLocks(7);
  await run(0);
  const [{ Number: number, LockedUntil }] = await snapshots();
  expect(LockedUntil).toBe(inDays(7));
  expect((await listed()).ErrorMessage).toContain('The lock was shortened');
  const lock = { Snapshot: String(number), LockedUntil: inDays(8) };
  const create = { Buckets: [tenant.a], LockedUntil: inDays(8) };
  await expect(put(month)).rejects.toThrow('at most 7 days');
  await expect(tenant.ask('LockSnapshot', lock)).rejects.toThrow('at most 7 days');
  await expect(tenant.ask('CreateSnapshot', create)).rejects.toThrow('at most 7 days');
  expect(await outcomeOf(service.operator()('LockSnapshot', lock))).toBe('ok');
});

const replaceBucket = async () => {
  for (const operation of ['DeleteBucket', 'CreateBucket']) await tenant.ask(operation, { Bucket: tenant.a });
};
const putFor = (...Buckets) => put({ Buckets, KeepCount: 1 });

test.each(
  Object.entries({
    'its name is used for another bucket': ({ b }) => putFor(b),
    'it is removed and added again': ({ a, b }) => putFor(b).then(() => putFor(a, b)),
    'the schedule is deleted and created again': ({ ask, a }) =>
      ask('DeleteSnapshotSchedule', { Name: 'hourly' }).then(() => putFor(a)),
    'it is deleted and created again': () => putFor(tenant.a).then(replaceBucket),
    'it is replaced, and the schedule then covers all buckets': () =>
      replaceBucket().then(() => put({ AllBuckets: true, KeepCount: 1 })),
    'release 0.8.0 has replaced the schedule': ({ account, b }) =>
      service.nodes[0].snapshots.schedules.change(account, 'hourly', (before) => ({
        ...before,
        buckets: [b],
        keepCount: 1,
      })),
  }),
)('the snapshots of a bucket stay after %s', async (_, leave) => {
  await put({ KeepCount: 30 });
  await run(1);
  await leave(tenant);
  service.nowMs += HOUR_MS;
  await run(2);
  expect([await hours(), service.failures]).toEqual([[0, 1, 4], []]);
});

test('a replacement that keeps every bucket applies its retention to the earlier snapshots', async () => {
  await put({ KeepCount: 30 });
  await run(1);
  await putFor(tenant.a, tenant.b);
  await run(1);
  expect(await hours()).toEqual([2]);
});

test('two nodes take one snapshot in each interval, and one after downtime', async () => {
  await put({ KeepCount: 10 });
  await run(2);
  await service.tick(HOUR_MS / 2);
  await service.tick(10 * HOUR_MS);
  await service.tick(1000);
  expect(await hours()).toEqual([0, 1, 2, 12.5]);
  expect(service.failures).toEqual([]);
  expect(await listed()).toMatchObject({ LastSnapshot: (await snapshots()).at(-1).Number });
});

test('deleting the snapshot of an interval, or replacing the schedule, does not cause another one', async () => {
  await put({ KeepCount: 10 });
  await run(1);
  await tenant.ask('DeleteSnapshot', { Snapshot: String((await listed()).LastSnapshot) });
  await put({ KeepCount: 5 });
  await service.tick(1000);
  expect(await hours()).toEqual([0]);
});

test('a node sends nothing while no schedule is due', async () => {
  const [node] = service.nodes;
  const call = jest.spyOn(node.snapshots, 'allBuckets');
  await service.tick(HOUR_MS);
  expect(call).not.toHaveBeenCalled();
});

test('retention by count spares locked snapshots, manual ones and those of an earlier schedule', async () => {
  await put({ KeepCount: 1 });
  await run(0);
  await tenant.ask('DeleteSnapshotSchedule', { Name: 'hourly' });
  service.nowMs += HOUR_MS;
  await tenant.ask('CreateSnapshot', { Buckets: [tenant.a] });
  service.nowMs += HOUR_MS;
  await put({ KeepCount: 2 });
  await run(0);
  const LockedUntil = new Date(START_MS + DAY_MS).toISOString();
  await tenant.ask('LockSnapshot', { Snapshot: String((await listed()).LastSnapshot), LockedUntil });
  await run(4);
  expect(await hours()).toEqual([0, 1, 2, 5, 6]);
  expect(service.failures).toEqual([]);
});

test('a lock period delays retention', async () => {
  await put({ KeepCount: 1, LockSeconds: 2.5 * 3600 });
  await run(4);
  expect(await hours()).toEqual([2, 3, 4]);
});

test('retention by age keeps the snapshots of a deleted bucket, which is reported', async () => {
  await put({ KeepSeconds: 2.5 * 3600 });
  await run(3);
  expect(await hours()).toEqual([1, 2, 3]);
  await tenant.ask('DeleteBucket', { Bucket: tenant.a });
  await run(5);
  expect(await hours()).toEqual([1, 2, 3]);
  expect(await listed()).toMatchObject({
    ErrorCode: 'NoSuchBucket',
    ErrorMessage: expect.stringContaining(tenant.a),
  });
  expect(service.failures).toEqual(Array(5).fill('NoSuchBucket'));
});

test('the scope is resolved at each run, and a missing bucket does not stop the others', async () => {
  const { ask, a, b, account } = tenant;
  await put({ AllBuckets: true, KeepCount: 1 });
  await put({ Name: 'named', Buckets: [a, b], KeepCount: 1 });
  await ask('DeleteBucket', { Bucket: a });
  await ask('CreateBucket', { Bucket: `c-${account}` });
  await run(0);
  const taken = (await snapshots()).map(({ Schedule, Buckets }) => [
    Schedule,
    Buckets.map(({ Name }) => Name),
  ]);
  expect(Object.fromEntries(taken)).toEqual({ hourly: [b, `c-${account}`], named: [b] });
  expect(service.failures).toEqual(['NoSuchBucket']);
});

test('retention keeps the last snapshot of a named bucket that the runs leave out', async () => {
  await put({ Buckets: [tenant.a, tenant.b], KeepCount: 1 });
  await run(1);
  await tenant.ask('DeleteBucket', { Bucket: tenant.a });
  await run(3);
  expect(await hours()).toEqual([1, 4]);
  await put({ Buckets: [tenant.b], KeepCount: 1 });
  await run(1);
  expect(await hours()).toEqual([1, 5]);
});

test('retention of all buckets keeps the last snapshot of a denied bucket, until that is deleted', async () => {
  const { ask, a } = tenant;
  await put({ AllBuckets: true, KeepSeconds: 1800 });
  await run(0);
  const Statement = [
    { Effect: 'Deny', Principal: '*', Action: 's3:SnapshotCreate', Resource: `arn:aws:s3:::${a}` },
  ];
  await ask('PutBucketPolicy', { Bucket: a, Policy: JSON.stringify({ Statement }) });
  await run(2);
  expect(await hours()).toEqual([0, 2]);
  await ask('DeleteBucket', { Bucket: a });
  await run(1);
  expect(await hours()).toEqual([3]);
});

test('a retention that would reach the limit of snapshots is refused', async () => {
  const everyMinute = { IntervalSeconds: 60, KeepSeconds: 86_400 };
  for (const settings of [{ KeepCount: 1000 }, everyMinute, { KeepCount: 1, LockSeconds: 1000 * 3600 }])
    await expect(put(settings)).rejects.toThrow('at most 999');
  for (const settings of [{ KeepCount: 999 }, { ...everyMinute, KeepCount: 100 }])
    expect(await outcomeOf(put(settings))).toBe('ok');
});

test('a run that took its snapshot but could not record that is not overdue', async () => {
  const [node] = service.nodes;
  await put({ KeepCount: 10 });
  jest
    .spyOn(node.snapshots.schedules, 'change')
    .mockRejectedValueOnce(new PredastoreError('metadata-unavailable', 'no leader'));
  await service.tick(0, [node]);
  await service.tick(HOUR_MS / 2, [node]);
  expect(await listed()).not.toHaveProperty('ErrorCode');
  expect(await listed()).toMatchObject({ LastSnapshot: (await snapshots())[0].Number });
});

test('a node with a wrong clock goes by the trusted time, and the listing says if no node runs the schedule', async () => {
  await put({ KeepSeconds: 86_400 });
  await run(2);
  jest.replaceProperty(service.nodes[1], 'skewMs', 365 * DAY_MS);
  await service.tick(2 * HOUR_MS, [service.nodes[1]]);
  expect([await hours(), service.failures]).toEqual([[0, 1, 2, 4], []]);
  await service.tick(2 * HOUR_MS, []);
  expect(await listed()).toMatchObject({ ErrorCode: 'Overdue' });
});

test('while the deletion gate is closed, snapshots are taken but not pruned', async () => {
  await put({ KeepCount: 1 });
  const release = holdGate(service.gate);
  await run(2).finally(release);
  expect(await hours()).toEqual([0, 1, 2]);
  await service.tick(HOUR_MS);
  expect(await hours()).toEqual([3]);
});

test('a jump of all clocks costs two snapshots, and the schedule continues after it is corrected', async () => {
  await put({ KeepSeconds: 86_400 });
  await run(4);
  await service.tick(1000 * HOUR_MS);
  await service.tick(1000);
  await service.tick(-999 * HOUR_MS - 1000);
  expect(await hours()).toEqual([2, 3, 4, 1004, 5]);
  for (const hour of [24, 1, 1]) await service.tick(hour * HOUR_MS);
  expect(await hours()).toEqual([29, 30, 31]);
});

test('a lock that a schedule has dated in the future lasts as long as the schedule says', async () => {
  await put({ KeepCount: 1, LockSeconds: 7200 });
  for (const hour of [1000, -1000, 1]) await service.tick(hour * HOUR_MS);
  expect(await hours()).toEqual([1000, 0, 1]);
  await service.tick(HOUR_MS);
  expect(await hours()).toEqual([1, 2]);
});

test('a reached limit is reported, and an unavailable stream is retried in the same interval', async () => {
  const [node] = service.nodes;
  await put({ KeepCount: 10 });
  jest
    .spyOn(node.snapshots.catalog, 'create')
    .mockResolvedValueOnce({ kind: 'refused', reason: 'The bucket has too many snapshots.' })
    .mockRejectedValueOnce(new PredastoreError('metadata-unavailable', 'no leader'));
  await service.tick(0, [node]);
  expect(await listed()).toMatchObject({ ErrorCode: 'TooManySnapshots' });
  await service.tick(HOUR_MS, [node]);
  await service.tick(0, [node]);
  expect([await hours(), service.failures]).toEqual([[1], ['TooManySnapshots', 'ServiceUnavailable']]);
  expect(await listed()).not.toHaveProperty('ErrorCode');
});

test('a run has the permissions that its creator has at that time', async () => {
  const creator = tenant.key(allowing('s3:*'));
  await put({ KeepCount: 1 }, creator);
  await run(0);
  service.policies.set(creator.principalArn, allowing('s3:SnapshotCreate'));
  await service.tick(HOUR_MS);
  expect(await listed()).toMatchObject({ ErrorMessage: expect.stringContaining('s3:SnapshotDelete') });
  service.policies.delete(creator.principalArn);
  await service.tick(HOUR_MS);
  expect([await hours(), service.failures]).toEqual([
    [0, 1],
    ['AccessDenied', 'AccessDenied'],
  ]);
});

test("a schedule outlives the rotation of its creator's key", async () => {
  const [creator, successor] = [tenant.key(allowing('s3:*')), tenant.key(allowing('s3:*'))];
  await put({ KeepCount: 1 }, creator);
  service.policies.delete(creator.principalArn);
  service.successors.set(creator.principalArn, successor.principalArn);
  await run(1);
  expect([await hours(), service.failures]).toEqual([[1], []]);
});

test('a key for named buckets cannot schedule all buckets, even if it has all that exist', async () => {
  const limited = tenant.key(policyWithScope('', { buckets: [tenant.a, tenant.b] }));
  expect(await outcomeOf(put({ AllBuckets: true, KeepCount: 1 }, limited))).toBe('AccessDenied');
});

test("an operator's schedule covers every account, and tenants do not see it", async () => {
  await put({ AllBuckets: true, KeepCount: 1 }, service.operator());
  await run(1);
  expect(await snapshots()).toMatchObject([{ Owner: 'operator', BucketCount: 2 }]);
  expect(await listed()).toBeUndefined();
});

test('a schedule needs a retention, and an account has at most 50', async () => {
  expect(await outcomeOf(put({}))).toBe('InvalidRequest');
  for (let count = 0; count < 50; count += 1) await put({ Name: `s${count}`, KeepCount: 1 });
  expect(await outcomeOf(put({ KeepCount: 1 }))).toBe('TooManySnapshots');
  expect(await outcomeOf(put({ Name: 's0', KeepCount: 2 }))).toBe('ok');
  await put({ KeepCount: 1 }, service.operator());
  const first = await service.operator()('ListSnapshotSchedules');
  const { ContinuationToken } = first;
  const second = await service.operator()('ListSnapshotSchedules', { ContinuationToken });
  expect([first.Schedules.length, second.Schedules.map(({ Owner }) => Owner)]).toEqual([50, ['operator']]);
});

test('the golden record still decodes, and backups include schedules', () => {
  const bytes = readFileSync('test/golden/snapshot-schedules/schedule-v1.json');
  expect(SCHEDULES.decode(bytes)).toEqual(JSON.parse(bytes.toString()));
  expect(isOperatorNote(SCHEDULES.subject('operator/a.b'))).toBe(true);
});
