// Finds the bucket of a snapshot by its derived name, with the access settings that its source has now.
//
// If the source was deleted, the snapshot has no settings at all, so only the owning account can read it. A
// new bucket of the same name has another id and does not count.

import type { BucketRecord } from '../contracts/records.ts';
import type { SnapshotBucketRecord, SnapshotBuckets } from '../contracts/snapshot-buckets.ts';
import { snapshotBucketName, snapshotNumberIn, type SnapshotRecord } from '../contracts/snapshots.ts';
import type { MetadataStore } from '../metadata/metadata-store.ts';

interface Entry {
  readonly covered: SnapshotRecord['buckets'][number];
  /** Reused while the source is unchanged, because policies are compiled once for each record. */
  built?: { readonly source: BucketRecord | undefined; readonly bucket: SnapshotBucketRecord };
}

export function createSnapshotBuckets(
  metadata: Pick<MetadataStore, 'snapshots' | 'viewedBucket'>,
  region: string,
): SnapshotBuckets {
  const entriesByName = new WeakMap<SnapshotRecord, ReadonlyMap<string, Entry>>();
  const entryOf = (snapshot: SnapshotRecord, name: string): Entry | undefined => {
    const entries =
      entriesByName.get(snapshot) ??
      new Map(snapshot.buckets.map((covered) => [snapshotBucketName(covered, snapshot.number), { covered }]));
    entriesByName.set(snapshot, entries);
    return entries.get(name);
  };
  const viewed = (name: string): SnapshotBucketRecord | undefined => {
    const number = snapshotNumberIn(name);
    const snapshot = number === undefined ? undefined : metadata.snapshots.viewed(number);
    const entry = snapshot && entryOf(snapshot, name);
    if (snapshot === undefined || entry === undefined) return undefined;
    const named = metadata.viewedBucket(entry.covered.name)?.record;
    const source = named?.id === entry.covered.id ? named : undefined;
    if (entry.built === undefined || entry.built.source !== source) {
      const record = source === undefined ? deletedSource(entry, snapshot, region) : frozen(source);
      entry.built = { source, bucket: { ...record, snapshot: snapshot.number } };
    }
    return entry.built.bucket;
  };
  return {
    viewed,
    resolve: async (name) => {
      const [known, number] = [viewed(name), snapshotNumberIn(name)];
      if (known !== undefined || number === undefined) return known;
      return (await metadata.snapshots.get(number)) && viewed(name);
    },
  };
}

/** The objects of a snapshot neither expire nor replicate, so replies must not announce that. */
function frozen(source: BucketRecord): BucketRecord {
  if (source.settings === undefined) return source;
  const { lifecycle: _lifecycle, replication: _replication, ...settings } = source.settings;
  return { ...source, settings };
}

function deletedSource({ covered }: Entry, { created }: SnapshotRecord, region: string): BucketRecord {
  const { id, name, account } = covered;
  return { v: 1, id, name, account, region, created, state: 'active', public: false, declared: false };
}
