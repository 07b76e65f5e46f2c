// Shows a listing the changes that were delivered to the view and still wait for its next transaction
// (view-writer.ts).
//
// A listing must include every acknowledged write. If it waited for a transaction instead, a client that
// lists between its writes would make the disk store a dozen scattered pages for each of them.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import type { StreamPoint } from '../records/commits.ts';
import { isDeleteMarker } from '../records/record-codec.ts';
import { bytesOf, latin1Of, rowChecksum, type Row } from '../rows/row-group.ts';
import { RowGroups, type GroupReader, type RowRange } from '../rows/row-groups.ts';
import { viewKey } from '../rows/view-rows.ts';
import { readState } from '../rows/view-state.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { parseSubject, type RecordName } from '../subjects.ts';
import type { ListQuery, Page } from './listing.ts';
import { rowOf, versionPlaceOf } from './view-batch.ts';
import type { ViewWriter } from './view-writer.ts';

export type ListedKeys = Pick<ListQuery, 'bucketId' | 'prefix'>;

export interface ListedTables {
  /** Only the objects and versions of the listed keys are current. */
  readonly tables: ViewTables;
  /** The last message that they show. */
  readonly position: StreamPoint;
}

type ListedName = RecordName & { readonly kind: 'object' | 'version' };
type Writer = Pick<ViewWriter, 'unwrittenAfter'>;

/** Scans a page that shows the unwritten changes too, and adds its position. */
export function scanCurrent<Entry>(
  stored: ViewTables,
  writer: Writer,
  keys: ListedKeys,
  scan: (tables: ViewTables) => Page<Entry>,
): Page<Entry> {
  const { tables, position } = withUnwritten(stored, writer, keys);
  const { entries, truncated } = scan(tables);
  return { entries, truncated, position };
}

/**
 * The result is valid until the next turn of the event loop, like the read transaction of `stored`.
 *
 * @internal Exported for tests.
 */
export function withUnwritten(stored: ViewTables, writer: Writer, keys: ListedKeys): ListedTables {
  const { messages, position } = unwrittenIn(stored, writer, keys.bucketId);
  const overlay = {
    objects: new OverlaidRows(stored.objects),
    markers: new OverlaidRows(stored.markers),
    versions: new OverlaidRows(stored.versions),
    nullVersions: new OverlaidRows(stored.nullVersions),
  };
  for (const [name, message] of listed(messages, keys)) setRows(overlay, name, message);
  return { tables: { ...stored, ...overlay }, position };
}

/** Like `withUnwritten`, for the table of objects alone. */
export function withUnwrittenObjects(
  stored: RowGroups<GroupReader>,
  messages: readonly TailMessage[],
  keys: ListedKeys,
): RowGroups<GroupReader> {
  const objects = new OverlaidRows(stored);
  for (const [name, message] of listed(messages, keys))
    if (name.kind === 'object') objects.set(viewKey(name.bucketId, name.key), currentRowsOf(message).object);
  return objects;
}

/** The messages that `stored` lacks and that may concern the bucket, and the position after all of them. */
export function unwrittenIn(
  stored: ViewTables,
  writer: Writer,
  bucketId: string,
): { readonly messages: readonly TailMessage[]; readonly position: StreamPoint } {
  // A transaction in progress may be visible already, so the position must come from the rows themselves.
  const state = readState(stored.state);
  const messages: TailMessage[] = [];
  let last: Pick<TailMessage, 'sequence' | 'storedMs'> = {
    sequence: state.position.applied,
    storedMs: state.appliedMs ?? 0,
  };
  for (const message of writer.unwrittenAfter(state.position.applied)) {
    last = message;
    if (message.subject.includes(bucketId)) messages.push(message);
  }
  return { messages, position: { sequence: last.sequence, storedMs: last.storedMs ?? 0 } };
}

