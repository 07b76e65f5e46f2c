// Detects within seconds that this node is cut off from its cluster. The metadata alone cannot show that: it
// is just as silent during an election, and a leader that is cut off still describes its stream.
//
// Invariant: a node counts as isolated only while no other node answers and it cannot read current metadata.

import type { NodeId } from '../../base/core/ids.ts';
import { within, type Clock } from '../../base/platform/clock.ts';

const ANSWER_MS = 1_000;
const CONFIRMATION_MS = 1_500;

interface IsolationParts {
  readonly clock: Clock;
  readonly isConnected: () => boolean;
  /** The other nodes that `answers` can ask. */
  readonly peers: () => readonly NodeId[];
  readonly answers: (node: NodeId, timeoutMs: number) => Promise<boolean>;
  /** Resolves only after a quorum has confirmed that the view is current. */
  readonly readMetadata: () => Promise<unknown>;
}

export class IsolationCheck {
  readonly #parts: IsolationParts;
  /** It is asked first, so that a check normally costs one request. */
  #lastAnswered: NodeId | undefined;

  constructor(parts: IsolationParts) {
    this.#parts = parts;
  }

  async isIsolated(): Promise<boolean> {
    const { clock, isConnected, answers, readMetadata } = this.#parts;
    const peers = this.#parts.peers();
    const first = peers.find((node) => node === this.#lastAnswered) ?? peers[0];
    if (first === undefined ? isConnected() : await answers(first, ANSWER_MS)) return false;
    const silence = (): Error => new Error('no answer');
    const hear = async (node: NodeId): Promise<void> => {
      if (!(await answers(node, CONFIRMATION_MS))) throw silence();
      this.#lastAnswered = node;
    };
    return Promise.any([...peers.map(hear), within(clock, CONFIRMATION_MS, readMetadata(), silence)]).then(
      () => false,
      () => true,
    );
  }
}
