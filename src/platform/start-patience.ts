// Steps of a start that need the cluster: the others may be starting too.
//
// Invariants:
//   1. No node gives up because others need long: NATS servers read all their streams before they answer, and
//      a node that ended meanwhile would take its own server with it, which then begins anew.
//   2. What the cluster does say gets a minute to change (a stream may just be about to be restored); then it
//      is taken at its word.

import { isPredastoreError, messageOf, type ErrorCode } from '../core/errors.ts';
import type { Clock } from './clock.ts';
import type { Logger } from './log.ts';
import { backoffMs, type Random } from './random.ts';

const DOUBT_MS = 60_000;
const RETRY_BASE_MS = 100;
const RETRY_MAX_MS = 250;
const NOTICE_INTERVAL_MS = 10_000;
const UNANSWERED: readonly ErrorCode[] = ['metadata-unavailable', 'peer-unreachable', 'peer-stalled'];

/** What a failure says: no answer yet; an answer that may change; one that will not. */
export type Word = 'unanswered' | 'doubtful' | 'last';

export interface Waiting {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly doubtMs?: number | undefined;
}

export function wordOf(error: unknown): Word {
  if (!isPredastoreError(error) || !error.retryable) return 'last';
  return UNANSWERED.includes(error.code) ? 'unanswered' : 'doubtful';
}

/** Does `work` again while it fails in a way that may pass; `what` names it in the log, now and then. */
export async function withStartPatience<T>(
  { clock, random, log, doubtMs = DOUBT_MS }: Waiting,
  what: string,
  work: () => Promise<T>,
  judge: (error: unknown) => Word = wordOf,
): Promise<T> {
  const sinceMs = clock.monotonicMs();
  let toldAtMs = -Infinity;
  let answeredAtMs: number | undefined;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      const word = judge(error);
      const nowMs = clock.monotonicMs();
      answeredAtMs = word === 'unanswered' ? undefined : (answeredAtMs ?? nowMs);
      if (word === 'last' || nowMs - (answeredAtMs ?? nowMs) > doubtMs) throw error;
      if (nowMs - toldAtMs >= NOTICE_INTERVAL_MS) {
        toldAtMs = nowMs;
        const waitedS = Math.round((nowMs - sinceMs) / 1000);
        log.warn(`${what} has to wait for the cluster`, { waitedS, reason: messageOf(error) });
      }
      await clock.sleep(backoffMs(random, attempt, RETRY_BASE_MS, RETRY_MAX_MS));
    }
  }
}
