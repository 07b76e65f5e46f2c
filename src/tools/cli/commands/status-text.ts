// Formats the output of `predastore status`: the verdict first, then capacity and work in progress, then
// each node, and last what could not be checked.
//
// Scripts parse the lines that begin with "node N". Details therefore go on indented lines below them.

import { bytesText } from '../../../base/core/amounts.ts';
import { deletedSpaceSentences, disksOf } from '../../../cluster/health/deleted-space.ts';
import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import { rateText } from '../../../cluster/health/slow-nodes.ts';
import type { Health, Membership } from '../../../cluster/health/verdict.ts';
import { unusableSpaceLines } from './unusable-space.ts';
import { classCapacityLines } from './class-capacity-text.ts';
import { describeNode, type ClusterState, type NodeState } from './cluster-state.ts';

export interface StatusFindings extends ClusterState {
  readonly natsProblem: string | undefined;
  readonly hasConfig: boolean;
  /** What the features of the cluster report. */
  readonly featureLines?: readonly string[];
}

type Status = NonNullable<NodeState['status']>;
type ProblemField = `${'native_core' | 'node_status' | 'vault' | 'shared_nats'}_problem`;
type Disk = NonNullable<Status['disks']>[number];

export const UNPROTECTED =
  'Replace no disk while objects have no parity. For a restart, wait with "predastore status --wait --allow-unprotected".';

export function statusLines(findings: StatusFindings): readonly string[] {
  const { nodes, health } = findings;
  return [
    summaryOf(findings),
    ...health.reasons.map((reason) => `  ${reason}`),
    ...(health.unprotected_objects === true ? [`  ${UNPROTECTED}`] : []),
    ...[doctorHint(findings) ?? []].flat().map((hint) => `  ${hint}`),
    ...conflictsOf(nodes),
    ...clocksOf(nodes),
    ...holdsOf(nodes),
    ...capacityOf(findings),
    ...deletedSpaceSentences(disksOf(nodes)).map((sentence) => `  ${sentence}`),
    ...classCapacityLines(health.storage_classes),
    ...upgradeOf(nodes),
    ...leasesOf(nodes),
    ...rebalancingOf(findings),
    ...reencodingOf(nodes),
    ...(findings.featureLines ?? []),
    '',
    ...nodes.flatMap((node) => [describeNode(node), ...detailsOf(node, findings).map((line) => `  ${line}`)]),
    '',
    ...uncheckedOf(findings),
    ...componentLines(nodes),
    ...layoutOf(health),
  ];
}

/** The verdict covers only storage and metadata. A node can also fail to serve S3 while those are whole. */
export function summaryOf({ nodes, health }: ClusterState): string {
  const ids = nodes.filter(({ ready }) => !ready).map(({ id }) => id);
  if (health.state !== 'healthy' || ids.length === 0) return health.summary;
  return `Degraded: ${nodeList(ids)} cannot serve requests. No shard or metadata replica is missing.`;
}

/** Only its own machine knows why a node does not answer. */
export function doctorHint({ nodes }: ClusterState): string | undefined {
  const ids = nodes.filter(({ ready, status }) => !ready && status === undefined).map(({ id }) => id);
  const machines = ids.length === 1 ? 'machine' : 'machines';
  return ids.length === 0
    ? undefined
    : `For the cause, run "predastore doctor" on the ${machines} of ${nodeList(ids)}.`;
}

function conflictsOf(nodes: readonly NodeState[]): readonly string[] {
  const ids = nodes
    .filter(({ status, gateway }) => (status ?? gateway)?.config_conflicts?.length)
    .map(({ id }) => id);
  return ids.length === 0
    ? []
    : [`  The configuration of ${nodeList(ids)} disagrees with the cluster; see below.`];
}

function clocksOf(nodes: readonly NodeState[]): readonly string[] {
  return nodes.flatMap(({ id, status }) =>
    status?.clock_problem === undefined ? [] : `  Check the time on node ${id}: ${status.clock_problem}.`,
  );
}

/** Nodes with the same hold share its lines. */
function holdsOf(nodes: readonly NodeState[]): readonly string[] {
  const holds = nodes.flatMap(({ id, status }) =>
    (status?.deletion_holds ?? []).map((hold) => ({ id, ...hold })),
  );
  return holds.flatMap((hold) => {
    const same = holds.filter(({ reason }) => reason === hold.reason);
    if (same[0] !== hold) return [];
    const where = nodeList(same.map(({ id }) => id));
    return [
      `${hold.only_delays ? 'Delayed' : 'Held'} on ${where}: ${hold.summary}.`,
      `  ${hold.reason}`,
      `  ${hold.remedy}`,
    ];
  });
}

