// Read-only access to NATS KV buckets that other programs write. It reads single keys from the stream leader,
// with retries, and watches a bucket for changes.
//
// Reads use @nats-io/kv. Its watcher is not used, because it does not report when changes may have been
// missed and it stalls after the loss of a server (stream-session.ts).
//
// Invariants:
//   1. A read returns the value, reports that the key is absent, or throws. A failure is never reported as an
//      absent key.
//   2. A watch retries until it is closed. After `onLive` it reports every change in order, and it calls
//      `onInterrupted` when changes may be missed. A watch of a bucket that does not exist is also live: it
//      polls for the bucket every ABSENT_POLL_MS.

import {
  JetStreamApiCodes,
  JetStreamApiError,
  jetstreamManager,
  type MsgRequest,
  type StoredMsg,
} from '@nats-io/jetstream';
import { messageOf } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { backoffMs } from '../../../base/platform/random.ts';
import { supervise } from '../../../base/platform/task.ts';
import { StreamAdmin, type StreamState } from './stream-admin.ts';
import { StreamClient } from './stream-client.ts';
import { StreamSession } from './stream-session.ts';
import { getFromLeader, withKvRetry, type KvContext } from './kv-bucket.ts';

/** What NATS allows in a key, so that no wildcard and no empty token reaches a subject. */
const KEY = /^[-/_=a-zA-Z0-9]+(\.[-/_=a-zA-Z0-9]+)*$/;
const KEY_CHARACTERS_MAX = 512;
/** The longest history that NATS keeps of a key. */
const HISTORY_MAX = 64;
/** The timeout of a read, including all retries. An HTTP request waits for it. */
const READ_TIMEOUT_MS = 3_000;
const RETRY_BASE_MS = 50;
const RETRY_MAX_MS = 1_000;
const ABSENT_POLL_MS = 1_000;
const WATCH_BATCH_MESSAGES = 256;

export interface KvReaderOptions extends KvContext {
  readonly logger: Logger;
}

export interface KvListener {
  /** From now on every change is reported. */
  onLive(): void;
  onChange(key: string): void;
  /** Changes may be missed until the next `onLive`. */
  onInterrupted(): void;
}

export class KvReader {
  readonly #options: KvReaderOptions;
  readonly #watches: KvWatch[] = [];

  constructor(options: KvReaderOptions) {
    this.#options = options;
  }

  /** The value of a key; undefined when the key or the bucket does not exist. */
  async read(bucket: string, key: string): Promise<Uint8Array | undefined> {
    const entry = await this.#entry(bucket, key);
    return entry?.operation === 'PUT' ? entry.value : undefined;
  }

  /** Whether the last change of a key was its deletion. */
  async isDeleted(bucket: string, key: string): Promise<boolean> {
    const entry = await this.#entry(bucket, key);
    return entry !== null && entry.operation !== 'PUT';
  }

  /** When the oldest retained value of a key that `matches` was written, by the clock of the NATS server. */
  async firstWrittenMs(
    bucket: string,
    key: string,
    matches: (value: Uint8Array) => boolean,
  ): Promise<number | undefined> {
    if (!isKey(key)) return undefined;
    const client = new StreamClient(this.#options.connection, `KV_${bucket}`);
    for (let sequence = 1, revisions = 0; revisions < HISTORY_MAX; revisions += 1) {
      const outcome = await withKvRetry(this.#options, bucket, READ_TIMEOUT_MS, async (timeoutMs) => {
        const next = await client.next(`$KV.${bucket}.${key}`, sequence, timeoutMs);
        return next.kind === 'unanswered' && next.withoutStream !== true ? next.reason : next;
      });
      if (outcome.kind !== 'message') break;
      if (matches(outcome.message.payload)) return outcome.message.storedMs;
      sequence = outcome.message.sequence + 1;
    }
    return undefined;
  }

