// Reads the bytes of a stored object before a commit destroys other bytes in their favour.
//
// readable-blobs.ts only asks whether shards exist, and only reading shows that they are corrupt. A copy and
// a rename therefore read their source if no version keeps what they replace. A PUT or a multipart upload
// does not read back its own shards. The bytes are not decrypted, so the check needs no key of the object.

import { errorCodeOf, UnreadableError } from '../../base/core/errors.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { CopySource } from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator } from '../object-store.ts';
import { addressOf, isLive } from '../read/find-record.ts';
import { openRange, type OpenShards } from '../read/open-range.ts';
import { ReadAttempts } from '../read/read-attempts.ts';
import { readAheadBytes } from '../transfer-memory.ts';
import { versioningOf } from './next-version.ts';
import { requireReadableBlobs } from './readable-blobs.ts';

/** The request against whose limits the read counts, and with which it ends. */
export interface SourceReader extends Pick<CopySource, 'admission' | 'pace'> {
  readonly signal?: AbortSignal;
}

/** One check serves all attempts of a request, so that no blob is read twice. */
export class ReplacementCheck {
  readonly #context: ObjectContext;
  readonly #target: ObjectLocator;
  readonly #reader: SourceReader;
  /** The names that `shardsOf` gives. */
  readonly #read = new Set<string>();

  constructor(context: ObjectContext, target: ObjectLocator, reader: SourceReader = {}) {
    this.#context = context;
    this.#target = target;
    this.#reader = reader;
  }

  get hasRead(): boolean {
    return this.#read.size > 0;
  }

  /** Records that the request has read these blobs to their end. */
  noteRead(blobs: readonly BlobRecord[]): void {
    for (const blob of blobs) this.#read.add(shardsOf(blob));
  }

  /**
   * Whether the source must be read before the commit. Unless versioning is enabled, it takes the place of
   * the target's null version, be that current or archived. An earlier lookup must have updated the view.
   */
  isDue(source: ObjectRecord): boolean {
    if (versioningOf(this.#context, this.#target.bucket) === 'Enabled') return false;
    const replaced = [undefined, NULL_VERSION]
      .map((archivedAs) => this.#context.metadata.objects.peek(addressOf(this.#target), archivedAs)?.record)
      .find((found) => found !== undefined && versionName(found) === NULL_VERSION);
    if (replaced === undefined || !isLive(replaced)) return false;
    const hasSameShards = replaced.blobs.map(shardsOf).join() === source.blobs.map(shardsOf).join();
    return !hasSameShards && this.#unreadOf(source).length > 0;
  }

  /**
   * Reads the source if that is due, and rejects with an `UnreadableError` if it cannot. Resolves with false
   * instead if the source has changed, because its shards may then have been reclaimed.
   */
  async passes(source: Versioned<ObjectRecord>, isUnchanged: () => boolean): Promise<boolean> {
    if (!this.isDue(source.record)) return true;
    const { admission, pace, signal } = this.#reader;
    const blobs = this.#unreadOf(source.record);
    const lengthBytes = blobs.reduce((sum, { size }) => sum + size, 0);
    const reservation = await admission?.reserveUpload(readAheadBytes(lengthBytes), lengthBytes);
    try {
      const body = (await this.#open(source, blobs, lengthBytes)).read(undefined);
      for await (const _chunk of (pace?.(body) ?? body).bytes) signal?.throwIfAborted();
    } catch (error) {
      if (errorCodeOf(error) !== 'shards-unavailable') throw error;
      if (!isUnchanged()) return false;
      // A read cannot tell a lost object from an unavailable one.
      await requireReadableBlobs(this.#context, source.record, { mayReplace: true });
      throw new UnreadableError('unavailable');
    } finally {
      reservation?.release();
    }
    this.noteRead(blobs);
    return isUnchanged();
  }

  #unreadOf({ blobs }: ObjectRecord): BlobRecord[] {
    return blobs.filter((blob) => !this.#read.has(shardsOf(blob)));
  }

  async #open(
    source: Versioned<ObjectRecord>,
    blobs: readonly BlobRecord[],
    end: number,
  ): Promise<OpenShards> {
    const attempts = new ReadAttempts(this.#context.shards);
    for (;;) {
      const opened = await openRange(this.#context, blobs, { start: 0, end }).catch((error: unknown) =>
        attempts.afterFailure(error, source.record),
      );
      if (opened?.kind === 'open') return opened;
      if (opened !== undefined) await attempts.afterGone(source, 'the source');
    }
  }
}

/** Blobs with the same bytes have other shards after a re-encoding or a move. */
function shardsOf({ write, nodes }: BlobRecord): string {
  return `${write}@${nodes.join('+')}`;
}
