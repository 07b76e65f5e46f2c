// Formats the output of `predastore status`: the verdict and the findings first, then the space and the work
// in progress, and then each node. --verbose adds what needs no action.
//
// Scripts parse the lines that begin with "node N". Details therefore go on indented lines below them.

import { bytesText } from '../../../base/core/amounts.ts';
import { deletedSpaceSentences, disksOf } from '../../../cluster/health/deleted-space.ts';
import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import { rateText } from '../../../cluster/health/slow-nodes.ts';
import type { Health, Membership } from '../../../cluster/health/verdict.ts';
import { accountRemovalLines, type AccountRemovals } from './account-removal-text.ts';
import { classCapacityLines } from './class-capacity-text.ts';
import { describeNode, isNeedlessAdvice, type ClusterState, type NodeState } from './cluster-state.ts';

export interface StatusFacts extends ClusterState {
  readonly natsProblem: string | undefined;
  readonly hasConfig: boolean;
  /** A string says why they are unknown. */
  readonly removals: AccountRemovals | string | undefined;
}

type Status = NonNullable<NodeState['status']>;
type Disk = NonNullable<Status['disks']>[number];

export function statusLines(facts: StatusFacts, isVerbose: boolean): readonly string[] {
  const { nodes, health } = facts;
  const verbose = (lines: readonly string[]): readonly string[] => (isVerbose ? lines : []);
  return [
    health.summary,
    ...findingLines(facts, isVerbose),
    ...storedOf(facts),
    ...verbose([...capacityOf(facts), ...classCapacityLines(health.storage_classes), ...leasesOf(nodes)]),
    ...rebalancingOf(facts),
    ...reencodingOf(nodes),
    ...accountRemovalLines(facts.removals),
    '',
    ...nodes.flatMap((node) => [describeNode(node), ...verbose(detailsOf(node, facts)).map(indented)]),
    ...uncheckedOf(facts),
    ...verbose(['', ...componentLines(nodes), ...layoutOf(health)]),
  ];
}

function indented(line: string): string {
  return `  ${line}`;
}

/** Findings of the severity `info` only explain why a cluster has not caught up, or describe its layout. */
function findingLines({ nodes, health }: ClusterState, isVerbose: boolean): readonly string[] {
  const isHidden = (severity: string, code: string): boolean =>
    severity === 'info' ? health.caught_up : isNeedlessAdvice(nodes, severity, code);
  return (health.findings ?? [])
    .filter(({ severity, code }) => isVerbose || !isHidden(severity, code))
    .flatMap(({ severity, code, message, remedy }) => [
      `  ${severity.padEnd(8)}  ${message} [${code}]`,
      ...(remedy === '' ? [] : [`${' '.repeat(12)}${remedy}`]),
    ]);
}

function storedOf({
  health: { capacity, storage_classes: classes },
  nodes,
}: ClusterState): readonly string[] {
  if (capacity === undefined) return [];
  const objects = counted(Math.max(0, ...nodes.map(({ status }) => status?.objects ?? 0)), 'object');
  const fitting = (classes ?? [{ name: '', capacity }]).flatMap(({ name, capacity: space }) =>
    space?.available_bytes === undefined ? [] : `${bytesText(space.available_bytes)}${name && ` in ${name}`}`,
  );
  const isPartial = nodes.some(({ status, ready, role }) => !status && !ready && role !== 'gateway-only');
  const scope = isPartial ? ` of the ${counted(capacity.nodes_reporting, 'node')} that answered` : '';
  return [
    `Stored: ${objects}, in ${bytesText(capacity.used_bytes)} on the disks${scope}.`,
    ...(fitting.length === 0 ? [] : [`Still fits: up to ${fitting.join(', ')}.`]),
  ];
}

function capacityOf({ health, nodes }: ClusterState): readonly string[] {
  const { capacity } = health;
  if (capacity === undefined) return [];
  const { data_shards: data, parity_shards: parity } = nodes.find(({ status }) => status)?.status ?? {};
  const code = data === undefined ? '' : ` with RS ${data}+${parity}`;
  const inClass = health.storage_classes === undefined ? '' : ' in STANDARD';
  const { usable_full_copy_bytes: copyBytes } = capacity;
  const asCopies = copyBytes === undefined ? '' : ` or ${bytesText(copyBytes)} as full copies`;
  const parts = [
    `${bytesText(capacity.raw_bytes)} raw`,
    `${bytesText(capacity.usable_bytes)} usable${inClass}${code}${asCopies}`,
    `${bytesText(capacity.used_bytes)} used`,
    `${bytesText(capacity.free_bytes)} free`,
  ];
  return [`Capacity: ${parts.join(', ')}.`, ...deletedSpaceSentences(disksOf(nodes)).map(indented)];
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
  const { state, remaining_objects: objects, remaining_bytes: bytes = 0 } = report;
  const left = objects === undefined ? '' : `, ${counted(objects, 'object')} (${bytesText(bytes)}) left`;
  return [`Re-encoding: ${state}${left}. "predastore rs" shows the progress.`];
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
  const commit = node.status === undefined ? node.gateway?.commit : (node.status.commit ?? 'unknown');
  const place = Object.entries({ ...placeOf(node, cluster), commit }).flatMap(([name, value]) =>
    value === undefined ? [] : `${name.replace('_', ' ')} ${value}`,
  );
  return [...(place.length === 0 ? [] : [place.join('  ')]), ...disks.map(diskLine), ...speedLines(node)];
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

function uncheckedOf({ nodes, natsProblem, hasConfig }: StatusFacts): readonly string[] {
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
  return [
    ...working('The native core is loaded on', (status) => status.native_core === 'loaded'),
    ...working('Vault answers', (status) => status.vault_up === true),
    ...working('The shared NATS system is served by', (status) => status.shared_nats_up === true),
  ];
}
