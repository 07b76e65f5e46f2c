// Lets a few requests that withdraw access pass a rate limit or a full queue.
//
// A client that misuses a key also uses up the limits of its account, and must not keep the owner from
// revoking it. So each principal has passes of its own. Sessions share those of their account, because there
// can be any number of them. A request without a pass is treated like any other.

import type { Clock } from '../../base/platform/clock.ts';
import { TokenBuckets } from '../../base/platform/token-bucket.ts';

const PASSES = { burst: 50, rate: 0.2 };

/** The caller of an operation that withdraws access. */
export interface Revoking {
  readonly accountId?: string | undefined;
  readonly principalArn?: string | undefined;
  readonly sessionToken?: string | undefined;
}

export class RevocationPasses {
  readonly #buckets: TokenBuckets;

  constructor(clock: Clock) {
    this.#buckets = new TokenBuckets(clock);
  }

  /** False for an anonymous caller, and for one that has no pass left. */
  tryTake({ accountId = '', principalArn = '', sessionToken }: Revoking): boolean {
    if (accountId === '') return false;
    const holder = sessionToken === undefined ? principalArn : 'sessions';
    return this.#buckets.get(`${accountId} ${holder}`, PASSES).tryTake(1);
  }
}
