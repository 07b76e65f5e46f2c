// Keeps the replay of a truncated stream from destroying content whose new record was truncated.
//
// Between the backup and the first message of the stream lies a gap. A change of several records first writes
// the new place of some content and then gives up the old one, so the gap may have taken only the first step:
//
//   in the gap                     in the stream                 what the replay does
//   the new key of a rename        the removal of the old key    It leaves the removal out.
//   the promotion of a version     its removal from the archive  It leaves the removal out.
//   the object of an upload        the end of the upload         It leaves the upload open.
//   the archiving of a version     a later current version       It archives the version first.
//   a copy                         the deletion of its source    It keeps the source if its shards have
//                                                                outlasted the deletion.
//
// In each case the result is that of a rebuild without a stream.

import { isLaterVersion, type WriteId } from '../../base/core/ids.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { readReference } from '../../metadata/blobs/blob-references.ts';
import { decodeBucket, decoded, decodeObject, encodeObject } from '../../metadata/records/record-codec.ts';
import {
  objectSubject,
  parseSubject,
  versionName,
  versionSubject,
  type RecordName,
} from '../../metadata/subjects.ts';
import { scanParts } from '../../metadata/view/upload-listing.ts';
import type { View } from '../../metadata/view/view.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { FoundBlobs } from './found-blobs.ts';
import type { ViewFiller } from './view-filler.ts';

/** With the default grace period, a node has deleted the shards of a deleted object within this time. */
const RECLAIMED_AFTER_MS = 15 * 60_000;

type KeyName = Extract<RecordName, { readonly kind: 'object' | 'version' }>;

/** What the stream has of the records of one key. */
interface KeyChanges {
  readonly bucketId: string;
  readonly key: string;
  /** Present if the only message is a removal. */
  soleRemoval: { readonly subject: string; readonly storedMs: number } | undefined;
  /** The id of the oldest current version. Null if the key was absent or unversioned at some time. */
  oldestHead?: string | null;
}

export class StreamGap {
  readonly #truncatedTo: number;
  /** By the subject of the current version. */
  readonly #keys = new Map<string, KeyChanges>();
  readonly #origins = new Set<WriteId>();
  /** See `commitOf`. */
  readonly #commits = new Set<string>();
  readonly #endedUploads = new Set<string>();
  /** The uploads whose start or whose object the stream has. */
  readonly #knownUploads = new Set<string>();
  /** The last id of each bucket name. Undefined after its deletion. */
  readonly #bucketIds = new Map<string, string | undefined>();
  /** The ids of the buckets that exist after the replay. */
  readonly #lastingBuckets = new Set<string>();
  /** The subjects whose removal is left out. */
  readonly #undeleted = new Set<string>();

  constructor(truncatedTo: number) {
    this.#truncatedTo = truncatedTo;
  }

