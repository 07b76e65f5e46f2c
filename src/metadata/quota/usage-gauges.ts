// The usage of buckets and quotas, as gauges. Every node reports the same values: dashboards take the
// largest.

import type { Quota } from '../../contracts/bucket-settings.ts';
import type { UsageTable } from '../../contracts/usage.ts';
import { bucketCharge, minus, partCharge } from '../records/charge.ts';
import type { SharedUsage } from './shared-usage.ts';
import type { GaugeMetric, Labels, Metrics } from '../../base/platform/metrics.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

const INTERVAL_MS = 30_000;
/** A series costs Prometheus memory. A gauge with more keeps those with the highest values. */
const SERIES_MAX = 1_000;
const UNITS = ['bytes', 'objects'] as const;

type Used = Required<Quota>;
type Sample = readonly [value: number, labels: Labels];

export function startUsageGauges(
  usage: UsageTable,
  shared: SharedUsage,
  { clock, logger, metrics }: Pick<Runtime, 'clock' | 'logger' | 'metrics'>,
): Pick<Task, 'stop'> {
  const gauges = gaugesOf(metrics);
  const step = async ({ interrupted }: Task): Promise<void> => {
    // This also keeps short the counts that writes wait for, and drops the sums that are no longer needed.
    for (const id of new Set([...shared.bucketIds, ...sizeLimitedIn(usage)]))
      await shared.count(id, interrupted);
    update(gauges, usage, shared);
  };
  // A damaged view fails a step, and is replaced while the node runs.
  const onFailure = warnOfFailure(logger, 'the usage cannot be published');
  return new Task({ name: 'publishing the usage', clock, intervalMs: INTERVAL_MS, step, onFailure }).start(
    logger,
  );
}

type Gauges = Readonly<
  Record<keyof Used | 'snapshotObjects' | 'snapshotBytes' | 'bucketQuota' | 'accountQuota', GaugeMetric>
>;

function gaugesOf(metrics: Metrics): Gauges {
  return {
    objects: metrics.gauge('predastore_bucket_objects', 'Objects and versions in a bucket', ['bucket']),
    bytes: metrics.gauge(
      'predastore_bucket_bytes',
      'Bytes of the objects, versions and open uploads of a bucket, and those that its snapshots retain',
      ['bucket'],
    ),
    snapshotObjects: metrics.gauge(
      'predastore_bucket_snapshot_objects',
      'Overwritten and deleted objects that the snapshots of a bucket retain',
      ['bucket'],
    ),
    snapshotBytes: metrics.gauge(
      'predastore_bucket_snapshot_bytes',
      'Bytes of the overwritten and deleted objects that the snapshots of a bucket retain',
      ['bucket'],
    ),
    bucketQuota: metrics.gauge('predastore_bucket_quota_used_fraction', "Used fraction of a bucket's quota", [
      'bucket',
      'unit',
    ]),
    accountQuota: metrics.gauge(
      'predastore_account_quota_used_fraction',
      "Used fraction of an account's quota",
      ['account', 'unit'],
    ),
  };
}

/** The ids of the buckets that count towards a size quota. */
function sizeLimitedIn(usage: UsageTable): string[] {
  const quotas = usage.quotas();
  const deleted = usage.deletedBuckets().map(({ id, account }) => ({ id, account, settings: undefined }));
  return [...usage.buckets(), ...deleted]
    .filter(({ account, settings }) => (settings?.quota?.bytes ?? quotas.get(account)?.bytes) !== undefined)
    .map(({ id }) => id);
}

function update(gauges: Gauges, usage: UsageTable, shared: SharedUsage): void {
  const deleted = usage
    .deletedBuckets()
    .map(({ id, alias, account }) => ({ id, name: alias, account, settings: undefined }));
  const buckets = [...usage.buckets(), ...deleted].map(({ id, name, account, settings }) => {
    const counts = usage.of(id);
    const used = minus(bucketCharge(counts), partCharge(shared.ofBucket(id)));
    return { labels: { bucket: name }, account, counts, used, quota: settings?.quota };
  });
  const accounts = new Map<string, Used>();
  for (const { account, used } of buckets) {
    const { objects = 0, bytes = 0 } = accounts.get(account) ?? {};
    accounts.set(account, { objects: objects + used.objects, bytes: bytes + used.bytes });
  }
  for (const unit of UNITS) {
    const samples = buckets.map(({ counts, labels }): Sample => [bucketCharge(counts)[unit], labels]);
    replace(gauges[unit], samples);
  }
  const retaining = buckets.filter(({ counts }) => counts.snapshotObjects > 0);
  for (const name of ['snapshotObjects', 'snapshotBytes'] as const)
    replace(
      gauges[name],
      retaining.map(({ counts, labels }): Sample => [counts[name], labels]),
    );
  const ofBuckets = buckets.flatMap(({ used, quota, labels }) => fractionsOf(used, quota, labels));
  replace(gauges.bucketQuota, ofBuckets);
  const ofAccounts = [...usage.quotas()].flatMap(([account, quota]) =>
    fractionsOf(accounts.get(account), quota, { account }),
  );
  replace(gauges.accountQuota, ofAccounts);
}

/** A quota of zero is used up. */
function fractionsOf(used: Used | undefined, quota: Quota | undefined, labels: Labels): Sample[] {
  return UNITS.flatMap((unit): Sample[] => {
    const limit = quota?.[unit];
    if (limit === undefined) return [];
    return [[limit === 0 ? 1 : (used?.[unit] ?? 0) / limit, { unit, ...labels }]];
  });
}

function replace(gauge: GaugeMetric, samples: Sample[]): void {
  gauge.clear();
  samples.sort(([a], [b]) => b - a);
  for (const [value, labels] of samples.slice(0, SERIES_MAX)) gauge.set(value, labels);
}
