// The keys that wait for a worker of one site. The backlog is only a work queue: the records say what is
// pending, and a scan finds again whatever did not fit.
//
// Invariants:
//   1. A key is given to one worker at a time, so its versions are sent in order.
//   2. Every bucket has one queue for new writes and one for keys that a scan found. Workers serve the queues
//      in turn, and each queue has its own limit, so one bucket cannot crowd out another one.
//   3. Keys with large versions wait in a queue of their own: they take hours where small ones take moments.

export type SizeClass = 'small' | 'large';

export interface QueuedKey {
  readonly bucketId: string;
  readonly key: string;
  /** `write`: a client just wrote it. `scan`: a scan found it, or it is being retried. */
  readonly origin: 'write' | 'scan';
  /** Whether to ask the destination also for the versions that are recorded as replicated. */
  readonly verify: boolean;
}

/** A key takes some 300 bytes. */
const QUEUE_KEYS_MAX = 10_000;
const KEYS_MAX = 100_000;
/** A queue takes this many keys even when the backlog is full. A scan stays this far ahead of the workers. */
const QUEUE_KEYS_RESERVED = 200;
/**
 * The new writes of one bucket, and all scans together, get no more workers than this. The rest stays free
 * for others.
 */
export const WORKERS_PER_SHARE = 8;

type Queue = Map<string, QueuedKey>;

export class Backlog {
  /** By queue name, in the order in which the queues are served next. */
  readonly #sizeClasses = { small: new Map<string, Queue>(), large: new Map<string, Queue>() };
  /** The share of the workers that each key in progress counts against, by key name. */
  readonly #inProgress = new Map<string, string>();
  #queued = 0;
  #verifying = 0;
  readonly #workers = new Set<() => void>();
  /** The scans that wait for room, by queue name. */
  readonly #scans = new Map<string, Set<() => void>>();

  /** Whether a key with `verify` is queued or in progress. */
  get isVerifying(): boolean {
    return this.#verifying > 0;
  }

  /** Returns false if there is no room. */
  add(entry: QueuedKey, sizeClass: SizeClass = 'small'): boolean {
    const queue = this.#sizeClasses[sizeClass].get(queueName(entry)) ?? new Map<string, QueuedKey>();
    const known = queue.get(keyName(entry));
    if (known === undefined) {
      // `push` limits the keys of a scan, so that none of them is dropped on its way to the large size class.
      if (queue.size >= (entry.origin === 'scan' ? 2 * QUEUE_KEYS_MAX : this.#queueLimit)) return false;
      this.#queued += 1;
    } else if (known.verify || !entry.verify) return true;
    if (entry.verify) this.#verifying += 1;
    queue.set(keyName(entry), entry);
    this.#sizeClasses[sizeClass].set(queueName(entry), queue);
    wakeAll(this.#workers);
    return true;
  }

  /** Adds a key as soon as its queues have room, unless `signal` fires first. */
  async push(entry: QueuedKey, signal: AbortSignal): Promise<void> {
    const name = queueName(entry);
    const sizeIn = (sizeClass: SizeClass): number => this.#sizeClasses[sizeClass].get(name)?.size ?? 0;
    while (sizeIn('small') >= QUEUE_KEYS_RESERVED || sizeIn('large') >= this.#queueLimit) {
      if (signal.aborted) return;
      const waiting = this.#scans.get(name) ?? new Set();
      this.#scans.set(name, waiting);
      await wakeUp(waiting, signal);
    }
    this.add(entry);
  }

  /** Waits for the next key; undefined when `signal` fires. The caller must pass the key to `done`. */
  async take(sizeClass: SizeClass, signal: AbortSignal): Promise<QueuedKey | undefined> {
    while (!signal.aborted) {
      const entry = this.#next(sizeClass);
      if (entry !== undefined) return entry;
      await wakeUp(this.#workers, signal);
    }
    return undefined;
  }

  done(entry: QueuedKey): void {
    this.#inProgress.delete(keyName(entry));
    if (entry.verify) this.#verifying -= 1;
    wakeAll(this.#workers);
  }

  get #queueLimit(): number {
    return this.#queued < KEYS_MAX ? QUEUE_KEYS_MAX : QUEUE_KEYS_RESERVED;
  }

  #next(sizeClass: SizeClass): QueuedKey | undefined {
    const queues = this.#sizeClasses[sizeClass];
    for (const [name, queue] of queues) {
      const entry = this.#firstAvailable(queue, sizeClass);
      if (entry === undefined) continue;
      queue.delete(keyName(entry));
      this.#queued -= 1;
      this.#inProgress.set(keyName(entry), shareName(entry, sizeClass));
      queues.delete(name);
      if (queue.size > 0) queues.set(name, queue);
      wakeAll(this.#scans.get(name));
      this.#scans.delete(name);
      return entry;
    }
    return undefined;
  }

  #firstAvailable(queue: Queue, sizeClass: SizeClass): QueuedKey | undefined {
    for (const [name, entry] of queue) {
      if (this.#inProgress.has(name)) continue;
      const share = shareName(entry, sizeClass);
      const busy = [...this.#inProgress.values()].filter((other) => other === share).length;
      return busy < WORKERS_PER_SHARE ? entry : undefined;
    }
    return undefined;
  }
}

function keyName({ bucketId, key }: QueuedKey): string {
  return `${bucketId}/${key}`;
}

function queueName({ bucketId, origin }: QueuedKey): string {
  return `${bucketId}/${origin}`;
}

function shareName({ bucketId, origin }: QueuedKey, sizeClass: SizeClass): string {
  return `${sizeClass}/${origin === 'scan' ? '' : bucketId}`;
}

function wakeAll(waiting: Set<() => void> | undefined): void {
  for (const wake of waiting ?? []) wake();
}

/** Resolves at the next `wakeAll(waiting)`, or when `signal` fires. */
function wakeUp(waiting: Set<() => void>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      signal.removeEventListener('abort', wake);
      waiting.delete(wake);
      resolve();
    };
    signal.addEventListener('abort', wake, { once: true });
    waiting.add(wake);
  });
}
