// Compares this node's wall clock with those of the other storage nodes, which answer on
// `s3.clock.<node id>`. Only nodes may publish on these subjects. Nodes of earlier releases do not answer.

import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerEndpoint, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';

const CLOCK = new PeerEndpoint({
  subject: 's3.clock',
  request: plainText,
  reply: plainText,
  timeoutMs: 2_000,
});

interface PeerClocksParts {
  readonly connection: Pick<BusConnection, 'ask' | 'subscribe'>;
  readonly self: NodeId;
  /** All storage nodes, including this one. */
  readonly nodes: () => readonly NodeId[];
  readonly clock: Clock;
}

export class PeerClocks {
  readonly #parts: PeerClocksParts;
  readonly #subscription: Subscription;

  constructor(parts: PeerClocksParts) {
    const { connection, self, clock } = parts;
    this.#parts = parts;
    this.#subscription = CLOCK.at(self).serve(connection, () => String(clock.nowMs()));
  }

  /** The absolute difference to each node that answers. Undefined if there is no other node. */
  async differencesMs(): Promise<readonly number[] | undefined> {
    const { connection, self, nodes, clock } = this.#parts;
    const peers = nodes().filter((node) => node !== self);
    if (peers.length === 0) return undefined;
    const answers = await Promise.allSettled(
      peers.map(async (node) => Math.abs(Number(await CLOCK.at(node).ask(connection, '')) - clock.nowMs())),
    );
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  }

  stop(): void {
    this.#subscription.unsubscribe();
  }
}
