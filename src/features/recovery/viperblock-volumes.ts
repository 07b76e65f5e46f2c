// Finds the buckets that hold Viperblock volumes, for the report of a provisional recovery.
//
// A recovery may bring back an earlier state of a volume (contracts/viperblock.ts). The store cannot tell
// which volumes were opened in the lost history, so the report names the buckets.

import type { BucketRecord } from '../../contracts/records.ts';
import { VOLUME_PREFIX, volumeStateKey } from '../../contracts/viperblock.ts';
import { NameList } from '../../objects/recovery/name-list.ts';
import type { FeatureContext } from '../feature.ts';
import { findingOf, type Finding } from './finding.ts';

type Parts = Pick<FeatureContext, 'metadata' | 'objects'>;

/** Deleted volumes can leave a prefix without a state object. */
const VOLUMES_EXAMINED_MAX = 100;

export async function findViperblockVolumes(parts: Parts): Promise<readonly Finding[]> {
  const buckets = new NameList();
  for (const { record: bucket } of await parts.metadata.buckets.list())
    if (await hasVolume(parts, bucket)) buckets.add(bucket.name);
  return findingOf('viperblock', buckets);
}

async function hasVolume({ objects }: Parts, bucket: BucketRecord): Promise<boolean> {
  const list = async (prefix: string, limit: number) => {
    const outcome = await objects.list({ bucket, prefix, delimiter: '/', after: '', limit });
    return outcome.kind === 'page' ? outcome.page.entries : [];
  };
  for (const entry of await list(VOLUME_PREFIX, VOLUMES_EXAMINED_MAX))
    if (entry.kind === 'prefix' && (await list(volumeStateKey(entry.prefix), 1)).length > 0) return true;
  return false;
}
