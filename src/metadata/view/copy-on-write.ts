// Maintains the snapshot tables (retained-rows.ts) while the view applies a transaction.
//
// When a message changes a key for the first time since the newest snapshot of its bucket, the old record
// becomes a retained row. Writers take no part in this.
//
// Invariants:
//   1. The result depends only on the order of the messages. Every lookup goes through `RowChanges`, so it
//      does not matter where transactions end.
//   2. A retained row keeps the revision of the record. A mark gets that of the message.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { StoredSnapshot } from '../../contracts/snapshots.ts';
import { undefinedOn } from '../../base/core/errors.ts';
import { decodeObject, isDeleteMarker } from '../records/record-codec.ts';
import type { RecordName } from '../subjects.ts';
import { stored, storedRecord, viewKey } from '../rows/view-rows.ts';
import type { ChangedTables } from '../rows/view-tables.ts';
import {
  ABSENT_MARK,
  encodeEntries,
  encodeNumbers,
  entriesIn,
  LOST_MARK,
  numbersIn,
  retainedRowKey,
  type RetainedEntry,
} from '../rows/retained-rows.ts';
import { isSameObject } from './same-object.ts';
import { decodeSnapshot } from '../records/snapshot-codec.ts';

type ObjectName = Pick<RecordName & { readonly kind: 'object' }, 'bucketId' | 'key'>;

export interface RetainedChange extends ObjectName, RetainedEntry {
  /** Undefined removes the row. */
  readonly row: Buffer | undefined;
  /** The row replaces a record that was corrupt on this node. */
  readonly isLost?: true;
}

export class CopyOnWrite {
  readonly #tables: ChangedTables;
  /** The newest snapshot of each bucket that this transaction has looked up; 0: there is none. */
  readonly #newest = new Map<string, number>();

  constructor(tables: ChangedTables) {
    this.#tables = tables;
  }

  /** Applies the note of a snapshot to `snapshotBuckets`. `before` is the row that the note replaces. */
  applySnapshot(number: number, before: Buffer | undefined, { payload }: TailMessage): void {
    const { snapshotBuckets } = this.#tables;
    const isRemoved = payload.length === 0;
    // The catalog reports a record that cannot be read.
    const record: StoredSnapshot | undefined = undefinedOn('metadata-corrupt', () =>
      isRemoved ? before && decodeSnapshot(storedRecord(before)) : decodeSnapshot(payload),
    );
    const isLive = !isRemoved && record?.deleted !== true;
    for (const { id } of record?.buckets ?? []) {
      const rowKey = Buffer.from(id, 'latin1');
      const known = numbersIn(snapshotBuckets.get(rowKey));
      if (known.includes(number) === isLive) continue;
      const numbers = isLive
        ? [...known, number].sort((a, b) => a - b)
        : known.filter((one) => one !== number);
      snapshotBuckets.set(rowKey, numbers.length === 0 ? undefined : encodeNumbers(numbers));
    }
    this.#newest.clear();
  }

  /**
   * What a message on the subject of an object does to the retained rows. `object` is the row in `objects`
   * that the message replaces, as `getReplaced` returns it.
   */
  changeFor(name: ObjectName, object: Buffer | undefined, message: TailMessage): RetainedChange | undefined {
    const { bucketId, key } = name;
    const number = this.#newestOf(bucketId);
    if (number === 0) return undefined;
    const { payload, sequence } = message;
    const becomesAbsent = payload.length === 0 || isDeleteMarker(payload);
    const last = entriesIn(this.#tables.retainedKeys.get(viewKey(bucketId, key))).at(-1);
    if (last !== undefined && last.number >= number) {
      // The live key says the same as the mark again. Without this, temporary keys would pile up marks.
      const isRedundant = last.isAbsent && becomesAbsent;
      return isRedundant
        ? { bucketId, key, number: last.number, row: undefined, isAbsent: false }
        : undefined;
    }
    if (object === undefined)
      return becomesAbsent
        ? undefined
        : { bucketId, key, number, row: stored(sequence, ABSENT_MARK), isAbsent: true };
    return retentionOf({ bucketId, key, number, row: object, isAbsent: false }, message);
  }

  /** Stores a retained row and its index entry. Returns the row that it replaces, like `getReplaced`. */
  store({ bucketId, number, key, row, isAbsent }: RetainedChange): Buffer | undefined {
    const { retained, retainedKeys } = this.#tables;
    const rowKey = retainedRowKey(bucketId, number, key);
    const before = retained.getReplaced(rowKey);
    retained.set(rowKey, row);
    const indexKey = viewKey(bucketId, key);
    const entries = entriesIn(retainedKeys.get(indexKey)).filter((entry) => entry.number !== number);
    if (row !== undefined)
      entries.splice(entries.findLastIndex((entry) => entry.number < number) + 1, 0, { number, isAbsent });
    retainedKeys.set(indexKey, entries.length === 0 ? undefined : encodeEntries(entries));
    return before;
  }

  #newestOf(bucketId: string): number {
    const { snapshotBuckets } = this.#tables;
    if (snapshotBuckets.count === 0) return 0;
    const newest =
      this.#newest.get(bucketId) ??
      numbersIn(snapshotBuckets.get(Buffer.from(bucketId, 'latin1'))).at(-1) ??
      0;
    this.#newest.set(bucketId, newest);
    return newest;
  }
}

/** Undefined if the message changes only the placement. A record that cannot be decoded is kept as it is. */
function retentionOf(
  old: RetainedChange & { readonly row: Buffer },
  { payload, sequence }: TailMessage,
): RetainedChange | undefined {
  const record = undefinedOn('metadata-corrupt', () => storedRecord(old.row));
  if (record === undefined) return { ...old, row: stored(sequence, LOST_MARK), isLost: true };
  const isSame =
    payload.length > 0 &&
    undefinedOn('metadata-corrupt', () => isSameObject(decodeObject(record), decodeObject(payload)));
  return isSame === true ? undefined : old;
}