  /** Whether the message may be the end of an atomic batch: a rename, or the promotion of a version. */
  isSplit({ subject, payload, sequence }: TailMessage): boolean {
    if (sequence !== this.#truncatedTo + 1 || payload.length > 0) return false;
    const { kind } = parseSubject(subject);
    return kind === 'object' || kind === 'version';
  }

  /** Call it for every message that is not split, in order, before the methods below. */
  note(name: RecordName, message: TailMessage): void {
    const isRemoval = message.payload.length === 0;
    if (name.kind === 'object' || name.kind === 'version') this.#noteKey(name, message);
    else if (name.kind === 'upload') (isRemoval ? this.#endedUploads : this.#knownUploads).add(name.uploadId);
    else if (name.kind === 'bucket')
      this.#bucketIds.set(name.name, isRemoval ? undefined : decodeBucket(message.payload).id);
  }

  /** Whether the upload has ended, and the stream does not show if it was completed or aborted. */
  hidesOutcome(uploadId: string): boolean {
    return this.#endedUploads.has(uploadId) && !this.#knownUploads.has(uploadId);
  }

  /**
   * Prepares a view that has the backup and the shards for the replay. `mentioned` has the subjects of the
   * stream. Returns the keys whose deletion is left out.
   */
  async prepare(
    { view, filler, blobs }: { readonly view: View; readonly filler: ViewFiller; readonly blobs: FoundBlobs },
    { mentioned, lastMs }: { readonly mentioned: ReadonlySet<string>; readonly lastMs: number },
  ): Promise<readonly { readonly bucketId: string; readonly key: string }[]> {
    this.#findLastingBuckets(view);
    const undeleted: KeyChanges[] = [];
    for (const [head, changes] of this.#keys) {
      const { bucketId, key, soleRemoval } = changes;
      const record = decoded(view.recordAt(soleRemoval?.subject ?? head), decodeObject)?.record;
      if (record === undefined || !this.#lastingBuckets.has(bucketId)) continue;
      if (soleRemoval === undefined) {
        const archived = versionSubject(bucketId, versionName(record), key);
        if (!mentioned.has(archived) && this.#wasArchived(record, changes))
          await filler.put(archived, encodeObject(record));
      } else if (soleRemoval.storedMs + RECLAIMED_AFTER_MS < lastMs && this.#isShared(record, view, blobs)) {
        this.#undeleted.add(soleRemoval.subject);
        undeleted.push(changes);
      }
    }
    await filler.flush();
    return undeleted;
  }

  /** Whether the replay must leave the message out. Call it after `prepare`. */
  withholds({ subject, payload }: TailMessage, view: View): boolean {
    const name = parseSubject(subject);
    if (name.kind !== 'upload' && name.kind !== 'part') return this.#undeleted.has(subject);
    if (!this.hidesOutcome(name.uploadId) || !this.#lastingBuckets.has(name.bucketId)) return false;
    // The shards have restored the parts that still exist.
    if (name.kind === 'part') return payload.length > 0;
    const address = { ...name, key: name.key.toString('utf8') };
    return scanParts(view.tables, address, 0, 1).parts.length > 0;
  }

  #findLastingBuckets(view: View): void {
    for (const { record } of view.decoded.buckets.list())
      if (!this.#bucketIds.has(record.name)) this.#lastingBuckets.add(record.id);
    for (const id of this.#bucketIds.values()) if (id !== undefined) this.#lastingBuckets.add(id);
  }

  #noteKey(name: KeyName, { subject, payload, storedMs = 0 }: TailMessage): void {
    const [{ bucketId }, key] = [name, name.key.toString('utf8')];
    const head = objectSubject(bucketId, key);
    const record = payload.length === 0 ? undefined : decodeObject(payload);
    const isSole = record === undefined && !this.#keys.has(head);
    const changes: KeyChanges = this.#keys.get(head) ?? { bucketId, key, soleRemoval: undefined };
    this.#keys.set(head, changes);
    changes.soleRemoval = isSole ? { subject, storedMs } : undefined;
    if (name.kind === 'object') changes.oldestHead = olderOf(changes.oldestHead, record?.versionId ?? null);
    if (record === undefined) return;
    if (record.upload !== undefined) this.#knownUploads.add(record.upload);
    for (const blob of record.blobs) this.#origins.add(originOf(blob));
    this.#commits.add(commitOf(record));
  }

  /** The current version is always the newest, so an older one was archived or deleted in the gap. */
  #wasArchived(record: ObjectRecord, { oldestHead }: KeyChanges): boolean {
    if (typeof oldestHead !== 'string' || !isLaterVersion(oldestHead, record.versionId)) return false;
    return record.blobs.length === 0 || !this.#commits.has(commitOf(record));
  }

  /** Whether all shards of a deleted object exist, although no other known record needs them. */
  #isShared(record: ObjectRecord, view: View, blobs: FoundBlobs): boolean {
    if (blobs.lacksShard(record)) return false;
    return record.blobs.some(
      (blob) =>
        !this.#origins.has(originOf(blob)) && readReference(view.tables.references, blob.write).count === 1,
    );
  }
}

function olderOf(known: string | null | undefined, id: string | null): string | null {
  if (known === null || id === null) return null;
  return known !== undefined && isLaterVersion(id, known) ? known : id;
}

/** Identifies a write whose commit has given it another version id than its shards have. */
function commitOf({ request, blobs: [first] }: ObjectRecord): string {
  return `${request} ${first === undefined ? '' : originOf(first)}`;
}
