import { expect, test } from '@jest/globals';
import { hourLine, ratesBetween, trafficIn } from '../../../../src/tools/cli/commands/traffic.ts';
import { startUsageGauges } from '../../../../src/metadata/quota/usage-gauges.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { until } from '../../../support/until.ts';

const samples = (ok, failed, seconds) => `# TYPE predastore_s3_requests_total counter
predastore_s3_requests_total{operation="GetObject",status="200"} ${ok}
predastore_s3_requests_total{operation="PutObject",status="503"} ${failed}
predastore_s3_received_bytes_total 1000
predastore_s3_sent_bytes_total 4000
predastore_s3_request_seconds_sum{operation="GetObject"} ${seconds}
predastore_s3_request_seconds_count{operation="GetObject"} ${ok}
`;

test('rates are the difference between two samples', () => {
  const rates = ratesBetween(trafficIn(samples(10, 2, 1)), trafficIn(samples(28, 4, 1.5)), 2_000);
  expect(rates).toEqual({
    requestsPerSecond: 10,
    errorsPerSecond: 1,
    receivedPerSecond: 0,
    sentPerSecond: 0,
    meanMs: 25,
  });
});

test('requests over NATS are added, and admin requests are left out', () => {
  const http = samples(10, 2, 1);
  const admin = 'predastore_s3_requests_total{operation="AdminStatus",status="503"} 7\n';
  expect(trafficIn(http + admin + http.replaceAll('_s3_', '_s3_nats_'))).toEqual({
    requests: 24,
    errors: 4,
    receivedBytes: 2000,
    sentBytes: 8000,
    busySeconds: 2,
  });
});

test('a node that restarted between samples counts from its start', () => {
  const rates = ratesBetween(trafficIn(samples(1_000, 0, 50)), trafficIn(samples(4, 0, 0.1)), 1_000);
  expect(rates).toMatchObject({ requestsPerSecond: 4, sentPerSecond: 4_000, meanMs: 25 });
});

test('there is no latency without requests', () => {
  const quiet = trafficIn(samples(5, 0, 1));
  expect(ratesBetween(quiet, quiet, 1_000)).toMatchObject({ requestsPerSecond: 0, meanMs: undefined });
});

test('the last hour is a bar for each minute, and nothing where no sample exists', () => {
  const samples = [
    ...Array(4).fill({ requests: 0, errors: 0 }),
    ...Array(4).fill({ requests: 15, errors: 0 }),
    ...Array(4).fill({ requests: 30, errors: 1 }),
  ];
  expect(hourLine({ seconds: 15, until: '', samples })).toBe(
    `last hour ${' '.repeat(57)}▁▅█ at most 2.0/s, 4 of 180 requests failed`,
  );
});

test('usage gauges follow buckets and quotas, and only the full page has them', async () => {
  const metrics = createMetrics();
  const bucket = (name, quota) => ({ id: name, name, account: '111122223333', settings: { quota } });
  let buckets = [bucket('photos', { bytes: 800, objects: 0 }), bucket('deleted', { bytes: 1 })];
  const usage = {
    buckets: () => buckets,
    deletedBuckets: () => [{ id: 'gone', alias: 'gone-snap-1-s3alias', account: '444455556666' }],
    of: () => ({
      objects: 2,
      versions: 1,
      bytes: 70,
      versionBytes: 20,
      uploads: 1,
      partBytes: 10,
      snapshotObjects: 1,
      snapshotBytes: 100,
    }),
    quotas: () => new Map([['111122223333', { objects: 12 }]]),
  };
  const clock = { sleep: (_ms, signal) => systemClock.sleep(1, signal) };
  const shared = { bucketIds: [], count: async () => {}, ofBucket: () => 40 };
  const gauges = startUsageGauges(usage, shared, { clock, metrics });
  const fullPage = () => metrics.render({ withTenants: true });
  try {
    await until(async () => (await fullPage()).includes('photos'));
    expect((await fullPage()).split('\n')).toEqual(
      expect.arrayContaining([
        'predastore_bucket_bytes{bucket="photos"} 200',
        'predastore_bucket_snapshot_bytes{bucket="gone-snap-1-s3alias"} 100',
        'predastore_bucket_objects{bucket="deleted"} 3',
        'predastore_bucket_quota_used_fraction{unit="bytes",bucket="photos"} 0.2',
        'predastore_bucket_quota_used_fraction{unit="objects",bucket="photos"} 1',
        'predastore_account_quota_used_fraction{unit="objects",account="111122223333"} 0.5',
      ]),
    );
    expect(await metrics.render()).not.toMatch(/photos|111122223333/);
    buckets = buckets.slice(0, 1);
    await until(async () => !(await fullPage()).includes('"deleted"'));
  } finally {
    await gauges.stop();
  }
});
