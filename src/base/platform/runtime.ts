// The services that a component receives instead of using globals, so that tests can replace them.

import type { Clock } from './clock.ts';
import type { Logger, LogLevel } from './log.ts';
import type { Metrics } from './metrics.ts';
import type { ProcessControl } from './process-control.ts';
import type { Random } from './random.ts';
import type { SpaceAccounts } from './space-account.ts';
import type { Tracer } from './tracer.ts';

/** The options of a component extend this type, or a `Pick` of the members that it uses. */
export interface Runtime {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The log level, for threads that need a logger of their own. Absent: they log nothing. */
  readonly logLevel?: LogLevel;
  readonly metrics: Metrics;
  /** Absent outside a node. Read it with `spaceAccountsOf`. */
  readonly spaceAccounts?: SpaceAccounts | undefined;
  /** Absent: tracing is disabled. */
  readonly tracer?: Tracer | undefined;
  /** Absent: the node does not run in an `s3d` process. */
  readonly processControl?: ProcessControl;
}
