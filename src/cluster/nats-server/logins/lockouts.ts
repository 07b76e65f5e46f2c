// Remembers the senders that were disconnected for their traffic, so that they cannot continue at once.
//
// A lockout covers one access key. It covers the whole account once a second key is reported during it,
// because a tenant can create any number of keys and sessions.

import type { Sender } from '../../../net/bus/logins/floods.ts';
import type { Clock } from '../../../base/platform/clock.ts';

/** Doubles with each further lockout of the account. */
const FIRST_MS = 5_000;
const LONGEST_MS = 320_000;
const FORGOTTEN_AFTER_MS = 600_000;

interface Lockout {
  /** Undefined if it covers the account. */
  user: string | undefined;
  readonly lengthMs: number;
  readonly untilMs: number;
}

export class Lockouts {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #byAccount = new Map<string, Lockout>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Several nodes report the same flood, so a report during a lockout does not lengthen it. */
  add({ user, account }: Sender): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [other, { untilMs }] of this.#byAccount)
      if (nowMs > untilMs + FORGOTTEN_AFTER_MS) this.#byAccount.delete(other);
    const last = this.#byAccount.get(account);
    if (last === undefined || nowMs >= last.untilMs) {
      const lengthMs = last === undefined ? FIRST_MS : Math.min(2 * last.lengthMs, LONGEST_MS);
      this.#byAccount.set(account, { user, lengthMs, untilMs: nowMs + lengthMs });
    } else if (last.user !== user) {
      last.user = undefined;
    }
  }

  covers({ user, account }: Sender): boolean {
    const lockout = this.#byAccount.get(account);
    return (
      lockout !== undefined && this.#clock.monotonicMs() < lockout.untilMs && (lockout.user ?? user) === user
    );
  }
}
