// A NATS KV bucket that Predastore owns, updated by compare-and-set. It is created on first use, and
// transient failures are retried. Values are opaque bytes.
//
// Reads use @nats-io/kv. Writes use StreamClient, because the library cannot set a message id.
//
// Invariants:
//   1. All attempts of a write carry the same message id, so the stream stores the write once.
//   2. `conflict` means that the leader saw another writer's message, not an earlier attempt of this write.
//   3. If a full stream refuses writes, new keys cannot use its last 10 %, so existing keys can be updated.

import { jetstream } from '@nats-io/jetstream';
import { Kvm, type KvEntry } from '@nats-io/kv';
import { TimeoutError } from '@nats-io/transport-node';
import { isPredastoreError, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS, METADATA_REQUEST_TIMEOUT_MS } from '../../../base/core/limits.ts';
import { lagFree } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { backoffMs } from '../../../base/platform/random.ts';
import type { BusConnection } from '../connection.ts';
import { StreamQueue } from '../stream-queue.ts';
import { StreamAdmin, type LateStreamSettings, type StreamState } from './stream-admin.ts';
import { StreamClient, unreadable } from './stream-client.ts';
import type { LeaseStore } from '../../../base/platform/kv-lease.ts';

const RETRY_BASE_MS = 20;
const RETRY_MAX_MS = 1_000;
/** New keys are refused above this fraction of the stream's size, which is checked once per interval. */
const NEW_KEYS_MAX = 0.9;
/** A stream that was fitted to a small disk keeps this much for existing keys, or half of its size. */
const KEPT_BYTES = 24 * 1024 * 1024;
const SIZE_CHECK_INTERVAL_MS = 1_000;

export interface KvContext extends Pick<Runtime, 'clock' | 'random'> {
  readonly connection: BusConnection;
}

export interface KvSettings extends Pick<
  LateStreamSettings,
  'replicasLike' | 'messageBytesMax' | 'bytesMax' | 'messagesMax' | 'ageMaxMs' | 'whenFull'
> {
  readonly bucket: string;
}

export interface ValueWrite {
  readonly key: string;
  /** Undefined deletes the key. */
  readonly value: Uint8Array | undefined;
  /** Sequence of the key's last message, 0 for none. */
  readonly expectedSequence: number;
}

export type WriteOutcome =
  { readonly kind: 'written'; readonly sequence: number } | { readonly kind: 'conflict' };

export class KvBucket {
  readonly #context: KvContext;
  readonly #bucket: string;
  readonly #stream: LateStreamSettings;
  readonly #client: StreamClient;
  readonly #queue: StreamQueue;
  readonly #instance: string;
  #opening: Promise<StreamAdmin> | undefined;
  #writes = 0;
  #isFull = false;
  #checkedMs = -Infinity;
  /** An earlier state of the stream, with the monotonic time at which this node saw it. */
  #seen: { readonly state: StreamState; readonly atMs: number } | undefined;

  constructor({ settings, ...context }: KvContext & { readonly settings: KvSettings }) {
    this.#context = context;
    this.#bucket = settings.bucket;
    this.#stream = streamSettingsOf(settings);
    this.#client = new StreamClient(context.connection, this.#stream.name);
    this.#queue = new StreamQueue(context.connection);
    this.#instance = context.random.bytes(12).toString('base64url');
  }

