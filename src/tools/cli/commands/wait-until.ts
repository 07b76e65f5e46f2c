// Waits for a state of the cluster, and prints on standard error what the command is waiting for.

import { isPredastoreError } from '../../../base/core/errors.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { CommandError, EXIT } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { periodIn } from '../values/periods.ts';

const POLL_MS = 500;
/** No node answers for a few seconds while the metadata moves from one server to three. */
const UNANSWERED_MAX_MS = 120_000;
const COSTLY_PAUSE_FACTOR = 3;
/** A line in which only numbers have changed is printed this often at most, because a wait may take hours. */
const COUNT_INTERVAL_MS = 5_000;

/** One line or several. */
type Missing = string | readonly string[];

interface WaitOptions {
  /** Without it, the wait ends only if no node answers for two minutes. */
  readonly limit?: { readonly timeoutMs: number; readonly remedy: string };
  /** A look is work for the cluster, so the pause is a multiple of its duration. */
  readonly isCostly?: boolean;
}

/** The value of `--timeout`. */
export function timeoutMsOf(text: string): number {
  return periodIn('--timeout', text) * 1_000;
}

/** Repeats `attempt` after retryable failures, for at most `limitMs`. It prints `notice` after the first. */
export async function retryDuringOutage<T>(
  attempt: () => Promise<T>,
  outage: { readonly limitMs: number; readonly pauseMs: number; readonly notice: string },
): Promise<T> {
  const endMs = systemClock.monotonicMs() + outage.limitMs;
  for (let tries = 0; ; tries += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (!isPredastoreError(error) || !error.retryable || systemClock.monotonicMs() >= endMs) throw error;
      if (tries === 0) printMessage(outage.notice);
      await systemClock.sleep(outage.pauseMs);
    }
  }
}

/** `look` resolves with the lines that say what is missing (may be empty), or finally with undefined. */
export async function waitUntil(
  look: () => Promise<Missing | undefined>,
  { limit, isCostly = false }: WaitOptions = {},
): Promise<void> {
  const sinceMs = systemClock.monotonicMs();
  let answeredMs = sinceMs;
  const showChange = changePrinter();
  const lookOnce = async (): Promise<Missing | undefined> => {
    try {
      const missing = await look();
      answeredMs = systemClock.monotonicMs();
      return missing;
    } catch (error) {
      const isTooLong = limit === undefined && systemClock.monotonicMs() - answeredMs > UNANSWERED_MAX_MS;
      if (!isPredastoreError(error) || !error.retryable || isTooLong) throw error;
      return 'State: waiting for a node to answer.';
    }
  };
  for (;;) {
    const begunMs = systemClock.monotonicMs();
    const missing = await lookOnce();
    if (missing === undefined) return;
    const lines = [missing].flat();
    const nowMs = systemClock.monotonicMs();
    if (limit !== undefined && nowMs - sinceMs > limit.timeoutMs)
      throw new CommandError(EXIT.failed, `timed out. ${lines.join(' ')} ${limit.remedy}`);
    showChange(lines, nowMs);
    await systemClock.sleep(Math.max(POLL_MS, isCostly ? COSTLY_PAUSE_FACTOR * (nowMs - begunMs) : 0));
  }
}

function changePrinter(): (lines: readonly string[], nowMs: number) => void {
  const wordsOf = (line: string): string => line.replace(/\d+/g, '');
  let last = { line: '', atMs: -Infinity };
  return (lines, nowMs) => {
    const line = lines.join(' ');
    if (line === last.line) return;
    if (wordsOf(line) === wordsOf(last.line) && nowMs - last.atMs < COUNT_INTERVAL_MS) return;
    if (line !== '') printMessage(...lines);
    last = { line, atMs: nowMs };
  };
}
