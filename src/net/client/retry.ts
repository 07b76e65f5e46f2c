// The client's retry policy: which errors are retried, and exponential backoff with jitter.

import type { S3Error } from '../../contracts/s3-errors.ts';
import { isPredastoreError } from '../../base/core/errors.ts';
import { systemClock } from '../../base/platform/clock.ts';
import { backoffMs, systemRandom } from '../../base/platform/random.ts';

export interface RetryOptions {
  /**
   * Total attempts of one call; 1 disables retries. Default: 4, and for the first minute those that reach no
   * node do not count.
   */
  readonly attempts?: number;
}

const ATTEMPTS = 4;
/** All nodes restart when the metadata goes from one member to three. S3 requests wait about as long. */
const UNREACHABLE_MS = 60_000;
const BASE_MS = 100;
const MAX_MS = 5_000;
const RETRYABLE: ReadonlySet<string> = new Set([
  'ServiceUnavailable',
  'SlowDown',
  'InternalError',
  'RequestTimeout',
  'OperationAborted',
]);

/** The tries of one call, or of one body. */
export class Retry {
  readonly #attempts: number | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #closed: AbortSignal | undefined;
  #failed = 0;
  #firstFailureMs: number | undefined;

  /** `closed` fires when the connection has been closed permanently. */
  constructor(options: RetryOptions, signal: AbortSignal | undefined, closed?: AbortSignal) {
    this.#attempts = options.attempts;
    this.#signal = signal;
    this.#closed = closed;
  }

  /** Waits until the next attempt is due. Throws `error` if no attempt is left. */
  async again(error: S3Error, canRepeat: boolean): Promise<void> {
    if (!this.#waitsForNode(error)) this.#failed += 1;
    const isAborted = this.#signal?.aborted === true || this.#closed?.aborted === true;
    const isOver = isAborted || this.#failed >= (this.#attempts ?? ATTEMPTS);
    if (isOver || !canRepeat || !RETRYABLE.has(error.code)) throw error;
    const jitterMs = BASE_MS / 2 + backoffMs(systemRandom, this.#failed, BASE_MS, MAX_MS);
    await systemClock.sleep(Math.max(jitterMs, askedMs(error)), this.#signal);
  }

  /** There was progress: earlier failures no longer count. */
  progressed(): void {
    this.#failed = 0;
    this.#firstFailureMs = undefined;
  }

  /** An error that a node has sent has no cause. */
  #waitsForNode({ cause }: S3Error): boolean {
    const nowMs = systemClock.monotonicMs();
    this.#firstFailureMs ??= nowMs;
    const isUnreachable = isPredastoreError(cause) && cause.code === 'peer-unreachable';
    return isUnreachable && this.#attempts === undefined && nowMs - this.#firstFailureMs < UNREACHABLE_MS;
  }
}

/** The reply's `Retry-After`, capped at a maximum. */
function askedMs({ headers }: S3Error): number {
  const seconds = Number(headers['Retry-After'] ?? 0);
  return Number.isFinite(seconds) ? Math.min(MAX_MS, Math.max(0, seconds * 1000)) : 0;
}
