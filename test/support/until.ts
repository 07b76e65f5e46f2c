// Waits for a condition by polling it.

import { inspect } from 'node:util';
import { systemClock } from '../../src/base/platform/clock.ts';

const POLL_INTERVAL_MS = 10;
/** An asynchronous condition usually asks a server or reads a file, so it is checked less often. */
const ASYNC_POLL_INTERVAL_MS = 100;
const POLL_INTERVAL_MAX_MS = 1_000;
/** After this time, a slow check is repeated less often. */
const LONG_WAIT_MS = 6_000;
const LONG_WAIT_INTERVAL_MAX_MS = 3_000;

/** Resolves when `condition` holds; a check that throws or rejects is repeated. Rejects after `limitMs`. */
export async function until(condition: () => boolean | Promise<boolean>, limitMs = 60_000): Promise<void> {
  const begunMs = Date.now();
  const deadline = begunMs + limitMs;
  let lastFailure = '';
  for (;;) {
    const startMs = Date.now();
    let result;
    try {
      result = condition();
      if (await result) return;
    } catch (error) {
      lastFailure = ` The last failed check: ${String(error)}`;
    }
    if (Date.now() > deadline) throw new Error(`The condition did not hold in ${limitMs} ms.${lastFailure}`);
    await systemClock.sleep(
      typeof result === 'boolean' ? POLL_INTERVAL_MS : pauseAfter(Date.now() - startMs, startMs - begunMs),
    );
  }
}

/** A check that starts a command would otherwise take most of a core from the nodes for which it waits. */
function pauseAfter(checkMs: number, waitedMs: number): number {
  const maxMs = waitedMs < LONG_WAIT_MS ? POLL_INTERVAL_MAX_MS : LONG_WAIT_INTERVAL_MAX_MS;
  return Math.min(Math.max(2 * checkMs, ASYNC_POLL_INTERVAL_MS), maxMs);
}

/** Resolves with the first result of `read` that `holds` accepts. The error shows the last result. */
export async function untilValue<T>(
  read: () => Promise<T>,
  holds: (value: T) => boolean = () => true,
  limitMs?: number,
): Promise<T> {
  let value!: T;
  await until(async () => holds((value = await read())), limitMs).catch((cause: Error) => {
    throw new Error(`${cause.message} The last value: ${inspect(value, { depth: 5 })}`, { cause });
  });
  return value;
}
