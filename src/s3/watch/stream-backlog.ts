// Reads older messages from the stream, for watchers that are behind the recent messages of this node.
//
// A read takes a bounded range of all buckets and is cached, so that the watchers that reconnect after a
// restart share a few reads. Each account has one read at a time, so that no tenant can delay the others by
// more than one read.

import { S3Error } from '../../contracts/s3-errors.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { StreamMessages } from '../../metadata/log/stream-messages.ts';
import { MessageRange } from './message-range.ts';

const READERS_MAX = 2;
const READER_WAIT_MAX_MS = 5_000;
const RANGE_MESSAGES = 4_096;
const RANGE_BYTES = 4 * 1024 * 1024;
const CACHED_RANGES_MAX = 4;
/** A read begins this far before a position, to find a message that proves the history of the position. */
const LOOKBACK_MESSAGES = 128;

interface BacklogParts extends Pick<Runtime, 'clock' | 'metrics'> {
  readonly messages: Pick<StreamMessages, 'read' | 'truncatedTo'>;
}

export interface BacklogRequest {
  readonly after: number;
  /** The messages after this sequence are in memory. */
  readonly upTo: number;
  readonly account: string;
  readonly signal: AbortSignal;
}

export class StreamBacklog {
  readonly #parts: BacklogParts;
  readonly #reads: CounterMetric;
  readonly #readers: Limiter;
  readonly #accounts = new Map<string, Limiter>();
  /** The least recently read range comes first. */
  #cached: MessageRange[] = [];

  constructor(parts: BacklogParts) {
    this.#parts = parts;
    this.#readers = this.#limiter(READERS_MAX);
    this.#reads = parts.metrics.counter(
      'predastore_watch_stream_reads_total',
      'Ranges of the metadata stream that were read for watchers that are behind',
    );
  }

  /** Returns a range that begins at or before `after` and ends later; undefined if it was truncated. */
  async rangeAt(request: BacklogRequest): Promise<MessageRange | undefined> {
    const { after, account } = request;
    const cached = this.#cachedAt(after);
    if (cached !== undefined || after < this.#parts.messages.truncatedTo) return cached;
    const own = this.#accounts.get(account) ?? this.#limiter(1);
    this.#accounts.set(account, own);
    try {
      return await own.run(() =>
        this.#readers.run(async () => this.#cachedAt(after) ?? (await this.#read(request))),
      );
    } catch (error) {
      if (errorCodeOf(error) !== 'overloaded') throw error;
      const message = 'Too many watchers on this node are reading older changes. Try again.';
      throw new S3Error('SlowDown', message, { headers: { 'Retry-After': '1' } }, error);
    } finally {
      if (own.busy === 0) this.#accounts.delete(account);
    }
  }

  clear(): void {
    this.#cached = [];
  }

  /** The limits on polls bound the queue. */
  #limiter(places: number): Limiter {
    return new Limiter(places, Infinity, { clock: this.#parts.clock, waitMaxMs: READER_WAIT_MAX_MS });
  }

  #cachedAt(after: number): MessageRange | undefined {
    return this.#cached.find(({ start, end }) => start.sequence <= after && after < end.sequence);
  }

  async #read({ after, upTo, signal }: BacklogRequest): Promise<MessageRange | undefined> {
    if (signal.aborted) throw new S3Error('RequestTimeout', 'The caller has disconnected.');
    const { messages } = this.#parts;
    const range = new MessageRange();
    this.#reads.add(1);
    await messages.read({
      from: Math.max(1, after - LOOKBACK_MESSAGES),
      to: Math.min(upTo, after + RANGE_MESSAGES),
      take: (message) => {
        range.add(message);
        if (message.sequence > after) return range.sizeBytes < RANGE_BYTES;
        range.shrinkTo(RANGE_BYTES / 2);
        return true;
      },
    });
    range.dropBeforeTruncation(messages.truncatedTo);
    this.#cached = [...this.#cached.slice(1 - CACHED_RANGES_MAX), range];
    return range.start.sequence <= after ? range : undefined;
  }
}
