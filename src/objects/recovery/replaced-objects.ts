// Keeps the objects of a backup that later writes are about to replace, when the operator goes back to that
// backup. Those writes may be the mistake, and accepting the recovery deletes what no record names.
//
// A current object stays in a snapshot of its bucket. Snapshots hold no noncurrent versions, so a noncurrent
// `null` version gets an id instead.
//
// Invariant: that snapshot differs from the rebuilt bucket only in the originals that it keeps, so restoring
// it deletes nothing. It is therefore taken last. The backup alone lacks the keys whose old shards are gone.

import { hash } from 'node:crypto';
import { composeVersionId, NULL_VERSION } from '../../base/core/ids.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { decoded, decodeObject, encodeObject } from '../../metadata/records/record-codec.ts';
import { objectSubject, versionName, versionSubject } from '../../metadata/subjects.ts';
import type { View } from '../../metadata/view/view.ts';
import type { EmbeddedRecord } from '../write/embedded-record.ts';
import type { BackupLoader, CopyParts } from './backup-loader.ts';
import type { FoundEmbeddedRecord } from './embedded-record-table.ts';
import type { FoundBlobs } from './found-blobs.ts';
import { NameList, type NamedKeys } from './name-list.ts';
import type { StreamReplay } from './stream-replay.ts';

interface Parts extends Omit<CopyParts, 'asked'> {
  readonly loader: BackupLoader;
  readonly nowMs: number;
  readonly replay: StreamReplay | undefined;
  readonly groups: Iterable<readonly FoundEmbeddedRecord[]>;
  /** The writes of a group that the backup does not know, and that the rebuild will consider. */
  readonly laterWrites: (group: readonly FoundEmbeddedRecord[]) => readonly FoundEmbeddedRecord[];
}

export interface KeptOriginals {
  /** The bucket names under which the new snapshots are read. */
  readonly snapshots: NamedKeys;
  /** `bucket/key?versionId=…` of the versions that were `null`. */
  readonly versions: NamedKeys;
}

/**
 * Call it when the view has the backup and nothing else. Call its result, which takes the snapshots, after
 * the last change of an object.
 */
export async function keepReplacedObjects(
  parts: Parts,
): Promise<() => Promise<{ readonly originals: KeptOriginals }>> {
  const { view, filler, copy, loader } = parts;
  const [snapshots, versions] = [new NameList(), new NameList()];
  const buckets = new Map(view.decoded.buckets.list().map(({ record }) => [record.id, record]));
  const numbers = new Map<BucketRecord, number>();
  for (const group of parts.groups) {
    const sealed = group[0]?.sealed;
    if (sealed === undefined || sealed.upload !== undefined) continue;
    const { bucket, key } = sealed;
    const { current, noncurrent } = replacedAt(parts, sealed, group);
    const owner = buckets.get(bucket);
    if (current !== undefined && owner !== undefined) {
      const number = numbers.get(owner) ?? (await loader.snapshots.reserve(parts.nowMs));
      numbers.set(owner, number);
      await loader.snapshots.retain({ bucketId: bucket, number, key }, current);
    }
    if (noncurrent === undefined) continue;
    const renamed = withOwnId(noncurrent);
    // Both have the same row in the view if the version had an internal id, so the removal comes first.
    await filler.remove(versionSubject(bucket, NULL_VERSION, key));
    await filler.put(versionSubject(bucket, versionName(renamed), key), encodeObject(renamed));
    versions.add(loader.nameOf(bucket, key, versionName(renamed)));
  }
  await filler.flush();
  const created = new Date(copy.summary.takenMs).toISOString();
  return async () => {
    for (const [bucket, number] of numbers)
      snapshots.add(await loader.snapshots.take(bucket, number, created));
    return { originals: { snapshots, versions } };
  };
}

/** The readable records of the backup that the writes of one key, or a truncated stream, may replace. */
function replacedAt(
  { view, blobs, replay, laterWrites }: Parts,
  { bucket, key }: EmbeddedRecord,
  group: readonly FoundEmbeddedRecord[],
): Partial<Record<'current' | 'noncurrent', ObjectRecord | undefined>> {
  const replacesNull = laterWrites(group).some((found) => isReadableNullWrite(blobs, found));
  const isReplayed = replay?.hasKey(bucket, key) === true;
  if (!replacesNull && !isReplayed) return {};
  const current = readableAt(view, blobs, objectSubject(bucket, key));
  return {
    current: current && (isReplayed || versionName(current) === NULL_VERSION) ? current : undefined,
    noncurrent: replacesNull ? readableAt(view, blobs, versionSubject(bucket, NULL_VERSION, key)) : undefined,
  };
}

function isReadableNullWrite(blobs: FoundBlobs, { sealed }: FoundEmbeddedRecord): boolean {
  if (sealed.upload !== undefined) return false;
  return versionName(sealed.record) === NULL_VERSION && blobs.isReadable(sealed.record);
}

function readableAt(view: View, blobs: FoundBlobs, subject: string): ObjectRecord | undefined {
  const record = decoded(view.recordAt(subject), decodeObject)?.record;
  return record !== undefined && record.deleteMarker !== true && blobs.isReadable(record)
    ? record
    : undefined;
}

/** An object from before versioning has no internal id. It stays the oldest version of its key. */
function withOwnId({ nullVersion: _null, ...record }: ObjectRecord): ObjectRecord {
  const unique = hash('sha256', `${record.etag} ${record.modified}`, 'buffer');
  return { ...record, versionId: record.versionId ?? composeVersionId(0, unique, undefined) };
}
