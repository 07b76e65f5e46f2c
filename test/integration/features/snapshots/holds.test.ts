// A restore or a fork on one node holds its snapshot against a schedule that runs on another.

import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { ViewComparison } from '../../../../src/metadata/quorum/view-comparison.ts';
import { decodeSnapshot } from '../../../../src/metadata/records/snapshot-codec.ts';
import { limitExceededBy } from '../../../../src/metadata/snapshots/snapshot-limits.ts';
import { outcomeOf } from '../../../support/service-bench.ts';
import { allowing, SnapshotService, START_MS } from '../../../support/snapshot-service.ts';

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
});
afterEach(async () => {
  jest.restoreAllMocks();
  const { schedules } = service.nodes[0].snapshots;
  for (const { account, name } of schedules.viewedAll())
    await schedules.change(account, name, () => undefined);
});

const snapshots = async (ask = tenant.ask) =>
  (await ask('ListSnapshots', { BucketName: tenant.a })).Snapshots;
/** When the snapshots were taken, in hours from the start. */
const hours = async () =>
  (await snapshots()).map(({ Created }) => (Date.parse(Created) - START_MS) / HOUR_MS);
const tick = (byHours) => service.tick(byHours * HOUR_MS, [service.nodes[1]]);
const newest = async () => String((await snapshots()).at(-1).Number);
const restore = (Snapshot, more = {}, ask = tenant.ask) =>
  ask('RestoreSnapshot', { Bucket: tenant.a, Snapshot, ...more });

/** Returns the number of the schedule's first snapshot. */
async function schedule(settings = { KeepCount: 1 }, ask = tenant.ask) {
  await ask('PutSnapshotSchedule', {
    Name: 'hourly',
    IntervalSeconds: 3600,
    Buckets: [tenant.a],
    ...settings,
  });
  await tick(0);
  return newest();
}

const ENTRANCES = {
  'a restore': restore,
  'a dry run': (number) => restore(number, { DryRun: true }),
  "an operator's restore": (number) => restore(number, {}, service.operator()),
  'a fork': (Snapshot) =>
    tenant.ask('ForkBucket', { Bucket: `fork-${tenant.account}`, SourceBucket: tenant.a, Snapshot }),
};

test.each(Object.entries(ENTRANCES))(
  '%s holds its snapshot for four days after its last call',
  async (_, use) => {
    const number = await schedule();
    expect((await use(number)).Hold).toBe('held');
    await tick(1);
    await use(number);
    await tick(96);
    expect(await hours()).toEqual([0, 97]);
    const [held] = await snapshots();
    expect([held.HeldUntil, held.Name]).toEqual(['2030-01-05T01:01:00.000Z', undefined]);
    await tick(1);
    expect([await hours(), service.failures]).toEqual([[98], []]);
  },
);

test('a snapshot that no schedule took needs no hold', async () => {
  const { Number: number } = await tenant.ask('CreateSnapshot', { Buckets: [tenant.a] });
  expect((await restore(String(number))).Hold).toBe('not-needed');
});

test('a restore holds its undo snapshot too, also against retention by age', async () => {
  const number = await schedule({ KeepSeconds: 5400 });
  await tick(1);
  await restore(number, { UndoSnapshot: await newest() });
  for (let hour = 2; hour <= 5; hour += 1) await tick(1);
  expect(await hours()).toEqual([0, 1, 4, 5]);
});

test('a hold wins against a deletion that is decided but not committed', async () => {
  const number = await schedule();
  let outcome;
  // A deletion confirms the view between its decision and its commit.
  jest.spyOn(ViewComparison.prototype, 'confirmOwnView').mockImplementationOnce(async () => {
    outcome = await outcomeOf(restore(number));
  });
  await tick(1);
  expect([outcome, await hours()]).toEqual(['ok', [0, 1]]);
});

test('a fork that loses against the deletion creates no bucket', async () => {
  const number = await schedule();
  const { catalog } = service.nodes[0].snapshots;
  const change = catalog.change.bind(catalog);
  jest.spyOn(catalog, 'change').mockImplementationOnce((...call) => tick(1).then(() => change(...call)));
  expect(await outcomeOf(ENTRANCES['a fork'](number))).toBe('NoSuchSnapshot');
  expect(await outcomeOf(tenant.ask('HeadBucket', { Bucket: `fork-${tenant.account}` }))).toBe(
    'NoSuchBucket',
  );
});

test('a refused restore holds nothing, and the owner can delete a held snapshot', async () => {
  const Snapshot = await schedule();
  expect(await outcomeOf(restore(Snapshot, {}, tenant.key(allowing('s3:List*'))))).toBe('AccessDenied');
  expect((await snapshots())[0]).not.toHaveProperty('HeldUntil');
  await restore(Snapshot);
  expect(await outcomeOf(tenant.ask('DeleteSnapshot', { Snapshot }))).toBe('ok');
});

test("a tenant delays an operator's schedule by at most seven days, and other tenants see no hold", async () => {
  const other = await service.tenant();
  const number = await schedule({ KeepCount: 1, Buckets: [tenant.a, other.a] }, service.operator());
  for (let calls = 0; calls < 8; calls += 1) {
    await restore(number);
    await tick(23);
  }
  expect((await restore(number)).Hold).toBe('ends-early');
  expect((await snapshots(service.operator()))[0].HeldUntil).toBe('2030-01-08T23:00:00.000Z');
  expect((await other.ask('ListSnapshots')).Snapshots[0]).not.toHaveProperty('HeldUntil');
  await tick(7);
  expect(await hours()).toEqual([191]);
});

test('a schedule spares the ten snapshots that were used last', async () => {
  const first = await schedule();
  for (let hour = 0; hour < 12; hour += 1) {
    for (const number of [first, await newest()]) await restore(number);
    await tick(1);
  }
  expect(await hours()).toEqual([0, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
});

test('a hold that a wrong clock has dated in the future ends after seven days', async () => {
  const number = await schedule();
  service.nowMs += 10_000 * HOUR_MS;
  await restore(number);
  await tick(-9999);
  expect(await hours()).toEqual([0, 1]);
  await tick(7 * 24);
  expect(await hours()).toEqual([169]);
});

const golden = decodeSnapshot(readFileSync('test/golden/snapshot-schedules/held-snapshot-v1.json'));

test('a stored hold keeps its format', () => {
  const hold = { untilMs: Date.parse('2027-01-05T21:30:00Z'), limitMs: Date.parse('2027-01-11T22:00:00Z') };
  expect(golden.hold).toEqual(hold);
});

test('up to ten spared snapshots do not count towards the limit of a bucket', () => {
  const plain = { ...golden, hold: undefined };
  const refusalWith = (spared) => {
    const all = [...Array(spared).fill(golden), ...Array(999).fill(plain)].map((one) => ({ ...one }));
    return limitExceededBy(plain, { all: () => all, of: () => all, deleted: () => [] });
  };
  expect([refusalWith(10), refusalWith(11)]).toEqual([undefined, expect.stringContaining('the limit')]);
});
