// Collects the checks of all nodes over NATS, and compares their clocks. What the status of a node shows to
// be wrong is a finding (cluster/health), and is not repeated here.
//
// Invariant: a node that does not check itself, because it is down, fenced or of an earlier release, gets an
// `unknown` result for what it would have checked.

import type { ReplyOf } from '../../contracts/operations.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { CONFLICT_REMEDY } from '../health/node-findings.ts';
import { ok, unknown, warning, type Check } from './check.ts';
import { checkOffset, measureOffset, type ClockOffset } from './clocks.ts';

type Status = ReplyOf<'AdminStatus'>;
type Answer =
  | { readonly kind: 'answer'; readonly result: ReplyOf<'AdminDoctor'> }
  | { readonly kind: 'silent'; readonly reason: string };

export interface NodeAccess {
  /** Undefined if the node does not answer. */
  status(node: NodeId): Promise<Status | undefined>;
  /** Why a node that does not answer is not ready, if it runs and says so in another way. */
  waiting?(node: NodeId): Promise<string | undefined>;
  doctor(node: NodeId, request: { readonly clock_only?: boolean }): Promise<Answer>;
}

export interface NodeReport {
  readonly node: NodeId;
  /** The node ran the checks of its machine itself. */
  readonly isSelfChecked: boolean;
  /** The node runs, but has not finished its start. */
  readonly isWaiting?: boolean;
  readonly checks: readonly Check[];
}

interface Observation {
  readonly node: NodeId;
  readonly status?: Status;
  readonly waiting?: string | undefined;
  readonly offset?: ClockOffset | undefined;
  readonly answer?: Answer;
}

/** `isLocal` says that the caller checks the machine of a node that does not check itself. */
export async function checkCluster(
  nodes: readonly NodeId[],
  access: NodeAccess,
  {
    clock,
    isLocal,
  }: { readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>; readonly isLocal: (node: NodeId) => boolean },
): Promise<readonly NodeReport[]> {
  const observe = async (node: NodeId): Promise<Observation> => {
    const status = await access.status(node);
    if (status === undefined) return { node, waiting: await access.waiting?.(node) };
    const offset = await measureOffset(async () => {
      const answer = await access.doctor(node, { clock_only: true });
      return answer.kind === 'answer' ? answer.result.time_ms : undefined;
    }, clock);
    return { node, status, offset, answer: await access.doctor(node, {}) };
  };
  const all = await Promise.all(nodes.map(observe));
  const offsets = all.flatMap(({ offset }) => offset ?? []);
  return all.map(({ node, status, waiting, offset, answer }) => {
    const own = answer?.kind === 'answer' ? answer.result.checks : undefined;
    const checks = [
      ...(own ?? (isLocal(node) ? [] : [notChecked(answer)])),
      ...(status === undefined ? [] : checkStatus(status, own !== undefined)),
      ...(status !== undefined && nodes.length > 1 ? [checkOffset(offset, offsets)] : []),
    ];
    return { node, isSelfChecked: own !== undefined, isWaiting: waiting !== undefined, checks };
  });
}

/** The result for a node whose machine was not checked. */
export function notChecked(answer?: Answer): Check {
  const detail = 'Its machine and its connections to other nodes were not checked';
  const there = 'Run `predastore doctor` on that machine';
  if (answer?.kind !== 'silent') return unknown('node', `${detail}.`, `${there}.`);
  return unknown(
    'node',
    `${detail} (${answer.reason}).`,
    `${there}. A node of an earlier release needs an upgrade first.`,
  );
}

/** A node omits its conflicts if it has none, and so does an earlier release that never looks for any. */
function checkStatus(
  { ready, config_conflicts: conflicts }: Status,
  isSelfChecked: boolean,
): readonly Check[] {
  const detail = 'The node did not compare its file with the cluster.';
  const agreement = isSelfChecked
    ? ok('configuration', 'Its configuration file agrees with the cluster.')
    : unknown('configuration', detail, 'Upgrade it, or make it ready.');
  return [
    ...(ready === true ? [ok('node', 'The node is ready.')] : []),
    ...(conflicts === undefined ? [agreement] : []),
  ];
}

export function conflictWarning(conflict: string): Check {
  return warning('configuration', conflict, CONFLICT_REMEDY);
}
