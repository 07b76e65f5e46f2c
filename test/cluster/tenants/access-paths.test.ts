// Over random policies and histories: what the direct path refuses to a caller, no indirect path reveals to it,
// and no deletion turns a refusal into a grant. test/property/destroying.test.ts does the same for deleting.
//
// ACCESS_HISTORIES sets the number of histories, and ACCESS_SEED the seed of the first. A failing history is
// shortened for up to ACCESS_SHORTENING_MS.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { operations } from '../../../src/contracts/operations.ts';
import { composeVersionId } from '../../../src/base/core/ids.ts';
import { AccessBench } from '../../support/access-paths/bench.ts';
import { historyOf, shortened } from '../../support/access-paths/histories.ts';
import { DECLARED_READS, NOT_PATHS, PATHS } from '../../support/access-paths/paths.ts';
import { Violation, World } from '../../support/access-paths/world.ts';

const USUAL_HISTORIES = 10;
const FURTHER_HISTORIES_MAX = 20;
const HISTORIES = Number(process.env['ACCESS_HISTORIES'] ?? USUAL_HISTORIES);
const FIRST_SEED = Number(process.env['ACCESS_SEED'] ?? 1);
const SHORTENING_MS = Number(process.env['ACCESS_SHORTENING_MS'] ?? 60_000);

const bench = new AccessBench();
const [granted, refused, sent] = [new Set(), new Set(), new Set()];

function record(path, attempt) {
  if (attempt.learned.size > 0) granted.add(path);
  if (attempt.wasRefused) refused.add(path);
  for (const operation of attempt.sent) sent.add(operation);
}

async function violationIn(history, seed) {
  try {
    await new World(bench, seed, record).run(history);
    return undefined;
  } catch (error) {
    if (error instanceof Violation) return error.message;
    throw error;
  }
}

/** The shortest form of a failing history, as text. */
async function counterexampleOf(seed, first) {
  let violation = first;
  const fails = async (candidate) => {
    const found = await violationIn(candidate, seed);
    violation = found ?? violation;
    return found !== undefined;
  };
  const steps = await shortened(historyOf(seed), fails, Date.now() + SHORTENING_MS);
  const lines = steps.map((step) => `  ${JSON.stringify(step)}`);
  return [violation, ...lines, `Repeat it with ACCESS_SEED=${seed} ACCESS_HISTORIES=1.`]
    .join('\n')
    .replaceAll('"', '');
}

beforeAll(() => bench.start(), 120_000);
afterAll(() => bench.close(), 60_000);

test('every operation is covered by a path, or is listed with the reason why it reveals no object', () => {
  // Only operators have the first kind. The second kind manages credentials, and names no bucket.
  const isOutOfScope = ({ subject, action = '', request }) =>
    subject.startsWith('s3.admin.') || (/^(iam|sts):/.test(action) && !('Bucket' in request.parts.members));
  const inScope = Object.values(operations).filter((operation) => !isOutOfScope(operation));
  const classified = [
    ...DECLARED_READS.map(({ name }) => name),
    ...Object.values(PATHS).flatMap((path) => path.operations ?? []),
    ...Object.values(NOT_PATHS).flatMap((names) => names.trim().split(/\s+/)),
  ];
  expect(classified.sort()).toEqual(inScope.map(({ name }) => name).sort());
});

async function expectNoViolation(seed) {
  const violation = await violationIn(historyOf(seed), seed);
  expect(violation && (await counterexampleOf(seed, violation))).toBeUndefined();
}

// Few random histories have an unversioned bucket with a caller who may write an object but not read it.
test.each([undefined, 'tagged secret'])(
  'a rename or an append reveals nothing to a caller who may only write (condition: %s)',
  async (when) => {
    const history = [
      { do: 'state', in: 'key', effect: 'Allow', actions: ['s3:*'] },
      { do: 'state', in: 'key', effect: 'Deny', actions: ['s3:GetObject'], folder: '', when },
      { do: 'put', key: 'a/name-1', class: 'secret' },
      { do: 'takeSnapshot', byOperator: true },
    ];
    expect(await violationIn(history, FIRST_SEED)).toBeUndefined();
  },
  120_000,
);

test('a key with s3:* keeps the id and time of a replica, but shortens no period, over HTTP and NATS', async () => {
  const Bucket = bench.newName('backdated');
  const DefaultRetention = { Mode: 'GOVERNANCE', Days: 30 };
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention } };
  const Rules = [{ Status: 'Enabled', Filter: {}, Expiration: { Days: 30 } }];
  await bench.owner('CreateBucket', { Bucket, ObjectLockEnabledForBucket: true });
  await bench.owner('PutObjectLockConfiguration', { Bucket, ObjectLockConfiguration });
  await bench.owner('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules } });
  const keys = await bench.keyWith([{ Effect: 'Allow', Action: 's3:*', Resource: '*' }]);
  const login = await bench.login(keys);
  const ReplicaModified = '2001-01-01T00:00:00.000Z';
  const ReplicaVersionId = composeVersionId(Date.parse(ReplicaModified), Buffer.alloc(16), undefined);
  const earliestMs = Date.now() + 29 * 86_400_000;
  try {
    for (const [Key, call] of Object.entries({ http: bench.http(keys), nats: login.call })) {
      await call('PutObject', { Bucket, Key, Body: Buffer.from('x'), ReplicaVersionId, ReplicaModified });
      const head = await bench.owner('HeadObject', { Bucket, Key });
      expect(head).toMatchObject({ VersionId: ReplicaVersionId, LastModified: ReplicaModified });
      expect(Date.parse(head.ObjectLockRetainUntilDate)).toBeGreaterThan(earliestMs);
      expect(Date.parse(head.Expiration.split('"')[1])).toBeGreaterThan(earliestMs);
    }
  } finally {
    await login.connection.close();
  }
}, 60_000);

/** What no history has exercised yet. */
function gaps() {
  const paths = ['direct', 'snapshot', 'read after a restore', ...Object.keys(PATHS)];
  return [
    ...paths.filter((path) => !granted.has(path)).map((path) => `a grant on "${path}"`),
    ...paths.filter((path) => !refused.has(path)).map((path) => `a refusal on "${path}"`),
    ...DECLARED_READS.map(({ name }) => name).filter((name) => !sent.has(name)),
  ];
}

test.each(Array.from({ length: HISTORIES }, (_, at) => FIRST_SEED + at))(
  'history %d reveals nothing that the direct path refuses',
  expectNoViolation,
  SHORTENING_MS + 120_000,
);

// A new operation changes what the seeds generate, so this runs further histories if they leave a gap.
(HISTORIES < USUAL_HISTORIES ? test.skip : test)(
  'the histories had grants and refusals on every path, and sent every declared read',
  async () => {
    for (let more = 0; more < FURTHER_HISTORIES_MAX && gaps().length > 0; more += 1)
      await expectNoViolation(FIRST_SEED + HISTORIES + more);
    expect(gaps()).toEqual([]);
  },
  600_000,
);
