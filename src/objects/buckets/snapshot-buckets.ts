// Finds the bucket of a snapshot by its derived name, with the access settings that its source has now.
//
// A deleted source has only its last policy. A new bucket of the same name has another id and does not count.

import type { BucketRecord } from '../../contracts/records.ts';
import {
  absentBucket,
  type SnapshotBucketRecord,
  type SnapshotBuckets,
  type SourceRecord,
} from '../../contracts/snapshot-buckets.ts';
import {
  snapshotBucketName,
  snapshotNumberIn,
  type SnapshotBucket,
  type SnapshotRecord,
} from '../../contracts/snapshots.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';

type Metadata = Pick<MetadataStore, 'snapshots' | 'viewedBucket'>;

interface Entry {
  readonly covered: SnapshotBucket;
  /** Reused while the source is unchanged, because policies are compiled once for each record. */
  built?: { readonly source: BucketRecord | undefined; readonly bucket: SnapshotBucketRecord };
}

export function createSnapshotBuckets(metadata: Metadata, region: string): SnapshotBuckets {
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
    const source = liveSource(metadata, entry.covered);
    if (entry.built === undefined || entry.built.source !== source) {
      const record =
        source === undefined
          ? { ...deletedSource(metadata, entry.covered), region, created: snapshot.created }
          : frozen(source);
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

/** Reads the local view. */
export function sourceIn(metadata: Metadata, covered: SnapshotBucket): SourceRecord {
  return liveSource(metadata, covered) ?? deletedSource(metadata, covered);
}

function liveSource(metadata: Metadata, { id, name }: SnapshotBucket): BucketRecord | undefined {
  const named = metadata.viewedBucket(name)?.record;
  return named?.id === id ? named : undefined;
}

function deletedSource({ snapshots }: Metadata, covered: SnapshotBucket): SourceRecord {
  const last = snapshots.viewedLastPolicy(covered.id);
  if (last === undefined) return { ...absentBucket(covered), deleted: 'policy-unknown' };
  const { v: _version, ...settings } = last;
  return { ...absentBucket(covered), settings, deleted: 'policy-kept' };
}
