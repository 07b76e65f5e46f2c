// Retries the startup steps that need the cluster, because the other nodes may be starting too.
//
// Invariants:
//   1. A step that gets no answer is retried without a time limit. A NATS server reads all its streams before
//      it answers, and a node that gave up would stop its own server, which would then have to read them
//      again.
//   2. Any other retryable error is retried for a minute, because a stream may be about to be restored. After
//      that the step fails.

import { isPredastoreError, messageOf, type ErrorCode } from '../core/errors.ts';
import type { Runtime } from './runtime.ts';
import { backoffMs } from './random.ts';

const RETRY_TIMEOUT_MS = 60_000;
const RETRY_BASE_MS = 100;
const RETRY_MAX_MS = 250;
const NOTICE_INTERVAL_MS = 10_000;
const UNANSWERED: readonly ErrorCode[] = ['metadata-unavailable', 'peer-unreachable', 'peer-stalled'];

/** The kind of a failure: no answer, an error that may be temporary, or a permanent error. */
export type FailureKind = 'unanswered' | 'temporary' | 'permanent';

export interface RetryOptions extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly retryTimeoutMs?: number | undefined;
}

export function classifyStartupFailure(error: unknown): FailureKind {
  if (!isPredastoreError(error) || !error.retryable) return 'permanent';
  return UNANSWERED.includes(error.code) ? 'unanswered' : 'temporary';
}

/** Retries `work` while its failure may be temporary. `what` names the step in periodic log messages. */
export async function withStartupRetry<T>(
  { clock, random, logger, retryTimeoutMs = RETRY_TIMEOUT_MS }: RetryOptions,
  what: string,
  work: () => Promise<T>,
  classify: (error: unknown) => FailureKind = classifyStartupFailure,
): Promise<T> {
  const sinceMs = clock.monotonicMs();
  let loggedAtMs = -Infinity;
  let answeredAtMs: number | undefined;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      const kind = classify(error);
      const nowMs = clock.monotonicMs();
      answeredAtMs = kind === 'unanswered' ? undefined : (answeredAtMs ?? nowMs);
      if (kind === 'permanent' || nowMs - (answeredAtMs ?? nowMs) > retryTimeoutMs) throw error;
      if (nowMs - loggedAtMs >= NOTICE_INTERVAL_MS) {
        loggedAtMs = nowMs;
        const waitedS = Math.round((nowMs - sinceMs) / 1000);
        // Every healthy start waits a moment for the other nodes and for the election of leaders.
        const level = nowMs - sinceMs < NOTICE_INTERVAL_MS ? 'info' : 'warn';
        logger[level](`${what} has to wait for the cluster`, { waitedS, reason: messageOf(error) });
      }
      await clock.sleep(backoffMs(random, attempt, RETRY_BASE_MS, RETRY_MAX_MS));
    }
  }
}
