// One run: a cluster is set up, clients use it, and faults and operator commands come in episodes.

import type { SeededChance } from '../../support/seeded-chance.ts';
import { Operator } from './operator.ts';
import { addDisks, drawSettings, setUp, SHAPES, type Shape } from './shapes.ts';
import { Site, type SiteOptions } from './site.ts';

/** What is absent is drawn from the seed. */
export interface Choices {
  readonly shape?: string | undefined;
  readonly episodes?: number | undefined;
}

export class Scenario {
  readonly shapeName: string;
  readonly #shape: Shape;
  readonly #chance: SeededChance;
  readonly #site: Site;
  readonly #operator: Operator;

  constructor(options: Omit<SiteOptions, 'settings'>, choices: Choices) {
    const chance = (this.#chance = options.chance.fork('scenario'));
    const drawn = chance.pick(Object.keys(SHAPES));
    this.shapeName = choices.shape ?? drawn;
    this.#shape = SHAPES[this.shapeName]!;
    this.#site = new Site({ ...options, settings: drawSettings(chance) });
    this.#operator = new Operator(this.#site, {
      verdict: () => undefined,
      lost: () => undefined,
      joined: (host) => addDisks(this.#site, host, this.#shape),
    });
  }

  async run(): Promise<void> {
    await setUp(this.#site, this.#operator, this.#shape, this.#chance);
    await this.#operator.settle();
  }

  afterStep(): void {}

  counts(): Record<string, number> {
    return Object.fromEntries(this.#operator.remedies);
  }
}
