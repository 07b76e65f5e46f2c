// A key-value bucket for small values, stored in its own JetStream stream and updated by compare-and-set. It
// creates the stream on first use and retries transient failures. Values are opaque bytes.
//
// Invariants:
//   1. All attempts of a write carry the same message id, so the stream stores the write once.
//   2. `conflict` means that the leader saw another writer's message, not an earlier attempt of this write.
//   3. In a stream of limited size, new keys cannot use the last 10 %, so existing keys can still be updated.

import { isPredastoreError, PredastoreError } from '../../core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS, METADATA_REQUEST_TIMEOUT_MS } from '../../core/limits.ts';
import type { Clock } from '../../platform/clock.ts';
import { backoffMs, type Random } from '../../platform/random.ts';
import type { BusConnection } from '../connection.ts';
import { StreamAdmin, type StreamSettings } from './stream-admin.ts';
import { StreamClient, type LastMessage } from './stream-client.ts';

const RETRY_BASE_MS = 20;
const RETRY_MAX_MS = 1_000;
/** How full a stream of limited size may be for a new key; and how often that is looked at. */
const NEW_KEYS_MAX = 0.9;
const LOOK_INTERVAL_MS = 1_000;

export interface KvBucketOptions {
  readonly connection: BusConnection;
  readonly settings: StreamSettings;
  /** Subject of key `k` is this and `k`. */
  readonly prefix: string;
  readonly clock: Clock;
  readonly random: Random;
}

export interface ValueWrite {
  readonly key: string;
  /** Undefined takes the key back. */
  readonly value: Uint8Array | undefined;
  /** Sequence of the key's last message, 0 for none. */
  readonly expectedSequence: number;
}

export type WriteOutcome =
  { readonly kind: 'written'; readonly sequence: number } | { readonly kind: 'conflict' };

export class KvBucket {
  readonly #options: KvBucketOptions;
  readonly #client: StreamClient;
  readonly #instance: string;
  #opening: Promise<StreamAdmin> | undefined;
  #writes = 0;
  #usedFraction = 0;
  #lookedMs = -Infinity;

  constructor(options: KvBucketOptions) {
    this.#options = options;
    this.#client = new StreamClient(options.connection, options.settings.name);
    this.#instance = options.random.bytes(12).toString('base64url');
  }

  /**
   * Compare-and-set; throws `overloaded` when the stream is full, `metadata-unavailable` when nothing is
   * known in time.
   */
  async write({ key, value, expectedSequence }: ValueWrite): Promise<WriteOutcome> {
    const admin = await this.#open();
    if (expectedSequence === 0) await this.#requireRoom(admin);
    this.#writes += 1;
    const messageId = `${this.#instance}.${this.#writes.toString(36)}`;
    const message = {
      subject: this.#options.prefix + key,
      payload: value ?? new Uint8Array(0),
      messageId,
      expectedSequence,
      tombstone: value === undefined,
    };
    let isFirst = true;
    return this.#patiently(async (timeoutMs) => {
      const outcome = await this.#client.append(message, timeoutMs);
      if (outcome.kind === 'stored') return { kind: 'written', sequence: outcome.sequence };
      if (outcome.kind === 'full') throw this.#full(outcome.reason);
      if (outcome.kind === 'unanswered') {
        isFirst = false;
        return outcome.reason;
      }
      // After an unanswered try the conflict may be with ourselves.
      const last = isFirst ? undefined : await this.read(key);
      return last?.messageId === messageId
        ? { kind: 'written', sequence: last.sequence }
        : { kind: 'conflict' };
    });
  }

  /** The key's last message from the leader, empty when it was taken back; undefined when there is none. */
  async read(key: string): Promise<LastMessage | undefined> {
    await this.#open();
    const found = await this.#patiently(async (timeoutMs) => {
      const outcome = await this.#client.last(this.#options.prefix + key, timeoutMs);
      return outcome.kind === 'unanswered' ? outcome.reason : outcome;
    });
    return found.kind === 'message' ? found.message : undefined;
  }

  async #requireRoom(admin: StreamAdmin): Promise<void> {
    const { clock, settings } = this.#options;
    if (clock.monotonicMs() - this.#lookedMs >= LOOK_INTERVAL_MS) {
      this.#lookedMs = clock.monotonicMs();
      const state = await admin.look(settings.name);
      if (typeof state !== 'string') this.#usedFraction = state.usedFraction;
    }
    if (this.#usedFraction >= NEW_KEYS_MAX)
      throw this.#full('the remaining space is reserved for existing keys');
  }

  #full(reason: string): PredastoreError {
    return new PredastoreError('overloaded', `the stream ${this.#options.settings.name} is full: ${reason}`);
  }

  /** Tries again while `attempt` gives a reason for it. */
  async #patiently<T extends object>(attempt: (timeoutMs: number) => Promise<T | string>): Promise<T> {
    const { clock, random, settings } = this.#options;
    const deadlineMs = clock.monotonicMs() + METADATA_RETRY_TIMEOUT_MS;
    for (let tries = 0; ; tries += 1) {
      const timeoutMs = Math.min(METADATA_REQUEST_TIMEOUT_MS, deadlineMs - clock.monotonicMs());
      const outcome = await attempt(timeoutMs);
      if (typeof outcome !== 'string') return outcome;
      await clock.sleep(backoffMs(random, tries, RETRY_BASE_MS, RETRY_MAX_MS));
      if (clock.monotonicMs() >= deadlineMs)
        throw new PredastoreError('metadata-unavailable', `${settings.name}: ${outcome}`);
    }
  }

  async #open(): Promise<StreamAdmin> {
    this.#opening ??= this.#ensure();
    try {
      return await this.#opening;
    } catch (error) {
      this.#opening = undefined; // the next one tries again
      const { name } = this.#options.settings;
      throw new PredastoreError('metadata-unavailable', `the stream ${name} cannot be used`, error);
    }
  }

  async #ensure(): Promise<StreamAdmin> {
    const { connection, settings } = this.#options;
    const admin = await StreamAdmin.open(connection);
    await this.#patiently(async () => {
      try {
        return await admin.ensure(settings);
      } catch (error) {
        if (isPredastoreError(error) && error.retryable) return error.message; // no leader just now, perhaps
        throw error;
      }
    });
    return admin;
  }
}
