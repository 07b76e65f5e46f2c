// Sends one request, without retries, and says what its outcome proves: it has succeeded, it was refused, it
// has had no effect, or it may take effect at any later time.

import { bodyOf, type OutgoingBody } from '../../../../src/base/core/body.ts';
import { INLINE_BODY_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { operations, type OperationName, type ReplyOf } from '../../../../src/contracts/operations.ts';
import { s3ErrorOf } from '../../../../src/contracts/s3-error-of.ts';
import type { S3Error } from '../../../../src/contracts/s3-errors.ts';
import type { CallOptions } from '../../../../src/net/client/call.ts';
import type { Client } from '../../../../src/net/client/client.ts';
import { isUnapplied } from '../../../../src/net/client/failover.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { Connections } from './connections.ts';
import { withCustomerKeys } from './customer-keys.ts';
import type { Span } from './key-group.ts';

/** A node that sends heartbeats can keep a call open for any time. */
const CALL_LIMIT_MS = 90_000;
/** Like the errors from 500 on, these do not say whether a change was made. */
const INCONCLUSIVE = new Set([
  'RequestTimeout',
  'IncompleteBody',
  'OperationAborted',
  'ConditionalRequestConflict',
]);

/** The header of a write that lacks a shard. The clients log it. */
export const DEGRADED_WRITE = 'x-spx-degraded-write';

/** `endedAt` is Infinity if a change may still take effect. */
export interface Answer<Reply = unknown> extends Span {
  /** The name of the connection. */
  readonly via?: string;
  readonly reply?: Reply;
  /** The body of the reply, as far as it has arrived. */
  readonly bytes?: Buffer;
  /** The code of an error that the state of the cluster has caused, and not a fault. */
  readonly refusal?: string;
  /** Any error, also one that has cut the body short. */
  readonly error?: S3Error;
  readonly mayHaveApplied: boolean;
}

export interface Sending {
  /** Absent for an admin operation. */
  readonly account?: string | undefined;
  readonly body?: Buffer | undefined;
  readonly onBodyRead?: () => void;
  /** The client waits so long before it reads the body of the reply. */
  readonly readsAfterMs?: number;
  /** The request uses another connection than this answer did. */
  readonly after?: Answer | undefined;
}

/** Whether the answer is a whole reply or a refusal. */
export function isDefinite({ reply, refusal, error }: Answer): boolean {
  return refusal !== undefined || (reply !== undefined && error === undefined);
}

export class Caller {
  /** For each operation, the number of calls by outcome: `ok`, `unsent` or an error code. */
  readonly counts: Record<string, Record<string, number>> = {};
  calls = 0;
  /** Called before a request that may write the record of an object that was copied onto itself. */
  onSelfCopy: ((requestId: string) => void) | undefined;
  readonly #selfCopied = new Set<string>();
  readonly #connections: Pick<Connections, 'pick'>;
  readonly #chance: SeededChance;
  readonly #note: (text: string) => void;
  #lastMs = 0;

  constructor(connections: Pick<Connections, 'pick'>, chance: SeededChance, note: (text: string) => void) {
    this.#connections = connections;
    this.#chance = chance;
    this.#note = note;
  }

  /** Milliseconds that always ascend, so that the history keeps the order of events within one instant. */
  now(): number {
    this.#lastMs = Math.max(this.#lastMs + 1e-4, performance.now());
    return this.#lastMs;
  }

  async call<Name extends OperationName>(
    name: Name,
    request: object,
    sending: Sending,
  ): Promise<Answer<ReplyOf<Name>>> {
    const beganAt = this.now();
    const link = this.#connections.pick(this.#chance, sending.after?.via);
    if (link === undefined) {
      this.#count(name, 'unsent');
      return { beganAt, endedAt: beganAt, by: name, mayHaveApplied: false };
    }
    this.calls += 1;
    const by = `#${this.calls} ${name} via ${link.name}`;
    this.#note(`${by} ${JSON.stringify(request)}${sending.body ? ` with ${sending.body.length} bytes` : ''}`);
    const outcome = await this.#send<ReplyOf<Name>>(link.client, name, request, sending);
    const { error } = outcome;
    this.#count(name, error?.code ?? 'ok');
    this.#note(`${by}: ${error === undefined ? 'ok' : `${error.code} ${error.message}`}`);
    const span = { beganAt, endedAt: this.now(), by, via: link.name };
    if (error === undefined || 'reply' in outcome) return { ...span, ...outcome, mayHaveApplied: true };
    return { ...span, error, ...meaningOf(name, error) };
  }

  async #send<Reply>(
    client: Client,
    name: OperationName,
    request: object,
    sending: Sending,
  ): Promise<Pick<Answer<Reply>, 'reply' | 'bytes' | 'error'>> {
    const requestId = this.#chance.bytes(8).toString('hex').toUpperCase();
    this.#noteSelfCopy(request, requestId);
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), CALL_LIMIT_MS);
    try {
      const options = { ...this.#optionsOf(name, sending, requestId), signal: limit.signal };
      const { result, body, headers } = await client.call<Reply>(
        name,
        withCustomerKeys(name, request),
        options,
      );
      if (DEGRADED_WRITE in headers) this.#note(`${name} succeeds with ${DEGRADED_WRITE}`);
      if (sending.readsAfterMs !== undefined) await systemClock.sleep(sending.readsAfterMs);
      return { reply: result, ...(body && (await receive(body))) };
    } catch (error) {
      return { error: s3ErrorOf(error) };
    } finally {
      clearTimeout(timer);
    }
  }

  #noteSelfCopy(
    { Bucket, Key, CopySource }: Partial<Record<'Bucket' | 'Key' | 'CopySource', string>>,
    requestId: string,
  ): void {
    const path = `${Bucket}/${Key}`;
    const isSelfCopy = CopySource?.split('?')[0] === path;
    if (isSelfCopy) this.#selfCopied.add(path);
    // A later change, such as new tags, puts its own id into the same record.
    if (isSelfCopy || (CopySource === undefined && this.#selfCopied.has(path))) this.onSelfCopy?.(requestId);
  }

  #optionsOf(name: OperationName, { account, body, onBodyRead }: Sending, requestId: string): CallOptions {
    const hasKey = account !== undefined && !operations[name].readOnly && this.#chance.chance(0.1);
    return {
      context: {
        requestId,
        ...(account && { accountId: account }),
        ...(hasKey && { idempotencyKey: requestId }),
      },
      ...(body && { body: { ...bodyOf(body), bytes: this.#piecesOf(body, onBodyRead) } }),
      ...(name === 'PutObject' && this.#chance.chance(0.5) && { cancelIf: 'unknown' }),
      canRepeat: true,
    };
  }

  /** Some streamed bodies pause, so that other requests overtake them. */
  async *#piecesOf(body: Buffer, onRead: Sending['onBodyRead']): AsyncGenerator<Buffer> {
    onRead?.();
    const pauses = body.length > INLINE_BODY_BYTES_MAX && this.#chance.chance(0.3);
    const at = pauses ? this.#chance.integer(1, body.length - 1) : body.length;
    if (at > 0) yield body.subarray(0, at);
    if (!pauses) return;
    await systemClock.sleep(this.#chance.pick([20, 100, 400]));
    yield body.subarray(at);
  }

  #count(name: OperationName, outcome: string): void {
    const counts = (this.counts[name] ??= {});
    counts[outcome] = (counts[outcome] ?? 0) + 1;
  }
}

/** Whether an error code can result from a fault, and so says nothing about the state. */
export function isInconclusive({ code, status }: Pick<S3Error, 'code' | 'status'>): boolean {
  return status >= 500 || INCONCLUSIVE.has(code);
}

function meaningOf(
  name: OperationName,
  error: S3Error,
): Pick<Answer, 'refusal' | 'mayHaveApplied'> & { endedAt?: number } {
  if (!isInconclusive(error)) return { refusal: error.code, mayHaveApplied: false };
  if (operations[name].readOnly || isUnapplied(error)) return { mayHaveApplied: false };
  return { mayHaveApplied: true, endedAt: Infinity };
}

async function receive(body: OutgoingBody): Promise<Pick<Answer, 'bytes' | 'error'>> {
  const pieces: Buffer[] = [];
  try {
    for await (const piece of body.bytes) pieces.push(Buffer.from(piece));
    return { bytes: Buffer.concat(pieces) };
  } catch (error) {
    return { bytes: Buffer.concat(pieces), error: s3ErrorOf(error) };
  }
}
