// Turns messages of the stream into the row changes of one transaction of the view.
//
// Invariants:
//   1. The caller passes each message once, in stream order. view-apply.ts skips those that the view has
//      already.
//   2. A blob that both a record and its replacement reference never appears unreferenced.
//   3. A part is kept only while its upload is open (U1), and the end of an upload removes its parts (U2).
//   4. A record that a snapshot retains gets its new subject before it loses the old one.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { messageOf } from '../../base/core/errors.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { Steps } from '../../base/platform/steps.ts';
import { ReferenceChanges } from '../blobs/blob-references.ts';
import type { RecordChanges } from '../blobs/record-changes.ts';
import {
  decodeSummary,
  decodeUpload,
  isDeleteMarker,
  type Naming,
  namingRecord,
} from '../records/record-codec.ts';
import { CopyOnWrite, type RetainedChange } from './copy-on-write.ts';
import { markIn } from '../rows/retained-rows.ts';
import {
  isRetainedSubject,
  parseSubject,
  partSubject,
  retainedSubject,
  snapshotNumberOf,
  type RecordName,
} from '../subjects.ts';
import type { ChangedTables } from '../rows/view-tables.ts';
import { smallTableLocation } from '../rows/stored-row.ts';
import { addUsage, countRecord, type Counted } from './usage-rows.ts';
import {
  openUploadKey,
  partNumberOf,
  partRowKey,
  partsEnd,
  ROW_KEY_BYTES_MAX,
  stored,
  storedRecord,
  uploadRowKey,
  versionRowKey,
  viewKey,
} from '../rows/view-rows.ts';

const NO_PAYLOAD = new Uint8Array(0);
/** LMDB takes all writes of a transaction in one step of the event loop, so their number is bounded. */
const BLOBS_PER_TRANSACTION = 4_096;

type NameOf<K extends RecordName['kind']> = RecordName & { readonly kind: K };

export interface BatchOptions {
  readonly tables: ChangedTables;
  readonly logger: Logger;
  readonly nowMs: number;
  /** Absent while the view has no readers. */
  readonly changes?: RecordChanges;
  /** Called when a snapshot loses a record because its row was corrupt. Other nodes still have it. */
  readonly onCorruption?: (reason: string) => void;
}

export class ViewBatch {
  readonly #logger: Logger;
  readonly tables: ChangedTables;
  readonly #references: ReferenceChanges;
  readonly #changes: RecordChanges | undefined;
  readonly #copyOnWrite: CopyOnWrite;
  readonly #onCorruption: BatchOptions['onCorruption'];
  #blobs = 0;

  constructor({ tables, logger, nowMs, changes, onCorruption }: BatchOptions) {
    this.#copyOnWrite = new CopyOnWrite(tables);
    this.#onCorruption = onCorruption;
    this.#changes = changes;
    this.#logger = logger;
    this.tables = tables;
    this.#references = new ReferenceChanges(this.tables, nowMs);
  }

  /** The transaction should end before the next message. */
  get isFull(): boolean {
    return this.#blobs >= BLOBS_PER_TRANSACTION;
  }

  /** Gathers the changes of one message. */
  *steps(message: TailMessage): Steps {
    yield;
    const { subject } = message;
    const name = parseSubject(subject);
    if (name.kind === 'object') yield* this.#gatherObject(name, message);
    else if (name.kind === 'version') yield* this.#gatherVersion(name, message);
    else if (name.kind === 'upload') yield* this.#gatherUpload(name, message);
    else if (name.kind === 'part') yield* this.#gatherPart(name, message);
    else if (name.kind === 'retained') {
      const isAbsent = markIn(message.payload) === 'absent';
      yield* this.#gatherRetained({ row: rowOf(message), isAbsent, ...name }, message.sequence);
    } else if (name.kind === 'foreign')
      this.#logger.warn('unknown subject in the metadata stream', { subject });
    else this.#gatherSmall(name, message);
  }

