// Prints the result of `predastore check` as one line, with the states and exit codes of a Nagios plugin.

import { reportEvent } from './command.ts';
import { counted } from '../../base/core/amounts.ts';

const EXIT_CODES = { ok: 0, warning: 1, critical: 2, unknown: 3 } as const;
const WORST_FIRST = ['critical', 'warning', 'unknown'] as const;
/** Older versions of NRPE pass on only 1,024 bytes. */
const TEXT_MAX = 800;

export interface Problem {
  readonly state: (typeof WORST_FIRST)[number];
  /** Absent for a check of a machine that is not a finding. */
  readonly code?: string;
  readonly text: string;
}

/** Prints the first of the worst problems, or `otherwise` if there is none. Returns the exit code. */
export function printCheckResult(
  flags: { readonly json?: boolean },
  found: readonly Problem[],
  otherwise = '',
): number {
  const problems = WORST_FIRST.flatMap((worst) => found.filter(({ state }) => state === worst));
  const { state, text } = problems[0] ?? { state: 'ok' as const, text: otherwise };
  // Nagios takes what follows a "|" for performance data.
  const plain = text.replace(/[\s\p{Cc}|]+/gu, ' ').trim();
  const summary = plain.length > TEXT_MAX ? `${plain.slice(0, TEXT_MAX)}...` : plain;
  const more = problems.length > 1 ? ` (--json lists all ${counted(problems.length, 'finding')}.)` : '';
  reportEvent(flags, { state, summary, problems }, [`PREDASTORE ${state.toUpperCase()} - ${summary}${more}`]);
  return EXIT_CODES[state];
}
