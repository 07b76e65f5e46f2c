// `predastore check`: prints the worst finding, or the worst check of a machine, as one line.
//
// Invariants:
//   1. The result is OK only if every source has answered.
//   2. A source that hangs delays the result until the timeout, and hides no finding of another source.

import { isPredastoreError, messageOf } from '../../../base/core/errors.ts';
import { systemClock, within } from '../../../base/platform/clock.ts';
import type { Finding } from '../../../cluster/health/findings.ts';
import { printCheckResult, type Problem } from '../check-result.ts';
import type { CHECK } from '../declarations/doctor.ts';
import type { Input } from '../input.ts';
import { clusterAccess } from './cluster-access.ts';
import { isCheckedAgain, machineRows, stoppedNodeRows, type Row } from './doctor.ts';
import { statusFacts } from './status.ts';
import type { StatusFacts } from './status-text.ts';
import { timeoutMsOf } from './wait-until.ts';

export async function check(input: Input<typeof CHECK>): Promise<number> {
  // Nagios ends a plugin after 60 s.
  const { timeout = '50s', ...flags } = input.flags;
  const endMs = systemClock.monotonicMs() + timeoutMsOf(timeout);
  const inTime = <T>(work: Promise<T>): Promise<T> =>
    within(
      systemClock,
      Math.max(0, endMs - systemClock.monotonicMs()),
      work,
      () => new Error(`no answer within ${timeout}`),
    );
  let facts: StatusFacts;
  try {
    facts = await inTime(statusFacts(clusterAccess(input)));
  } catch (error) {
    // This command needs the key and the file of the node, so it cannot ask for a finding about them.
    const isRefused = isPredastoreError(error) && ['invalid-key-file', 'invalid-config'].includes(error.code);
    const rows = isRefused ? await inTime(machineRows({ ...input, flags }, [])).catch((): Row[] => []) : [];
    const causes = rows.filter(({ code }) => code !== undefined).flatMap(machineProblems);
    return printCheckResult(flags, [...causes, ...unanswered('The cluster', error)]);
  }
  const { state, summary, caught_up: isCaughtUp, reasons, findings = [] } = facts.health;
  const isOutage = state === 'unavailable';
  // The other machines would only wait for the same outage.
  const asking = (isOutage ? stoppedNodeRows : machineRows)({ ...input, flags }, facts.nodes);
  const [rows, ofMachines] = await inTime(asking).then(
    (all) => [all, all.flatMap(machineProblems)] as const,
    (error: unknown) => [[], unanswered('The machines', error)] as const,
  );
  const problems = findings
    .filter(({ code, nodes }) => !isCheckedAgain(code, nodes[0], rows))
    .flatMap(({ severity, code, message, remedy }) =>
      needsPerson(severity) ? { state: severity, code, text: `${message} ${remedy}` } : [],
    );
  const progress = `The cluster is catching up by itself. ${reasons[0] ?? summary}`;
  if (!isOutage)
    return printCheckResult(flags, [...problems, ...ofMachines], isCaughtUp ? summary : progress);
  // An unavailable cluster cannot explain itself, so the results of this machine come first.
  const [cause, ...others] = [...ofMachines, ...problems];
  const text = [summary, cause?.text, ofMachines.length === 0 && facts.natsProblem].filter(Boolean).join(' ');
  return printCheckResult(flags, [{ ...cause, state: 'critical', text }, ...others]);
}

function needsPerson(severity: Finding['severity']): severity is Problem['state'] {
  return severity !== 'advice' && severity !== 'info';
}

/** The checks that run only on request have no code. */
function machineProblems({ node, result, detail, remedy = '', code, severity }: Row): readonly Problem[] {
  const state = severity ?? (result === 'failed' ? 'critical' : 'info');
  const text = `${node === undefined ? '' : `Node ${node}: `}${detail} ${remedy}`;
  return needsPerson(state) ? [{ state, ...(code !== undefined && { code }), text }] : [];
}

function unanswered(subject: string, error: unknown): readonly Problem[] {
  const isDown = isPredastoreError(error) && error.code === 'peer-unreachable';
  return [
    { state: isDown ? 'critical' : 'unknown', text: `${subject} could not be checked: ${messageOf(error)}` },
  ];
}
