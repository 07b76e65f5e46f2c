// Applies the changes that a truncated metadata stream still has to a view that was rebuilt from shards.
//
// Shards show that a write was stored, and the stream shows that it was committed. The stream therefore
// decides every record that it mentions. It also shows that a write was never committed, if the write began
// after its first change and is not in it. If the stream does not continue the backup, stream-gap.ts
// makes the exceptions.
//
// Snapshots are not replayed, because a snapshot would hold the rebuilt state and not the one of its time.

import { writeTimeMs } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { latestFirst } from '../../metadata/recovery/history-order.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { decodeBucket, decoded, decodeObject, encodeObject } from '../../metadata/records/record-codec.ts';
import {
  CLUSTER_SUBJECT,
  isOperatorNote,
  objectSubject,
  parseSubject,
  snapshotNumberOf,
  versionName,
  versionSubject,
} from '../../metadata/subjects.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';
import { newestVersion } from '../../metadata/view/version-listing.ts';
import type { View } from '../../metadata/view/view.ts';
import type { BackupSummary } from './backup-format.ts';
import type { EmbeddedRecordTable, FoundEmbeddedRecord } from './embedded-record-table.ts';
import type { FoundBlobs } from './found-blobs.ts';
import { StreamGap } from './stream-gap.ts';
import type { ViewFiller } from './view-filler.ts';
import { CLOCK_SLACK_MS } from './write-order.ts';

export interface TruncatedStream {
  readonly created: string;
  /** The stream has the last message of every subject that changed after this sequence. */
  readonly truncatedTo: number;
  readonly lastSequence: number;
  /** The stream that it was restored from. */
  readonly continues?: string | undefined;
  /** The messages after `truncatedTo`, in order. It can be called again. */
  readonly read: () => AsyncIterable<TailMessage> | Iterable<TailMessage>;
}

/** Whether the backup has changes that the stream lacks. */
export function isBeyond(backup: BackupSummary, stream: TruncatedStream, nowMs: number): boolean {
  const { created, lastSequence, continues = '' } = stream;
  if (backup.stream === created) return backup.applied > lastSequence;
  const end = { stream: created, applied: lastSequence, supersedes: [continues] };
  return latestFirst([end, { ...backup, takenMs: 0 }], (state) => state, nowMs)[0] !== end;
}

export interface ReplayOutcome {
  readonly changes: number;
  /** Keys whose deletion was left out. */
  readonly undeleted: readonly ObjectAddress[];
}

export class StreamReplay {
  readonly #stream: TruncatedStream;
  /** The backup includes the messages up to this one. */
  readonly #after: number;
  /** Undefined if the stream continues the backup. */
  readonly #gap: StreamGap | undefined;
  readonly #subjects = new Set<string>();
  readonly #uploads = new Set<string>();
  readonly #buckets = new Set<string>();
  #firstMs = Infinity;
  #lastMs = 0;

  private constructor(stream: TruncatedStream, backup: BackupSummary | undefined) {
    this.#stream = stream;
    this.#after = backup?.stream === stream.created ? backup.applied : -1;
    this.#gap = this.#after >= stream.truncatedTo ? undefined : new StreamGap(stream.truncatedTo);
  }

