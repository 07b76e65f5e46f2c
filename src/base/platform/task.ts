// Logs the failure of a promise that is not awaited, so that it is neither swallowed nor an unhandled
// rejection.

import type { Logger } from './log.ts';

/** Logs a failure of background work; `what` names the work in the message. */
export function supervise(work: Promise<unknown>, logger: Logger, what: string): void {
  work.catch((error: unknown) => logger.error(`${what} failed`, { error }));
}

/** Ignores a promise whose failure is reported elsewhere or is irrelevant; `_why` documents which. */
export function settled(work: Promise<unknown>, _why: string): void {
  work.then(
    () => undefined,
    () => undefined,
  );
}