  /** The keys of the last `count` changes; none when the bucket does not exist. */
  async recentKeys(bucket: string, count: number): Promise<readonly string[]> {
    const prefix = `$KV.${bucket}.`;
    const last = await this.#message(bucket, { last_by_subj: `${prefix}>` });
    if (last === null) return [];
    const sequences = Array.from({ length: Math.min(count, last.seq) - 1 }, (_, n) => last.seq - 1 - n);
    const earlier = await Promise.all(sequences.map((seq) => this.#message(bucket, { seq })));
    return [last, ...earlier].flatMap((message) => message?.subject.slice(prefix.length) ?? []);
  }

  /** Every key that has a value or had one; none when the bucket does not exist. */
  async keys(bucket: string): Promise<readonly string[]> {
    const admin = await StreamAdmin.open(this.#options.connection);
    const prefix = `$KV.${bucket}.`;
    const subjects = await admin.subjects(`KV_${bucket}`, `${prefix}>`);
    return subjects.map((subject) => subject.slice(prefix.length));
  }

  /** Follows a bucket until `close`. */
  watch(bucket: string, listener: KvListener): void {
    const watch = new KvWatch(this.#options, bucket, listener);
    this.#watches.push(watch);
    supervise(watch.run(), this.#options.logger, `watching bucket ${bucket}`);
  }

  async close(): Promise<void> {
    await Promise.all(this.#watches.map((watch) => watch.stop()));
  }

  async #entry(bucket: string, key: string): ReturnType<typeof getFromLeader> {
    if (!isKey(key)) return null;
    return this.#ask(bucket, (timeoutMs) => getFromLeader(this.#options.connection, bucket, key, timeoutMs));
  }

  #message(bucket: string, request: MsgRequest): Promise<StoredMsg | null> {
    return this.#ask(bucket, async (timeout) => {
      const { streams } = await jetstreamManager(this.#options.connection.nats, { checkAPI: false, timeout });
      return streams.getMessage(`KV_${bucket}`, request);
    });
  }

  /** Retries a request. Returns null if the bucket does not exist. */
  #ask<T extends object>(bucket: string, ask: (timeoutMs: number) => Promise<T | null>): Promise<T | null> {
    return withKvRetry(this.#options, bucket, READ_TIMEOUT_MS, (timeoutMs) =>
      ask(timeoutMs).catch((error: unknown) =>
        error instanceof JetStreamApiError && error.code === JetStreamApiCodes.StreamNotFound
          ? null
          : messageOf(error),
      ),
    );
  }
}

function isKey(key: string): boolean {
  return key.length <= KEY_CHARACTERS_MAX && KEY.test(key);
}

/** Follows one bucket with one session after another. Each begins at the current end of the stream. */
class KvWatch {
  readonly #options: KvReaderOptions;
  readonly #bucket: string;
  readonly #listener: KvListener;
  readonly #stopping = new AbortController();
  #session: StreamSession | undefined;

  constructor(options: KvReaderOptions, bucket: string, listener: KvListener) {
    this.#options = options;
    this.#bucket = bucket;
    this.#listener = listener;
  }

  async run(): Promise<void> {
    const { clock, random, logger } = this.#options;
    for (let attempt = 0; !this.#isStopping(); attempt += 1) {
      try {
        await this.#follow(() => {
          attempt = 0;
        });
      } catch (error) {
        if (!this.#isStopping())
          logger.warn('the watch of a KV bucket was interrupted; retrying', {
            bucket: this.#bucket,
            reason: messageOf(error),
          });
      }
      this.#listener.onInterrupted();
      await clock.sleep(backoffMs(random, attempt, RETRY_BASE_MS, RETRY_MAX_MS), this.#stopping.signal);
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#session?.close();
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #follow(resetBackoff: () => void): Promise<void> {
    const admin = await StreamAdmin.open(this.#options.connection);
    const state = await this.#waitForStream(admin, resetBackoff);
    if (state === undefined) return;
    const prefix = `$KV.${this.#bucket}.`;
    const session = await StreamSession.open({
      ...this.#options,
      admin,
      stream: `KV_${this.#bucket}`,
      subjects: state.subjects,
      filter: `${prefix}>`,
      consumer: `predastore-iam-${this.#options.random.bytes(8).toString('hex')}`,
      startSequence: state.lastSequence + 1,
    });
    this.#session = session;
    try {
      this.#listener.onLive();
      resetBackoff();
      while (!this.#isStopping()) {
        for (const { subject } of await session.next(WATCH_BATCH_MESSAGES)) {
          this.#listener.onChange(subject.slice(prefix.length));
        }
      }
    } finally {
      this.#session = undefined;
      await session.close();
    }
  }

  /** The bucket's stream, once there is one; undefined when the watch is to end. */
  async #waitForStream(admin: StreamAdmin, resetBackoff: () => void): Promise<StreamState | undefined> {
    for (let isFirst = true; !this.#isStopping(); isFirst = false) {
      const state = await admin.state(`KV_${this.#bucket}`);
      if (state !== undefined) {
        // The bucket may have been written to since it was found absent.
        if (!isFirst) this.#listener.onInterrupted();
        return state;
      }
      if (isFirst) this.#listener.onLive();
      resetBackoff();
      await this.#options.clock.sleep(ABSENT_POLL_MS, this.#stopping.signal);
    }
    return undefined;
  }
}