  #gatherSmall(name: RecordName, message: TailMessage): void {
    const [table, rowKey] = smallTableLocation(name, message.subject) ?? [];
    if (table === undefined || rowKey === undefined) return;
    const rows = this.tables[table];
    const snapshot = snapshotNumberOf(message.subject);
    if (snapshot !== undefined) this.#copyOnWrite.applySnapshot(snapshot, rows.getReplaced(rowKey), message);
    rows.set(rowKey, rowOf(message));
  }

  *#gatherRetained(change: RetainedChange, sequence: number): Steps {
    const { bucketId, number, key, row, isAbsent } = change;
    const before = this.#copyOnWrite.store(change);
    if (before === undefined && (row === undefined || isAbsent)) return;
    const subject = retainedSubject(bucketId, number, key.toString('utf8'));
    const payload = row === undefined ? NO_PAYLOAD : storedRecord(row);
    yield* this.#rename({ bucketId, kind: 'retained' }, before, { subject, payload, sequence });
  }

  *#gatherObject(name: NameOf<'object'>, message: TailMessage): Steps {
    const { objects, markers } = this.tables;
    const rowKey = viewKey(name.bucketId, name.key);
    const object = objects.getReplaced(rowKey);
    const retained = this.#copyOnWrite.changeFor(name, object, message);
    if (retained !== undefined) {
      if (retained.isLost === true) this.#onCorruption?.('A row that a snapshot needs is corrupt');
      yield* this.#gatherRetained(retained, message.sequence);
    }
    const before = object ?? markers.getReplaced(rowKey);
    if (before !== undefined) (object === undefined ? markers : objects).set(rowKey, undefined);
    const row = rowOf(message);
    if (row !== undefined) (isDeleteMarker(message.payload) ? markers : objects).set(rowKey, row);
    yield* this.#rename(name, before, message);
  }

  /** Replaces the row `before` of a record by the content of the message. A part needs its class. */
  *#rename(
    at: Counted,
    before: Buffer | undefined,
    { subject, payload, sequence }: Pick<TailMessage, 'subject' | 'payload' | 'sequence'>,
    partClass?: string,
  ): Steps {
    yield;
    const after = payload.length === 0 ? undefined : this.#naming(subject, () => payload);
    yield;
    const replaced = before && this.#naming(subject, () => storedRecord(before));
    const change = yield* this.#references.replace(subject, replaced, after, sequence);
    this.#blobs += Math.max(change.before.length, change.after.length);
    const classes = partClass !== undefined && { classBefore: partClass, classAfter: partClass };
    this.#changes?.announce(subject, classes === false ? change : { ...change, ...classes });
    countRecord(this.tables.usage, at, replaced, after);
  }

  *#gatherVersion(name: NameOf<'version'>, message: TailMessage): Steps {
    const { versions, nullVersions } = this.tables;
    const isNull = name.version === NULL_VERSION;
    const nullKey = viewKey(name.bucketId, name.key);
    const place = versionPlaceOf(name, message, isNull ? nullVersions.get(nullKey) : undefined);
    if (place === 'absent') return;
    if (place === 'too-long') {
      this.#logger.warn('skipped an object version whose key is too long for the view', {
        subject: message.subject,
      });
      return;
    }
    const before = versions.getReplaced(place.before);
    versions.set(place.before, undefined);
    versions.set(place.after, rowOf(message));
    if (isNull) nullVersions.set(nullKey, message.payload.length === 0 ? undefined : place.after);
    yield* this.#rename(name, before, message);
  }

  *#gatherUpload({ bucketId, uploadId, key }: NameOf<'upload'>, message: TailMessage): Steps {
    const { uploads, openUploads, parts, usage } = this.tables;
    const rowKey = uploadRowKey(bucketId, key, uploadId);
    if (rowKey.length > ROW_KEY_BYTES_MAX) {
      this.#logger.warn('skipped an upload whose key is too long for the view', { subject: message.subject });
      return;
    }
    const isEnd = message.payload.length === 0;
    const before = uploads.getReplaced(rowKey);
    if ((before !== undefined) === isEnd) addUsage(usage, bucketId, 'uploads', isEnd ? -1 : 1);
    uploads.set(rowKey, rowOf(message));
    openUploads.set(openUploadKey(bucketId, uploadId), isEnd ? undefined : rowKey);
    if (!isEnd) return;
    const partClass = classOfUpload(before);
    for (const part of yield* parts.keys(partRowKey(bucketId, uploadId, 0), partsEnd(bucketId, uploadId))) {
      const subject = partSubject(bucketId, uploadId, partNumberOf(part));
      const removal = { subject, payload: NO_PAYLOAD, sequence: message.sequence };
      yield* this.#rename({ bucketId, kind: 'part' }, parts.get(part), removal, partClass);
      parts.set(part, undefined);
    }
  }

  *#gatherPart(name: NameOf<'part'>, message: TailMessage): Steps {
    const { openUploads, uploads, parts } = this.tables;
    const { bucketId, uploadId, number } = name;
    const uploadKey = openUploads.get(openUploadKey(bucketId, uploadId));
    if (uploadKey !== undefined) {
      const rowKey = partRowKey(bucketId, uploadId, number);
      const partClass = classOfUpload(uploads.getReplaced(uploadKey));
      yield* this.#rename(name, parts.getReplaced(rowKey), message, partClass);
      parts.set(rowKey, rowOf(message));
      return;
    }
    const { payload, sequence, subject } = message;
    const naming = payload.length === 0 ? undefined : this.#naming(subject, () => payload);
    // The upload has ended, so the part's blob is garbage.
    if (naming === 'unreadable') return;
    yield* this.#references.discard(subject, naming, sequence);
  }

  /** Both unpacking a row and decoding a record can fail. Neither may block the view. */
  #naming(subject: string, record: () => Uint8Array): Naming {
    try {
      const payload = record();
      return isRetainedSubject(subject) && markIn(payload) !== undefined
        ? undefined
        : namingRecord(subject, payload);
    } catch (error) {
      this.#logger.error('an unreadable record in the metadata stream', {
        subject,
        reason: messageOf(error),
      });
      return 'unreadable';
    }
  }
}

