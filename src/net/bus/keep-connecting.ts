// Connects to a NATS system that the node does not need in order to start, however long that takes.

import { messageOf } from '../../base/core/errors.ts';
import { backoffMs } from '../../base/platform/random.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import { connectBus, type Bus, type BusOptions } from './connection.ts';

const RETRY_BASE_MS = 250;
const RETRY_MAX_MS = 3_000;
const NOTICE_INTERVAL_MS = 60_000;

/**
 * Unlike `connectBus`, it also tries again when the credentials are refused. Resolves with undefined once
 * `signal` has fired.
 */
export async function keepConnecting(
  options: BusOptions,
  signal: AbortSignal,
  onFailure?: (reason: string) => void,
): Promise<Bus | undefined> {
  const { clock, random, logger } = options;
  const notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  const isWanted = (): boolean => !signal.aborted;
  for (let attempt = 0; isWanted(); attempt += 1) {
    try {
      const bus = await connectBus({ ...options, connectTimeoutMs: 0 });
      if (isWanted()) return bus;
      await bus.close();
    } catch (error) {
      const reason = messageOf(error);
      onFailure?.(reason);
      if (notice.isDue(reason, clock.monotonicMs()))
        logger.warn('cannot connect to NATS; the node runs without it and keeps trying', { reason });
      await clock.sleep(RETRY_BASE_MS + backoffMs(random, attempt, RETRY_BASE_MS, RETRY_MAX_MS), signal);
    }
  }
  return undefined;
}
