// Limits the requests that a server has received and not yet answered.
//
// A refusal here costs a fraction of one by admission control, and happens while the read is paced
// (read-pacer.ts). The limit for a shared system is therefore below what admission control would queue.

import { MsgImpl, type Msg } from '@nats-io/transport-node';
import { Shares, SYSTEM_ACCOUNT } from '../../admission/shares.ts';
import type { CounterMetric } from '../../../base/platform/metrics.ts';

interface OpenRequestLimits {
  readonly requests: number;
  /** Long polls have a limit of their own, so that watchers never keep other requests out. */
  readonly polls: number;
  readonly bytes: number;
}

const SHARED_SYSTEM_LIMITS: OpenRequestLimits = { requests: 512, polls: 1024, bytes: 32 * 1024 * 1024 };
/** Admission control and the change feed limit the number of requests of each account. */
export const LOGIN_LIMITS: OpenRequestLimits = {
  requests: Infinity,
  polls: Infinity,
  bytes: 64 * 1024 * 1024,
};

export class OpenRequests {
  readonly #refused: Pick<CounterMetric, 'add'>;
  readonly #held = { requests: 0, polls: 0 };
  readonly #limits: OpenRequestLimits;
  readonly #bytes: Shares;

  constructor(refused: Pick<CounterMetric, 'add'>, limits = SHARED_SYSTEM_LIMITS) {
    this.#limits = limits;
    this.#bytes = new Shares(limits.bytes);
    this.#refused = refused;
    refused.add(0);
  }

  countRefusal(): void {
    this.#refused.add(1);
  }

  /**
   * Returns the function to call once the request is answered, or undefined if there is no room. Accounts
   * share the bytes fairly; without `account`, a request may take whatever is free.
   */
  tryHold(msg: Msg, isLongPoll: boolean, account = SYSTEM_ACCOUNT): (() => void) | undefined {
    const kind = isLongPoll ? 'polls' : 'requests';
    const bytes = sizeOf(msg);
    if (this.#held[kind] >= this.#limits[kind] || !this.#bytes.fits(account, 1)) return undefined;
    this.#held[kind] += 1;
    this.#bytes.add(account, bytes);
    return () => {
      this.#held[kind] -= 1;
      this.#bytes.add(account, -bytes);
    };
  }
}

/** Unlike `data`, the size includes the headers. */
function sizeOf(msg: Msg): number {
  return msg instanceof MsgImpl ? msg.size() : msg.data.length;
}
