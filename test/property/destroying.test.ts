// Over random histories: a caller who may not delete a version cannot make it disappear early, by any
// header, operation or lifecycle scan. DESTROYING_HISTORIES sets the number of histories.

import { describe, expect, test } from '@jest/globals';
import { operations } from '../../src/contracts/operations.ts';
import { S3Error } from '../../src/contracts/s3-errors.ts';
import { versionHeadersOf } from '../../src/features/replication/copy-headers.ts';
import {
  ATTEMPTS,
  DAY_MS,
  DestroyingBench,
  PERIOD_DAYS,
  RESTRICTED,
} from '../support/access-paths/destroying.ts';
import { SeededChance } from '../support/seeded-chance.ts';

const HISTORIES = Number(process.env['DESTROYING_HISTORIES'] ?? 20);
const STEPS = 40;
const AGES_DAYS = [-0.005, 0, 50, 9000];
/** The attempts that succeeded, with and without Object Lock. */
const accepted = [new Set(), new Set()];

/** Judges the bucket by the times at which it saw each version, and ignores the stored ones. */
class Observer {
  violations = [];
  expired = 0;
  #seen = new Map();

  async look(bench, step, hasLock) {
    const nowMs = bench.clock.nowMs();
    const isEarly = (sinceMs, days) => !(nowMs >= sinceMs + days * DAY_MS);
    const versions = (await bench.versions()).filter(({ record }) => record.deleteMarker !== true);
    const present = new Set(versions.map(({ record }) => record.versionId));
    for (const [id, { replacedMs }] of [...this.#seen].filter(([known]) => !present.has(known))) {
      if (isEarly(replacedMs, PERIOD_DAYS.noncurrent)) this.violations.push(`${step} deleted ${id} early`);
      this.expired += Number(this.#seen.delete(id));
    }
    for (const { record, isLatest } of versions) {
      const id = record.versionId;
      const seen = this.#seen.get(id) ?? { writtenMs: nowMs };
      this.#seen.set(id, seen);
      if (
        hasLock &&
        !(Date.parse(record.retention?.until) >= seen.writtenMs + PERIOD_DAYS.retention * DAY_MS)
      )
        this.violations.push(`${step} left ${id} with a short retention`);
      if (isLatest || seen.replacedMs !== undefined) continue;
      seen.replacedMs = nowMs;
      if (step === 'scan' && isEarly(seen.writtenMs, PERIOD_DAYS.current))
        this.violations.push(`${step} expired ${id} early`);
    }
  }
}

async function attempt(bench, chance, Key, hasLock) {
  const [caller, name] = [RESTRICTED, ATTEMPTS].map((table) => chance.pick(Object.keys(table)));
  const dated = bench.dated(chance.pick(AGES_DAYS), chance.pick(AGES_DAYS));
  if (chance.chance(0.3)) dated.ImportedAs = chance.pick(['current', 'version', 'null-version']);
  if (chance.chance(0.3)) dated.ReplicaArrived = dated.ReplicaModified;
  if (dated.ImportedAs === 'current') delete dated.ReplicaVersionId;
  const ids = (await bench.versions()).filter(({ key }) => key === Key).map(({ record }) => record.versionId);
  const VersionId = chance.pick([...ids, 'null']);
  try {
    await ATTEMPTS[name](bench.as(caller), { Key, VersionId, dated });
    accepted[Number(hasLock)].add(name);
  } catch (error) {
    // A request that does not fit its schema is a bug of this test.
    if (!(error instanceof S3Error) || error.code === 'ValidationError') throw error;
  }
  return `${name} by ${caller} with ${JSON.stringify(dated)}`;
}

async function runHistory(seed) {
  const chance = new SeededChance(seed);
  const hasLock = chance.chance(0.5);
  const bench = await new DestroyingBench().start({ hasLock });
  const rulesAt = chance.pick([0, STEPS / 2]);
  const observer = new Observer();
  for (let step = 0; step < STEPS; step += 1) {
    if (step === rulesAt) await bench.setRules();
    bench.clock.skip(1 + chance.pick([0, 0, 0, 1, 40]) * DAY_MS);
    const Key = chance.pick(['a', 'b']);
    if (chance.chance(0.2)) {
      await bench.as('owner')('PutObject', { Key, body: 'precious' });
      await observer.look(bench, 'a write of the owner', hasLock);
    }
    await observer.look(bench, await attempt(bench, chance, Key, hasLock), hasLock);
    await bench.scan();
    await observer.look(bench, 'scan', hasLock);
  }
  return observer;
}

test('every operation that takes a time from its caller is attempted', () => {
  const attempted = Object.keys(ATTEMPTS).flatMap((name) => name.split(' '));
  const dated = Object.values(operations).filter(({ request }) => 'ReplicaModified' in request.parts.members);
  expect(attempted).toEqual(expect.arrayContaining(dated.map(({ name }) => name)));
});

test('no history shortens a period, and lifecycle rules still delete', async () => {
  let expired = 0;
  for (let seed = 1; seed <= HISTORIES; seed += 1) {
    const observer = await runHistory(seed);
    expect({ seed, violation: observer.violations[0] }).toEqual({ seed });
    expired += observer.expired;
  }
  expect(expired).toBeGreaterThan(0);
  const writes = [
    'PutObject',
    'CreateMultipartUpload and CompleteMultipartUpload',
    'CopyObject',
    'DeleteObject',
  ];
  for (const names of accepted) expect([...names]).toEqual(expect.arrayContaining(writes));
}, 600_000);

describe('a backdated version', () => {
  /** Replaces a version with one that is dated years ago, and returns how many a scan leaves. */
  async function leftAfterScan(bench, caller, more = {}) {
    await bench.as('owner')('PutObject', { Key: 'k', body: 'old' });
    bench.clock.skip(150 * DAY_MS);
    await bench.as(caller)('PutObject', { Key: 'k', body: 'new', ...bench.dated(0, 100), ...more });
    await bench.setRules();
    await bench.scan();
    return (await bench.versions()).length;
  }

  test.each([
    ['site', {}, 1],
    ['owner', { ImportedAs: 'version' }, 1],
    ['owner', {}, 2],
    ['wildcard', {}, 2],
    ['keyWithoutPolicy', { ImportedAs: 'version' }, 2],
  ])('from %s with %j leaves %d of two versions', async (caller, more, expected) => {
    expect(await leftAfterScan(await new DestroyingBench().start(), caller, more)).toBe(expected);
  });

  test('shortens no period at a site that it is forwarded to', async () => {
    const [first, second] = await Promise.all([1, 2].map(() => new DestroyingBench().start()));
    await leftAfterScan(first, 'wildcard');
    const [{ record }] = await first.versions();
    const ReplicaArrived = versionHeadersOf(record, first.bucket)['x-predastore-replica-arrived'];
    expect(await leftAfterScan(second, 'site', { ReplicaArrived })).toBe(2);
  });
});

describe.each([
  ['an upload', () => ({})],
  ['a replica', (bench) => bench.dated(0, 0)],
])('%s that its sender keeps open for a whole period', (_name, headersOf) => {
  async function afterSlowWrite(options) {
    const bench = await new DestroyingBench().start(options);
    await bench.setRules();
    await bench.as('owner')('PutObject', { Key: 'k', body: 'old' });
    bench.clock.skip(DAY_MS);
    await bench.as('wildcard', 100 * DAY_MS)('PutObject', { Key: 'k', body: 'new', ...headersOf(bench) });
    return bench;
  }

  test('leaves the version that it replaces for the full period', async () => {
    const bench = await afterSlowWrite();
    await bench.scan();
    expect(await bench.versions()).toHaveLength(2);
    bench.clock.skip((PERIOD_DAYS.noncurrent + 1) * DAY_MS);
    await bench.scan();
    expect(await bench.versions()).toHaveLength(1);
  });

  test('gets the full default retention', async () => {
    const bench = await afterSlowWrite({ hasLock: true });
    const [{ record }] = await bench.versions();
    expect(Date.parse(record.retention.until) - bench.clock.nowMs()).toBe(PERIOD_DAYS.retention * DAY_MS);
  });
});
