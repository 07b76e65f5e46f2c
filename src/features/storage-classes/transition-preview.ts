// Counts the data that the lifecycle rules of all buckets would move into a class now, if it were applied. It
// runs the scan of a lifecycle pass against a store that only counts.
//
// Invariant: a blob counts only for the version that decides its class. Shared data therefore counts once,
// and not if it belongs to the class already, which is what the census of the stored data counts.

import type { Runtime } from '../../base/platform/runtime.ts';
import { runInSlices } from '../../base/platform/steps.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import { ClassCensus } from '../../cluster/reencoding/class-census.ts';
import { SharingRule } from '../../cluster/reencoding/sharing-rule.ts';
import { objectSubject, versionName, versionSubject } from '../../metadata/subjects.ts';
import { calendarOf } from '../../objects/expiry.ts';
import { BucketWalk, type WalkParts } from '../../objects/maintenance/lifecycle-bucket.ts';
import { hasTransitionTo, transitionTargets } from '../../objects/transitions.ts';
import type { FeatureContext } from '../feature.ts';

interface Parts extends Pick<FeatureContext, 'config' | 'metadata' | 'objects'>, Pick<Runtime, 'clock'> {
  readonly stopping: AbortSignal;
}

export async function countTransitions(parts: Parts, name: string): Promise<ClassCensus> {
  const { config, metadata, stopping } = parts;
  const census = new ClassCensus();
  if (!config.maintenance.lifecycle.enabled) return census;
  const sharing = new SharingRule(metadata.blobs);
  const walkParts = walkPartsOf(parts, name, async ({ bucket, key, version, storageClass }) => {
    if (storageClass !== name) return true;
    const subject = version.isLatest
      ? objectSubject(bucket.id, key)
      : versionSubject(bucket.id, versionName(version.record), key);
    const { blobs = [] } = metadata.blobs.recordAt(subject) ?? {};
    for (const blob of blobs) {
      const decider = await runInSlices(sharing.decide(blob.write));
      if (decider?.subject === subject) census.add(name, blob, 1, blobs.length);
    }
    return true;
  });
  for (const { record } of await metadata.buckets.list()) {
    if (record.settings?.lifecycle?.Rules.some((rule) => hasTransitionTo(rule, [name])) !== true) continue;
    await new BucketWalk(walkParts, record).run(undefined, () => Promise.resolve(true));
    stopping.throwIfAborted();
  }
  return census;
}

function walkPartsOf(
  { config, metadata, objects, clock, stopping }: Parts,
  name: string,
  transition: WalkParts['objects']['transition'],
): WalkParts {
  const absent = (): Promise<{ kind: 'no-such-bucket' }> => Promise.resolve({ kind: 'no-such-bucket' });
  return {
    objects: {
      listVersions: (request) => objects.listVersions(request),
      remove: () => Promise.resolve({ kind: 'removed' }),
      transition,
    },
    multipart: { listUploads: absent, abort: () => Promise.reject(new Error('no upload is listed')) },
    current: (bucket) => metadata.viewedBucket(bucket),
    targets: () => [...transitionTargets(config.storageClasses), name],
    calendar: calendarOf(config.maintenance.lifecycle),
    pace: new Throttle(clock, Infinity),
    clock,
    stopping,
    requestId: () => '',
    examined: () => undefined,
    ended: () => undefined,
  };
}
