// Selects the findings that need a person, for `predastore check`. The thresholds are those of
// config/prometheus-rules.yml. Each list names causes before effects, because only the first is printed.

import { METADATA_LOW_FRACTION } from '../../../base/core/limits.ts';
import { classFaultsOf } from '../../../cluster/health/class-health.ts';
import { counted, nodeList, REPLICA_BEHIND } from '../../../cluster/health/phrases.ts';
import { laggingReplica } from '../../../cluster/health/slow-nodes.ts';
import { lastingFaultsOf, replicaFaultsOf } from '../../../cluster/health/verdict.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { Problem } from '../check-result.ts';
import type { NodeState } from './cluster-state.ts';
import type { Row } from './doctor.ts';
import type { StatusFacts } from './status.ts';
import { doctorHint } from './status-text.ts';
import { webhookStatusLines } from './webhook-text.ts';

/** For the nodes of releases up to 0.6.0, which do not report their watermark. */
const FREE_FRACTION_MIN = 0.15;
const BACKLOG_AGE_MAX_MS = 6 * 3_600_000;
/** The other warnings of `doctor` are advice, which a site may decide not to follow. */
const URGENT_WARNINGS: readonly string[] = ['node', 'certificates', 'iam'];
const UNINTENDED_EXCLUSIONS = ['no-access', 'sse-kms', 'sse-c'];

/** The fields of a node's status that are present only with a problem. */
const PROBLEM_FIELDS = [
  ['vault_problem', 'critical', 'cannot use Vault'],
  ['shared_nats_problem', 'critical', 'does not serve the shared NATS system'],
  ['clock_problem', 'warning', 'has the wrong time'],
  ['node_status_problem', 'warning', 'cannot be probed by Spinifex'],
] as const;

/** `false` stands for a condition that does not hold. */
function problems(state: Problem['state'], ...texts: readonly (string | false)[]): readonly Problem[] {
  return texts.flatMap((text) => (text === false ? [] : { state, text }));
}

/** An unavailable cluster cannot explain itself, so the line ends with the findings on this machine. */
export function outageProblems(facts: StatusFacts, local: readonly Problem[] = []): readonly Problem[] {
  const { health, natsProblem } = facts;
  const [cause, ...others] = local;
  const details = cause
    ? [cause.text]
    : [health.reasons[0], natsProblem && `${natsProblem}.`, doctorHint(facts)];
  return [...problems('critical', [health.summary, ...details].filter(Boolean).join(' ')), ...others];
}

/** For a cluster that is available. */
export function statusProblems(facts: StatusFacts, nowMs: number): readonly Problem[] {
  const { nodes, health, membership } = facts;
  const { unreachable_nodes: blocked = [], storage_classes: classes = [] } = health;
  return [
    ...problems(
      'critical',
      ...nodes.map(
        ({ id, ready, condition }) => !ready && `Node ${id} is ${condition}. See "predastore doctor".`,
      ),
      blocked.length > 0 && `Ports of ${nodeList(blocked)} are blocked. See "predastore status".`,
      ...lastingFaultsOf({ nodes: nodes.filter(({ role }) => role !== 'gateway-only'), membership }),
    ),
    ...classes
      .filter(({ state }) => state !== 'ok' && state !== 'nodes-down')
      .flatMap((one) =>
        problems(one.state === 'overflowing' ? 'warning' : 'critical', classFaultsOf(one, nodes).join(' ')),
      ),
    ...nodes.flatMap((node) => [...nodeProblems(node), ...spaceProblems(node), ...replicaProblems(node)]),
    ...reencodingProblems(facts),
    ...webhookProblems(facts, nowMs),
    ...problems('unknown', membership === undefined && 'No node could list the members of the cluster.'),
  ];
}

function nodeProblems({ id, status, gateway, caveat }: NodeState): readonly Problem[] {
  const { config_conflicts: conflicts = [] } = status ?? gateway ?? {};
  return [
    ...PROBLEM_FIELDS.flatMap(([field, state, words]) =>
      problems(state, status?.[field] !== undefined && `Node ${id} ${words}: ${status[field]}.`),
    ),
    ...problems(
      'warning',
      caveat !== undefined && `Node ${id} is ${caveat}.`,
      ...conflicts.map((conflict) => `Node ${id}: ${conflict}`),
    ),
  ];
}

