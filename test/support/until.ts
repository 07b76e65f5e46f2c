// Polls for a state that a cluster reaches asynchronously.

import { systemClock } from '../../src/base/platform/clock.ts';

const POLL_INTERVAL_MS = 100;

/** Resolves when `condition` holds; a check that rejects is repeated. Rejects after `limitMs`. */
export async function until(condition: () => Promise<boolean>, limitMs = 60_000): Promise<void> {
  const deadline = Date.now() + limitMs;
  let lastFailure = '';
  const remember = (error: unknown): boolean => {
    lastFailure = ` The last failed check: ${String(error)}`;
    return false;
  };
  while (!(await condition().catch(remember))) {
    if (Date.now() > deadline) throw new Error(`The condition did not hold in ${limitMs} ms.${lastFailure}`);
    await systemClock.sleep(POLL_INTERVAL_MS);
  }
}
