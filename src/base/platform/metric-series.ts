// Finds the state of a metric's series by its label values, without building a text from them.

import type { Labels } from './metrics.ts';

/** One level for each label. */
interface Level<State> {
  readonly next: Map<string | undefined, Level<State>>;
  state: State | undefined;
}

export class MetricSeries<State> {
  readonly #labelNames: readonly string[];
  readonly #create: (labels: Labels) => State;
  #root = newLevel<State>();
  #all: State[] = [];

  /** `create` is called on the first use of a series, and may keep the labels. */
  constructor(labelNames: readonly string[], create: (labels: Labels) => State) {
    this.#labelNames = labelNames;
    this.#create = create;
  }

  /** In the order of their first use. */
  get all(): readonly State[] {
    return this.#all;
  }

  of(labels: Labels | undefined): State {
    let level = this.#root;
    for (const name of this.#labelNames) {
      const value = labels?.[name];
      let next = level.next.get(value);
      if (next === undefined) level.next.set(value, (next = newLevel()));
      level = next;
    }
    if (level.state === undefined) this.#all.push((level.state = this.#create({ ...labels })));
    return level.state;
  }

  clear(): void {
    this.#root = newLevel();
    this.#all = [];
  }
}

function newLevel<State>(): Level<State> {
  return { next: new Map(), state: undefined };
}