/** The row of a record; `undefined` for a tombstone. */
export function rowOf(message: TailMessage): Buffer | undefined {
  return message.payload.length === 0 ? undefined : stored(message.sequence, message.payload);
}

/**
 * The row keys of an archived version before and after a message. They differ only for the `null` version,
 * which is sorted by the id in its record. `nullRowKey` is where that version is stored now.
 */
export function versionPlaceOf(
  { bucketId, version, key }: NameOf<'version'>,
  { payload }: TailMessage,
  nullRowKey: Buffer | undefined,
): { readonly before: Buffer; readonly after: Buffer } | 'absent' | 'too-long' {
  let after = nullRowKey;
  if (version !== NULL_VERSION) after = versionRowKey(bucketId, key, version);
  else if (payload.length > 0) after = versionRowKey(bucketId, key, versionIdOf(payload));
  if (after === undefined) return 'absent';
  return after.length > ROW_KEY_BYTES_MAX ? 'too-long' : { before: nullRowKey ?? after, after };
}

/** An unreadable upload must not block the view. It is reported when a request reads it. */
function classOfUpload(row: Buffer | undefined): string | undefined {
  try {
    return row && decodeUpload(storedRecord(row)).storageClass;
  } catch {
    return undefined;
  }
}

/** An unreadable record sorts as the oldest version. It is reported when its blobs are read. */
function versionIdOf(payload: Uint8Array): string | undefined {
  try {
    return decodeSummary(payload).versionId;
  } catch {
    return undefined;
  }
}
