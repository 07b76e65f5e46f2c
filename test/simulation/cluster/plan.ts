// What a seed does. The seeds `X-0`, `X-1` and so on go through all situations in an order that `X` decides.
// Most runs are short: they have a small cluster and one situation.

import { SeededChance } from '../../support/seeded-chance.ts';
import { CLOCKS } from './clocks.ts';
import { COMMANDS } from './commands.ts';
import type { Action, Needs } from './context.ts';
import { DAMAGE } from './damage/damage.ts';
import { READ_ERRORS } from './damage/read-errors.ts';
import { LOSSY, RECOVERABLE } from './disasters.ts';
import { LOSSES, LOSSES_OF_SHARDS, OUTAGES } from './faults.ts';
import { GROWTH } from './growth.ts';
import { HEALTH_CASES } from './health-cases.ts';
import { PROCEDURES } from './procedures.ts';
import { RARE_FAILURES } from './rare-failures.ts';
import { REBOOTS } from './reboots.ts';
import { mayLackParity, SHAPES, type Shape } from './shapes.ts';
import { SLOWNESS } from './slowness.ts';
import { SPACE } from './space.ts';
import { TRAFFIC } from './traffic.ts';

export type Table = Readonly<Record<string, Action>>;

/** Every table, with what its entries need unless they say otherwise. An entry belongs to its last table. */
const TABLES: readonly (readonly [Table, Needs])[] = [
  // Outages and commands also accompany the other situations.
  [OUTAGES, { weight: 0.15, stateCalls: 40, fits: ({ machines }) => machines > 1 }],
  [COMMANDS, { weight: 0.15 }],
  [LOSSES, { weight: 0.4, fits: (shape) => shape.machines >= 3 && !mayLackParity(shape) }],
  [LOSSES_OF_SHARDS, { fits: (shape) => shape.furtherDisks > 0 && !mayLackParity(shape) }],
  [PROCEDURES, {}],
  [TRAFFIC, { stateCalls: 20 }],
  [HEALTH_CASES, { thorough: 0 }],
  [REBOOTS, { stateCalls: 20 }],
  [DAMAGE, { thorough: 0.2 }],
  [READ_ERRORS, { weight: 0.6, thorough: 0.1, stateCalls: 40, hasSmallLimits: true }],
  [SLOWNESS, { weight: 0.5, thorough: 0, stateCalls: 0, hasSmallLimits: false }],
  [CLOCKS, { weight: 0.5 }],
  [RECOVERABLE, {}],
  [LOSSY, {}],
  [SPACE, { weight: 0.2 }],
  [GROWTH, { weight: 0.5, hasSmallLimits: true, fits: (shape) => shape === SHAPES['one-disk'] }],
  [RARE_FAILURES, { comesLate: true, weight: 0.6, thorough: 0, stateCalls: 40, hasSmallLimits: true }],
];
const RARE_WEIGHT = 0.5;
/** By this round, every frequent situation has come once. */
const FREQUENT_BY_ROUND = 0.3;
/** Every so many seeds of a search, a run has several episodes, and any shape is as likely as another. */
const LONG_EVERY = 50;
const OUTAGES_PER_RUN = 4;
const COMMANDS_PER_RUN = 2;

export interface Situation extends Needs {
  readonly name: string;
  readonly table: Table;
  readonly action: Action;
}

export const SITUATIONS: ReadonlyMap<string, Situation> = new Map(
  TABLES.flatMap(([table, needs]) =>
    Object.entries(table).map(([name, action]) => [name, { ...needs, ...action.needs, name, table, action }]),
  ),
);

/** What is absent is drawn from the seed. */
export interface Choices {
  readonly seed: string;
  readonly shape?: string | undefined;
  readonly episodes?: number | undefined;
  /** The names of the situations to draw from. Absent: all. */
  readonly only?: readonly string[] | undefined;
}

export interface Plan {
  readonly shapeName: string;
  /** The situation for which the cluster is set up. */
  readonly main: Situation;
  /** The situations that come before it. */
  readonly earlier: readonly Situation[];
  /** The outages, losses and commands that may accompany a situation. */
  readonly companions: readonly Situation[];
  /** Whether the run has the costly ending: days pass after a recovery, and the clients delete everything. */
  readonly isThorough: boolean;
}

