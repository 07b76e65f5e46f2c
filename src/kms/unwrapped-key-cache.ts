// Secrets that an outside key service opens, for as long as it lends them.
//
// Invariants:
//   1. What it takes away is closed here after LENT_MS at most.
//   2. While it is slow or gone, few requests wait long for it: a node has a limited number of places, and other requests need them.
//   3. Of a secret in use it is asked again before the old answer is over, so that nobody waits for that, and a short absence costs
//      nothing.

import { errorCodeOf, PredastoreError } from '../core/errors.ts';
import { KEY_GUARD_WAITING_MAX } from '../core/limits.ts';
import type { CustomerKey } from '../objects/customer-key.ts';
import { within, type Clock } from '../platform/clock.ts';

const LENT_MS = 300_000;
const ASK_AGAIN_MS = 150_000;
const RETRY_MS = 10_000;
/** How long those wait who come when many wait. */
const CROWDED_WAIT_MS = 250;
/** How long a failure answers for the next ones. */
const FAILED_MS = 2_000;

interface Loan {
  readonly secret: Promise<CustomerKey>;
  /** Whether the service has answered. */
  isOpen: boolean;
  askAgainMs: number;
}

export class LentSecrets {
  readonly #clock: Clock;
  /** By what they are sealed as. */
  readonly #loans = new Map<string, Loan>();
  #waiting = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  clear(): void {
    this.#loans.clear();
  }

  /** `open` asks the service, once for all who wait. */
  get(sealed: string, open: () => Promise<CustomerKey>): Promise<CustomerKey> {
    const loan = this.#loans.get(sealed);
    if (loan?.isOpen !== true) return this.#wait(loan ?? this.#borrow(sealed, open()));
    if (loan.askAgainMs <= this.#clock.monotonicMs()) this.#askAgain(sealed, loan, open);
    return loan.secret;
  }

  async #wait(loan: Loan): Promise<CustomerKey> {
    const isCrowded = this.#waiting >= KEY_GUARD_WAITING_MAX;
    this.#waiting += 1;
    try {
      return await (isCrowded ? within(this.#clock, CROWDED_WAIT_MS, loan.secret, crowded) : loan.secret);
    } finally {
      this.#waiting -= 1;
    }
  }

  #borrow(sealed: string, secret: Promise<CustomerKey>): Loan {
    const loan: Loan = { secret, isOpen: false, askAgainMs: Infinity };
    this.#loans.set(sealed, loan);
    secret.then(
      () => this.#opened(sealed, loan),
      () => this.#endAfter(FAILED_MS, sealed, loan),
    );
    return loan;
  }

  #opened(sealed: string, loan: Loan): void {
    loan.isOpen = true;
    loan.askAgainMs = this.#clock.monotonicMs() + ASK_AGAIN_MS;
    this.#endAfter(LENT_MS, sealed, loan);
  }

  #endAfter(delayMs: number, sealed: string, loan: Loan): void {
    this.#clock.after(delayMs, () => {
      if (this.#loans.get(sealed) === loan) this.#loans.delete(sealed);
    });
  }

  #askAgain(sealed: string, loan: Loan, open: () => Promise<CustomerKey>): void {
    loan.askAgainMs = this.#clock.monotonicMs() + RETRY_MS;
    const secret = open();
    secret.then(
      () => {
        if (this.#loans.get(sealed) === loan) this.#borrow(sealed, secret);
      },
      (error: unknown) => {
        if (errorCodeOf(error) === 'peer-rejected') this.#loans.delete(sealed);
      },
    );
  }
}

function crowded(): PredastoreError {
  return new PredastoreError('overloaded', 'many requests wait for the key service');
}
