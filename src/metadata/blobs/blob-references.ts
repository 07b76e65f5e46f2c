// Which records name each blob, how many they are, and what happens when the last one stops.
//
// Blobs are shared: a copy names the blobs of its source, a completed object those of its parts until the upload is removed. So
// each is counted, over object records and part records, and queued for reclaim when nothing names it any more.
//
//   holders     write id (16 bytes) ‖ first 16 bytes of SHA-256(subject) → subject of the record. In write id order, that is in the
//               order in which blobs were written.
//   references  write id (16 bytes) → count (4), or the key of its row in the reclaim queue (20). So a blob that the view has seen
//               and that is not reclaimed yet is either counted or queued, never both.
//   reclaim     queued at (ms, 8 bytes) ‖ revision that let go of the blob (8) ‖ place in the batch (4) → blob, JSON
//
// Invariants:
//   1. All this and the records change in one transaction: a blob has a holder, and a count, for each record of the view that names it.
//   2. A blob that is named again leaves the queue.
//   3. A record that cannot be read may name anything: while there is one, nothing is reclaimed.

import { hash } from 'node:crypto';
import type { BlobRecord } from '../../contracts/records.ts';
import { checked, fields } from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../core/errors.ts';
import { writeIdBytes, type WriteId } from '../../core/ids.ts';
import { blob } from '../records/blob-pack.ts';
import type { ChangedTables, Rows } from '../view/view-tables.ts';
import { blobsOf, type Naming } from '../records/record-codec.ts';

const COUNT_BYTES = 4;
const DIGEST_BYTES = 16;
/** More than what follows the write id in the row key of a holder. */
export const HOLDER_BYTES = DIGEST_BYTES + 1;
const QUEUE_KEY_BYTES = 20;
/** Counts the records that cannot be read: no write has this id. */
const UNREADABLE = 'f'.repeat(32) as WriteId;

interface Reference {
  readonly count: number;
  /** Key of the row in the reclaim queue. */
  readonly queued: Buffer | undefined;
}

export function readReference(rows: Pick<Rows, 'getBinary'>, write: WriteId): Reference {
  return referenceIn(rows.getBinary(writeIdBytes(write)));
}

function referenceIn(row: Buffer | undefined): Reference {
  if (row === undefined) return { count: 0, queued: undefined };
  if (row.length > COUNT_BYTES) return { count: 0, queued: row };
  if (row.length < COUNT_BYTES)
    throw new PredastoreError('metadata-corrupt', 'a count of references is cut short');
  return { count: row.readUInt32BE(), queued: undefined };
}

/** Whether some record of the view cannot be read. */
export function hasUnreadable(rows: Rows): boolean {
  return readReference(rows, UNREADABLE).count > 0;
}

export function queueKey(queuedMs: number, revision: number, place: number): Buffer {
  const key = Buffer.allocUnsafe(QUEUE_KEY_BYTES);
  key.writeBigUInt64BE(BigInt(Math.max(0, Math.floor(queuedMs))), 0);
  key.writeBigUInt64BE(BigInt(revision), 8);
  key.writeUInt32BE(place, 16);
  return key;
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

/** What a batch does to them. */
export class ReferenceChanges {
  readonly #tables: Tables;
  readonly #nowMs: number;
  /** Keeps the queue keys of one batch apart. */
  #place = 0;

  constructor(tables: Tables, nowMs: number) {
    this.#tables = tables;
    this.#nowMs = nowMs;
  }

  /** The record at `subject` was `before` and is `after` now, with the message of this revision. */
  replace(subject: string, before: Naming, after: Naming, revision: number): void {
    const digest = hash('sha256', subject).slice(0, 2 * DIGEST_BYTES);
    const holderKey = (write: WriteId): Buffer => Buffer.from(write + digest, 'hex');
    for (const { write } of blobsOf(before)) this.#tables.holders.set(holderKey(write), undefined);
    for (const { write } of blobsOf(after))
      this.#tables.holders.set(holderKey(write), Buffer.from(subject, 'latin1'));
    // What both name never looks unused.
    this.#add(after);
    this.#drop(before, revision);
  }

  /** Queues what a record names that nobody keeps. */
  discard(naming: Naming, revision: number): void {
    this.#add(naming);
    this.#drop(naming, revision);
  }

  #add(naming: Naming): void {
    if (naming === 'unreadable') this.#count(UNREADABLE);
    for (const { write } of blobsOf(naming)) this.#count(write);
  }

  #drop(naming: Naming, revision: number): void {
    if (naming === 'unreadable') this.#uncount(UNREADABLE);
    for (const blob of blobsOf(naming)) {
      if (!this.#uncount(blob.write)) continue;
      const queued = queueKey(this.#nowMs, revision, this.#place);
      this.#place += 1;
      this.#tables.reclaim.set(queued, queueRow(blob));
      this.#tables.references.set(writeIdBytes(blob.write), queued);
    }
  }

  #count(write: WriteId): void {
    const key = writeIdBytes(write);
    const { count, queued } = referenceIn(this.#tables.references.get(key));
    if (queued !== undefined) this.#tables.reclaim.set(queued, undefined);
    this.#tables.references.set(key, countRow(count + 1));
  }

  /** True when that was the last one. */
  #uncount(write: WriteId): boolean {
    const key = writeIdBytes(write);
    const { count } = referenceIn(this.#tables.references.get(key));
    // Never counted: leaving it alone costs space, queueing it could cost data.
    if (count === 0) return false;
    this.#tables.references.set(key, count === 1 ? undefined : countRow(count - 1));
    return count === 1;
  }
}

function countRow(count: number): Buffer {
  const row = Buffer.allocUnsafe(COUNT_BYTES);
  row.writeUInt32BE(count);
  return row;
}
