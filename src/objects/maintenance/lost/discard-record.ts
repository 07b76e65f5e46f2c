// Removes one record whose bytes are lost. Retention, legal holds and snapshot locks do not apply, because
// the bytes that they protect are gone (objects/removal.ts).
//
// Invariants:
//   1. Every commit expects the revision that was found to be lost, so a later write is never removed.
//   2. No older version becomes current: a delete marker takes the place of a lost current version.
//   3. Only messages that earlier releases know are written, and nothing is sent to other sites.

import { isDeepStrictEqual } from 'node:util';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { composeEarlierVersionId, composeVersionId } from '../../../base/core/ids.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import type { BlobHolder } from '../../../metadata/ledger/blob-holders.ts';
import type { CommitOutcome, ViewCondition } from '../../../metadata/records/commits.ts';
import { REVISED } from '../../../metadata/records/event-note.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { versionName } from '../../../metadata/subjects.ts';
import type { Random } from '../../../base/platform/random.ts';
import { skippedEverywhere } from '../../removal.ts';
import { isLive } from '../../read/find-record.ts';

const CONFLICT = { kind: 'conflict' } as const;
const REQUEST_ID_BYTES = 8;
const NO_RANDOM_BYTES = new Uint8Array(0);

export interface DiscardParts {
  readonly metadata: MetadataPlane;
  readonly random: Random;
  /** False once the evidence of the loss is too old. */
  readonly condition: ViewCondition;
}

type ObjectHolder = Exclude<BlobHolder, { readonly kind: 'part' }>;

/** After a `conflict` the record is still there, or was changed by another writer. */
export async function discardRecord(
  parts: DiscardParts,
  holder: BlobHolder,
  bucket: BucketRecord | undefined,
): Promise<CommitOutcome> {
  const { metadata, condition } = parts;
  if (holder.kind === 'part' || holder.kind === 'retained') return metadata.blobs.release(holder, condition);
  const { record, revision } = holder;
  if (holder.kind === 'version')
    return metadata.versions.remove(
      { ...holder, version: versionName(record) },
      { revision },
      undefined,
      condition,
    );
  const outcome = await discardCurrent(parts, holder, bucket);
  if (outcome.kind === 'conflict') return outcome;
  // The view has retained the record for the snapshots that showed it.
  await metadata.blobs.catchUp();
  const retained = metadata.blobs.lastRetained(holder);
  if (retained !== undefined && isDeepStrictEqual(retained.record, record))
    await metadata.blobs.release(retained, condition);
  return outcome;
}

async function discardCurrent(
  parts: DiscardParts,
  holder: ObjectHolder,
  bucket: BucketRecord | undefined,
): Promise<CommitOutcome> {
  const { metadata, condition } = parts;
  const version = versionName(holder.record);
  const note = { kind: 'removed', version } as const;
  const expected = { revision: holder.revision };
  const older = await metadata.versions.newest(holder.bucketId, holder.key);
  if (older === undefined) {
    const isVersioned = bucket?.versioning !== undefined;
    return metadata.objects.change(holder, { expected, condition, ...(isVersioned && { note }) });
  }
  const promote = (head: ObjectRecord, revision: number, current: number): Promise<CommitOutcome> => {
    const dropped = { version: versionName(head), revision };
    return metadata.objects.change(holder, {
      head,
      expected: { revision: current },
      dropped,
      note,
      condition,
    });
  };
  if (!isLive(older.record)) return promote(older.record, older.revision, holder.revision);
  // Two commits, so that watchers learn of the marker before it becomes current.
  const marker = markerAfter(parts, { older: older.record, lost: holder.record, bucket });
  const change = { head: holder.record, archived: marker, isArchivedNew: true, note: REVISED } as const;
  const rewritten = await metadata.objects.change(holder, { ...change, expected, condition });
  if (rewritten.kind === 'conflict') return rewritten;
  const archived = await metadata.versions.get({ ...holder, version: versionName(marker) });
  return archived === undefined ? CONFLICT : promote(archived.record, archived.revision, rewritten.revision);
}

/**
 * The marker sorts directly after the older version, and so before the lost one. If another site sends the
 * lost version back, that version is current again. The marker has the date of the lost version, from which
 * lifecycle rules count the age of the older one.
 */
function markerAfter(
  { random }: DiscardParts,
  key: {
    readonly older: ObjectRecord;
    readonly lost: ObjectRecord;
    readonly bucket: BucketRecord | undefined;
  },
): ObjectRecord {
  const { older, lost, bucket } = key;
  // An object from before versioning must still get the id under which other sites have it, which is the id
  // that it has below the lost version (commit/null-version-id.ts).
  const olderId =
    older.versionId ?? composeEarlierVersionId(isoTimeMs(older.modified), NO_RANDOM_BYTES, lost.versionId);
  return {
    v: 1,
    // Without random bytes, the id is below that of a version with the same stamp, and shows the cause.
    versionId: composeVersionId(0, NO_RANDOM_BYTES, olderId),
    deleteMarker: true,
    size: 0,
    etag: '',
    modified: lost.modified,
    ...(lost.arrived !== undefined && { arrived: lost.arrived }),
    headers: {},
    meta: {},
    blobs: [],
    ...skippedEverywhere(bucket),
    request: random.bytes(REQUEST_ID_BYTES).toString('hex').toUpperCase(),
  };
}