function spaceProblems({ id, status }: NodeState): readonly Problem[] {
  const { disks = [], metadata_used_percent: used = 0 } = status ?? {};
  const ofDisks = disks.map((disk) => {
    const { waiting_bytes: waiting = 0, dead_bytes: dead = 0, stuck_bytes: stuck = 0 } = disk;
    const returning = dead - stuck + (disk.waiting_seconds === undefined ? 0 : waiting);
    const isLow =
      disk.free_bytes + returning < (disk.near_full_bytes ?? FREE_FRACTION_MIN * disk.capacity_bytes) ||
      returning < (disk.shortfall_bytes ?? 0);
    const percent = Math.floor((100 * disk.free_bytes) / disk.capacity_bytes);
    return (
      disk.state === 'active' &&
      isLow &&
      `Disk ${disk.disk} of node ${id} has ${percent}% free. Add a disk, or delete objects or other files.`
    );
  });
  return problems(
    'warning',
    ...ofDisks,
    used >= METADATA_LOW_FRACTION * 100 &&
      `The metadata storage of node ${id} is ${used}% full. Free space on its disk, or raise the limit of its NATS server.`,
  );
}

/** A replica that advances catches up by itself. No node can tell whether that of an external server does. */
function replicaProblems(node: NodeState): readonly Problem[] {
  const { status } = node;
  if (status === undefined) return [];
  const { metadata_replicas: all = 0, metadata_replicas_following: following = 0 } = status;
  if (status.metadata_nodes?.length === 0 && following < all)
    return problems(
      'warning',
      `Node ${node.id} finds only ${following} of ${all} metadata replicas up to date. Check the NATS servers.`,
    );
  const isAdvancing =
    status.metadata_replica_problem === REPLICA_BEHIND || laggingReplica(node) !== undefined;
  return isAdvancing ? [] : problems('critical', ...replicaFaultsOf(node));
}

function reencodingProblems({ nodes, health }: StatusFacts): readonly Problem[] {
  // Re-encoding also waits for repair.
  if (!health.caught_up) return [];
  const reports = nodes.flatMap(({ status }) => status?.reencoding ?? []);
  const waiting = reports
    .flatMap((report) => [report, ...(report.classes ?? [])])
    .find(({ state }) => state === 'waiting');
  const isActive = reports.some(({ state }) => state === 'counting' || state === 'running');
  return problems(
    'warning',
    waiting !== undefined && `Re-encoding cannot continue. ${waiting.problem ?? 'See "predastore rs".'}`,
    health.unprotected_objects === true &&
      !isActive &&
      'Some objects have no parity, and are not being re-encoded. See "predastore status".',
  );
}

function webhookProblems({ webhooks = [] }: StatusFacts, nowMs: number): readonly Problem[] {
  if (typeof webhooks === 'string') return problems('unknown', ...webhookStatusLines(webhooks));
  const late = webhooks.filter(
    ({ oldest_event: oldest = '', last_drop: drop = '', failure }) =>
      isOld(oldest, nowMs) || (failure !== undefined && drop !== '' && !isOld(drop, nowMs)),
  );
  return problems('warning', ...webhookStatusLines(late));
}

function isOld(time: string, nowMs: number): boolean {
  return time !== '' && nowMs - Date.parse(time) > BACKLOG_AGE_MAX_MS;
}

export function doctorProblems(rows: readonly Row[]): readonly Problem[] {
  return rows.flatMap(({ node, check, result, detail, remedy = '' }) => {
    const text = `${node === undefined ? '' : `Node ${node}: `}${detail} ${remedy}`;
    if (result === 'failed') return problems('critical', text);
    return problems('warning', result === 'warning' && URGENT_WARNINGS.includes(check) && text);
  });
}

export function taskProblems(
  { id, status }: NodeState,
  report: ReplyOf<'AdminMaintenance'> | undefined,
): readonly Problem[] {
  if (report === undefined) return problems('unknown', `Node ${id} does not report its background tasks.`);
  const { tasks = [], repair, copies = { held: '' } } = report;
  return [
    ...problems(
      'critical',
      ...tasks.map(
        ({ name, state }) =>
          state === 'failed' && `The task "${name}" of node ${id} has failed. Restart the node.`,
      ),
    ),
    ...problems(
      'warning',
      repair.sweep_failed > 0 &&
        status?.caught_up !== true &&
        `Node ${id} could not rebuild ${counted(repair.sweep_failed, 'shard')}. Its log gives the reason.`,
      copies.held !== '' && `Node ${id} cannot back up its metadata: ${copies.held}`,
    ),
  ];
}

export function replicationProblems(status: ReplyOf<'AdminReplication'>, nowMs: number): readonly Problem[] {
  const { state, oldest, problem, failed_versions: failed = 0, excluded = {} } = status;
  return problems(
    'warning',
    failed > 0 &&
      `Other sites have refused ${counted(failed, 'version')}. See "predastore replication list --state failed".`,
    state === 'paused' && 'Replication is paused. Run "predastore replication resume".',
    isOld(oldest, nowMs) && `A version from ${oldest} is not replicated yet. ${problem}`,
    UNINTENDED_EXCLUSIONS.some((cause) => (excluded[cause] ?? 0) > 0) &&
      'Some versions cannot be replicated. See "predastore replication list --state excluded".',
  );
}
