// Orders the waiting events of one account for one webhook, in memory. The payloads stay in the stream.
//
// The events of one object key form a key queue, which is in one of three states: ready, in flight, or
// waiting for a retry. Only its first event is ever sent, so each key is delivered in order while different
// keys are delivered concurrently.

import type { Clock, Timer } from '../../base/platform/clock.ts';
import type { QueuedEvent } from './backlog-stream.ts';

interface Entry extends QueuedEvent {
  /** The next event of the same key. */
  next: Entry | undefined;
}

interface KeyQueue {
  /** Undefined if all events were dropped while one of them was in flight. */
  first: Entry | undefined;
  last: Entry;
  /** Failed attempts of the first event. */
  failures: number;
}

/** An event that is in flight. Exactly one of `finish` and `retry` must be called. */
export interface Attempt {
  readonly event: QueuedEvent;
  readonly failures: number;
  isDropped(): boolean;
  /** Removes the event and releases the next one of its key. */
  finish(): void;
  retry(delayMs: number): void;
}

export class AccountQueue {
  readonly account: string;
  readonly #clock: Clock;
  readonly #onReady: () => void;
  /** In stream order. */
  readonly #entries = new Set<Entry>();
  readonly #keys = new Map<string, KeyQueue>();
  readonly #ready = new Set<KeyQueue>();
  readonly #waiting = new Map<KeyQueue, Timer>();
  #bytes = 0;
  #failing = 0;

  /** `onReady` is called when a retry becomes due. */
  constructor(account: string, clock: Clock, onReady: () => void) {
    this.account = account;
    this.#clock = clock;
    this.#onReady = onReady;
  }

  get events(): number {
    return this.#entries.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get oldest(): QueuedEvent | undefined {
    return this.#entries.values().next().value;
  }

  /** Whether it has no event, not even a dropped one in flight. */
  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** Whether an event has failed and is still to be delivered. */
  get isFailing(): boolean {
    return this.#failing > 0;
  }

  has({ sequence, storedMs }: Pick<QueuedEvent, 'sequence' | 'storedMs'>): boolean {
    for (const entry of this.#entries)
      if (entry.sequence >= sequence) return entry.sequence === sequence && entry.storedMs === storedMs;
    return false;
  }

  add({ sequence, storedMs, bytes, orderingKey }: QueuedEvent): void {
    const entry: Entry = { sequence, storedMs, bytes, orderingKey, next: undefined };
    this.#entries.add(entry);
    this.#bytes += bytes;
    const known = this.#keys.get(orderingKey);
    if (known === undefined) {
      const key = { first: entry, last: entry, failures: 0 };
      this.#keys.set(orderingKey, key);
      this.#ready.add(key);
      return;
    }
    known.last.next = entry;
    known.last = entry;
    known.first ??= entry;
  }

  /** Takes the event that has been ready for the longest time. */
  take(): Attempt | undefined {
    const key = this.#ready.values().next().value;
    const entry = key?.first;
    if (key === undefined || entry === undefined) return undefined;
    this.#ready.delete(key);
    const isDropped = (): boolean => key.first !== entry;
    const finish = (): void => {
      if (!isDropped()) this.#removeFirst(key, entry);
      this.#release(key);
    };
    const retry = (delayMs: number): void => (isDropped() ? finish() : this.#retryLater(key, delayMs));
    return { event: entry, failures: key.failures, isDropped, finish, retry };
  }

  /** Drops the oldest events while `shouldDrop` holds, and returns how many and the last sequence. */
  dropWhile(shouldDrop: (event: QueuedEvent) => boolean): { events: number; sequence: number } {
    const dropped = { events: 0, sequence: 0 };
    for (const entry of this.#entries) {
      const key = this.#keys.get(entry.orderingKey);
      if (key === undefined || !shouldDrop(entry)) break;
      this.#removeFirst(key, entry);
      // A key that is in flight is released when its attempt ends.
      if (this.#ready.delete(key) || this.#stopWaiting(key)) this.#release(key);
      dropped.events += 1;
      dropped.sequence = entry.sequence;
    }
    return dropped;
  }

  /** Makes every waiting key ready, which also cancels all timers. */
  retryNow(): void {
    for (const key of this.#waiting.keys()) {
      this.#stopWaiting(key);
      this.#ready.add(key);
    }
  }

  #retryLater(key: KeyQueue, delayMs: number): void {
    if (key.failures === 0) this.#failing += 1;
    key.failures += 1;
    const timer = this.#clock.after(delayMs, () => {
      this.#waiting.delete(key);
      this.#ready.add(key);
      this.#onReady();
    });
    this.#waiting.set(key, timer);
  }

  #stopWaiting(key: KeyQueue): boolean {
    this.#waiting.get(key)?.cancel();
    return this.#waiting.delete(key);
  }

  #removeFirst(key: KeyQueue, entry: Entry): void {
    this.#entries.delete(entry);
    this.#bytes -= entry.bytes;
    if (key.failures > 0) this.#failing -= 1;
    key.failures = 0;
    key.first = entry.next;
  }

  #release(key: KeyQueue): void {
    if (key.first === undefined) this.#keys.delete(key.last.orderingKey);
    else this.#ready.add(key);
  }
}
