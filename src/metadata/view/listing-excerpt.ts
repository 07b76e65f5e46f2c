// Copies the part of the view that one page of a listing needs, so that another thread can scan it.
//
// Copying groups of rows costs a small fraction of decoding them. The copy is exact for the position at which
// it was made, so the other thread needs no access to LMDB, whose file may be replaced or compacted
// meanwhile.
//
// Invariant: a scan of an excerpt returns the page that a scan of the view would, or throws. The chain of the
// groups shows that none is missing (../rows/row-groups.ts).

import type { RangeOptions } from 'lmdb';
import { MIB } from '../../base/core/limits.ts';
import type { StreamPoint } from '../records/commits.ts';
import { bytesOf, decodeGroup, latin1Of, NO_NEXT, rowCount } from '../rows/row-group.ts';
import { RowGroups, type GroupReader } from '../rows/row-groups.ts';
import { viewKey } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { bounded, GROUP_END, scanObjects, type ListPage, type ListQuery } from './listing.ts';
import { scanCurrent, unwrittenIn, withUnwrittenObjects } from './unwritten-rows.ts';
import type { ViewWriter } from './view-writer.ts';

/** Four times what a thousand usual records take. */
const EXCERPT_BYTES_MAX = MIB;
/** A scan looks at one row after its page, and at one more if that one is not written yet. */
const ROWS_AHEAD = 2;

/** What the bytes of an excerpt are, in their order. */
export interface ExcerptIndex {
  readonly query: ListQuery;
  readonly groups: readonly (readonly [first: string, lengthBytes: number])[];
  readonly unwritten: readonly (readonly [subject: string, sequence: number, lengthBytes: number])[];
}

export interface Excerpt {
  readonly index: ExcerptIndex;
  /** They share their memory with nothing. */
  readonly bytes: Uint8Array;
  readonly position: StreamPoint;
}

type Writer = Pick<ViewWriter, 'unwrittenAfter'>;

export function excerptOrPage(stored: ViewTables, writer: Writer, query: ListQuery): Excerpt | ListPage {
  return (
    excerptOf(stored, writer, query) ??
    scanCurrent(stored, writer, query, (tables) => scanObjects(tables, query))
  );
}

/** Undefined if it would be too large, and with a delimiter, because such a scan skips most rows. */
function excerptOf(stored: ViewTables, writer: Writer, query: ListQuery): Excerpt | undefined {
  if (query.delimiter !== '') return undefined;
  const { messages, position } = unwrittenIn(stored, writer, query.bucketId);
  const parts: Uint8Array[] = [];
  const groups: [string, number][] = [];
  let lengthBytes = messages.reduce((sum, { payload }) => sum + payload.length, 0);
  // Each of the messages may hide a row.
  for (const [first, value] of groupsFor(stored.objects, query, query.limit + ROWS_AHEAD + messages.length)) {
    lengthBytes += value.length;
    if (lengthBytes > EXCERPT_BYTES_MAX) return undefined;
    groups.push([first, value.length]);
    parts.push(value);
  }
  const bytes = Buffer.allocUnsafeSlow(lengthBytes);
  let at = 0;
  for (const part of [...parts, ...messages.map(({ payload }) => payload)]) {
    bytes.set(part, at);
    at += part.length;
  }
  const unwritten = messages.map(
    ({ subject, sequence, payload }) => [subject, sequence, payload.length] as const,
  );
  return { index: { query, groups, unwritten }, bytes, position };
}

/** The groups from the start of the page on, until they have this many rows after it or the prefix ends. */
function* groupsFor(
  rows: RowGroups,
  { bucketId, prefix, after }: ListQuery,
  rowsWanted: number,
): Generator<readonly [first: string, value: Buffer]> {
  const [begin, marker] = [Buffer.from(prefix), Buffer.from(after)];
  const start = bounded(viewKey(bucketId, marker.compare(begin) > 0 ? marker : begin));
  const end = latin1Of(bounded(viewKey(bucketId, Buffer.concat([begin, GROUP_END]))));
  let left: number | undefined;
  for (const { key, value } of rows.groups.getRange({ start: rows.groupKeyOf(start) })) {
    const group = decodeGroup(rows.seed, latin1Of(key), value);
    yield [group.first, value];
    // The rows of the first group may all lie before the start.
    left = left === undefined ? rowsWanted : left - rowCount(group);
    if (left <= 0 || group.next === NO_NEXT || group.next >= end) return;
  }
}

/** Throws a `ViewCorruptionError` if the rows are corrupt. */
export function scanExcerpt({ query, groups, unwritten }: ExcerptIndex, bytes: Uint8Array): ListPage {
  let at = bytes.byteOffset;
  const take = (length: number): Buffer => Buffer.from(bytes.buffer, (at += length) - length, length);
  const copied = new CopiedGroups(
    groups.map(([first, length]) => ({ key: bytesOf(first), value: take(length) })),
  );
  const messages = unwritten.map(([subject, sequence, length]) => ({
    subject,
    sequence,
    payload: take(length),
  }));
  // The size of a group matters only to a writer.
  const objects = withUnwrittenObjects(new RowGroups(copied, 'objects', Infinity), messages, query);
  return scanObjects({ objects }, query);
}

interface CopiedGroup {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Consecutive groups of a table, in place of LMDB. */
class CopiedGroups implements GroupReader {
  readonly #groups: readonly CopiedGroup[];

  constructor(groups: readonly CopiedGroup[]) {
    this.#groups = groups;
  }

  getKeys(options: RangeOptions): Iterable<Buffer> {
    return this.getRange(options).map(({ key }) => key);
  }

  getRange({ start, reverse = false }: RangeOptions): readonly CopiedGroup[] {
    const order = ({ key }: CopiedGroup): number => key.compare(start as Buffer);
    return reverse
      ? this.#groups.filter((group) => order(group) <= 0).reverse()
      : this.#groups.filter((group) => order(group) >= 0);
  }

  getBinaryFast(wanted: Buffer): Buffer | undefined {
    return this.#groups.find(({ key }) => key.equals(wanted))?.value;
  }
}