function capacityOf({ health, nodes }: ClusterState): readonly string[] {
  const { capacity } = health;
  if (capacity === undefined) return [];
  const { data_shards: data, parity_shards: parity } = nodes.find(({ status }) => status)?.status ?? {};
  const code = data === undefined ? '' : ` with RS(${data},${parity})`;
  const inClass = health.storage_classes === undefined ? '' : ' in STANDARD';
  const isPartial = nodes.some(
    ({ status, ready, role }) => status === undefined && !ready && role !== 'gateway-only',
  );
  const { usable_full_copy_bytes: copyBytes } = capacity;
  const asCopies = copyBytes === undefined ? '' : ` or ${bytesText(copyBytes)} as full copies`;
  const parts = [
    `${bytesText(capacity.raw_bytes)} raw`,
    `${bytesText(capacity.usable_bytes)} usable${inClass}${code}${asCopies}`,
    `${bytesText(capacity.used_bytes)} used`,
    `${bytesText(capacity.free_bytes)} free`,
  ];
  const scope = isPartial ? ` of the ${counted(capacity.nodes_reporting, 'node')} that answered` : '';
  const { available_bytes: available } = capacity;
  const room =
    available === undefined ? [] : [`  Up to ${bytesText(available)} of further objects fit${inClass}.`];
  return [
    `Capacity${scope}: ${parts.join(', ')}.`,
    ...room,
    ...unusableSpaceLines(health).map((line) => `  ${line}`),
  ];
}

function upgradeOf(nodes: readonly NodeState[]): readonly string[] {
  const reports = nodes.flatMap(({ status }) => (status?.state === 'Fenced' ? [] : (status ?? [])));
  const isOpen =
    reports.length > 0 &&
    reports.every((status) => (status.cluster_version ?? 0) < (status.cluster_version_max ?? 1));
  return isOpen ? ['Upgrade: not finalized. "predastore upgrade status" shows the next step.'] : [];
}

function leasesOf(nodes: readonly NodeState[]): readonly string[] {
  const [leaseMs] = nodes.flatMap(({ status }) => status?.cluster_lease_ms ?? []);
  if (leaseMs === undefined) return [];
  const isSilent = nodes.some(({ status, role }) => status === undefined && role !== 'gateway-only');
  const delay = isSilent
    ? ' While a node is silent, overwrites and deletions wait for the lease to expire.'
    : '';
  return [`Read leases: ${leaseMs} ms for all buckets.${delay}`];
}

function rebalancingOf({ health, membership }: ClusterState): readonly string[] {
  const draining = (membership?.nodes ?? [])
    .filter(({ state }) => state === 'draining')
    .map(({ node }) => node);
  const toMove = health.shards_to_move;
  return [
    ...(toMove === undefined ? [] : [`Rebalancing: ${counted(toMove, 'shard')} to move.`]),
    ...(draining.length === 0
      ? []
      : [`Draining: ${nodeList(draining)}. "predastore node" shows the progress.`]),
  ];
}

/** Every node reports on the whole cluster, and one that has not finished is the most accurate. */
function reencodingOf(nodes: readonly NodeState[]): readonly string[] {
  const reports = nodes
    .flatMap(({ status }) => status?.reencoding ?? [])
    .filter(({ state }) => state !== 'done');
  const report = reports.find(({ state }) => state === 'waiting' || state === 'paused') ?? reports[0];
  if (report === undefined) return [];
  const { state, remaining_objects: objects, remaining_bytes: bytes = 0, problem } = report;
  const left = objects === undefined ? '' : `, ${counted(objects, 'object')} (${bytesText(bytes)}) left`;
  return [
    `Re-encoding: ${state}${left}. "predastore rs" shows the progress.`,
    ...(problem === undefined ? [] : [`  ${problem}`]),
  ];
}

/** Where a node is and what it does. What is not known is undefined. */
export function placeOf(
  { id, status, host, role: onlyRole, gateway }: NodeState,
  { health, membership }: ClusterState,
): Readonly<
  Record<'address' | 'role' | 'version' | 'commit' | 'domain' | 'metadata_role', string | undefined>
> {
  const member = membership?.nodes.find(({ node }) => node === id);
  const isReplica = health.metadata_nodes?.includes(id);
  const role = isReplica === undefined ? undefined : isReplica ? 'replica' : 'none';
  const { version, commit } = status ?? gateway ?? {};
  return {
    address: host,
    role: onlyRole,
    version,
    commit,
    domain: domainOf(member),
    metadata_role: status?.is_leader === true ? 'leader' : role,
  };
}

function domainOf(member: Membership['nodes'][number] | undefined): string | undefined {
  return member?.domain === '' ? undefined : member?.domain;
}

function detailsOf(node: NodeState, cluster: ClusterState): readonly string[] {
  const { disks = [] } = node.status ?? {};
  const { config_conflicts: conflicts = [] } = node.status ?? node.gateway ?? {};
  const commit = node.status === undefined ? node.gateway?.commit : (node.status.commit ?? 'unknown');
  const place = Object.entries({ ...placeOf(node, cluster), commit }).flatMap(([name, value]) =>
    value === undefined ? [] : `${name.replace('_', ' ')} ${value}`,
  );
  return [
    ...(place.length === 0 ? [] : [place.join('  ')]),
    ...disks.map(diskLine),
    ...speedLines(node),
    ...conflicts.map((conflict) => `configuration conflict: ${conflict}`),
  ];
}

