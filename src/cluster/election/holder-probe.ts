// Finds out whether the holder of a lease still works, so that a successor need not wait for the lease to
// expire. Renewals cannot show that soon enough, because each is a durable write.
//
// Invariant: a holder counts as silent only if it has answered before. Earlier releases never answer.

import { lagFree, type Clock } from '../../base/platform/clock.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerEndpoint, plainText } from '../../net/bus/peer-endpoint.ts';

const SILENCE_MS = 3_000;
const FAILED = 'failed';
const HOLDER = new PeerEndpoint({
  subject: 's3.lease-holder',
  request: plainText,
  reply: plainText,
  timeoutMs: SILENCE_MS,
});
/** The name of a holder comes from a stored record, and becomes part of a subject. */
const HOLDER_NAME = /^\w+\.\w+$/;

export type ProbeConnection = Pick<BusConnection, 'ask' | 'subscribe'>;

export class HolderProbe {
  /** While it is set, this process tells the other nodes to take over. */
  hasFailed = false;
  readonly #connection: ProbeConnection;
  readonly #clock: Clock;
  #isAnswering = false;
  #lastAnswer: { readonly holder: string; readonly atMs: number } | undefined;

  constructor(connection: ProbeConnection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  /** Answers the probes of other nodes until `signal` fires. Further calls do nothing meanwhile. */
  answerAs(holder: string, signal: AbortSignal): void {
    if (this.#isAnswering || signal.aborted) return;
    this.#isAnswering = true;
    const subscription = HOLDER.at(holder).serve(this.#connection, () => (this.hasFailed ? FAILED : ''));
    const stop = (): void => {
      this.#isAnswering = false;
      subscription.unsubscribe();
    };
    signal.addEventListener('abort', stop, { once: true });
  }

  /** Asks the holder once. Resolves with true if it is silent or has failed. */
  async isGone(holder: string): Promise<boolean> {
    if (!HOLDER_NAME.test(holder)) return false;
    const answer = await HOLDER.at(holder).askIfReachable(this.#connection, '');
    if (answer === FAILED) return true;
    const nowMs = lagFree(this.#clock).monotonicMs();
    if (answer !== undefined) this.#lastAnswer = { holder, atMs: nowMs };
    // While a holder reconnects, NATS reports at once that there is no responder.
    return this.#lastAnswer?.holder === holder && nowMs - this.#lastAnswer.atMs >= SILENCE_MS;
  }
}