function* listed(
  messages: readonly TailMessage[],
  { bucketId, prefix }: ListedKeys,
): Generator<readonly [ListedName, TailMessage]> {
  const start = Buffer.from(prefix);
  for (const message of messages) {
    const name = parseSubject(message.subject);
    if (name.kind !== 'object' && name.kind !== 'version') continue;
    if (name.bucketId === bucketId && start.equals(name.key.subarray(0, start.length))) yield [name, message];
  }
}

/** The rows of a current record in the two tables that it may belong to. */
function currentRowsOf(message: TailMessage): Record<'object' | 'marker', Buffer | undefined> {
  const row = rowOf(message);
  const isMarker = row !== undefined && isDeleteMarker(message.payload);
  return isMarker ? { object: undefined, marker: row } : { object: row, marker: undefined };
}

/** Changes the same rows as view-batch.ts will. */
function setRows(
  {
    objects,
    markers,
    versions,
    nullVersions,
  }: Record<'objects' | 'markers' | 'versions' | 'nullVersions', OverlaidRows<GroupReader>>,
  name: ListedName,
  message: TailMessage,
): void {
  const key = viewKey(name.bucketId, name.key);
  if (name.kind === 'object') {
    const { object, marker } = currentRowsOf(message);
    objects.set(key, object);
    markers.set(key, marker);
    return;
  }
  const row = rowOf(message);
  const isNull = name.version === NULL_VERSION;
  const place = versionPlaceOf(name, message, isNull ? nullVersions.getBinary(key) : undefined);
  if (typeof place === 'string') return;
  versions.set(place.before, undefined);
  versions.set(place.after, row);
  if (isNull) nullVersions.set(key, row && place.after);
}

/** A table whose lookups and scans prefer the rows that were set in memory. */
class OverlaidRows<Groups extends GroupReader> extends RowGroups<Groups> {
  /** `undefined` hides a stored row. */
  readonly #rows = new Map<string, Row | undefined>();
  #sortedKeys: readonly string[] | undefined;

  constructor({ groups, name, groupBytes }: RowGroups<Groups>) {
    super(groups, name, groupBytes);
  }

  set(key: Buffer, value: Buffer | undefined): void {
    const text = latin1Of(key);
    this.#rows.set(text, value && [text, latin1Of(value), rowChecksum(this.seed, key, value)]);
    this.#sortedKeys = undefined;
  }

  override getBinary(key: Buffer): Buffer | undefined {
    if (!this.#rows.has(latin1Of(key))) return super.getBinary(key);
    const row = this.#rows.get(latin1Of(key));
    return row && bytesOf(row[1]);
  }

  override unverifiedRows(range: RowRange): Generator<Row> {
    return this.#rows.size === 0 ? super.unverifiedRows(range) : this.#limited(range);
  }

  *#limited({ limit = Infinity, ...range }: RowRange): Generator<Row> {
    let left = limit;
    for (const row of this.#merged(range)) {
      if (left === 0) return;
      left -= 1;
      yield row;
    }
  }

  *#merged(range: RowRange): Generator<Row> {
    const keys = (this.#sortedKeys ??= [...this.#rows.keys()].sort());
    const rows = this.#rows;
    let at = range.start === undefined ? 0 : countBelow(keys, latin1Of(range.start));
    const end = range.end === undefined ? keys.length : countBelow(keys, latin1Of(range.end));
    for (const stored of super.unverifiedRows(range)) {
      for (let key = keys[at]; key !== undefined && key <= stored[0]; key = keys[(at += 1)]) {
        const row = rows.get(key);
        if (row !== undefined) yield row;
      }
      if (keys[at - 1] !== stored[0]) yield stored;
    }
    for (const key of keys.slice(at, end)) {
      const row = rows.get(key);
      if (row !== undefined) yield row;
    }
  }
}

/** A binary search, because a listing with a delimiter seeks once for each common prefix. */
function countBelow(sorted: readonly string[], key: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? key) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
