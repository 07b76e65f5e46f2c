// Delays the start of `s3d` until the machine has the node's mounts, addresses and names.

import { PassingCondition } from '../../base/core/passing-condition.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

const RETRY_MS = 1_000;
const NOTICE_INTERVAL_MS = 60_000;
/**
 * Only a new start makes systemd try a failed mount again, and shows a container the new mounts of its host.
 */
const SUPERVISED_WAIT_MS = 60_000;

interface WaitOptions extends Pick<Runtime, 'clock'> {
  /** Whether systemd or a container engine can start the process again. */
  readonly isSupervised: boolean;
  readonly report: (fields: { readonly reason: string; readonly waitedS: number }) => void;
}

/** Repeats `attempt` while it throws a `PassingCondition`. */
export async function waitForMachine<T>(
  attempt: () => Promise<T>,
  { clock, isSupervised, report }: WaitOptions,
): Promise<T> {
  const sinceMs = clock.monotonicMs();
  let reported = { reason: '', waitedMs: 0 };
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof PassingCondition)) throw error;
      const [reason, waitedMs] = [error.message, clock.monotonicMs() - sinceMs];
      if (isSupervised && waitedMs >= SUPERVISED_WAIT_MS) throw error;
      if (reason !== reported.reason || waitedMs - reported.waitedMs >= NOTICE_INTERVAL_MS) {
        reported = { reason, waitedMs };
        report({ reason, waitedS: Math.round(waitedMs / 1000) });
      }
    }
    await clock.sleep(RETRY_MS);
  }
}
