// What a fault or an operator command acts on.

import type { SeededChance } from '../../support/seeded-chance.ts';
import type { Clients } from './clients.ts';
import type { DiskChecks } from './disk-checks.ts';
import type { Host, Outcome } from './host.ts';
import type { Operator } from './operator.ts';
import type { Shape } from './shapes.ts';
import type { Site } from './site.ts';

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
}
