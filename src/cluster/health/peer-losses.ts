// Collects what the storage nodes have counted as unreadable. Only a node that lacks shards counts, so each
// answers on `s3.losses.<node id>`. Only nodes may publish on these subjects.

import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { fields, flag, mapOf, text } from '../../contracts/stored-fields.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerEndpoint, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { NodeLosses } from '../../objects/maintenance/lost/loss-reports.ts';

const LOSSES = new PeerEndpoint<string, NodeLosses>({
  subject: 's3.losses',
  request: plainText,
  reply: json(fields({ isComplete: flag, buckets: mapOf(text) }, {})),
  timeoutMs: 2_000,
});
/** A site asks for each of its buckets, and they share one round. */
const AGE_MAX_MS = 500;
const INCOMPLETE: NodeLosses = { isComplete: false, buckets: {} };

export interface PeerLossesParts {
  readonly connection: Pick<BusConnection, 'ask' | 'subscribe'>;
  readonly clock: Clock;
  readonly members: () => ReadonlySet<NodeId>;
  /** How many nodes may be down while every object is readable. */
  readonly tolerated: () => number;
}

export class PeerLosses {
  readonly #parts: PeerLossesParts;
  #last: { endedMs: number; readonly counts: Promise<readonly NodeLosses[]> } | undefined;

  constructor(parts: PeerLossesParts) {
    this.#parts = parts;
  }

  serve(self: NodeId, own: () => NodeLosses): Subscription {
    return LOSSES.at(self).serve(this.#parts.connection, own);
  }

  collect(): Promise<readonly NodeLosses[]> {
    const { clock } = this.#parts;
    if (this.#last !== undefined && clock.monotonicMs() - this.#last.endedMs < AGE_MAX_MS)
      return this.#last.counts;
    const counts = this.#askAll().finally(() => (round.endedMs = clock.monotonicMs()));
    const round = { endedMs: Infinity, counts };
    this.#last = round;
    return counts;
  }

  async #askAll(): Promise<readonly NodeLosses[]> {
    const { members, tolerated } = this.#parts;
    const replies = await Promise.all([...members()].map((node) => this.#ask(node)));
    const counts = replies.filter((reply) => reply !== undefined);
    return replies.length - counts.length > tolerated() ? [INCOMPLETE] : counts;
  }

  /** Undefined if the node is down. */
  #ask(node: NodeId): Promise<NodeLosses | undefined> {
    return LOSSES.at(node).askIfReachable(this.#parts.connection, '');
  }
}
