// Counts the references to each blob, and queues a blob for reclaim when its last reference goes.
//
// Blobs are shared: a copy references the blobs of its source, and a completed multipart object shares the
// blobs of its part records until the upload is removed. Three tables of the view hold the counts:
//
//   references  write id (16 bytes) → the subject of the only referencing record; or a count (4); or the key
//               of the blob's row in `reclaim` (20, beginning with 0). A blob that the view has seen and
//               that is not reclaimed yet is therefore either referenced or queued, never both.
//   holders     write id ‖ first 16 bytes of SHA-256(subject) → subject, for each reference to a blob that
//               has a count
//   reclaim     time queued (ms, 8 bytes) ‖ revision that released the blob (8) ‖ position in the batch (4)
//               → the blob as JSON
//
// Invariants:
//   1. These tables change in the same transaction as the records, so they list every reference in the view.
//   2. A blob that is referenced again leaves the queue.
//   3. An unreadable record may reference any blob, so nothing is reclaimed while one exists.

import { hash } from 'node:crypto';
import type { BlobRecord } from '../../contracts/records.ts';
import { checked, fields } from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { writeIdBytes, type WriteId } from '../../base/core/ids.ts';
import type { Steps } from '../../base/platform/steps.ts';
import { blob } from '../records/blob-pack.ts';
import type { RowGroups } from '../rows/row-groups.ts';
import type { ChangedTables } from '../rows/view-tables.ts';
import { blobsOf, type Naming } from '../records/record-codec.ts';
import type { BlobChange } from './record-changes.ts';

const COUNT_BYTES = 4;
const DIGEST_BYTES = 16;
/** Longer than what follows the write id in the row key of a holder. */
const HOLDER_BYTES = DIGEST_BYTES + 1;
const QUEUE_KEY_BYTES = 20;
const TIME_BYTES = 8;
/** The id under which unreadable records are counted. No write has it. */
export const UNREADABLE = 'f'.repeat(32) as WriteId;

export interface Reference {
  readonly count: number;
  /** Key of the row in the reclaim queue. */
  readonly queued?: Buffer;
  /** The subject of the only referencing record. If it is absent, the `holders` table lists them. */
  readonly holder?: string;
}

export function readReference(rows: RowGroups, write: WriteId): Reference {
  return referenceIn(rows.getBinary(writeIdBytes(write)));
}

export function referenceIn(row: Buffer | undefined): Reference {
  if (row === undefined) return { count: 0 };
  if (row.length === QUEUE_KEY_BYTES && row[0] === 0) return { count: 0, queued: row };
  if (row.length > COUNT_BYTES) return { count: 1, holder: row.toString('latin1') };
  if (row.length < COUNT_BYTES)
    throw new PredastoreError('metadata-corrupt', 'a reference count in the metadata view is truncated');
  return { count: row.readUInt32BE() };
}

/** The subjects of the records that reference a counted blob, starting after the subject `after`. */
export function holdersOf(
  holders: RowGroups,
  write: WriteId,
  { after, limit }: { readonly after: string | undefined; readonly limit: number },
): readonly string[] {
  const first = writeIdBytes(write);
  const start = after === undefined ? first : Buffer.concat([holderKey(write, after), Buffer.alloc(1)]);
  const end = Buffer.concat([first, Buffer.alloc(HOLDER_BYTES, 0xff)]);
  return Array.from(holders.getRange({ start, end, limit }), ({ value }) => value.toString('latin1'));
}

/** Whether some record of the view cannot be read. */
export function hasUnreadable(rows: RowGroups): boolean {
  return readReference(rows, UNREADABLE).count > 0;
}

export function queueKey(queuedMs: number, revision: number, place: number): Buffer {
  const key = Buffer.allocUnsafe(QUEUE_KEY_BYTES);
  key.writeBigUInt64BE(BigInt(Math.max(0, Math.floor(queuedMs))), 0);
  key.writeBigUInt64BE(BigInt(revision), 8);
  key.writeUInt32BE(place, 16);
  return key;
}

/** The key of the same row with another date. */
export function redatedKey(key: Buffer, queuedMs: number): Buffer {
  const redated = queueKey(queuedMs, 0, 0);
  key.copy(redated, TIME_BYTES, TIME_BYTES);
  return redated;
}

/** When the row of this key was queued. */
export function queuedMsOf(key: Buffer): number {
  return key.readUInt32BE(0) * 2 ** 32 + key.readUInt32BE(4);
}

export function queueRow(blob: BlobRecord): Buffer {
  return Buffer.from(JSON.stringify({ blob }));
}

/** Throws `metadata-corrupt`. */
export function queuedBlob(row: Buffer): BlobRecord {
  try {
    return checked(fields({ blob }, {}), JSON.parse(row.toString('utf8')), 'row').blob;
  } catch (error) {
    throw new PredastoreError('metadata-corrupt', `queued blob: ${messageOf(error)}`, error);
  }
}

type Tables = Pick<ChangedTables, 'holders' | 'references' | 'reclaim'>;

