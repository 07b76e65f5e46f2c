// The history of a group of keys, and its check. A group is the keys of one bucket with one prefix.

import { checkHistory, describe, NOT_DECIDED } from '../../../support/consistency/linearizability.ts';
import {
  ABSENT,
  isChange,
  keyModel,
  NO_MARKER,
  NULL_ID,
  type Action,
  type Change,
  type KeyEvent,
  type Observation,
  type Surroundings,
  type Write,
} from './key-model.ts';

/** Each change of unknown outcome multiplies the states of the search, so a group takes only a few. */
const UNKNOWN_MAX = 5;
const CHANGES_MAX = 40;
/** A search of this size takes about two seconds. */
const STATES_MAX = 20_000;

/** The call that an event belongs to. `endedAt` is Infinity while its outcome is unknown. */
export type Span = Omit<KeyEvent, 'action'>;

/** What a reply adds to a write. */
export type Outcome = Pick<Write, 'id' | 'etag' | 'isOptional'>;

/** A change that is being requested. It counts as of unknown outcome until one of these is called. */
export interface Attempt {
  happened(span: Span, more?: Outcome): void;
  refused(span: Span): void;
  withdraw(): void;
}

export class KeyGroup {
  readonly prefix: string;
  readonly keys: readonly string[];
  /** The size that each key had most recently, as far as the clients know. It only guides their requests. */
  readonly lastSizes = new Map<string, number>();
  /** For each key, the size of every version id that a reply has named. */
  readonly versions: ReadonlyMap<string, Map<string, number>>;
  /** For each key, the successive sizes that the watch of the bucket has delivered. */
  readonly feeds: readonly number[][];
  /** Violations that are reported unless the group is excused. */
  readonly problems: string[] = [];
  /** Every change that was requested, whatever its outcome. */
  readonly attempts: KeyEvent[] = [];
  /** The operator has reported one of its objects as lost. */
  isExcused = false;
  /** The metadata went back in time, so the history has ended. */
  isForgotten = false;
  readonly #events = new Set<KeyEvent>();
  readonly #offeredSizes = new Set([ABSENT]);

  constructor(prefix: string, names: readonly string[]) {
    this.prefix = prefix;
    this.keys = names.map((name) => prefix + name);
    this.versions = new Map(this.keys.map((key) => [key, new Map()]));
    this.feeds = this.keys.map(() => []);
  }

  get changes(): readonly KeyEvent[] {
    return [...this.#events].filter(({ action }) => isChange(action));
  }

  /** Whether clients should stop changing it. They go on reading it. */
  get isRetired(): boolean {
    const { changes } = this;
    const unknown = changes.filter(({ endedAt }) => endedAt === Infinity);
    return this.isExcused || changes.length >= CHANGES_MAX || unknown.length >= UNKNOWN_MAX;
  }

  /** Whether any request has tried to store this content here. */
  wasOffered(size: number): boolean {
    return this.#offeredSizes.has(size);
  }

  attempt(change: Change, { beganAt, by }: Omit<Span, 'endedAt'>): Attempt {
    const pending = { action: change, beganAt, endedAt: Infinity, by };
    if (change.kind === 'write') this.#offeredSizes.add(change.size);
    this.attempts.push(pending);
    this.#add(pending);
    const settle = (action: Change, span: Span): void => {
      if (this.isForgotten) return;
      this.#events.delete(pending);
      this.#add({ action, beganAt, endedAt: span.endedAt, by: span.by });
    };
    return {
      happened: (span, more) => {
        const action = { ...change, ...more };
        settle(action, span);
        this.#learnFromChange(action);
      },
      refused: (span) => settle({ ...change, isRefused: true }, span),
      withdraw: () => this.#events.delete(pending),
    };
  }

  observe(action: Observation, { beganAt, endedAt, by }: Span): void {
    this.#add({ action, beganAt, endedAt, by });
    if (action.kind === 'see')
      for (const { key, at, id, size } of action.sights) this.#learn(key, id, size, at === undefined);
    if (action.kind !== 'versions') return;
    for (const { key, objects, markers, latest } of action.keys) {
      for (const [id, size] of objects) this.#learn(key, id, size, id === latest);
      for (const id of markers) this.#learn(key, id, ABSENT, id === latest);
    }
  }

  /** The earliest start and the latest end of the requests that may have stored this content here. */
  spanOfWrites(size: number): Omit<Span, 'by'> {
    const writes = this.changes.filter(({ action }) => action.kind === 'write' && action.size === size);
    if (writes.length === 0) return { beganAt: -Infinity, endedAt: Infinity };
    return {
      beganAt: Math.min(...writes.map(({ beganAt }) => beganAt)),
      endedAt: Math.max(...writes.map(({ endedAt }) => endedAt)),
    };
  }

  /**
   * Returns undefined if some order of the events explains all replies, NOT_DECIDED if the search gave up, and
   * otherwise the history. `more` are the events that the bucket and its snapshots add.
   */
  check(
    bucket: Pick<Surroundings, 'versioning' | 'defaultRetention' | 'ignoresClass'>,
    more: readonly KeyEvent[],
  ): string | undefined {
    const events = [...this.#events, ...more].sort((a, b) => a.beganAt - b.beganAt);
    const claimed = new Set(events.map(({ action }) => (action.kind === 'write' ? action.id : undefined)));
    const unclaimedIds = (key: string, size: number): string[] =>
      [...this.versions.get(key)!].flatMap(([id, seen]) => (seen === size && !claimed.has(id) ? [id] : []));
    const model = keyModel({ ...bucket, keys: this.keys, feeds: this.feeds, unclaimedIds });
    const verdict = checkHistory({ definite: events, optional: [] }, { ...model, statesMax: STATES_MAX });
    if (verdict.kind === 'linearizable') return undefined;
    if (verdict.explanation === NOT_DECIDED) return NOT_DECIDED;
    const changes = events.filter(({ action }) => isChange(action)).map(lineOf);
    const watched = this.feeds.some((feed) => feed.length > 0)
      ? [`watched: ${JSON.stringify(this.feeds)}`]
      : [];
    return [verdict.explanation, 'all changes:', ...changes, ...watched].join('\n');
  }

  #add(event: KeyEvent): void {
    if (!this.isForgotten) this.#events.add(event);
  }

  #learnFromChange(action: Action): void {
    if (action.kind === 'write') this.#learn(action.key, action.id, action.size, true);
    if (action.kind !== 'rename') return;
    this.lastSizes.set(action.key, this.lastSizes.get(action.from) ?? ABSENT);
    this.lastSizes.set(action.from, ABSENT);
  }

  #learn(key: string, id: string | undefined, size: number | undefined, isCurrent: boolean): void {
    if (size === undefined) return;
    if (isCurrent) this.lastSizes.set(key, size);
    if (id !== undefined && id !== NULL_ID && id !== NO_MARKER) this.versions.get(key)?.set(id, size);
  }
}

function lineOf({ action, beganAt, endedAt, by }: KeyEvent): string {
  const known = Object.fromEntries(Object.entries(action).filter(([, value]) => value !== undefined));
  return `  ${beganAt.toFixed(1)} … ${endedAt.toFixed(1)} ${by}: ${describe({ ...known, kind: action.kind })}`;
}
