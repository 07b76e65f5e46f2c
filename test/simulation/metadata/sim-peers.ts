// The shard transport between the simulated nodes, as far as peer proofs use it. It is independent of NATS.

import type { PeerQuery } from '../../../src/metadata/log/peer-proof.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import type { SimTime } from '../sim-time.ts';
import type { SimNode } from './sim-node.ts';
import type { SimProcess } from '../sim-process.ts';

const IDLE_TIMEOUT_MS = 10_000;

export class SimPeers {
  /** Nothing reaches this node or leaves it. */
  isolated: number | undefined;
  answers = 0;
  readonly #world: { readonly time: SimTime; readonly nodes: readonly SimNode[] };
  readonly #chance: SeededChance;

  constructor(world: { readonly time: SimTime; readonly nodes: readonly SimNode[] }, chance: SeededChance) {
    this.#world = world;
    this.#chance = chance;
  }

  queryOf(self: number, process: SimProcess): PeerQuery {
    return (id, question) =>
      new Promise((resolve, reject) => {
        const timer = process.clock.after(IDLE_TIMEOUT_MS, () => reject(new Error('stalled')));
        const reply = (settle: () => void): void =>
          this.#send(process, () => {
            timer.cancel();
            settle();
          });
        if (this.isolated === self || this.isolated === id) return;
        const node = this.#world.nodes[id - 1]!;
        if (!node.process.isAlive) return reply(() => reject(new Error('unreachable')));
        this.#send(node.process, () => {
          try {
            const answer = node.listening!.peers.answer(question);
            this.answers += 1;
            reply(() => resolve(answer));
          } catch (error) {
            reply(() => reject(error as Error));
          }
        });
      });
  }

  /** A few messages take long. */
  #send(to: SimProcess, arrive: () => void): void {
    const delayMs = (this.#chance.chance(0.02) ? 80 : 0.5) * this.#chance.fraction();
    this.#world.time.after(delayMs, () => to.run(arrive));
  }
}
