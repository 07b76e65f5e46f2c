// Whether one order of the operations on a key explains everything that was answered: Wing and Gong's search with Lowe's memory.
//
// Owns: the search. Refuses: knowing what a key is; that is the model's (a register, a stack of versions).
// Invariants:
//   1. A definite operation happened once, between its beginning and its end.
//   2. An optional one, or one without an end, happened at most once, at any time after its beginning.

/** What a key holds, as a text that is equal for equal states; undefined: nothing. */
export type KeyState = string | undefined;

export interface HistoryEvent<Action> {
  readonly action: Action;
  readonly beganAt: number;
  /** Infinity: the outcome is unknown. */
  readonly endedAt: number;
  /** Who asked, for the one who reads a failure. */
  readonly by: string;
}

export interface Model<Action> {
  readonly statesMax?: number;
  /** The state after an action; 'impossible' when it cannot have been answered so in this state. */
  readonly after: (state: KeyState, action: Action) => { readonly state: KeyState } | 'impossible';
  /** It changes nothing. */
  readonly observes: (action: Action) => boolean;
  /** It changes nothing now, nor at any later time: it may as well happen now. */
  readonly isSpent?: (state: KeyState, action: Action) => boolean;
  /** The ways in which an event may have taken effect, if its answer leaves several. Default: its action. */
  readonly variants?: (event: HistoryEvent<Action>) => readonly Action[];
}

export interface History<Action> {
  /**
   * Events by their beginning. One without an end is tried at every later place, and need not be placed at
   * all. Each such event multiplies the states, so a history should have few.
   */
  readonly definite: readonly HistoryEvent<Action>[];
  /**
   * What may have happened once, at any time after it began, or never; `endedAt` means nothing. Only what is worth doing right before
   * something that could not have been answered otherwise: emptying a key, hiding what is there.
   */
  readonly optional: readonly HistoryEvent<Action>[];
  /** By the position of a definite event: those that come before it in any order that explains the history. Spares the search, decides nothing. */
  readonly earlier?: ReadonlyMap<number, readonly number[]>;
}

export type HistoryVerdict =
  { readonly kind: 'linearizable' } | { readonly kind: 'violation'; readonly explanation: string };

/** Histories that need more states than this are reported as not decided, unless the model has a limit. */
const STATES_MAX = 400_000;
export const NOT_DECIDED = 'not decided: too many states';
const SHOWN_EVENTS = 14;

/** Whether one key that starts with `initial` explains every definite answer. */
export function checkHistory<Action extends { readonly kind: string }>(
  history: History<Action>,
  model: Model<Action>,
  initial?: KeyState,
): HistoryVerdict {
  return new Search(history, model, initial).run();
}

interface Position {
  /** Everything before this is placed. */
  readonly base: number;
  /** Placed events after `base`. */
  readonly placed: ReadonlySet<number>;
  readonly state: KeyState;
  /** How many of each group of optional events were taken to have happened, by the number of the group. */
  readonly used: ReadonlyMap<number, number>;
}

/** Optional events that do the same are alike once they have begun. */
interface OptionalGroup<Action> {
  readonly action: Action;
  readonly begins: readonly number[];
}

class Search<Action extends { readonly kind: string }> {
  readonly #events: readonly HistoryEvent<Action>[];
  readonly #optional: readonly OptionalGroup<Action>[];
  readonly #earlier: ReadonlyMap<number, readonly number[]>;
  readonly #model: Model<Action>;
  readonly #initial: KeyState;
  readonly #seen = new Set<string>();
  #furthest: { readonly firstEnd: number; readonly position: Position } | undefined;

  constructor(history: History<Action>, model: Model<Action>, initial: KeyState) {
    const { definite, optional, earlier = new Map<number, readonly number[]>() } = history;
    this.#events = definite;
    this.#earlier = earlier;
    this.#optional = groupsOf(optional);
    this.#model = model;
    this.#initial = initial;
  }

