// Decides which open multipart uploads a recovery may take for lost objects, and builds those objects.
//
// A completion writes no shard, so the evidence is indirect. An upload is not taken for an object if
//   - it is idle: the stream has it open at its end, or the source of the recovery has all its parts, and the
//     last one had arrived more than IDLE_MS before;
//   - it is a replica. Its origin sends it again, with its own version id; or
//   - its parts do not show that they are all there.
//
// Invariants:
//   1. Only evidence makes an upload idle. A part that comes from the shards ends that state.
//   2. A later recovery does not judge again what an earlier one has left for the operator to decide.

import { createHash } from 'node:crypto';
import { composeVersionId } from '../../base/core/ids.ts';
import { MULTIPART_PARTS_MAX, PART_BYTES_MIN } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { VERSION_5, VERSION_6, type VersionRecord } from '../../contracts/cluster-version.ts';
import type { AccessKeyRecord, ObjectRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import { parsed } from '../../contracts/stored-fields.ts';
import { encodeRecord } from '../../metadata/records/record-codec.ts';
import { RECOVERY_SUBJECT, recoveryFields } from '../../metadata/recovery/provisional-recovery.ts';
import { uploadSubject } from '../../metadata/subjects.ts';
import { scanParts, scanUploads } from '../../metadata/view/upload-listing.ts';
import type { View } from '../../metadata/view/view.ts';
import { assembledObject } from '../multipart/assembled-object.ts';
import { checksumOfParts } from '../multipart/part-checksums.ts';
import { NameList, type NamedKeys } from './name-list.ts';
import type { ViewFiller } from './view-filler.ts';
import { CLOCK_SLACK_MS, UPLOAD_BYTES_PER_MS } from './write-order.ts';

/** A client completes its upload within this time of the last part. */
const IDLE_MS = 60_000;
const PAGE_ROWS = 500;

/**
 * The lowest cluster version at which something with this date may have been written. It shows which facts
 * an upload or a part would have recorded.
 */
function versionAt(date: string, record: VersionRecord | undefined): number {
  const { version = 0, earlier } = record ?? {};
  return earlier !== undefined && isoTimeMs(date) < earlier.untilMs + CLOCK_SLACK_MS
    ? earlier.version
    : version;
}

/** An upload from before cluster version 6 does not record that it is a replica, but names its access key. */
export function isReplica(
  { replicaModified, initiator = '' }: UploadRecord,
  accessKey: (id: string) => AccessKeyRecord | undefined,
  isReplicationScope: (policy: string) => boolean,
): boolean {
  if (replicaModified !== undefined) return true;
  const policy = accessKey(initiator.slice(initiator.lastIndexOf('/') + 1))?.policy;
  return policy !== undefined && isReplicationScope(policy);
}

/** Whether the upload would say so if it were a replica. */
export function recordsReplicas({ initiated }: UploadRecord, version: VersionRecord | undefined): boolean {
  return versionAt(initiated, version) >= VERSION_6;
}

/**
 * Why the parts, in the order of their numbers, may be only a piece of the object. Undefined if the last one
 * is too small for another to follow. Any larger size proves nothing, because parts may differ in size.
 */
export function doubtAboutParts(parts: readonly PartRecord[]): string | undefined {
  const gap = parts.findIndex(({ number }, at) => number !== at + 1);
  if (gap >= 0) return `part ${gap + 1} is missing`;
  const last = parts.at(-1)?.size ?? 0;
  return last < PART_BYTES_MIN ? undefined : `parts after part ${parts.length} may be missing`;
}

export function lastPartTime(parts: readonly PartRecord[]): string {
  return parts.reduce((last, { modified }) => (modified > last ? modified : last), '');
}

/** A repeated completion finds the version with this id, and adds no second one. */
export function guessedVersionId({ id }: UploadRecord, modified: string): string {
  return composeVersionId(isoTimeMs(modified), createHash('sha256').update(id).digest(), undefined);
}

/** Builds the object as CompleteMultipartUpload did, but with the time and version of its last part. */
export async function guessedObject(
  upload: UploadRecord,
  parts: readonly PartRecord[],
  isVersioned: boolean,
): Promise<ObjectRecord> {
  const plan = upload.checksum;
  const checksum = plan && (await checksumOfParts(plan, parts));
  const modified = lastPartTime(parts);
  const object = assembledObject({ upload, parts, plan, checksum, modified, request: upload.request });
  return isVersioned ? { ...object, versionId: guessedVersionId(upload, modified) } : object;
}

/** The name of an idle upload in a report. It changes with a new part. */
export function idleName(bucket: string, { key, id }: UploadRecord, parts: readonly PartRecord[]): string {
  return `${bucket}/${key}?uploadId=${id}&lastPart=${lastPartTime(parts)}`;
}

export interface IdleEvidence {
  /** The time of the view or backup from which the recovery starts. Zero: there is none. */
  readonly sourceMs: number;
  /** The time of the last restore that the source may have been through. -Infinity: there was none. */
  readonly restoredMs: number;
  /** Whether a stream has every change of the upload, so that it was still open at the loss. */
  readonly isDecided: (uploadId: string) => boolean;
}

export class IdleUploads {
  readonly #view: View;
  readonly #evidence: () => IdleEvidence;
  /** The ids of the uploads that have a part from the shards. */
  readonly #continued = new Set<string>();

  constructor(view: View, evidence: () => IdleEvidence) {
    this.#view = view;
    this.#evidence = evidence;
  }

  noteLaterParts(uploadId: string, parts: readonly PartRecord[]): void {
    if (parts.length > 0) this.#continued.add(uploadId);
  }

  isIdle(upload: UploadRecord, parts: readonly PartRecord[]): boolean {
    // Before cluster version 5, the view does not show whether an earlier recovery has reopened the upload.
    if (this.#versionAt(upload.initiated) < VERSION_5) return false;
    const { sourceMs, isDecided } = this.#evidence();
    const wasOpenBefore = isoTimeMs(upload.initiated) < this.#reopenedMs() + CLOCK_SLACK_MS;
    if (wasOpenBefore && upload.idleAfter !== lastPartTime(parts)) return false;
    if (isDecided(upload.id)) return true;
    if (this.#continued.has(upload.id)) return false;
    return wasOpenBefore || parts.every((part) => this.#arrivalMs(part) + IDLE_MS < sourceMs);
  }

  /**
   * Records the result for every open upload, and returns the idle ones. Call it when the view has all
   * records.
   */
  async record(filler: ViewFiller): Promise<NamedKeys> {
    const idle = new NameList();
    for (const { record: bucket } of this.#view.decoded.buckets.list())
      for (const upload of this.#uploadsIn(bucket.id)) {
        const address = { bucketId: bucket.id, key: upload.key, uploadId: upload.id };
        const parts = scanParts(this.#view.tables, address, 0, MULTIPART_PARTS_MAX).parts.map(
          ({ record }) => record,
        );
        const idleAfter = parts.length > 0 && this.isIdle(upload, parts) ? lastPartTime(parts) : undefined;
        if (idleAfter !== undefined) idle.add(idleName(bucket.name, upload, parts));
        if (idleAfter === upload.idleAfter) continue;
        await filler.put(
          uploadSubject(bucket.id, upload.id, upload.key),
          encodeRecord({ ...upload, idleAfter }),
        );
      }
    await filler.flush();
    return idle;
  }

  /** When a recovery that is still provisional has reopened uploads. Only a restore does, not a rollback. */
  #reopenedMs(): number {
    const earlier = parsed(recoveryFields, this.#view.recordAt(RECOVERY_SUBJECT)?.record);
    if (earlier === undefined) return -Infinity;
    const sinceMs = isoTimeMs(earlier.since);
    return earlier.reportedBy === undefined ? Math.min(sinceMs, this.#evidence().restoredMs) : sinceMs;
  }

  #versionAt(date: string): number {
    return versionAt(date, this.#view.decoded.version?.record);
  }

  /** A part is dated by its start. Before cluster version 6, a slow one does not record its arrival. */
  #arrivalMs({ modified, arrived = modified, size }: PartRecord): number {
    return isoTimeMs(arrived) + (this.#versionAt(modified) >= VERSION_6 ? 0 : size / UPLOAD_BYTES_PER_MS);
  }

  *#uploadsIn(bucketId: string): Generator<UploadRecord> {
    const query = {
      bucketId,
      prefix: '',
      delimiter: '',
      limit: PAGE_ROWS,
      keyMarker: '',
      uploadIdMarker: '',
    };
    for (;;) {
      const { entries, truncated } = scanUploads(this.#view.tables, query);
      for (const entry of entries) {
        if (entry.kind !== 'upload') continue;
        ({ key: query.keyMarker, id: query.uploadIdMarker } = entry.upload.record);
        yield entry.upload.record;
      }
      if (!truncated) return;
    }
  }
}
