// Holds a range of the metadata stream in memory, and finds the changes of one watcher in it.
//
// Invariant: between its first and its last entry, the range has every message that changes a listing. Other
// sequences may be missing, because barriers and guards can be purged.

import type { StreamPoint } from '../../metadata/records/commits.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { present } from '../../base/core/assert.ts';
import { LIST_PAGE_BYTES_MAX, OBJECT_KEY_BYTES_MAX } from '../../base/core/limits.ts';
import { ObjectMessage, type ListingChange } from './object-message.ts';

/** The memory that an entry takes besides its message. */
const ENTRY_BYTES = 64;
/** The most that a change takes in a reply besides its key, and that one UTF-16 code unit takes in JSON. */
const CHANGE_JSON_BYTES = 480;
const ESCAPED_BYTES_MAX = 6;
const CHANGE_BYTES_MAX = CHANGE_JSON_BYTES + ESCAPED_BYTES_MAX * OBJECT_KEY_BYTES_MAX;

interface Entry extends StreamPoint {
  readonly message: ObjectMessage | undefined;
}

export interface ChangeFilter {
  readonly bucketId: string;
  readonly prefix: string;
  readonly includesVersions: boolean;
  readonly limit: number;
}

export interface ScanResult {
  readonly changes: readonly { readonly change: ListingChange; readonly point: StreamPoint }[];
  /** The last message that the scan has covered. */
  readonly end: StreamPoint;
}

export class MessageRange {
  readonly #entries: Entry[];
  #sizeBytes = 0;

  /** `start` is the message before the first one that `add` will get. */
  constructor(start?: StreamPoint) {
    this.#entries = start === undefined ? [] : [{ message: undefined, ...start }];
    this.#sizeBytes = this.#entries.length * ENTRY_BYTES;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get start(): StreamPoint {
    return present(this.#entries[0], 'the first entry of a range');
  }

  get end(): StreamPoint {
    return present(this.#entries.at(-1), 'the last entry of a range');
  }

  /** Returns the message if it changes a listing. */
  add(received: TailMessage): ObjectMessage | undefined {
    const message = ObjectMessage.of(received);
    const entry = { sequence: received.sequence, storedMs: received.storedMs ?? 0, message };
    this.#entries.push(entry);
    this.#sizeBytes += sizeOf(entry);
    return message;
  }

  /** Drops the oldest entries until the others take at most `bytes`. The last entry stays. */
  shrinkTo(bytes: number): void {
    let count = 0;
    for (let left = this.#sizeBytes; left > bytes && count < this.#entries.length - 1; count += 1)
      left -= sizeOf(present(this.#entries[count], 'an entry'));
    this.#drop(count);
  }

  /** Drops the entries before the last gap that truncation up to `truncatedTo` may have caused. */
  dropBeforeTruncation(truncatedTo: number): void {
    const isBeforeGap = ({ sequence }: Entry, at: number): boolean =>
      sequence < truncatedTo && (this.#entries[at + 1]?.sequence ?? 0) > sequence + 1;
    this.#drop(this.#entries.findLastIndex(isBeforeGap) + 1);
  }

  /**
   * Whether `point` is from the history that this range is from. A stream that was restored from a file
   * backup uses sequences again, but stores those messages later. If the message at `point` was purged, the
   * one before it must therefore not be newer than `point`.
   */
  hasHistoryOf(point: StreamPoint): boolean {
    const entry = this.#entries[this.#indexAfter(point.sequence) - 1];
    if (entry === undefined) return false;
    // A view from an earlier release may not know the time of its last message.
    if (entry.storedMs === 0 || point.storedMs === 0) return true;
    return entry.sequence === point.sequence
      ? entry.storedMs === point.storedMs
      : entry.storedMs <= point.storedMs;
  }

  /**
   * Returns the first changes after `after`, as many as the limit allows and as fit into one reply. The two
   * changes of a rename are never separated, so a limit of one may return two.
   */
  scan(after: StreamPoint, { bucketId, prefix, includesVersions, limit }: ChangeFilter): ScanResult {
    const changes: ScanResult['changes'][number][] = [];
    let replyBytes = 0;
    let end = after;
    let pairEnd = 0;
    for (let at = this.#indexAfter(after.sequence); at < this.#entries.length; at += 1) {
      const entry = present(this.#entries[at], 'an entry');
      const { message } = entry;
      if (message?.bucketId === bucketId && message.key.startsWith(prefix)) {
        replyBytes += CHANGE_JSON_BYTES + ESCAPED_BYTES_MAX * message.key.length;
        if (entry.sequence !== pairEnd && !fits(message, { count: changes.length, limit, replyBytes })) break;
        if (message.beginsPair) pairEnd = entry.sequence + 1;
        const change = includesVersions ? message.versionChange() : message.objectChange();
        if (change !== undefined) changes.push({ change, point: entry });
      }
      end = entry;
    }
    return { changes, end };
  }

  #drop(count: number): void {
    for (const entry of this.#entries.splice(0, count)) this.#sizeBytes -= sizeOf(entry);
  }

  /** The index of the first entry with a higher sequence, by binary search. */
  #indexAfter(sequence: number): number {
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#entries[middle]?.sequence ?? Infinity) > sequence) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** Whether a reply that has `count` changes can take the message, and the second one of its pair. */
function fits(
  { beginsPair }: ObjectMessage,
  { count, limit, replyBytes }: Readonly<Record<'count' | 'limit' | 'replyBytes', number>>,
): boolean {
  const more = beginsPair && count > 0 ? 1 : 0;
  return count + more < limit && replyBytes + more * CHANGE_BYTES_MAX <= LIST_PAGE_BYTES_MAX;
}

function sizeOf({ message }: Entry): number {
  return ENTRY_BYTES + (message?.sizeBytes ?? 0);
}
