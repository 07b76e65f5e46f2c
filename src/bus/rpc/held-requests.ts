// Limits the requests that a server has received and not yet answered.
//
// A refusal here costs a fraction of one by admission control, and happens while the read is paced
// (read-pacer.ts). The limit is therefore below what admission control would queue.

import { MsgImpl, type Msg } from '@nats-io/transport-node';
import type { CounterMetric } from '../../platform/metrics.ts';

/** Long polls have a limit of their own, so that watchers never keep other requests out. */
const HELD_MAX = { requests: 512, polls: 1024 };
const BYTES_MAX = 32 * 1024 * 1024;

export class HeldRequests {
  readonly #refused: Pick<CounterMetric, 'add'>;
  readonly #held = { requests: 0, polls: 0 };
  #bytes = 0;

  constructor(refused: Pick<CounterMetric, 'add'>) {
    this.#refused = refused;
    refused.add(0);
  }

  /** Returns the function to call once the request is answered, or undefined if there is no room. */
  tryHold(msg: Msg, isLongPoll: boolean): (() => void) | undefined {
    const kind = isLongPoll ? 'polls' : 'requests';
    if (this.#held[kind] >= HELD_MAX[kind] || this.#bytes >= BYTES_MAX) {
      this.#refused.add(1);
      return undefined;
    }
    // Unlike `data`, the size includes the headers.
    const bytes = msg instanceof MsgImpl ? msg.size() : msg.data.length;
    this.#held[kind] += 1;
    this.#bytes += bytes;
    return () => {
      this.#held[kind] -= 1;
      this.#bytes -= bytes;
    };
  }
}
