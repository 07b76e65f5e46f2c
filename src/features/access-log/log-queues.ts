// Holds the lines of bucket logs in memory until their target bucket has stored them.
//
// Delivery is best effort, as at AWS: a process that dies loses its lines. A refused batch is retried for an
// hour. When memory runs out, the account that holds the most loses its oldest lines, so one tenant cannot
// displace the logs of others.

import type { LoggingSettings } from '../../contracts/bucket-settings.ts';
import type { LogBatch, LogDelivery } from '../../contracts/access-log.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { supervise, Task } from '../../base/platform/task.ts';

const DELIVERY_MS = 5 * 60 * 1000;
const RETRY_FOR_MS = 60 * 60 * 1000;
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** The lines of one queue are delivered early when they take this share of the memory. */
const BATCH_SHARE = 1 / 16;
/** The corresponding share for the lines of all queues together. */
const OPEN_SHARE = 1 / 4;
/** Freed at once, so that the search for the largest account is rare. */
const EVICTED_SHARE = 1 / 16;
/** What a queue is assumed to take without its lines. It bounds the number of queues. */
const QUEUE_BYTES = 2048;
const DELIVERIES_AT_ONCE = 4;
const ID_BYTES = 8;
const FAILING_LOGS_MAX = 1000;

export interface LogQueuesOptions extends Runtime {
  readonly deliver: LogDelivery;
  readonly heldBytesMax?: number;
}

export interface FailingLog {
  readonly bucket: string;
  readonly target: string;
  readonly reason: string;
}

interface Batch extends LogBatch {
  readonly lines: number;
  /** On the monotonic clock. */
  readonly sealedMs: number;
}

/** The lines of one bucket for one target and prefix. */
interface Queue extends Pick<LogBatch, 'source' | 'logging'> {
  readonly name: string;
  /** Lines that are in no batch yet. They are ASCII, so their length is their size. */
  open: string[];
  openBytes: number;
  /** The oldest first. */
  readonly batches: Batch[];
  /** The error code of the last delivery, if it failed. */
  refusal: string | undefined;
  delivering: Promise<void> | undefined;
}

export class LogQueues {
  readonly #options: LogQueuesOptions;
  readonly #heldBytesMax: number;
  readonly #queues = new Map<string, Queue>();
  /** By the name of the bucket. An entry outlasts the lines that were given up. */
  readonly #failing = new Map<string, FailingLog>();
  readonly #limiter = new Limiter(DELIVERIES_AT_ONCE, Infinity);
  readonly #failures: CounterMetric;
  readonly #dropped: CounterMetric;
  readonly #closing = new AbortController();
  #heldBytes = 0;
  #openBytes = 0;