  /**
   * Compare-and-set; throws `overloaded` when the stream is full, `metadata-unavailable` when nothing is
   * known in time.
   */
  async write({ key, value, expectedSequence }: ValueWrite): Promise<WriteOutcome> {
    const admin = await this.#open();
    if (expectedSequence === 0 && this.#stream.whenFull !== 'forget') await this.#requireRoom(admin);
    this.#writes += 1;
    const messageId = `${this.#instance}.${this.#writes.toString(36)}`;
    const message = {
      subject: `$KV.${this.#bucket}.${key}`,
      payload: value ?? new Uint8Array(0),
      messageId,
      expectedSequence,
      tombstone: value === undefined,
    };
    // The holder of a lease must learn of a failed renewal in time. New keys give up earlier, so that an
    // overload refuses them and keeps the queue short for the renewals.
    const turnTimeoutMs = METADATA_RETRY_TIMEOUT_MS / (expectedSequence === 0 ? 4 : 2);
    let isFirst = true;
    return this.#retry(async (timeoutMs) => {
      const outcome = await this.#queue.run(() => this.#client.append(message, timeoutMs), turnTimeoutMs);
      if (outcome.kind === 'stored') return { kind: 'written', sequence: outcome.sequence };
      if (outcome.kind === 'full') throw this.#full(outcome.reason);
      if (outcome.kind === 'unanswered') {
        isFirst = false;
        return outcome.reason;
      }
      if (isFirst) return { kind: 'conflict' };
      // The conflict may be with the attempt that was not answered.
      const last = await this.#client.last(message.subject, timeoutMs);
      if (last.kind === 'unanswered') return last.reason;
      return last.kind === 'message' && last.message.messageId === messageId
        ? { kind: 'written', sequence: last.message.sequence }
        : { kind: 'conflict' };
    });
  }

  /** The key's last revision, with an empty payload if that is a deletion. Undefined if there is none. */
  async read(key: string): Promise<{ readonly sequence: number; readonly payload: Uint8Array } | undefined> {
    await this.#open();
    const { connection } = this.#context;
    const entry = await this.#retry((timeoutMs) =>
      getFromLeader(connection, this.#bucket, key, timeoutMs).catch(messageOf),
    );
    return entry === null ? undefined : { sequence: entry.revision, payload: entry.value };
  }

  async #requireRoom(admin: StreamAdmin): Promise<void> {
    const { clock } = this.#context;
    if (clock.monotonicMs() - this.#checkedMs >= SIZE_CHECK_INTERVAL_MS) {
      this.#checkedMs = clock.monotonicMs();
      const state = await admin.look(this.#stream.name);
      if (typeof state !== 'string') {
        const isFitted = state.bytesMax < this.#stream.bytesMax;
        const lacksBytes =
          isFitted && state.bytesMax - state.bytes < Math.min(KEPT_BYTES, state.bytesMax / 2);
        this.#isFull = lacksBytes || state.usedFraction >= NEW_KEYS_MAX;
        await this.#removeOverdue(admin, state);
      }
    }
    if (this.#isFull) throw this.#full('the remaining space is reserved for existing keys');
  }

  /**
   * NATS expires messages in order, so one that it stored while its clock was ahead keeps all later ones
   * until the stream is full. This removes them by position, after twice their time.
   */
  async #removeOverdue(admin: StreamAdmin, state: StreamState): Promise<void> {
    const { name, ageMaxMs = Infinity } = this.#stream;
    const atMs = this.#context.clock.monotonicMs();
    const seen = this.#seen?.state.created === state.created ? this.#seen : undefined;
    if (seen !== undefined && atMs - seen.atMs < 2 * ageMaxMs) return;
    const overdue = seen?.state.lastSequence ?? 0;
    if (overdue > 0 && overdue >= state.firstSequence) await admin.truncate(name, overdue);
    this.#seen = { state, atMs };
  }

  #full(reason: string): PredastoreError {
    return new PredastoreError('overloaded', `the stream ${this.#stream.name} is full: ${reason}`);
  }

  #retry<T extends object | null>(attempt: (timeoutMs: number) => Promise<T | string>): Promise<T> {
    return withKvRetry(this.#context, this.#bucket, METADATA_RETRY_TIMEOUT_MS, attempt);
  }

  #open(): Promise<StreamAdmin> {
    return (this.#opening ??= this.#ensure().catch((error: unknown) => {
      this.#opening = undefined; // The next call tries again.
      const message = `the stream ${this.#stream.name} cannot be used`;
      throw new PredastoreError('metadata-unavailable', message, error);
    }));
  }

  async #ensure(): Promise<StreamAdmin> {
    const admin = await StreamAdmin.open(this.#context.connection);
    await this.#retry(() =>
      admin.ensureLike(this.#stream).catch((error: unknown) => {
        // On a busy link, the creation of the stream can outlast one request.
        const mayPass = error instanceof TimeoutError || (isPredastoreError(error) && error.retryable);
        if (mayPass) return error.message;
        throw error;
      }),
    );
    return admin;
  }
}

/** @internal */
function streamSettingsOf({ bucket, ...limits }: KvSettings): LateStreamSettings {
  const names = { name: `KV_${bucket}`, subjects: [`$KV.${bucket}.>`] };
  return {
    ...names,
    ...limits,
    purpose: 'key-value',
    history: 1,
    duplicateWindowMs: 30_000,
    consumersMax: 16,
  };
}

/** Stores a lease under one key. An empty record deletes the key. */
export function leaseStore(values: Pick<KvBucket, 'read' | 'write'>, key: string): LeaseStore<Uint8Array> {
  return {
    get: () => values.read(key).then((last) => last && { record: last.payload, revision: last.sequence }),
    put: async (record, expectedSequence = 0) => {
      const outcome = await values.write({
        key,
        value: record.length > 0 ? record : undefined,
        expectedSequence,
      });
      return outcome.kind === 'written' ? { kind: 'committed', revision: outcome.sequence } : outcome;
    },
  };
}

/** `Kvm.open` sends no request, so it never creates or changes a bucket. Direct gets could be stale. */
export async function getFromLeader(
  connection: BusConnection,
  bucket: string,
  key: string,
  timeout: number,
): Promise<KvEntry | null> {
  const kv = await new Kvm(jetstream(connection.nats, { timeout, checkAPI: false })).open(bucket, {
    allow_direct: false,
  });
  const entry = await kv.get(key);
  if (entry !== null) return entry;
  // The library also returns null if the server cannot read the message (stream-client.ts).
  const subject = `$KV.${bucket}.${key}`;
  const presence = await new StreamClient(connection, `KV_${bucket}`).presence(subject, timeout);
  if (presence.kind === 'none') return null;
  const reason = presence.kind === 'present' ? unreadable(subject) : presence.reason;
  throw new PredastoreError('metadata-unavailable', reason);
}

/** Repeats `attempt` while it resolves with the reason of a failure, for at most `limitMs`. */
export async function withKvRetry<T extends object | null>(
  { connection, clock, random }: KvContext,
  bucket: string,
  limitMs: number,
  attempt: (timeoutMs: number) => Promise<T | string>,
): Promise<T> {
  const deadlineMs = lagFree(clock).monotonicMs() + limitMs;
  const leftMs = (): number => Math.max(1, Math.ceil(deadlineMs - lagFree(clock).monotonicMs()));
  for (let tries = 0; ; tries += 1) {
    const outcome = await attempt(Math.min(METADATA_REQUEST_TIMEOUT_MS, leftMs()));
    if (typeof outcome !== 'string') return outcome;
    const waitMs = backoffMs(random, tries, RETRY_BASE_MS, RETRY_MAX_MS);
    if (waitMs >= leftMs() || connection.nats.isClosed() || connection.nats.isDraining())
      throw new PredastoreError('metadata-unavailable', `the KV bucket ${bucket} is unavailable: ${outcome}`);
    await clock.sleep(waitMs);
  }
}