  /**
   * Undefined if the stream is outdated, as one from an archive is: the backup goes further, or a write
   * does.
   */
  static async open(
    stream: TruncatedStream,
    backup: BackupSummary | undefined,
    { seals, nowMs }: { readonly seals: EmbeddedRecordTable; readonly nowMs: number },
  ): Promise<StreamReplay | undefined> {
    if (backup !== undefined && isBeyond(backup, stream, nowMs)) return undefined;
    const replay = new StreamReplay(stream, backup);
    for await (const message of stream.read()) replay.#note(message);
    for (const group of seals.groups())
      if (group.some((found) => replay.#endsBefore(found))) return undefined;
    return replay;
  }

  #positionOf({ sealed: { at } }: FoundEmbeddedRecord): number | undefined {
    return at?.[0] === isoTimeMs(this.#stream.created) ? at[1] : undefined;
  }

  #endsBefore(found: FoundEmbeddedRecord): boolean {
    const position = this.#positionOf(found);
    if (position !== undefined) return position > this.#stream.lastSequence;
    return writeTimeMs(found.write) > this.#lastMs + CLOCK_SLACK_MS;
  }

  /** Whether the write is in the stream or the backup if it was committed. */
  covers(found: FoundEmbeddedRecord): boolean {
    const { truncatedTo } = this.#stream;
    if (this.#gap === undefined) return true;
    const position = this.#positionOf(found);
    if (position !== undefined) return position >= truncatedTo;
    return writeTimeMs(found.write) > this.#firstMs + CLOCK_SLACK_MS;
  }

  hasKey(bucketId: string, key: string): boolean {
    return this.#subjects.has(objectSubject(bucketId, key));
  }

  /** The stream also has the outcome of such an upload, if it has ended. */
  hasUpload(uploadId: string): boolean {
    return this.#uploads.has(uploadId) && this.#gap?.hidesOutcome(uploadId) !== true;
  }

  /** Whether an upload that is open after the replay was also open at the end of the stream. */
  decidesUpload(uploadId: string): boolean {
    return this.#gap === undefined || this.hasUpload(uploadId);
  }

  /** Leaves out the objects of buckets that nothing names. */
  async apply(view: View, filler: ViewFiller, blobs: FoundBlobs): Promise<ReplayOutcome> {
    for (const { record } of view.decoded.buckets.list()) this.#buckets.add(record.id);
    const stream = { mentioned: this.#subjects, lastMs: this.#lastMs };
    const undeleted = (await this.#gap?.prepare({ view, filler, blobs }, stream)) ?? [];
    let changes = 0;
    for await (const message of this.#stream.read()) {
      const { subject, payload } = message;
      if (this.#isLeftOut(message) || !this.#isReplayed(subject)) continue;
      if (this.#gap?.withholds(message, view) === true) {
        this.#subjects.delete(subject);
        continue;
      }
      await filler.put(subject, Buffer.from(payload));
      changes += 1;
    }
    await filler.flush();
    for (const subject of this.#subjects) {
      const name = parseSubject(subject);
      if (name.kind === 'object' || name.kind === 'version')
        await this.#settleVersions(view, filler, name.bucketId, name.key.toString('utf8'));
    }
    return { changes, undeleted };
  }

  #isLeftOut(message: TailMessage): boolean {
    return this.#gap?.isSplit(message) ?? message.sequence <= this.#after;
  }

  #note(message: TailMessage): void {
    const { subject, payload, storedMs = 0 } = message;
    if (this.#firstMs === Infinity) this.#firstMs = storedMs;
    this.#lastMs = Math.max(this.#lastMs, storedMs);
    if (this.#isLeftOut(message)) return;
    const name = parseSubject(subject);
    this.#gap?.note(name, message);
    if (name.kind === 'object' || name.kind === 'version') this.#subjects.add(subject);
    else if (name.kind === 'upload' || name.kind === 'part') this.#uploads.add(name.uploadId);
    else if (name.kind === 'bucket' && payload.length > 0) this.#buckets.add(decodeBucket(payload).id);
  }

  /** The members and their ring are left out, because the stream may have only some of those records. */
  #isReplayed(subject: string): boolean {
    const name = parseSubject(subject);
    if ('bucketId' in name) return name.kind !== 'retained' && this.#buckets.has(name.bucketId);
    if (name.kind === 'bucket' || name.kind === 'accessKey') return true;
    return isOperatorNote(subject) && subject !== CLUSTER_SUBJECT && snapshotNumberOf(subject) === undefined;
  }

  /** The shards may have made another version current than the stream knows. No version may exist twice. */
  async #settleVersions(view: View, filler: ViewFiller, bucketId: string, key: string): Promise<void> {
    const subject = objectSubject(bucketId, key);
    const current = decoded(view.recordAt(subject), decodeObject)?.record;
    if (current === undefined) return this.#settleArchive(view, filler, { bucketId, key });
    const archived = versionSubject(bucketId, versionName(current), key);
    if (this.#subjects.has(subject)) {
      if (view.recordAt(archived) === undefined) return;
      await filler.remove(archived);
    } else {
      if (!this.#subjects.delete(archived)) return;
      const newest = newestVersion(view.tables, bucketId, key)?.record;
      await (newest === undefined ? filler.remove(subject) : filler.put(subject, encodeObject(newest)));
      if (newest !== undefined) await filler.remove(versionSubject(bucketId, versionName(newest), key));
    }
    await filler.flush();
  }

  /**
   * No key may have only archived versions. If the stream has removed the key, they had been deleted.
   * Otherwise the current version was truncated, and the newest one takes its place.
   */
  async #settleArchive(view: View, filler: ViewFiller, { bucketId, key }: ObjectAddress): Promise<void> {
    const subject = objectSubject(bucketId, key);
    const isRemoved = this.#subjects.has(subject);
    do {
      const newest = newestVersion(view.tables, bucketId, key)?.record;
      if (newest === undefined) return;
      const archived = versionSubject(bucketId, versionName(newest), key);
      this.#subjects.delete(archived);
      if (!isRemoved) await filler.put(subject, encodeObject(newest));
      await filler.remove(archived);
      await filler.flush();
    } while (isRemoved);
  }
}
