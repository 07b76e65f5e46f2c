// Lifecycle rules keep the versions that another site needs, and say so.

import { beforeEach, expect, test } from '@jest/globals';
import { DAY_MS } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { AWS_CALENDAR } from '../../../src/objects/expiry.ts';
import { Lifecycle } from '../../../src/objects/maintenance/lifecycle.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { openGate } from '../../support/open-gate.ts';
import { unlimitedScheduler } from '../../support/scheduler.ts';
import { TestClock } from '../../support/test-clock.ts';

const ENABLED = { Status: 'Enabled' };
const EXPIRY = { Expiration: { Days: 1 }, NoncurrentVersionExpiration: { NoncurrentDays: 1 } };
let bench;
let clock;
let isNeeded;

beforeEach(async () => {
  clock = new TestClock({ startMs: 1_000_000, hasRealTimers: true });
  bench = new ObjectBench(clock);
  const settings = {
    lifecycle: { Rules: [{ ID: 'all', ...ENABLED, Filter: {}, ...EXPIRY }] },
    replication: { Role: '', Rules: [{ ...ENABLED, Destination: { Bucket: 'arn:aws:s3:::far' } }] },
  };
  bench.bucket = { ...bench.bucket, versioning: 'Enabled', settings };
  bench.metadata.heldBuckets.set(bench.bucket.name, { record: bench.bucket, revision: 1 });
  for (const key of ['free', 'needed', 'needed']) await bench.put(key, 'text');
  isNeeded = true;
  bench.context.replicationClaims.source = async () => (key) => isNeeded && key === 'needed';
  clock.skip(3 * DAY_MS);
});

function lifecycleOn(objects) {
  let lease;
  const put = async (record) => {
    lease = { record, revision: (lease?.revision ?? 0) + 1 };
    return { kind: 'committed', revision: lease.revision };
  };
  const metadata = {
    buckets: { list: async () => [...bench.metadata.heldBuckets.values()] },
    members: {},
    viewedBucket: (name) => bench.metadata.viewedBucket(name),
    lifecycle: { get: async () => lease, put },
  };
  const runtime = { clock, random: systemRandom, logger: silentLogger, metrics: noMetrics };
  const parts = { self: 1, metadata, objects, scheduler: unlimitedScheduler(clock), gate: openGate(clock) };
  const stopping = new AbortController().signal;
  return new Lifecycle(
    { ...runtime, ...parts },
    { calendar: AWS_CALENDAR, deletionsPerSecondMax: Infinity, stopping },
  );
}

async function listed() {
  const query = { bucketId: bench.bucket.id, prefix: '', keyMarker: '', versionMarker: '', limit: 100 };
  const { entries } = await bench.metadata.versions.list(query);
  return entries.map(({ version: { key, record } }) => (record.deleteMarker ? `${key} marker` : key));
}

test('a pass reports what it keeps, and expires that within an hour of its release', async () => {
  const lifecycle = lifecycleOn(bench.objects);
  await lifecycle.pass();
  expect(await listed()).toEqual(['free marker', 'free', 'needed', 'needed']);
  expect(lifecycle.report).toMatchObject({ unreplicated: 2, passedOver: 2 });
  isNeeded = false;
  clock.skip(DAY_MS / 24);
  await lifecycle.pass();
  expect(await listed()).toEqual(['free marker', 'free', 'needed marker', 'needed']);
  expect(lifecycle.report).toMatchObject({ unreplicated: 0 });
});

test('the commit keeps a version whose claim has begun after the scan listed it', async () => {
  await lifecycleOn({ ...bench.objects, replicationClaim: async () => () => false }).pass();
  expect(await listed()).toEqual(['free marker', 'free', 'needed', 'needed']);
});
