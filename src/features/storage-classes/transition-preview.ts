// Counts the data that the lifecycle rules of all buckets would move into a class now, if it were applied. It
// runs the scan of a lifecycle pass against a store that only counts.
//
// A blob that several of these versions share counts once, unless very many shared blobs come between them.

import { LRUCache } from 'lru-cache';
import type { WriteId } from '../../base/core/ids.ts';
import { objectSubject, versionName, versionSubject } from '../../metadata/subjects.ts';
import { calendarOf } from '../../objects/expiry.ts';
import { BucketWalk, type WalkParts } from '../../objects/maintenance/lifecycle-bucket.ts';
import { Census } from '../../objects/survey/census.ts';
import { hasTransitionTo, transitionTargets } from '../../objects/transitions.ts';
import type { FeatureContext } from '../feature.ts';

const SHARED_BLOBS_MAX = 100_000;

interface Parts extends Pick<FeatureContext, 'config' | 'metadata' | 'objects' | 'scheduler' | 'time'> {
  readonly stopping: AbortSignal;
}

export async function countTransitions(parts: Parts, name: string): Promise<Census> {
  const { config, metadata, stopping } = parts;
  const census = new Census();
  if (!config.maintenance.lifecycle.enabled) return census;
  const shared = new LRUCache<WriteId, true>({ max: SHARED_BLOBS_MAX });
  const walkParts = walkPartsOf(parts, name, ({ bucket, key, version, storageClass }) => {
    if (storageClass !== name) return Promise.resolve(true);
    const subject = version.isLatest
      ? objectSubject(bucket.id, key)
      : versionSubject(bucket.id, versionName(version.record), key);
    const { blobs = [] } = metadata.blobs.recordAt(subject) ?? {};
    for (const blob of blobs) {
      if (!shared.has(blob.write)) census.addUse({ blob, storageClass, objects: 1 / blobs.length });
      if (metadata.blobs.holderCount(blob.write) > 1) shared.set(blob.write, true);
    }
    return Promise.resolve(true);
  });
  for (const { record } of await metadata.buckets.list()) {
    if (record.settings?.lifecycle?.Rules.some((rule) => hasTransitionTo(rule, [name])) !== true) continue;
    await new BucketWalk(walkParts, record).run(undefined, () => Promise.resolve(true));
    stopping.throwIfAborted();
  }
  return census;
}

function walkPartsOf(
  { config, metadata, objects, scheduler, time, stopping }: Parts,
  name: string,
  transition: WalkParts['objects']['transition'],
): WalkParts {
  return {
    objects: {
      // A version that waits for replication gets its transition later, so it counts too.
      replicationClaim: () => Promise.resolve(() => false),
      listVersions: (request) => objects.listVersions(request),
      remove: () => Promise.resolve({ kind: 'removed' }),
      transition,
    },
    current: (bucket) => metadata.viewedBucket(bucket),
    targets: () => [...transitionTargets(config.storageClasses), name],
    calendar: calendarOf(config.maintenance.lifecycle),
    scheduler,
    admit: () => time,
    stopping,
    requestId: () => '',
    examined: () => undefined,
    ended: () => undefined,
  };
}
