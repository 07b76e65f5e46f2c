// A network link in simulated time that loses requests and replies.

import { PredastoreError } from '../../../src/base/core/errors.ts';

export class Link {
  isUp = true;
  /** The probability of losing a request, and again of losing its reply. */
  lossRate = 0.05;
  #chance;
  #clock;

  constructor(clock, chance) {
    this.#clock = clock;
    this.#chance = chance;
  }

  async carry(deliver) {
    await this.#travel();
    const answer = await deliver();
    await this.#travel();
    return answer;
  }

  async #travel() {
    await this.#clock.sleep(this.#chance.integer(100, 2_000));
    if (!this.isUp || this.#chance.chance(this.lossRate))
      throw new PredastoreError('peer-unreachable', 'the link is down');
  }
}

/** Advances the clock until `work` has ended. */
export async function inTime(clock, work) {
  let isDone = false;
  const ended = work.finally(() => (isDone = true));
  await clock.advance(0);
  while (!isDone) await clock.advance(100);
  return ended;
}
