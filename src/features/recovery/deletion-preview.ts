// Lists what the lifecycle rules, snapshot schedules and pending KMS deletions would delete if the deletion
// gate were open. It runs the scan of a lifecycle pass against a store that only takes notes.

import type { BucketRecord } from '../../contracts/records.ts';
import type { SnapshotBucket } from '../../contracts/snapshots.ts';
import { sourceIn } from '../../objects/buckets/snapshot-buckets.ts';
import { calendarOf, rulesOf } from '../../objects/expiry.ts';
import { BucketWalk, type WalkParts } from '../../objects/maintenance/lifecycle-bucket.ts';
import { removalVerdict } from '../../objects/removal.ts';
import { versionName } from '../../objects/object-store.ts';
import { NameList } from '../../objects/recovery/name-list.ts';
import type { FeatureContext } from '../feature.ts';
import { expiredSnapshots } from '../snapshots/schedule-rules.ts';
import { SCHEDULES } from '../snapshots/schedule-table.ts';
import { findingOf, type Finding } from './finding.ts';

/** One bucket with many expired objects must not hide the others. */
const EXAMPLES_PER_BUCKET = 3;

interface Parts extends Pick<FeatureContext, 'config' | 'metadata' | 'objects' | 'scheduler' | 'time'> {
  readonly stopping: AbortSignal;
}

export async function previewDeletions(parts: Parts): Promise<readonly Finding[]> {
  const [rules, buckets, keys] = [new NameList(), new NameList(), new NameList()];
  for (const { record: bucket } of await parts.metadata.buckets.list()) {
    const enabled = rulesOf(bucket).filter(({ Status }) => Status === 'Enabled');
    if (enabled.length === 0) continue;
    rules.add(`${bucket.name}: ${enabled.map(({ ID }) => ID).join(', ')}`);
    const { count, names } = await expiredIn(parts, bucket);
    const examples = names.slice(0, EXAMPLES_PER_BUCKET).join(', ');
    const more = count > EXAMPLES_PER_BUCKET ? ` and ${count - EXAMPLES_PER_BUCKET} more` : '';
    if (count > 0) buckets.add(`${bucket.name}: ${examples}${more}`);
  }
  for (const { id, alias, state, deletes = '' } of parts.metadata.kmsKeys.list())
    if (state === 'deleting') keys.add(`${id}${alias === '' ? '' : ` (${alias})`}, at ${deletes}`);
  return [
    ...findingOf('expiry', buckets),
    ...findingOf('rules', rules),
    ...findingOf('snapshots', prunedSnapshots(parts)),
    ...findingOf('keys', keys),
  ];
}

async function expiredIn(parts: Parts, bucket: BucketRecord): Promise<NameList> {
  const { config, metadata, scheduler, time, stopping } = parts;
  const expired = new NameList();
  const walkParts: WalkParts = {
    objects: notingStore(parts, expired),
    current: (name) => metadata.viewedBucket(name),
    targets: () => [],
    calendar: calendarOf(config.maintenance.lifecycle),
    scheduler,
    admit: () => time,
    stopping,
    requestId: () => '',
    examined: () => undefined,
    ended: () => undefined,
  };
  await new BucketWalk(walkParts, bucket).run(undefined, () => Promise.resolve(true));
  stopping.throwIfAborted();
  return expired;
}

/**
 * It leaves out locked versions, and delete markers, which have no data. The scan itself leaves out those
 * that wait for replication.
 */
function notingStore({ objects, time }: Parts, expired: NameList): WalkParts['objects'] {
  // The scan finishes the removals of a page before it lists the next one.
  const removable = new Set<string>();
  return {
    listVersions: async (request) => {
      const outcome = await objects.listVersions(request);
      removable.clear();
      for (const entry of outcome.kind === 'no-such-bucket' ? [] : outcome.page.entries) {
        if (entry.kind !== 'version') continue;
        const { key, record } = entry.version;
        if (
          record.deleteMarker !== true &&
          removalVerdict(record, { cause: 'expiry', isClaimed: false }, time) === 'free'
        )
          removable.add(`${versionName(record)} ${key}`);
      }
      return outcome;
    },
    replicationClaim: (bucket) => objects.replicationClaim(bucket),
    remove: ({ key, versionId }) => {
      if (versionId === undefined) expired.add(JSON.stringify(key));
      else if (removable.has(`${versionId} ${key}`))
        expired.add(`${JSON.stringify(key)} (version ${versionId})`);
      return Promise.resolve({ kind: 'removed' });
    },
    transition: () => Promise.resolve(false),
  };
}

/** One run of a schedule deletes only a few snapshots, so this follows the runs until none is left. */
function prunedSnapshots({ metadata, time }: Parts): NameList {
  const pruned = new NameList();
  const exists = (bucket: SnapshotBucket): boolean => sourceIn(metadata, bucket).deleted === undefined;
  const all = metadata.snapshots.viewedAll();
  for (const schedule of metadata.records(SCHEDULES).list()) {
    let left = all.filter((one) => one.schedule === schedule.name && one.account === schedule.account);
    for (;;) {
      const expired = expiredSnapshots(schedule, left, time, exists);
      if (expired.length === 0) break;
      for (const { number, created, account } of expired)
        pruned.add(`${number} of ${created}, by schedule ${schedule.name} of account ${account}`);
      left = left.filter((snapshot) => !expired.includes(snapshot));
    }
  }
  return pruned;
}
