// Reads and changes small records. `compareAndSet` is the update loop that they share, and `recordTable`
// provides the table of a record kind.

import { PredastoreError } from '../../base/core/errors.ts';
import type { CommitOutcome, Expectation, Versioned } from '../records/commits.ts';
import { decoded, encodeJson } from '../records/record-codec.ts';
import type { RecordKind } from '../records/record-kind.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';

/** Callers that change one record at the same time conflict at most this often. */
const TRIES_MAX = 5;

/** One record. `Written` includes undefined if the record can be removed. */
interface StoredRecord<Kept, Written> {
  readonly triesMax?: number | undefined;
  /** Includes every change that was acknowledged before the call. */
  readonly read: () => Promise<Versioned<Kept> | undefined>;
  readonly write: (record: Written, expected: Expectation) => Promise<CommitOutcome>;
}

type Edit<Kept, Written> = (before: Versioned<Kept> | undefined) => Written | Promise<Written>;

interface Change<Kept, Written> {
  readonly before: Versioned<Kept> | undefined;
  readonly after: Written;
  /** The revision of `after`. Absent if nothing was written. */
  readonly revision?: number;
}

/**
 * Replaces a record by what `edit` returns. `edit` runs again after a conflict, may throw to refuse, and
 * returns the record that it got to write nothing. Resolves with undefined if every attempt had a conflict.
 */
export async function tryCompareAndSet<Kept, Written>(
  { triesMax = TRIES_MAX, read, write }: StoredRecord<Kept, Written>,
  edit: Edit<Kept, Written>,
): Promise<Change<Kept, Written> | undefined> {
  for (let tries = 0; tries < triesMax; tries += 1) {
    const before = await read();
    const after: Written = await edit(before);
    if (Object.is(after, before?.record)) return { before, after };
    const outcome = await write(after, before === undefined ? 'absent' : { revision: before.revision });
    if (outcome.kind === 'committed') return { before, after, revision: outcome.revision };
  }
  return undefined;
}

/** Likewise, but resolves with the new record, or rejects with an error that names `what`. */
export async function compareAndSet<Kept, Written>(
  stored: StoredRecord<Kept, Written> & { readonly what: string },
  edit: Edit<Kept, Written>,
): Promise<Written> {
  const change = await tryCompareAndSet(stored, edit);
  if (change !== undefined) return change.after;
  throw new PredastoreError('metadata-unavailable', `${stored.what} keeps changing`);
}

/** The record at a subject. A committed write is in the view when it resolves. */
export function storedAt<Kept extends object>(
  parts: TableParts,
  subject: string,
  decode: (bytes: Uint8Array) => Kept,
  what = `the record ${subject}`,
): StoredRecord<Kept, Kept | undefined> & { readonly what: string } {
  return {
    what,
    read: async () => decoded(await parts.read(subject), decode),
    write: (record, expected) =>
      commitAndAwaitView(parts, { subject, record: record && encodeJson(record), expected }),
  };
}

export interface RecordTable<Kept> {
  /**
   * Resolves when `get` and `list` have every change that was acknowledged before the call, with a sequence
   * of the stream that they have reached.
   */
  readonly catchUp: () => Promise<number>;
  /** From the local view, without waiting. Returns the same object until the record changes. */
  readonly get: (name: string) => Kept | undefined;
  /** From the local view, in name order. */
  readonly list: () => readonly Kept[];
  /** Like `list`, but cheaper, in any order. */
  readonly values: () => readonly Kept[];
  /** Includes every change that was acknowledged before the call. */
  readonly read: (name: string) => Promise<Kept | undefined>;
  /** Stores a record whatever was there, or removes it. The change is in the view when this resolves. */
  readonly put: (name: string, record: Kept | undefined) => Promise<void>;
  /** Likewise, by `compareAndSet`. */
  readonly change: (
    name: string,
    edit: (before: Kept | undefined) => Kept | undefined | Promise<Kept | undefined>,
  ) => Promise<void>;
}

export function recordTable<Kept extends object>(
  parts: TableParts,
  kind: RecordKind<Kept>,
): Omit<RecordTable<Kept>, 'catchUp'> {
  const at = (name: string) => storedAt(parts, kind.subject(name), kind.decode);
  return {
    get: (name) => parts.view.decoded.of(kind).get(name)?.record,
    list: () => [...parts.view.decoded.of(kind).records().values()],
    values: () => Array.from(parts.view.decoded.of(kind).values(), ({ record }) => record),
    read: async (name) => (await at(name).read())?.record,
    put: async (name, record) => {
      await at(name).write(record, 'any');
    },
    change: async (name, edit) => {
      await compareAndSet({ ...at(name), triesMax: kind.triesMax }, (before) => edit(before?.record));
    },
  };
}