  constructor(options: LogQueuesOptions) {
    this.#options = options;
    this.#heldBytesMax = options.heldBytesMax ?? HELD_BYTES_MAX;
    this.#failures = options.metrics.counter(
      'predastore_bucket_log_failures_total',
      'Failed deliveries of bucket logs by error code',
      ['code'],
    );
    this.#dropped = options.metrics.counter(
      'predastore_bucket_log_dropped_total',
      'Lines of bucket logs that were never delivered',
    );
    new Task({
      name: 'delivering bucket logs',
      clock: options.clock,
      signal: this.#closing.signal,
      everyMs: DELIVERY_MS,
      step: (task) => task.supervise(this.flush(), options.logger),
    }).start(options.logger);
  }

  add(source: BucketRecord, logging: LoggingSettings, line: string): void {
    const queue = this.#queueOf(source, logging);
    queue.open.push(line);
    queue.openBytes += line.length;
    this.#openBytes += line.length;
    this.#heldBytes += line.length;
    if (queue.openBytes >= this.#heldBytesMax * BATCH_SHARE) this.#deliverEarly(queue);
    if (this.#openBytes >= this.#heldBytesMax * OPEN_SHARE)
      for (const one of this.#queues.values()) this.#deliverEarly(one);
    if (this.#heldBytes > this.#heldBytesMax) this.#evict();
  }

  /**
   * The logs that were refused twice in a row or have lost lines, and have not been delivered since. Those
   * for which `isWanted` is false are forgotten.
   */
  failingLogs(isWanted: (log: FailingLog) => boolean): readonly FailingLog[] {
    for (const [bucket, log] of this.#failing) if (!isWanted(log)) this.#failing.delete(bucket);
    return [...this.#failing.values()];
  }

  /** Tries to deliver every line that has been added. */
  async flush(): Promise<void> {
    await Promise.all(
      [...this.#queues.values()].map((queue) => {
        this.#seal(queue);
        return this.#deliver(queue);
      }),
    );
  }

  /** Discards what has not been delivered. Call `flush` first. */
  close(): void {
    this.#closing.abort();
    let lines = 0;
    for (const queue of this.#queues.values()) {
      this.#seal(queue);
      while (queue.batches.length > 0) lines += this.#dropOldest(queue);
    }
    if (lines > 0)
      this.#options.logger.warn('lines of bucket logs were not delivered before the stop', { lines });
  }

  #queueOf({ id, name: bucket, account, region }: BucketRecord, logging: LoggingSettings): Queue {
    const isPartitioned = logging.TargetObjectKeyFormat?.PartitionedPrefix !== undefined;
    const name = `${id} ${isPartitioned} ${logging.TargetBucket} ${logging.TargetPrefix}`;
    const known = this.#queues.get(name);
    if (known !== undefined) return known;
    const source = { name: bucket, account, region };
    const empty = { open: [], openBytes: 0, batches: [], refusal: undefined, delivering: undefined };
    const queue: Queue = { name, source, logging, ...empty };
    this.#queues.set(name, queue);
    this.#heldBytes += QUEUE_BYTES;
    return queue;
  }

  /** A target that has refused is asked again only by `flush`. */
  #deliverEarly(queue: Queue): void {
    this.#seal(queue);
    if (queue.refusal === undefined)
      supervise(this.#deliver(queue), this.#options.logger, 'delivering a bucket log');
  }

  #seal(queue: Queue): void {
    const { source, logging, open } = queue;
    if (open.length === 0) return;
    const { clock } = this.#options;
    const times = { createdMs: clock.nowMs(), sealedMs: clock.monotonicMs() };
    const body = Buffer.from(open.join(''));
    queue.batches.push({ source, logging, ...times, unique: this.#newId(), body, lines: open.length });
    this.#openBytes -= queue.openBytes;
    queue.open = [];
    queue.openBytes = 0;
  }

  #deliver(queue: Queue): Promise<void> {
    queue.delivering ??= this.#drain(queue).finally(() => {
      queue.delivering = undefined;
      this.#removeIfEmpty(queue);
    });
    return queue.delivering;
  }

  /** Delivers the batches in order, up to the first failure. */
  async #drain(queue: Queue): Promise<void> {
    try {
      while (queue.batches.length > 0) await this.#limiter.run(() => this.#deliverOldest(queue));
    } catch (error) {
      this.#noteFailure(queue, error);
      const expiredMs = this.#options.clock.monotonicMs() - RETRY_FOR_MS;
      while ((queue.batches[0]?.sealedMs ?? Infinity) <= expiredMs) this.#dropOldest(queue);
    }
  }

  async #deliverOldest(queue: Queue): Promise<void> {
    // Eviction may remove the batch before or during its delivery.
    const [batch] = queue.batches;
    if (batch === undefined) return;
    await this.#options.deliver(batch, this.#newId());
    if (queue.batches[0] === batch) this.#takeOldest(queue);
    if (queue.refusal !== undefined)
      this.#options.logger.info('a bucket log is delivered again', namesOf(queue));
    queue.refusal = undefined;
    if (this.#failing.get(queue.source.name)?.target === queue.logging.TargetBucket)
      this.#failing.delete(queue.source.name);
  }

  #noteFailing(queue: Queue, reason: string): void {
    const { bucket, target } = namesOf(queue);
    if (this.#failing.size < FAILING_LOGS_MAX) this.#failing.set(bucket, { bucket, target, reason });
  }

  #noteFailure(queue: Queue, error: unknown): void {
    const { code } = s3ErrorOf(error);
    this.#failures.add(1, { code });
    if (queue.refusal !== undefined) this.#noteFailing(queue, `it is refused with ${code}`);
    if (queue.refusal === code) return;
    queue.refusal = code;
    this.#options.logger.warn('an access log was not delivered', {
      ...namesOf(queue),
      lines: queue.batches.reduce((sum, { lines }) => sum + lines, 0),
      code,
      reason: messageOf(error),
      remedy: "Check the target's owner, policy, quota and KMS key. Delivery is retried for an hour.",
    });
  }

  #evict(): void {
    const held = new Map<string, number>();
    for (const { source, openBytes, batches } of this.#queues.values()) {
      const bytes = batches.reduce((sum, { body }) => sum + body.length, QUEUE_BYTES + openBytes);
      held.set(source.account, (held.get(source.account) ?? 0) + bytes);
    }
    const [largest] = [...held].reduce((one, other) => (other[1] > one[1] ? other : one));
    const queues = [...this.#queues.values()].filter(({ source }) => source.account === largest);
    const isEnough = (): boolean => this.#heldBytes <= this.#heldBytesMax * (1 - EVICTED_SHARE);
    const refused = queues.filter(({ refusal }) => refusal !== undefined);
    for (const queue of new Set([...refused, ...queues])) {
      if (isEnough()) return;
      this.#seal(queue);
      this.#noteFailing(
        queue,
        queue.refusal === undefined ? 'the target is too slow' : `it is refused with ${queue.refusal}`,
      );
      while (queue.batches.length > 0 && !isEnough()) this.#dropOldest(queue);
      this.#removeIfEmpty(queue);
    }
  }

  /** Returns the number of lines. */
  #dropOldest(queue: Queue): number {
    const lines = this.#takeOldest(queue)?.lines ?? 0;
    this.#dropped.add(lines);
    return lines;
  }

  #takeOldest(queue: Queue): Batch | undefined {
    const batch = queue.batches.shift();
    this.#heldBytes -= batch?.body.length ?? 0;
    return batch;
  }

  #removeIfEmpty(queue: Queue): void {
    if (queue.delivering !== undefined || queue.batches.length + queue.open.length > 0) return;
    this.#queues.delete(queue.name);
    this.#heldBytes -= QUEUE_BYTES;
  }

  #newId(): string {
    return this.#options.random.bytes(ID_BYTES).toString('hex').toUpperCase();
  }
}

function namesOf({ source, logging }: Queue): { readonly bucket: string; readonly target: string } {
  return { bucket: source.name, target: logging.TargetBucket };
}
