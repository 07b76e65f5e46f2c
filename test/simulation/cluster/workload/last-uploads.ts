// Checks the promise of docs/reference/recovered-data.md that uploads return from their shards when the metadata is
// lost.

import type { Bucket } from './bucket.ts';
import type { KeyGroup } from './key-group.ts';
import { Retries } from './retries.ts';
import type { Place, World } from './world.ts';

export interface LastUpload extends Place {
  readonly size: number;
}

/**
 * The keys whose last change is certain to be an acknowledged PutObject. Only unversioned buckets count that
 * the restored metadata has, which is that of the time `since`.
 */
export function lastUploadsOf({ buckets }: World, since: number): LastUpload[] {
  const existed = ({ groups }: Bucket): boolean =>
    [...groups.values()].some(({ changes }) => changes.some(({ endedAt }) => endedAt < since));
  return buckets
    .filter((bucket) => bucket.kind === 'plain' && !bucket.isForgotten && existed(bucket))
    .flatMap((bucket) => [...bucket.groups.values()].flatMap((group) => lastUploadsIn(bucket, group)));
}

function lastUploadsIn(bucket: Bucket, group: KeyGroup): LastUpload[] {
  const { changes } = group;
  if (changes.some(({ action }) => action.kind === 'rename')) return [];
  return group.keys.flatMap((key) => {
    const own = changes.filter(({ action }) => 'key' in action && action.key === key);
    const last = own.find((change) =>
      own.every((other) => other === change || other.endedAt < change.beganAt),
    );
    if (last?.action.kind !== 'write' || last.endedAt === Infinity) return [];
    const { how, size, isRefused } = last.action;
    return how === 'upload' && !isRefused ? [{ bucket, group, key, size }] : [];
  });
}

export async function checkLastUploads(world: World, uploads: readonly LastUpload[], timeoutMs: number) {
  const retries = new Retries(world, timeoutMs);
  for (const { bucket, group, key, size } of uploads) {
    const look = async () => {
      const answer = await world.askIn(bucket, 'HeadObject', { Key: key }, { group, expects: ['NoSuchKey'] });
      return answer.reply?.ContentLength ?? (answer.refusal === 'NoSuchKey' && 'no');
    };
    const found = await retries.until(`reading ${bucket.name}/${key}`, look, group);
    if (found !== size && !group.isExcused)
      world.report(
        { by: 'the recovery' },
        `${bucket.name}/${key} has ${found} bytes, not the ${size} of its last upload`,
      );
  }
}