export function drawPlan({ seed, shape, episodes, only }: Choices, chance: SeededChance): Plan {
  const { search, position } = parseSeed(seed);
  const allowed = allowedBy(only);
  const fitting = (name: string) => (only ? allowed : allowed.filter((one) => fits(one, SHAPES[name]!)));
  const main = situationOf(search, position, shape === undefined ? allowed : fitting(shape));
  const isLong = (position + 1) % LONG_EVERY === 0 && (only ?? episodes) === undefined;
  const shapes = Object.keys(SHAPES).filter((name) => fits(main, SHAPES[name]!));
  const shapeName = shape ?? pickByWeight(chance, shapes, (name) => (isLong ? 1 : SHAPES[name]!.weight));
  // A lossy disaster or a growth ends a run, and a full cluster is not healthy enough for other situations.
  const others = fitting(shapeName).filter(
    (one) =>
      ![LOSSY, GROWTH].includes(one.table) &&
      (one.table === SPACE) === (main.table === SPACE) &&
      sharesSetUp(one, main),
  );
  const count = others.length === 0 ? 1 : (episodes ?? (isLong ? chance.integer(4, 6) : 1));
  const earlier = Array.from({ length: count - 1 }, () => pickByWeight(chance, others, weightOf));
  const some = (from: readonly Situation[], table: Table, most: number) =>
    chance.shuffled(from.filter(({ name }) => name in table)).slice(0, most);
  const companions = [
    ...some(allowed, OUTAGES, OUTAGES_PER_RUN),
    ...some(others, COMMANDS, COMMANDS_PER_RUN),
    ...some(others, LOSSES, 1),
  ];
  return {
    shapeName,
    main,
    earlier,
    companions,
    isThorough: chance.chance(main.thorough ?? 0.3) || isLong || episodes !== undefined,
  };
}

/** Named situations have equal weights, so that as many consecutive seeds meet each one once. */
function allowedBy(only: Choices['only']): Situation[] {
  return (
    only?.map((name) => ({ ...SITUATIONS.get(name)!, weight: 1, comesLate: false })) ?? [
      ...SITUATIONS.values(),
    ]
  );
}

function parseSeed(seed: string): { search: string; position: number } {
  const [, search = seed, position = '0'] = /^(.*)-(\d{1,6})$/.exec(seed) ?? [];
  return { search, position: Number(position) };
}

/** In each round, a situation comes as often as its weight says, at even distances. */
function situationOf(search: string, position: number, situations: readonly Situation[]): Situation {
  const chance = new SeededChance(`order ${search}`);
  const turns = situations.map((one) => ({
    one,
    round: earliestTurnOf(one) + chance.fraction() * firstTurnOf(one),
  }));
  for (let left = position; ; left -= 1) {
    const next = turns.reduce((first, turn) => (turn.round < first.round ? turn : first));
    if (left === 0) return next.one;
    next.round += 1 / weightOf(next.one);
  }
}

function earliestTurnOf(situation: Situation): number {
  if (situation.comesLate) return 1;
  return weightOf(situation) <= RARE_WEIGHT ? FREQUENT_BY_ROUND : 0;
}

/** The rounds within which it first comes. A search begins with the frequent situations, and the cheap ones first. */
function firstTurnOf(situation: Situation): number {
  if (situation.comesFirst) return 0.001;
  if (weightOf(situation) <= RARE_WEIGHT) return 1 / weightOf(situation);
  const isCheap = Object.values(SHAPES).some((shape) => shape.machines === 1 && fits(situation, shape));
  return isCheap ? 0.1 : FREQUENT_BY_ROUND;
}

function weightOf({ weight = 1 }: Situation): number {
  return weight;
}

function fits(situation: Situation, shape: Shape): boolean {
  return situation.fits?.(shape) ?? true;
}

function sharesSetUp(one: Situation, main: Situation): boolean {
  return one === main || (one.code ?? one.classLayout ?? one.settings ?? one.hasSmallLimits) === undefined;
}

function pickByWeight<T>(chance: SeededChance, from: readonly T[], weigh: (one: T) => number): T {
  let rest = chance.fraction() * from.reduce((sum, one) => sum + weigh(one), 0);
  return from.find((one) => (rest -= weigh(one)) < 0) ?? chance.pick(from);
}
