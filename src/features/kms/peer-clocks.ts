// Compares this node's wall clock with those of the other storage nodes, which answer on
// `s3.clock.<node id>`. Only nodes may publish on these subjects. Nodes of earlier releases do not answer.

import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';

const SUBJECT = 's3.clock.';
const ANSWER_TIMEOUT_MS = 2_000;

interface Connection {
  ask(subject: string, payload: string, timeoutMs: number): Promise<Buffer>;
  subscribe(
    subject: string,
    options: { readonly onMessage: (message: { respond(payload: string): boolean }) => void },
  ): { unsubscribe(): void };
}

interface PeerClocksParts {
  readonly connection: Connection;
  readonly self: NodeId;
  /** All storage nodes, including this one. */
  readonly nodes: () => readonly NodeId[];
  readonly clock: Clock;
}

export class PeerClocks {
  readonly #parts: PeerClocksParts;
  readonly #subscription: { unsubscribe(): void };

  constructor(parts: PeerClocksParts) {
    const { connection, self, clock } = parts;
    this.#parts = parts;
    this.#subscription = connection.subscribe(SUBJECT + String(self), {
      onMessage: (message) => void message.respond(String(clock.nowMs())),
    });
  }

  /** The absolute difference to each node that answers. Undefined if there is no other node. */
  async differencesMs(): Promise<readonly number[] | undefined> {
    const { connection, self, nodes, clock } = this.#parts;
    const peers = nodes().filter((node) => node !== self);
    if (peers.length === 0) return undefined;
    const answers = await Promise.allSettled(
      peers.map(async (node) => {
        const answer = await connection.ask(SUBJECT + String(node), '', ANSWER_TIMEOUT_MS);
        return Math.abs(Number(answer.toString()) - clock.nowMs());
      }),
    );
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  }

  stop(): void {
    this.#subscription.unsubscribe();
  }
}
