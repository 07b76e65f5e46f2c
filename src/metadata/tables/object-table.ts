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
} from '../log/commits.ts';
import type { EventNote } from '../log/event-note.ts';
import { decodeObject, encodeObject } from '../records/record-codec.ts';
import { objectSubject, versionName, versionSubject } from '../subjects.ts';
import { scanObjects, withPosition, type ListPage, type ListQuery } from '../view/listing.ts';
import { escapedKey, ROW_KEY_BYTES_MAX, VERSION_TAIL_BYTES } from '../view/view-rows.ts';
import type { TableParts } from './table-parts.ts';

export interface ObjectAddress {
  readonly bucketId: string;
  readonly key: string;
}

/**
 * What becomes of the current version of a key in a bucket that is or was versioned: one step, all of it or
 * nothing.
 */
export interface HeadChange {
  /** What becomes current; absent: nothing is left of the key. */
  readonly head?: ObjectRecord;
  /** What is current now. */
  readonly expected: Exclude<Expectation, 'any'>;
  /** The record that is current now, where it is to be kept: it goes to the archive. */
  readonly archived?: ObjectRecord;
  /** What is current now is a delete marker, or there is nothing. */
  readonly wasAbsent?: boolean;
  /** `archived` was never current here: it is a replica of an older version. */
  readonly isArchivedNew?: true;
  /** What followers of the stream are told of the new head, or of its absence. */
  readonly note?: EventNote;
  readonly condition?: ViewCondition | undefined;
  /** Leaves the archive: promoted to be current, or the `null` version that another one replaces. */
  readonly dropped?: { readonly version: string; readonly revision: number };
}

export type ObjectTable = ReturnType<typeof objectTable>;

export function objectTable({ log, view, read, peek, catchUp }: TableParts) {
  // The feed gives the same one again while it remembers an object: who reads it range by range has it
  // decoded once.
  const known = new WeakMap<Versioned<Buffer>, Versioned<ObjectRecord>>();
  const objectOf = (kept: Versioned<Buffer> | undefined): Versioned<ObjectRecord> | undefined => {
    if (kept === undefined) return undefined;
    if (!known.has(kept)) known.set(kept, { record: decodeObject(kept.record), revision: kept.revision });
    return known.get(kept);
  };
  return {
    /** The current version; it may be a delete marker. */
    get: async (address: ObjectAddress): Promise<Versioned<ObjectRecord> | undefined> =>
      objectOf(await read(subjectOf(address))),

    /**
     * What the local view has, perhaps of long ago: a hint of what `get` will say, never an answer.
     * `version`: its name, if it is archived.
     */
    peek: (address: ObjectAddress, version?: string): Versioned<ObjectRecord> | undefined => {
      try {
        return objectOf(peek(subjectOf(address, version)));
      } catch {
        return undefined; // a damaged row gives no hint; `get` reports what is wrong
      }
    },

    /**
     * Retries after an ambiguous timeout happen inside and are recognised; a `conflict` is another writer's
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

    /** Writes a tombstone. */
    remove: (
      address: ObjectAddress,
      _requestId: string,
      expectation: Expectation | Conditional,
      note?: EventNote,
    ): Promise<CommitOutcome> => {
      const { expected, condition } = conditionalOf(expectation);
      assert(expected !== 'absent', 'what is absent cannot be removed');
      return log.commit({ subject: subjectOf(address), record: undefined, expected, note, condition });
    },

    list: async (query: ListQuery): Promise<ListPage> => {
      await catchUp();
      return view.read((tables) => withPosition(scanObjects(tables, query), tables));
    },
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
    // Before the head moves: the view never counts the blobs of the archived record to nothing in between.
    commits.unshift({
      subject: version,
      record: encodeObject(archived),
      expected: 'absent',
      wasAbsent: change.isArchivedNew,
    });
  }
  if (dropped !== undefined) {
    const { version, revision } = dropped;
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
