// Chooses the node that relays the events of this publisher to a shared NATS system (event-relay.ts), and
// hands them to it. The publisher stays with one relay while that confirms its events.
//
// Invariant: only the first search, and one after a relay has failed, delays events. A cluster without a
// relay therefore waits for none.

import { assert } from '../../../base/core/assert.ts';
import { errorCodeOf } from '../../../base/core/errors.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import type { BusConnection } from '../connection.ts';
import { FIND_RELAY, RELAY_EVENT, type RelayedEvent } from './event-relay.ts';

const SEARCH_INTERVAL_MS = 1_000;

export class RelayChoice {
  readonly #connection: Pick<BusConnection, 'ask'>;
  readonly #clock: Clock;
  #relay: string | undefined;
  #search: Promise<void> | undefined;
  /** When the last search ended without a relay. */
  #foundNoneMs: number | undefined;

  constructor(connection: Pick<BusConnection, 'ask'>, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  /** The name of the relay, or undefined if none is known to answer. */
  async current(): Promise<string | undefined> {
    if (this.#relay !== undefined) return this.#relay;
    if (this.#foundNoneMs === undefined) await (this.#search ??= this.#find());
    else if (this.#clock.monotonicMs() - this.#foundNoneMs >= SEARCH_INTERVAL_MS)
      this.#search ??= this.#find();
    return this.#relay;
  }

  /** Resolves with false if the relay has not confirmed the event. It may still have sent it. */
  async handOver(relay: string, event: RelayedEvent): Promise<boolean> {
    const isConfirmed = (await RELAY_EVENT.at(relay).askIfReachable(this.#connection, event)) !== undefined;
    if (!isConfirmed && this.#relay === relay) this.#relay = undefined;
    return isConfirmed;
  }

  async #find(): Promise<void> {
    try {
      // The request is repeated, because the relays of earlier releases answer in a queue group.
      this.#relay = await FIND_RELAY.askQueue(this.#connection, this.#clock, '');
      this.#foundNoneMs = undefined;
    } catch (error) {
      assert(errorCodeOf(error) === 'peer-unreachable', 'any reply is the name of a relay');
      this.#foundNoneMs = this.#clock.monotonicMs();
    } finally {
      this.#search = undefined;
    }
  }
}
