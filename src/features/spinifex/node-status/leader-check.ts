// Tells NodeStatus probes which leader this node observes, without letting probes cause load on NATS.
//
// Invariants:
//   1. At most one observation is in progress, and its result serves all probes for RESULT_LIFETIME_MS.
//   2. A probe waits at most WAIT_MS. After that the node has no leader as far as the probe is concerned.

import { messageOf } from '../../../base/core/errors.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import type { Logger } from '../../../base/platform/log.ts';

const RESULT_LIFETIME_MS = 1_000;
/** The caller's 2 s also have to cover a handshake of two round trips. */
const WAIT_MS = 1_200;

export interface ObservedLeader {
  /** The name of the NATS server that leads the metadata stream. */
  readonly server: string;
  readonly commitIndex: string;
  readonly appliedIndex: string;
}

/** Resolves with undefined, or rejects, if the node cannot use a leader. It may take long to do so. */
export type LeaderObserver = () => Promise<ObservedLeader | undefined>;

export class LeaderCheck {
  readonly #observe: LeaderObserver;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #waiters = new Set<(leader?: ObservedLeader) => void>();
  #isObserving = false;
  #last: { readonly leader: ObservedLeader | undefined; readonly atMs: number } | undefined;

  constructor(observe: LeaderObserver, clock: Clock, logger: Logger) {
    this.#observe = observe;
    this.#clock = clock;
    this.#logger = logger;
  }

  leader(): Promise<ObservedLeader | undefined> {
    const last = this.#last;
    if (last !== undefined && this.#clock.monotonicMs() - last.atMs < RESULT_LIFETIME_MS)
      return Promise.resolve(last.leader);
    if (!this.#isObserving) void this.#refresh();
    return new Promise((resolve) => {
      const settle = (leader?: ObservedLeader): void => {
        timer.cancel();
        this.#waiters.delete(settle);
        resolve(leader);
      };
      // The caller waits in real time, so the lag of the event loop counts here.
      const timer = this.#clock.after(WAIT_MS, () => settle());
      this.#waiters.add(settle);
    });
  }

  async #refresh(): Promise<void> {
    this.#isObserving = true;
    const leader = await this.#observe().catch((error: unknown) => {
      this.#logger.debug('no metadata leader could be confirmed', { reason: messageOf(error) });
      return undefined;
    });
    this.#isObserving = false;
    this.#last = { leader, atMs: this.#clock.monotonicMs() };
    for (const settle of this.#waiters) settle(leader);
  }
}
