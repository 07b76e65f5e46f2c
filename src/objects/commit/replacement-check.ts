// Reads stored bytes before a commit destroys other bytes in their favour.
//
// readable-blobs.ts only asks whether shards exist, and only reading shows that they are corrupt. A copy, a
// rename and a completed upload therefore read what they take over, if no version keeps what they replace.
// The bytes are not decrypted, so the check needs no key of the object.

import { errorCodeOf, UnreadableError } from '../../base/core/errors.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import { haveSameOrigins, originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { SourceReader } from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator } from '../object-store.ts';
import { addressOf, isLive } from '../read/find-record.ts';
import { openRange } from '../read/open-range.ts';
import { readAheadBytes } from '../transfer-memory.ts';
import { versioningOf } from './next-version.ts';
import { requireReadableBlobs } from './readable-blobs.ts';

/** One check serves all attempts of a request, so that no blob is read twice. */
export class ReplacementCheck {
  readonly #context: ObjectContext;
  readonly #target: ObjectLocator;
  readonly #reader: SourceReader;
  readonly #readOrigins = new Set<string>();

  constructor(context: ObjectContext, target: ObjectLocator, reader: SourceReader = {}) {
    this.#context = context;
    this.#target = target;
    this.#reader = reader;
  }

  get hasRead(): boolean {
    return this.#readOrigins.size > 0;
  }

  /** Records that the request has read these blobs to their end, or trusts them. */
  accept(blobs: readonly BlobRecord[]): void {
    for (const blob of blobs) this.#readOrigins.add(originOf(blob));
  }

  /**
   * Whether the record must be read before its commit. Unless versioning is enabled, it takes the place of
   * the target's null version, be that current or archived. An earlier lookup must have updated the view.
   */
  isDue(record: ObjectRecord): boolean {
    if (versioningOf(this.#context, this.#target.bucket) === 'Enabled') return false;
    const replaced = [undefined, NULL_VERSION]
      .map((archivedAs) => this.#context.metadata.objects.peek(addressOf(this.#target), archivedAs)?.record)
      .find((found) => found !== undefined && versionName(found) === NULL_VERSION);
    if (replaced === undefined || !isLive(replaced)) return false;
    return !haveSameOrigins(replaced.blobs, record.blobs) && this.#unreadOf(record).length > 0;
  }

  /**
   * Reads the record if that is due, and rejects with an `UnreadableError` if it cannot. Resolves with false
   * instead if its source has changed, because the shards may then have been reclaimed.
   */
  async passes(record: ObjectRecord, isUnchanged: () => boolean): Promise<boolean> {
    if (!this.isDue(record)) return true;
    const blobs = this.#unreadOf(record);
    try {
      await this.#readToEnd(blobs);
    } catch (error) {
      if (errorCodeOf(error) !== 'shards-unavailable') throw error;
      if (!isUnchanged()) return false;
      // A read cannot tell a lost object from an unavailable one.
      await requireReadableBlobs(this.#context, record, { mayReplace: true });
      throw new UnreadableError('unavailable');
    }
    this.accept(blobs);
    return true;
  }

  #unreadOf({ blobs }: ObjectRecord): BlobRecord[] {
    return blobs.filter((blob) => !this.#readOrigins.has(originOf(blob)));
  }

  async #readToEnd(blobs: readonly BlobRecord[]): Promise<void> {
    const { admission, pace, signal } = this.#reader;
    const lengthBytes = blobs.reduce((sum, { size }) => sum + size, 0);
    const reservation = await admission?.reserveUpload(readAheadBytes(lengthBytes), lengthBytes);
    try {
      const opened = await openRange(this.#context, blobs, { start: 0, end: lengthBytes });
      if (opened.kind === 'gone') throw new UnreadableError('unavailable');
      const body = opened.read(undefined);
      for await (const _chunk of (pace?.(body) ?? body).bytes) signal?.throwIfAborted();
    } finally {
      reservation?.release();
    }
  }
}
