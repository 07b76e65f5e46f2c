// Collects the checks of all nodes over NATS, and adds those that compare nodes: clocks, versions, and each
// node's file against the cluster.
//
// Invariant: a node that does not check itself, because it is down, fenced or of an earlier release, gets an
// `unknown` result for what it would have checked.

import type { ReplyOf } from '../../contracts/operations.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { releaseText } from '../../base/platform/version.ts';
import { roomAdvice } from '../health/deleted-space.ts';
import { counted } from '../health/phrases.ts';
import { notReadyReasonOf } from '../health/shard-state.ts';
import { slownessOf, type Slowness } from '../health/slow-nodes.ts';
import { checkExpiry } from './certificates.ts';
import { failed, ok, unknown, warning, type Check } from './check.ts';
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
  const versions = new Set(all.flatMap(({ status }) => (status === undefined ? [] : releaseText(status))));
  const slowness = slownessOf(all.map(({ node, status }) => ({ id: node, status })));
  return all.map(({ node, status, waiting, offset, answer }) => {
    const own = answer?.kind === 'answer' ? answer.result.checks : undefined;
    const checks = [
      ...(own ?? (isLocal(node) ? [] : [notChecked(answer)])),
      ...(status === undefined
        ? [silentNode(waiting)]
        : checkStatus(status, own !== undefined, clock.nowMs())),
      ...slowness.filter((found) => found.node === node).map(speedProblem),
      ...(status !== undefined && versions.size > 1 ? [mixedVersions(status, versions)] : []),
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

function silentNode(waiting: string | undefined): Check {
  if (waiting !== undefined)
    return failed('node', 'The node runs, but is not ready.', `It reports: ${waiting.replace(/\.$/, '')}.`);
  const remedy =
    'Start it if it is stopped. Otherwise see the `ports` checks and `journalctl -u predastore`.';
  return failed('node', 'The node does not answer over NATS.', remedy);
}

function speedProblem({ of, detail, remedy }: Slowness): Check {
  return (of === 'shards' ? failed : warning)(of === 'disk' ? 'fsync' : 'speed', detail, remedy);
}

function mixedVersions(status: Status, all: ReadonlySet<string>): Check {
  const detail = `The node runs ${releaseText(status)}, and the cluster has ${[...all].sort().join(', ')}.`;
  return warning('versions', detail, 'Complete the rolling upgrade: see `predastore upgrade status`.');
}

function checkStatus(status: Status, isSelfChecked: boolean, nowMs: number): readonly Check[] {
  const { native_core_problem: coreProblem, certificate_expires: expires } = status;
  const { node_status_problem: probeProblem } = status;
  const served =
    expires === undefined ? [] : [checkExpiry('The served certificate', Date.parse(expires), nowMs)];
  return [
    checkReadiness(status),
    ...checkRoom(status),
    ...(status.disks ?? []).flatMap(({ path, refusal }) =>
      refusal === undefined ? [] : failed('disks', `A write to ${path} has failed.`, `The disk ${refusal}`),
    ),
    ...(status.deletion_holds ?? []).map(holdWarning),
    ...checkConflicts(status, isSelfChecked),
    ...(coreProblem === undefined
      ? []
      : [warning('versions', 'The native core is not loaded, so the node is slower.', coreProblem)]),
    ...(probeProblem === undefined
      ? []
      : [
          warning(
            'ports',
            'Spinifex cannot probe the node, and will not move VMs to its host.',
            probeProblem,
          ),
        ]),
    ...served,
  ];
}

/** Repair rebuilds other missing shards without an operator. */
function checkRoom({
  disks = [],
  full_disks: full = 0,
  shards_without_room: refused = 0,
}: Status): readonly Check[] {
  const remedy = `${roomAdvice(disks)} For more room, add a disk.`;
  const weakened = `The node had no room for ${counted(refused, 'shard')}, so some stored objects survive fewer failures than their code allows.`;
  if (refused > 0)
    return [failed('disks', weakened, `${remedy} The next repair sweep then stores the shards.`)];
  return full > 0 ? [warning('disks', `The node has ${counted(full, 'full disk')}.`, remedy)] : [];
}

function holdWarning(hold: NonNullable<Status['deletion_holds']>[number]): Check {
  const detail = `${hold.only_delays ? 'Delayed' : 'Held'}: ${hold.summary}. ${hold.reason}`;
  return warning('node', detail, hold.remedy);
}

function checkReadiness(status: Status): Check {
  const { ready } = status;
  if (ready === true) return ok('node', 'The node is ready.');
  if (ready === undefined)
    return unknown('node', 'The node does not say whether it is ready.', 'Upgrade it.');
  const remedy = 'Correct the other failures first. Then see `predastore status` and the log of the node.';
  return failed('node', `The node is not ready: ${notReadyReasonOf(status).replace(/\.$/, '')}.`, remedy);
}

/** A node omits the field if it has no conflicts, and so does an earlier release that never looks for any. */
function checkConflicts(
  { config_conflicts: conflicts = [] }: Status,
  isSelfChecked: boolean,
): readonly Check[] {
  if (conflicts.length > 0) return conflicts.map(conflictWarning);
  if (isSelfChecked) return [ok('configuration', 'Its configuration file agrees with the cluster.')];
  return [
    unknown(
      'configuration',
      'The node did not compare its file with the cluster.',
      'Upgrade it, or make it ready.',
    ),
  ];
}

export function conflictWarning(conflict: string): Check {
  return warning('configuration', conflict, 'Afterwards, confirm it with `predastore config check`.');
}