/** The changes that one batch makes to the reference tables. */
export class ReferenceChanges {
  readonly #tables: Tables;
  readonly #nowMs: number;
  /** Keeps the queue keys of one batch apart. */
  #place = 0;

  constructor(tables: Tables, nowMs: number) {
    this.#tables = tables;
    this.#nowMs = nowMs;
  }

  /**
   * Updates the counts when the message with this revision changes the record at `subject` from `was` to
   * `is`.
   */
  *replace(subject: string, was: Naming, is: Naming, revision: number): Steps<BlobChange> {
    const [before, after] = [blobsOf(was), blobsOf(is)];
    const classBefore = classOf(was);
    const classAfter = classOf(is);
    const kept = commonPrefix(before, after);
    if (kept > 0 && kept === before.length && kept === after.length)
      return { before, after, classBefore, classAfter, keepsWrites: true, added: [], released: [] };
    // Adding first would count a blob twice under one subject. A blob that both records reference leaves the
    // queue again within the same transaction.
    const dropped = yield* this.#drop(subject, was, revision, kept);
    const counted = yield* this.#add(subject, is, kept);
    return {
      before,
      after,
      classBefore,
      classAfter,
      keepsWrites: false,
      added: without(counted, dropped),
      released: without(dropped, counted),
    };
  }

  /** Queues the blobs of a record that the view does not store. */
  *discard(subject: string, naming: Naming, revision: number): Steps {
    yield* this.#add(subject, naming);
    yield* this.#drop(subject, naming, revision);
  }

  /** Returns the blobs that were unreferenced before. It skips the first `kept` blobs. */
  *#add(subject: string, naming: Naming, kept = 0): Steps<readonly BlobRecord[]> {
    if (naming === 'unreadable') this.#count(UNREADABLE, subject);
    const added: BlobRecord[] = [];
    for (const blob of blobsOf(naming).slice(kept)) {
      if (this.#count(blob.write, subject)) added.push(blob);
      yield;
    }
    return added;
  }

  /** Returns the blobs that were queued. It skips the first `kept` blobs. */
  *#drop(subject: string, naming: Naming, revision: number, kept = 0): Steps<readonly BlobRecord[]> {
    if (naming === 'unreadable') this.#uncount(UNREADABLE, subject);
    const released: BlobRecord[] = [];
    for (const blob of blobsOf(naming).slice(kept)) {
      yield;
      if (!this.#uncount(blob.write, subject)) continue;
      const queued = queueKey(this.#nowMs, revision, this.#place);
      this.#place += 1;
      this.#tables.reclaim.set(queued, queueRow(blob));
      this.#tables.references.set(writeIdBytes(blob.write), queued);
      released.push(blob);
    }
    return released;
  }

  /** Returns true if this is the first reference. */
  #count(write: WriteId, subject: string): boolean {
    const { references, holders, reclaim } = this.#tables;
    const key = writeIdBytes(write);
    const { count, queued, holder } = referenceIn(references.get(key));
    if (queued !== undefined) reclaim.set(queued, undefined);
    references.set(key, count === 0 ? Buffer.from(subject, 'latin1') : countRow(count + 1));
    if (count === 0) return true;
    for (const one of holder === undefined ? [subject] : [holder, subject])
      holders.set(holderKey(write, one), Buffer.from(one, 'latin1'));
    return false;
  }

  /** Returns true if this was the last reference. */
  #uncount(write: WriteId, subject: string): boolean {
    const { references, holders } = this.#tables;
    const key = writeIdBytes(write);
    const { count, holder } = referenceIn(references.get(key));
    // This reference was never counted. Keeping the blob only costs space, whereas queueing it could lose
    // data.
    if (count === 0 || (holder !== undefined && holder !== subject)) return false;
    if (holder === undefined) holders.set(holderKey(write, subject), undefined);
    references.set(key, count === 1 ? undefined : countRow(count - 1));
    return count === 1;
  }
}

function classOf(naming: Naming): string | undefined {
  return typeof naming === 'object' && 'headers' in naming ? naming.storageClass : undefined;
}

/** A change of tags or a repair keeps all of up to 10,000 blobs, and an append all but the last few. */
function commonPrefix(were: readonly BlobRecord[], are: readonly BlobRecord[]): number {
  const differsAt = were.findIndex(
    ({ write, diskKind }, at) => write !== are[at]?.write || diskKind !== are[at].diskKind,
  );
  return differsAt < 0 ? were.length : differsAt;
}

function without(blobs: readonly BlobRecord[], others: readonly BlobRecord[]): readonly BlobRecord[] {
  if (blobs.length === 0 || others.length === 0) return blobs;
  const writes = new Set(others.map(({ write }) => write));
  return blobs.filter(({ write }) => !writes.has(write));
}

function holderKey(write: WriteId, subject: string): Buffer {
  return Buffer.from(write + hash('sha256', subject).slice(0, 2 * DIGEST_BYTES), 'hex');
}

function countRow(count: number): Buffer {
  const row = Buffer.allocUnsafe(COUNT_BYTES);
  row.writeUInt32BE(count);
  return row;
}
