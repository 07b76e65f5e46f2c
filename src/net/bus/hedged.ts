// Repeats a request to a queue group until a member answers it.
//
// NATS keeps a member that has stopped answering in its group until the server's pings expire, which takes
// minutes by default. Every repetition reaches a member at random, so a few of them usually find a live one.
// Nodes ask each other with `PeerEndpoint.askQueue`, which does not depend on that chance.

import { lagFree, type Clock, type Timer } from '../../base/platform/clock.ts';

const FIRST_DELAY_MS = 100;
const DELAY_MS_MAX = 1_000;

/**
 * Calls `send` at once, and again after 100, 100, 200, 200, 400 ms and so on. Settles like the first call
 * that settles, so the timeout of the first call is that of the whole. The request must be safe to repeat.
 */
export function hedged<T>(clock: Clock, send: () => Promise<T>): Promise<T> {
  let timer: Timer | undefined;
  return new Promise<T>((resolve, reject) => {
    const next = (sent: number): void => {
      const delayMs = Math.min(DELAY_MS_MAX, FIRST_DELAY_MS * 2 ** Math.floor(sent / 2));
      timer = lagFree(clock).after(delayMs, () => next(sent + 1));
      send().then(resolve, reject);
    };
    next(0);
  }).finally(() => timer?.cancel());
}
