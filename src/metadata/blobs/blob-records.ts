// Reads from the view which records reference a blob, and which blobs a record references. Each call does a
// bounded amount of work.

import type { BlobRecord, UploadRecord } from '../../contracts/records.ts';
import { messageOf, undefinedOn } from '../../base/core/errors.ts';
import { parseWriteId, writeIdBytes, type WriteId } from '../../base/core/ids.ts';
import type { Logger } from '../../base/platform/log.ts';
import { decodeUpload, namingRecord } from '../records/record-codec.ts';
import { storedRow } from '../rows/stored-row.ts';
import { openUploadKey, storedRecord } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { parseSubject } from '../subjects.ts';
import { holdersOf, readReference, referenceIn, UNREADABLE, type Reference } from './blob-references.ts';
import type { RecordChanges } from './record-changes.ts';

/** A record with at most this many blobs is cheap enough to decode once for each of them. */
const SMALL_RECORD_BLOBS_MAX = 4;
const HOLDERS_PER_READ = 256;

export interface ReadView {
  readonly changes: RecordChanges;
  read<T>(look: (tables: ViewTables) => T): T;
}

export interface NamedBlobs {
  readonly subject: string;
  readonly blobs: readonly BlobRecord[];
  /** Undefined for STANDARD. A part has the class of its upload. */
  readonly storageClass?: string | undefined;
}

export function isLarge(blobs: readonly BlobRecord[]): boolean {
  return blobs.length > SMALL_RECORD_BLOBS_MAX;
}

export class BlobRecords {
  readonly #view: ReadView;
  readonly #logger: Logger;
  readonly changes: RecordChanges;

  constructor(view: ReadView, logger: Logger) {
    this.#view = view;
    this.#logger = logger;
    this.changes = view.changes;
  }

  /** The next writes that are referenced or queued for reclaim. */
  references(
    after: WriteId | undefined,
    limit: number,
  ): readonly (Reference & { readonly write: WriteId })[] {
    const range = after && { start: Buffer.concat([writeIdBytes(after), Buffer.alloc(1)]) };
    return this.#view.read(({ references }) =>
      Array.from(references.getRange({ limit, ...range }), ({ key, value }) => ({
        write: parseWriteId(key.toString('hex')),
        ...referenceIn(value),
      })).filter(({ write }) => write !== UNREADABLE),
    );
  }

  /**
   * Subjects of the records that name a blob. A long list is read piece by piece, so it is not a snapshot.
   */
  *holders(write: WriteId): Generator<string, void> {
    if (write === UNREADABLE) return;
    const { count, holder } = this.#view.read(({ references }) => readReference(references, write));
    if (holder !== undefined) yield holder;
    if (holder !== undefined || count === 0) return;
    for (let after: string | undefined; ;) {
      const range = { after, limit: HOLDERS_PER_READ };
      const subjects = this.#view.read(({ holders }) => holdersOf(holders, write, range));
      yield* subjects;
      if (subjects.length < HOLDERS_PER_READ) return;
      after = subjects.at(-1);
    }
  }

  /** Has no blobs if there is no such record. Undefined if it cannot be read. */
  read(subject: string): NamedBlobs | undefined {
    try {
      return this.#view.read((tables) => {
        const row = storedRow(tables, subject);
        if (row === undefined) return { subject, blobs: [] };
        const record = namingRecord(subject, storedRecord(row));
        const owner = 'headers' in record ? record : readable(() => uploadOfPart(tables, subject));
        return { subject, blobs: record.blobs, storageClass: owner?.storageClass };
      });
    } catch (error) {
      this.#logger.error('an unreadable record in the metadata view', { subject, reason: messageOf(error) });
      return undefined;
    }
  }
}

/** Undefined if the upload has ended. */
export function uploadOfPart(tables: ViewTables, subject: string): UploadRecord | undefined {
  const name = parseSubject(subject);
  if (name.kind !== 'part') return undefined;
  const uploadKey = tables.openUploads.getBinary(openUploadKey(name.bucketId, name.uploadId));
  const row = uploadKey && tables.uploads.getBinary(uploadKey);
  return row && decodeUpload(storedRecord(row));
}

export function readable<T>(read: () => T): T | undefined {
  return undefinedOn('metadata-corrupt', read);
}