/** Only what the node has measured recently. */
function speedLines({ status }: NodeState): readonly string[] {
  const { metadata_pace: pace, disks = [], shard_peers: peers = [] } = status ?? {};
  const syncs = [
    ...(pace?.sync_ms === undefined ? [] : [`${pace.sync_ms} ms for metadata`]),
    ...disks.flatMap(({ disk, sync_ms: ms }) => (ms === undefined ? [] : `${ms} ms on disk ${disk}`)),
  ];
  const rates = peers.flatMap(
    ({
      node,
      send_bytes_per_second: to,
      send_waiting_percent: waiting = 0,
      receive_bytes_per_second: from,
    }) => [
      ...(to === undefined ? [] : [`${rateText(to)} to node ${node} (${waiting}% waiting)`]),
      ...(from === undefined ? [] : [`${rateText(from)} from node ${node}`]),
    ],
  );
  return [
    ...(syncs.length === 0 ? [] : [`sync times: ${syncs.join(', ')}`]),
    ...(rates.length === 0 ? [] : [`large transfers: ${rates.join(', ')}`]),
  ];
}

function diskLine(disk: Disk): string {
  const { state, capacity_bytes: capacity, used_bytes: used, free_bytes: free, problem } = disk;
  return [
    `disk ${disk.disk}`,
    disk.path,
    state === 'failed' || state === 'read-only' ? state.toUpperCase() : state,
    ...(disk.held === undefined ? [] : ['HELD']),
    ...(capacity === 0 ? [] : [`${bytesText(used)} used, ${bytesText(free)} free of ${bytesText(capacity)}`]),
    ...usesOf(disk),
    ...(problem === undefined ? [] : [problem]),
  ].join('  ');
}

/** Empty while all used bytes are live. */
function usesOf(disk: Disk): readonly string[] {
  const others = (['waiting', 'dead', 'reserved'] as const).filter((use) => (disk[`${use}_bytes`] ?? 0) > 0);
  const parts = (['live', ...others] as const).map((use) => `${bytesText(disk[`${use}_bytes`] ?? 0)} ${use}`);
  return others.length === 0 ? [] : [`(${parts.join(', ')})`];
}

function uncheckedOf({ nodes, natsProblem, hasConfig }: StatusFindings): readonly string[] {
  const unseen = nodes.filter((node) => node.unseen !== undefined);
  const isUnproven = unseen.some((node) => node.ready);
  return [
    ...unseen.map(({ endpoint, unseen: reason }) => `${endpoint ?? ''}: ${reason ?? ''}`),
    ...(isUnproven ? ['--ca FILE names the authority of S3 certificates that are not its own'] : []),
    ...(natsProblem === undefined ? [] : [`not asked: ${natsProblem}`]),
    ...(hasConfig ? [] : ['not looked at: S3 endpoints, which the configuration names']),
  ];
}

function layoutOf(health: Health): readonly string[] {
  const { metadata_nodes: ids = [], metadata_servers: servers = [], failures_tolerated_max: best } = health;
  const holders = ids.length === servers.length ? nodeList(ids) : `NATS servers ${servers.join(', ')}`;
  return [
    ...(servers.length === 0 ? [] : [`The metadata replicas are on ${holders}.`]),
    ...(best === undefined || health.caught_up
      ? []
      : [`With nothing missing, this layout tolerates ${counted(best, 'node failure')}.`]),
  ];
}

/** Nodes that are down, or of an earlier version, do not report it and are left out. */
function componentLines(nodes: readonly NodeState[]): readonly string[] {
  const working = (words: string, isUp: (status: Status) => boolean): readonly string[] => {
    const ids = nodes.filter(({ status }) => status !== undefined && isUp(status)).map(({ id }) => id);
    return ids.length === 0 ? [] : [`${words} ${nodeList(ids)}.`];
  };
  const problems = (field: ProblemField, words: (id: number) => string): readonly string[] =>
    nodes.flatMap(({ id, status }) =>
      status?.[field] === undefined ? [] : `${words(id)}: ${status[field]}.`,
    );
  return [
    ...working('The native core is loaded on', (status) => status.native_core === 'loaded'),
    ...problems('native_core_problem', (id) => `Node ${id} runs without the native core`),
    ...problems('node_status_problem', (id) => `Spinifex cannot probe node ${id}`),
    ...working('Vault answers', (status) => status.vault_up === true),
    ...problems('vault_problem', (id) => `Node ${id} cannot use Vault`),
    ...working('The shared NATS system is served by', (status) => status.shared_nats_up === true),
    ...problems('shared_nats_problem', (id) => `Node ${id} does not serve the shared NATS system`),
  ];
}