  run(): HistoryVerdict {
    const start = {
      base: 0,
      placed: new Set<number>(),
      state: this.#initial,
      used: new Map<number, number>(),
    };
    const open: Position[] = [this.#placeObservers(start)];
    for (let position = open.pop(); position !== undefined; position = open.pop()) {
      const { firstEnd } = this.#candidates(position);
      if (firstEnd === Infinity) return { kind: 'linearizable' };
      if (firstEnd > (this.#furthest?.firstEnd ?? -Infinity)) this.#furthest = { firstEnd, position };
      if (this.#seen.size > (this.#model.statesMax ?? STATES_MAX))
        return { kind: 'violation', explanation: NOT_DECIDED };
      for (const next of this.#successors(position)) {
        const name = nameOf(next);
        if (this.#seen.has(name)) continue;
        this.#seen.add(name);
        open.push(next);
      }
    }
    return { kind: 'violation', explanation: this.#explain() };
  }

  *#successors(position: Position): Generator<Position> {
    const { firstEnd, candidates } = this.#candidates(position);
    const isEndless = (at: number): boolean => this.#event(at).endedAt === Infinity;
    // The search continues with the last successor, and most events without an end have not happened yet.
    for (const at of [...candidates.filter(isEndless), ...candidates.filter((one) => !isEndless(one))]) {
      const event = this.#event(at);
      for (const action of this.#model.variants?.(event) ?? [event.action]) {
        const outcome = this.#model.after(position.state, action);
        if (outcome === 'impossible') yield* this.#afterOptional(position, at, firstEnd);
        else if (!isEndless(at) || outcome.state !== position.state)
          yield this.#placeObservers(this.#place(position, at, outcome.state));
      }
    }
  }

  /** Where an event can be placed that needs an optional one before it. */
  *#afterOptional(position: Position, at: number, firstEnd: number): Generator<Position> {
    for (const [group, { action, begins }] of this.#optional.entries()) {
      const times = position.used.get(group) ?? 0;
      if ((begins[times] ?? Infinity) > firstEnd) continue;
      const changed = this.#model.after(position.state, action);
      if (changed === 'impossible') continue;
      const outcome = this.#model.after(changed.state, this.#event(at).action);
      if (outcome === 'impossible') continue;
      const used = new Map(position.used).set(group, times + 1);
      yield this.#placeObservers(this.#place({ ...position, used }, at, outcome.state));
    }
  }

  /** Events that may come next: those that began before the first end among the ones not yet placed. */
  #candidates({ base, placed }: Position): { firstEnd: number; candidates: number[] } {
    let firstEnd = Infinity;
    const candidates: number[] = [];
    for (let at = base; at < this.#events.length; at += 1) {
      const { beganAt, endedAt } = this.#event(at);
      if (beganAt > firstEnd) break;
      if (placed.has(at)) continue;
      if ((this.#earlier.get(at) ?? []).every((other) => other < base || placed.has(other)))
        candidates.push(at);
      firstEnd = Math.min(firstEnd, endedAt);
    }
    return { firstEnd, candidates };
  }

  /** What only looks and fits the state now, or has nothing left to do, is placed at once: it changes nothing for anybody. */
  #placeObservers(from: Position): Position {
    let position = from;
    for (;;) {
      const at = this.#candidates(position).candidates.find((candidate) => {
        const { action } = this.#event(candidate);
        if (this.#model.isSpent?.(position.state, action) === true) return true;
        return this.#model.observes(action) && this.#model.after(position.state, action) !== 'impossible';
      });
      if (at === undefined) return position;
      position = this.#place(position, at, position.state);
    }
  }

  #place(position: Position, at: number, state: KeyState): Position {
    const placed = new Set(position.placed).add(at);
    let { base } = position;
    for (; placed.delete(base); base += 1);
    return { base, placed, state, used: position.used };
  }

  #event(at: number): HistoryEvent<Action> {
    return this.#events[at]!;
  }

  #explain(): string {
    const { firstEnd, position } = this.#furthest!;
    const { state, placed } = position;
    const base = this.#events.findIndex(
      ({ endedAt }, at) => endedAt === firstEnd && at >= position.base && !placed.has(at),
    );
    const from = Math.max(0, base - SHOWN_EVENTS / 2);
    const lines = this.#events.slice(from, base + SHOWN_EVENTS).map((event, n) => {
      const { action, beganAt, endedAt, by } = event;
      const mark = from + n === base ? '→' : ' ';
      return `${mark} ${beganAt.toFixed(1)} … ${endedAt.toFixed(1)} ${by}: ${describe(action)}`;
    });
    return `no order explains it; the furthest one holds ${state ?? 'nothing'} and cannot place →\n${lines.join('\n')}`;
  }
}

function groupsOf<Action extends { readonly kind: string }>(
  events: readonly HistoryEvent<Action>[],
): readonly OptionalGroup<Action>[] {
  const groups = new Map<string, { readonly action: Action; readonly begins: number[] }>();
  for (const { action, beganAt } of events) {
    const group = groups.get(describe(action)) ?? { action, begins: [] };
    groups.set(describe(action), group);
    group.begins.push(beganAt);
  }
  return [...groups.values()].map(({ action, begins }) => ({ action, begins: begins.sort((a, b) => a - b) }));
}

function nameOf({ base, placed, state, used }: Position): string {
  const places = [...placed].sort((a, b) => a - b).join();
  const taken = [...used].map(([group, times]) => `${group}:${times}`).sort();
  return `${base}|${places}|${state}|${taken.join()}`;
}

export function describe(action: { readonly kind: string }): string {
  const { kind, ...rest } = action;
  const details = Object.entries(rest).map(
    ([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  );
  return [kind, ...details].join(' ');
}
