// What a situation, such as a fault or an operator command, acts on and needs.

import type { SeededChance } from '../../support/seeded-chance.ts';
import type { NamedCall } from './calls/call-faults.ts';
import type { Clients } from './clients.ts';
import type { DiskChecks } from './disk-checks.ts';
import type { Host, Outcome } from './host.ts';
import type { Operator } from './operator.ts';
import type { Shape } from './shapes.ts';
import type { Settings, Site } from './site.ts';
import type { LimitChange } from './small-limits.ts';

export interface Context {
  readonly site: Site;
  readonly shape: Shape;
  readonly operator: Operator;
  readonly clients: Clients;
  readonly checks: DiskChecks;
  readonly chance: SeededChance;
  /** The machine that was drawn. */
  readonly host: Host;
  /** Runs a command on a machine that is up, if there is one. */
  readonly type: (...args: readonly string[]) => Promise<Outcome | undefined>;
  /** Brings some of the run's outages, and resolves when they have ended. */
  readonly interrupt: () => Promise<void>;
  /** Pauses the clients, reads everything and checks the history. */
  readonly readAll: () => Promise<void>;
  /** Resolves when every blob has all its shards, and no other shard is left. */
  readonly untilQuiet: () => Promise<void>;
  /** Whether this run includes the costly checks. */
  readonly isThorough: boolean;
}

export interface Needs {
  /** Absent: every shape fits. */
  readonly fits?: (shape: Shape) => boolean;
  /** How many runs it gets in one round of a search. It is above 0, and 1 by default. */
  readonly weight?: number;
  /** It reaches much code for its cost, so every search begins with it. */
  readonly comesFirst?: true;
  /** It reaches little new code for its cost, so it waits for the second round of a search. */
  readonly comesLate?: boolean;
  /** The erasure code with which the cluster begins, if the shape has it. */
  readonly code?: string;
  /** The same for the layout of the second storage class. */
  readonly classLayout?: string;
  /** These take the place of the drawn values. */
  readonly settings?: Settings;
  readonly hasSmallLimits?: boolean;
  /** These are added to the drawn ones. */
  readonly limitChanges?: readonly LimitChange[];
  readonly failingInSetUp?: readonly NamedCall[];
  /** The calls with which the clients create state before it. */
  readonly stateCalls?: number;
  /** The share of its short runs that have the costly ending. */
  readonly thorough?: number;
}

/** An entry of a table. Unless it is an outage, it returns undefined or false if it does not apply. */
export type Action<Result = unknown> = ((context: Context) => Result) & { readonly needs?: Needs };

/** Declares what an entry needs of the run that is set up for it. */
export function needing<Result>(needs: Needs, action: (context: Context) => Result): Action<Result> {
  return Object.assign((context: Context) => action(context), { needs });
}
