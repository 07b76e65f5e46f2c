// Exchanges the sync times and view positions of the nodes. Nodes of earlier releases send nothing, so no
// node is compared with them or relies on them.

import type { NodeId } from '../../../base/core/ids.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import { count, fields, flag, text, type TypeOf } from '../../../contracts/stored-fields.ts';
import type { BusConnection } from '../../../net/bus/connection.ts';
import { json, PeerNotice, type Subscription } from '../../../net/bus/peer-endpoint.ts';

/**
 * `keepsUp`: the node serves, and has no reason to stop. `isUnsettled` asks the others to report every second
 * even if the stream is idle. `server` is its embedded NATS server. `syncMs` and `bestSyncMs` are the upper
 * estimates of the median and of the fastest recent sync.
 */
const report = fields(
  { stream: text, position: count, keepsUp: flag, isDiskSlow: flag, isUnsettled: flag },
  { server: text, syncMs: count, bestSyncMs: count },
);
type Report = TypeOf<typeof report>;
export type SyncFigure = 'syncMs' | 'bestSyncMs';

const PACE = new PeerNotice('s3.pace', json(report));
/** The nodes of an idle cluster report after each message of commit-probe.ts. */
const KNOWN_MS = 45_000;
const FRESH_MS = 4_000;

export interface PeerPacesParts {
  readonly connection: Pick<BusConnection, 'publish' | 'subscribe'>;
  readonly self: NodeId;
  readonly clock: Clock;
}

export class PeerPaces {
  readonly #parts: PeerPacesParts;
  readonly #reports = new Map<NodeId, Report & { readonly seenMs: number }>();

  constructor(parts: PeerPacesParts) {
    this.#parts = parts;
  }

  listen(): Subscription {
    const { connection, self, clock } = this.#parts;
    const receive = (node: NodeId, received: Report): void =>
      void this.#reports.set(node, { ...received, seenMs: clock.monotonicMs() });
    return PACE.listen(connection, receive, self);
  }

  announce(own: Report): void {
    PACE.announce(this.#parts.connection, this.#parts.self, own);
  }

  get known(): readonly Report[] {
    return this.#within(KNOWN_MS);
  }

  get fresh(): readonly Report[] {
    return this.#within(FRESH_MS);
  }

  /** The sync time that most other metadata members achieve; if there are none, most other nodes. */
  achieved(figure: SyncFigure): number | undefined {
    const members = this.known.filter(({ server }) => server !== undefined);
    const times = (members.length > 0 ? members : this.known).flatMap((peer) => peer[figure] ?? []);
    return times.sort((one, other) => one - other)[times.length >> 1];
  }

  #within(ageMs: number): readonly Report[] {
    const oldestMs = this.#parts.clock.monotonicMs() - ageMs;
    return [...this.#reports.values()].filter(({ seenMs }) => seenMs > oldestMs);
  }
}
