// Keys with versions that are still to be copied to a site, each once, the oldest first. Large ones wait in a line of their own: they take
// hours where small ones take moments.
//
// Invariant: nobody is given a key that somebody else has: its versions leave in their order.

import type { Clock } from '../platform/clock.ts';

/** Some 500 bytes each. What does not fit is found again by a look at the buckets. */
const KEYS_MAX = 100_000;
/** Versions whose size is known, of all keys: somebody may write one key all day. Those above it count as empty. */
const SIZES_MAX = 300_000;
const LOOK_AGAIN_MS = 250;

export interface WaitingKey {
  readonly bucketId: string;
  readonly key: string;
  readonly sinceMs: number;
  /** Also versions that count as copied: whether they are there is asked. */
  readonly isDoubted: boolean;
  /** Bytes of its versions, by name. */
  readonly sizes: ReadonlyMap<string, number>;
}

interface Entry extends WaitingKey {
  readonly sizes: Map<string, number>;
}

export type FoundKey = Pick<WaitingKey, 'bucketId' | 'key'> & Partial<WaitingKey>;
export type Line = 'small' | 'large';

const NO_SIZES: ReadonlyMap<string, number> = new Map();

export class Backlog {
  readonly #clock: Clock;
  readonly #lines = { small: new Map<string, Entry>(), large: new Map<string, Entry>() };
  readonly #taken = new Set<string>();
  #bytes = 0;
  #sizes = 0;
  /** Who waits for a key. */
  readonly #idle = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#lines.small.size + this.#lines.large.size + this.#taken.size;
  }

  /** Of the versions that wait, and of those under way. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Since when the oldest waits; undefined: none does. */
  get oldestMs(): number | undefined {
    const firsts = Object.values(this.#lines).flatMap((line) => line.values().next().value ?? []);
    return firsts.length === 0 ? undefined : Math.min(...firsts.map(({ sinceMs }) => sinceMs));
  }

  /** False: there is no room. */
  add(found: FoundKey, line: Line = 'small'): boolean {
    const { bucketId, key, isDoubted = false, sizes = NO_SIZES } = found;
    const name = nameOf(found);
    const waiting = this.#lines[line];
    const known = waiting.get(name);
    if (known === undefined && waiting.size >= KEYS_MAX) return false;
    const sinceMs = earlier(known, found) ?? this.#clock.nowMs();
    const doubted = isDoubted || known?.isDoubted === true;
    const entry: Entry = {
      bucketId,
      key,
      sinceMs,
      isDoubted: doubted,
      sizes: known?.sizes ?? new Map<string, number>(),
    };
    for (const [version, bytes] of sizes) this.#count(entry, version, bytes);
    waiting.set(name, entry);
    this.#wake();
    return true;
  }

  /** Waits for room. */
  async push(found: FoundKey, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.add(found)) await this.#clock.sleep(LOOK_AGAIN_MS, signal);
  }

  /** The next key; undefined when `signal` fires. Whoever takes one says when it is done. */
  async take(line: Line, signal: AbortSignal): Promise<WaitingKey | undefined> {
    const waiting = this.#lines[line];
    while (!signal.aborted) {
      for (const [name, entry] of waiting) {
        if (this.#taken.has(name)) continue;
        waiting.delete(name);
        this.#taken.add(name);
        return entry;
      }
      await this.#change(signal);
    }
    return undefined;
  }

  done(entry: WaitingKey): void {
    this.#taken.delete(nameOf(entry));
    this.#discount(entry);
    // It may be waiting again.
    this.#wake();
  }

  #count({ sizes }: Entry, version: string, bytes: number): void {
    if (sizes.has(version) || this.#sizes >= SIZES_MAX) return;
    sizes.set(version, bytes);
    this.#sizes += 1;
    this.#bytes += bytes;
  }

  #discount({ sizes }: WaitingKey): void {
    this.#sizes -= sizes.size;
    for (const bytes of sizes.values()) this.#bytes -= bytes;
  }

  #wake(): void {
    for (const wake of this.#idle) wake();
    this.#idle.clear();
  }

  #change(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        signal.removeEventListener('abort', wake);
        this.#idle.delete(wake);
        resolve();
      };
      signal.addEventListener('abort', wake, { once: true });
      this.#idle.add(wake);
    });
  }

  clear(): void {
    for (const line of Object.values(this.#lines)) {
      for (const entry of line.values()) this.#discount(entry);
      line.clear();
    }
  }
}

/** Since when a key waits that may be found again. */
function earlier(known: WaitingKey | undefined, found: FoundKey): number | undefined {
  return known?.sinceMs ?? found.sinceMs;
}

function nameOf({ bucketId, key }: FoundKey): string {
  return `${bucketId}/${key}`;
}
