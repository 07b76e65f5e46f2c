// Waits for a condition by polling it.

import { inspect } from 'node:util';
import { systemClock } from '../../src/base/platform/clock.ts';

const POLL_INTERVAL_MS = 10;
/** An asynchronous condition usually asks a server or reads a file, so it is checked less often. */
const ASYNC_POLL_INTERVAL_MS = 100;

/** Resolves when `condition` holds; a check that throws or rejects is repeated. Rejects after `limitMs`. */
export async function until(condition: () => boolean | Promise<boolean>, limitMs = 60_000): Promise<void> {
  const deadline = Date.now() + limitMs;
  let lastFailure = '';
  for (;;) {
    let result;
    try {
      result = condition();
      if (await result) return;
    } catch (error) {
      lastFailure = ` The last failed check: ${String(error)}`;
    }
    if (Date.now() > deadline) throw new Error(`The condition did not hold in ${limitMs} ms.${lastFailure}`);
    await systemClock.sleep(typeof result === 'boolean' ? POLL_INTERVAL_MS : ASYNC_POLL_INTERVAL_MS);
  }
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
