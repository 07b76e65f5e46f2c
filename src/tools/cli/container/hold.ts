// Implements `s3d --hold`: keeps a container running without its node, so that an operator can run the
// commands for a stopped node in it. It never creates or joins a cluster.

import { messageOf } from '../../../base/core/errors.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { createLogger } from '../../../base/platform/json-logger.ts';
import { exitProcess } from '../../../base/platform/exit.ts';
import { EXIT, type Flags } from '../command.ts';
import { prepareForRecovery, STOP_SIGNALS } from './prepare-volume.ts';
import { RECOVERY_PAGE } from './surviving-disks.ts';
import type { Volume } from './volume-location.ts';

const REMINDER_MS = 600_000;

/** Only a signal ends it. */
export async function hold(
  volume: Volume | undefined,
  flags: Flags,
  environment: NodeJS.ProcessEnv,
): Promise<never> {
  for (const signal of STOP_SIGNALS) process.on(signal, () => exitProcess(EXIT.ok));
  const logger = createLogger('info', { part: 'hold' });
  // The operator needs the container most if its volume is unusable.
  const notices =
    volume === undefined
      ? []
      : await prepareForRecovery(volume, flags, environment).catch((error: unknown) => [messageOf(error)]);
  for (const notice of notices) logger.warn(notice);
  for (;;) {
    logger.warn(`the node is held, and does not start: see ${RECOVERY_PAGE}`);
    await systemClock.sleep(REMINDER_MS);
  }
}
