// Repeats a step of background work, at once whenever the cluster record changes.

import { untilTickMs, type Clock } from '../../base/platform/clock.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';

const AFTER_FAILURE_MS = 2_000;
/** Steps that repeat at this rate share their wake-up with the other periodic checks. */
const SHARED_TICK_MS = 1_000;

interface RepeatOptions {
  readonly layout: Pick<ClusterLayout, 'onChange'>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onFailure: (error: unknown) => void;
}

/** Runs until `signal` fires. `step` resolves with the longest time to wait before the next one. */
export async function repeat(options: RepeatOptions, step: () => Promise<number>): Promise<void> {
  const { layout, clock, signal, onFailure } = options;
  let wake = new AbortController();
  const interrupt = (): void => wake.abort();
  const unsubscribe = layout.onChange(interrupt);
  signal.addEventListener('abort', interrupt);
  while (!signal.aborted) {
    wake = new AbortController();
    const waitMs = await step().catch((error: unknown) => {
      if (!signal.aborted) onFailure(error);
      return AFTER_FAILURE_MS;
    });
    await clock.sleep(waitMs === SHARED_TICK_MS ? untilTickMs(clock, waitMs) : waitMs, wake.signal);
  }
  unsubscribe();
  signal.removeEventListener('abort', interrupt);
}
