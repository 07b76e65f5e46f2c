// `[ratelimit]`, as the Go version has it: each gateway keeps a token bucket for every account and IAM
// action. Anonymous requests pass, and the system account is not exempt.

import type { CallContext } from '../../net/bus/rpc/operation.ts';
import { isOperationName, operations, withdrawsAccess } from '../../contracts/operations.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { RevocationPasses } from '../../net/admission/revocation-passes.ts';
import type { Refusals } from './refusals.ts';
import { TokenBuckets, type Rate } from '../../base/platform/token-bucket.ts';

/** A `rate` of 0 means no limit. */
export interface ActionRates extends Rate {
  /** By IAM action; an entry replaces both `rate` and `burst`. */
  readonly actions: Readonly<Record<string, Rate>>;
}

export class GatewayLimit {
  readonly #rates: ActionRates;
  readonly #refusals: Refusals;
  readonly #buckets: TokenBuckets;
  readonly #passes: RevocationPasses;
  /** An HTTP request may take several calls, all with the same context. It counts once. */
  readonly #counted = new WeakSet<CallContext>();

  constructor(rates: ActionRates, clock: Clock, refusals: Refusals) {
    this.#rates = rates;
    this.#refusals = refusals;
    this.#buckets = new TokenBuckets(clock);
    this.#passes = new RevocationPasses(clock);
  }

  /** Counts an authenticated call, or throws SlowDown. Calls of operators have no action, and pass. */
  admit(operation: string, context: CallContext): void {
    const { accountId, origin } = context;
    if (origin?.hostLookup === true) return;
    const action = isOperationName(operation) ? operations[operation].action : undefined;
    if (accountId === undefined || action === undefined || this.#counted.has(context)) return;
    const rate = this.#rates.actions[action] ?? this.#rates;
    if (rate.rate === 0) return;
    const bucket = this.#buckets.get(`${accountId} ${action}`, rate);
    const waitMs = bucket.waitMs(1);
    if (waitMs === 0) bucket.take(1);
    else if (!withdrawsAccess(operation) || !this.#passes.tryTake(context))
      throw this.#refusals.refuse({ scope: 'gateway', unit: 'requests', name: accountId }, waitMs);
    this.#counted.add(context);
  }
}
