// Reads, lists and commits object records. Each key has one, which describes its current version.

import type { ObjectRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type {
  Commit,
  CommitOutcome,
  Conditional,
  Expectation,
  Versioned,
  ViewCondition,
  WriteWatch,
} from '../records/commits.ts';
import type { EventNote } from '../records/event-note.ts';
import type { RecentRenames } from '../log/recent-renames.ts';
import { decodeObject, encodeObject } from '../records/record-codec.ts';
import { objectSubject, parseSubject, versionName, versionSubject } from '../subjects.ts';
import { scanObjects, type ListPage, type ListQuery } from '../view/listing.ts';
import { escapedKey, ROW_KEY_BYTES_MAX, VERSION_TAIL_BYTES } from '../rows/view-rows.ts';
import { recordFinder } from './key-commits.ts';
import type { TableParts } from './table-parts.ts';

export interface ObjectAddress {
  readonly bucketId: string;
  readonly key: string;
}

/** An atomic change of a key's current version, in a bucket that is or was versioned. */
export interface HeadChange {
  /** The new current version. If it is absent, the key is removed. */
  readonly head?: ObjectRecord;
  /** The expected current version. */
  readonly expected: Exclude<Expectation, 'any'>;
  /** The current record, if it is to be archived. */
  readonly archived?: ObjectRecord;
  /** The key is absent now, or its current version is a delete marker. */
  readonly wasAbsent?: boolean;
  /** `archived` was never current here: it is a replica of an older version. */
  readonly isArchivedNew?: true;
  /** The event note for the new head, or for its removal. */
  readonly note?: EventNote;
  readonly condition?: ViewCondition | undefined;
  /**
   * A version that leaves the archive: it is promoted to current, or it is the `null` version and is
   * replaced.
   */
  readonly dropped?: { readonly version: string; readonly revision: number };
}

/** An atomic move of a record to another key of its bucket, which was never versioned. */
interface Move {
  readonly record: ObjectRecord;
  /** What is expected at the new key. */
  readonly expected: Expectation;
  readonly note: EventNote | undefined;
  readonly from: { readonly key: string; readonly revision: number; readonly note: EventNote | undefined };
  readonly condition: ViewCondition;
}

export type ObjectTable = ReturnType<typeof objectTable>;

export function objectTable(parts: TableParts, renames: RecentRenames) {
  const { log, readCurrent, peek, list } = parts;
  const objectOf = cachingDecoder();
  return {
    /** The current version; it may be a delete marker. */
    get: (address: ObjectAddress): Promise<Versioned<ObjectRecord> | undefined> =>
      readCurrent(subjectOf(address)).then(objectOf),

    /**
     * The record in the local view, which may be stale. It is only a hint of what `get` will return.
     * `version` names an archived version.
     */
    peek: (address: ObjectAddress, version?: string): Versioned<ObjectRecord> | undefined => {
      try {
        return objectOf(peek(subjectOf(address, version)));
      } catch {
        return undefined; // a damaged row gives no hint; `get` reports what is wrong
      }
    },

    /**
     * Retries after a timeout are internal and deduplicated, so `conflict` always means another writer's
     * record.
     */
    put: (
      address: ObjectAddress,
      record: ObjectRecord,
      expectation: Expectation | Conditional,
      note?: EventNote,
    ): Promise<CommitOutcome> => {
      const { expected, condition, asOf } = conditionalOf(expectation);
      return log.commit({
        subject: subjectOf(address),
        record: encodeObject(record),
        expected,
        note,
        condition,
        asOf,
      });
    },

    findSince: recordFinder(parts),

    /** Must be called before any shard of the write is stored. */
    watchWrite: (write: WriteId): WriteWatch => log.watchWrite(write),

    /**
     * Whether the local view still has the record at this revision. `version`: its name, if it is archived.
     */
    isUnchanged: (address: ObjectAddress, revision: number, version?: string): boolean =>
      peek(subjectOf(address, version))?.revision === revision,

    /** `committed` has the revision of the new head, or of its tombstone. */
    change: (address: ObjectAddress, change: HeadChange): Promise<CommitOutcome> =>
      changeHead(log, address, change),

    /**
     * `committed` has the revision of the new record. It is written before the old one is removed, so its
     * blobs are always referenced. Readers get both messages or neither.
     */
    move: (address: ObjectAddress, { record, from, ...commit }: Move): Promise<CommitOutcome> =>
      log.commitAll([
        { subject: subjectOf(address), record: encodeObject(record), beginsPair: true, ...commit },
        {
          subject: objectSubject(address.bucketId, from.key),
          record: undefined,
          expected: { revision: from.revision },
          note: from.note,
        },
      ]),

    /** The key to which recent renames have taken the record with this revision, and its revision there. */
    renamedTo: (address: ObjectAddress, revision: number): { key: string; revision: number } | undefined => {
      const last = renames.follow({ subject: subjectOf(address), revision });
      if (last === undefined) return undefined;
      const name = parseSubject(last.subject);
      return name.kind === 'object' ? { key: name.key.toString('utf8'), revision: last.revision } : undefined;
    },

    /** Writes a tombstone. */
    remove: (
      address: ObjectAddress,
      _requestId: string,
      expectation: Expectation | Conditional,
      note?: EventNote,
    ): Promise<CommitOutcome> => {
      const { expected, condition } = conditionalOf(expectation);
      assert(expected !== 'absent', 'what is absent cannot be removed');
      const subject = subjectOf(address);
      return log.commit({ subject, record: undefined, expected, note, condition });
    },

    list: (query: ListQuery): Promise<ListPage> => list(query, (tables) => scanObjects(tables, query)),

    listOrCopy: parts.listOrCopy,
  };
}

/**
 * The feed returns the same buffer while it caches a record, so an object that is read range by range is
 * decoded once.
 */
function cachingDecoder(): (kept: Versioned<Buffer> | undefined) => Versioned<ObjectRecord> | undefined {
  const known = new WeakMap<Versioned<Buffer>, Versioned<ObjectRecord>>();
  return (kept) => {
    if (kept === undefined) return undefined;
    if (!known.has(kept)) known.set(kept, { record: decodeObject(kept.record), revision: kept.revision });
    return known.get(kept);
  };
}

function subjectOf({ bucketId, key }: ObjectAddress, version?: string): string {
  return version === undefined ? objectSubject(bucketId, key) : versionSubject(bucketId, version, key);
}

function conditionalOf(expected: Expectation | Conditional): Conditional {
  return typeof expected === 'object' && 'condition' in expected
    ? expected
    : { expected, condition: undefined };
}

async function changeHead(
  log: TableParts['log'],
  address: ObjectAddress,
  change: HeadChange,
): Promise<CommitOutcome> {
  const { head, expected, archived, dropped, note, condition } = change;
  const { bucketId, key } = address;
  const record = head && encodeObject(head);
  const wasAbsent = change.wasAbsent === true && (head === undefined || head.deleteMarker === true);
  const current = { subject: subjectOf(address), record, expected, note, wasAbsent, condition };
  const commits: Commit[] = [current];
  if (archived !== undefined) {
    refuseUnlistable(bucketId, key);
    const version = versionSubject(bucketId, versionName(archived), key);
    // The version is archived before the head changes, so that the reference count of its blobs never drops
    // to zero in between.
    commits.unshift({
      subject: version,
      record: encodeObject(archived),
      expected: 'absent',
      wasAbsent: change.isArchivedNew,
    });
  }
  if (dropped !== undefined) {
    const { version, revision } = dropped;
    assert(
      head !== undefined && versionName(head) === version,
      'a version leaves the archive for a head of its name',
    );
    const subject = versionSubject(bucketId, version, key);
    commits.push({ subject, record: undefined, expected: { revision } });
  }
  if (commits.length === 1) return log.commit(current);
  const outcome = await log.commitAll(commits);
  if (outcome.kind === 'conflict') return outcome;
  return { kind: 'committed', revision: outcome.revision + commits.indexOf(current) };
}

function refuseUnlistable(bucketId: string, key: string): void {
  if (escapedKey(bucketId, Buffer.from(key)).length <= ROW_KEY_BYTES_MAX - VERSION_TAIL_BYTES) return;
  throw new PredastoreError('internal', 'a key with that many zero bytes cannot have versions');
}
