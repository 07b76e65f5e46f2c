// `predastore check`: collects what `status`, `doctor`, `tasks` and `replication` report into one line.
//
// Invariants:
//   1. The result is OK only if every source has answered.
//   2. A source that hangs delays the result until the timeout, and hides no finding of another source.

import { isPredastoreError, messageOf } from '../../../base/core/errors.ts';
import { systemClock, within } from '../../../base/platform/clock.ts';
import { printCheckResult, type Problem } from '../check-result.ts';
import type { CHECK } from '../declarations/doctor.ts';
import type { Input } from '../input.ts';
import {
  doctorProblems,
  outageProblems,
  replicationProblems,
  statusProblems,
  taskProblems,
} from './check-problems.ts';
import { clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { doctorRows, stoppedNodeRows } from './doctor.ts';
import { NodeCalls } from './node-calls.ts';
import { findStatus } from './replication.ts';
import { statusFacts, type StatusFacts } from './status.ts';
import { timeoutMsOf } from './wait-until.ts';

export async function check(input: Input<typeof CHECK>): Promise<number> {
  // Nagios ends a plugin after 60 s.
  const { timeout = '50s', ...flags } = input.flags;
  const endMs = systemClock.monotonicMs() + timeoutMsOf(timeout);
  const access = clusterAccess(input);
  const inTime = <T>(work: Promise<T>): Promise<T> =>
    within(
      systemClock,
      Math.max(0, endMs - systemClock.monotonicMs()),
      work,
      () => new Error(`no answer within ${timeout}`),
    );
  let facts: StatusFacts;
  try {
    facts = await inTime(statusFacts(access));
  } catch (error) {
    return printCheckResult(flags, unanswered('The cluster', error));
  }
  const { state, summary, caught_up: isCaughtUp, reasons } = facts.health;
  // The other sources would only wait for the same outage.
  if (state === 'unavailable') {
    const local = await inTime(stoppedNodeRows({ ...input, flags })).then(doctorProblems, (error: unknown) =>
      unanswered('This machine', error),
    );
    return printCheckResult(flags, outageProblems(facts, local));
  }
  const problems = statusProblems(facts, systemClock.nowMs());
  const others = await Promise.all([
    inTime(doctorRows({ ...input, flags })).then(doctorProblems, (error: unknown) =>
      unanswered('The machines', error),
    ),
    inTime(backgroundProblems(access, facts)).catch((error: unknown) =>
      unanswered('The background tasks', error),
    ),
  ]);
  const progress = `The cluster is catching up by itself. ${reasons[0] ?? summary}`;
  return printCheckResult(flags, [...problems, ...others.flat()], isCaughtUp ? summary : progress);
}

function unanswered(subject: string, error: unknown): readonly Problem[] {
  const isDown = isPredastoreError(error) && error.code === 'peer-unreachable';
  return [
    { state: isDown ? 'critical' : 'unknown', text: `${subject} could not be checked: ${messageOf(error)}` },
  ];
}

async function backgroundProblems(
  access: ClusterAccess,
  { nodes }: StatusFacts,
): Promise<readonly Problem[]> {
  const answering = nodes.filter(({ status }) => status !== undefined);
  const calls = await NodeCalls.connect(access);
  try {
    const [replication, ...tasks] = await Promise.all([
      findStatus(
        calls,
        answering.map(({ id }) => id),
      ),
      ...answering.map(async (node) => taskProblems(node, await calls.report(node.id, 'AdminMaintenance'))),
    ]);
    return [...tasks.flat(), ...replicationProblems(replication.status, systemClock.nowMs())];
  } finally {
    await calls.close();
  }
}
