// Judges a cluster from what its nodes report: how many more node failures it tolerates right now, and what
// is wrong with it (findings.ts).
//
// Each node reports the figures of its weakest storage class as its own, so that class decides the verdict.
//
// A failure is tolerated if every stored object stays readable and the metadata keeps its quorum. The
// result is a lower bound: a node that lacks any shard counts as failed, because the reports do not say
// which objects are affected. So does a node whose connections to other nodes are blocked (reachability.ts),
// and one that writes leave out because it is far slower than its peers (slow-nodes.ts).

import type { ReplyOf } from '../../contracts/operations.ts';
import { capacityOf, takersOf, withObjectBytesOf } from './capacity.ts';
import { classFaultsOf, classHealthsOf, paritiesOf, weakestClassLimits } from './class-health.ts';
import { comingCodeOf, missingChoiceOf } from './code-findings.ts';
import { diskFailureLimits, diskFaultsOf, mirrorLimits, unfinishedMirrorsOf } from './disk-protection.ts';
import { eventFindingsOf, type EventReport } from './event-findings.ts';
import { declareFindings, detected, findingsOf, general, reasonsOf, type Detection } from './findings.ts';
import { fullStorageFaultsOf, lowSpaceOf, refusedShardsOf, unusableSpaceOf } from './full-storage.ts';
import { memberAdvice } from './member-advice.ts';
import { nodeFindingsOf } from './node-findings.ts';
import { counted, MEMBERS_CHANGING, nodeList, REPLICA_BEHIND } from './phrases.ts';
import { protectionFindingsOf } from './protection-findings.ts';
import { reachabilityOf, type Reachability } from './reachability.ts';
import { shardOutageOf } from './shard-outage.ts';
import { serviceFaultsOf, shardStateOf, unconfirmedMovesOf, type NodeObservation } from './shard-state.ts';
import { laggingReplica, slownessOf, tooSlow } from './slow-nodes.ts';
import {
  disabledTasksOf,
  reencodingFindingsOf,
  replicationFindingsOf,
  taskFindingsOf,
} from './task-findings.ts';

export type Health = ReplyOf<'AdminHealth'>;
export type Membership = ReplyOf<'AdminMembership'>;
type Status = ReplyOf<'AdminStatus'>;

export interface Observations {
  /** The members according to the metadata; undefined if no node could list them. */
  readonly membership: Membership | undefined;
  /** Every storage node that the metadata or the configuration file names. */
  readonly nodes: readonly NodeObservation[];
  /** The nodes without storage. */
  readonly gateways?: readonly NodeObservation[];
  readonly events?: EventReport | string | undefined;
}

/** The part of the reply that concerns the shards and the quorum. */
interface Tolerance extends Omit<Health, 'reasons'> {
  /** What keeps the cluster from being caught up. */
  readonly obstacles: readonly Detection[];
  readonly limits: readonly Detection[];
}

/** What one aspect of the cluster contributes to the verdict. */
interface Assessment {
  /** Further failures tolerated; negative if too many have happened. Undefined if no node reports it. */
  readonly margin: number | undefined;
  /** The margin with every node up and nothing missing. */
  readonly best: number | undefined;
  /** Observed faults. */
  readonly faults: readonly Detection[];
  /** What has not been observed yet. The true margin may be lower while there are any. */
  readonly unknowns: readonly Detection[];
  /** Limits of the layout that waiting does not remove. */
  readonly limits: readonly Detection[];
}

export const UNPROTECTED =
  'Replace no disk while objects have no parity. For a restart, wait with "predastore status --wait --allow-unprotected".';
const REENCODE =
  '"predastore rs" shows whether they are being re-encoded, and "predastore rs set K+M" with the code that it shows starts that.';
const NO_LEADER = 'Unavailable: the metadata has no leader. More than half of its replicas must be running.';

const finding = declareFindings({
  'objects-lost': {
    severity: 'critical',
    meaning: 'Repair cannot rebuild some objects.',
    remedy:
      '"predastore lost list" shows which, and "predastore lost discard --all" gives up what cannot be restored.',
  },
  'objects-unavailable': {
    severity: 'critical',
    meaning: 'Some objects are unreadable until a node or a disk returns.',
    remedy: 'Start the nodes and mount the disks. "predastore lost list" names the objects.',
  },
  'too-few-nodes': {
    severity: 'critical',
    meaning: 'No node is free to take the shards of a removed one.',
    remedy: 'Add a node.',
  },
  'replica-stopped': {
    severity: 'critical',
    meaning: 'The NATS server of a node stores no metadata.',
    remedy:
      'If this lasts, check that its metadata disk has free space and takes writes. If it does, stop the node, and run "predastore recover" there to look for a damaged NATS store.',
  },
  'external-replica-behind': {
    severity: 'warning',
    meaning: 'A metadata replica on an external NATS server is not up to date.',
    remedy: 'Check the NATS servers.',
  },
  'no-parity': {
    severity: 'warning',
    meaning: 'Older objects have no parity, and nothing re-encodes them.',
    remedy: REENCODE,
    check: 'redundancy',
  },
  'lower-parity': {
    severity: 'advice',
    meaning: 'Older objects have less parity than new ones.',
    remedy: REENCODE,
    check: 'redundancy',
  },
});

export function healthOf(observed: Observations, nowMs: number): Health {
  const { nodes, membership, gateways = [], events } = observed;
  const holders = nodes.filter(({ id }) => mayHoldShards(id, membership));
  const { obstacles, limits, ...health } = withClasses(observed, holders);
  const { storage_classes: classes = [] } = health;
  const slowness = slownessOf(nodes);
  const full = fullStorageFaultsOf(nodes, takersOf(holders, membership));
  /** Selects the nodes without such a finding, so that no fault is named twice. */
  const without =
    (...codes: readonly string[]) =>
    ({ id }: NodeObservation): boolean =>
      ![...obstacles, ...full].some((one) => codes.includes(one.code) && one.nodes.includes(id));
  // Commands that wait print the first reason, so it must be one that delays them.
  const ofStorage = [
    ...obstacles,
    ...[...nodes, ...gateways].filter(without('node-down', 'node-not-ready')).flatMap(serviceFaultsOf),
    ...holders.flatMap(diskFaultsOf),
    ...full,
    ...classes.flatMap((one) => classFaultsOf(one, nodes)),
    ...parityFindingsOf(nodes, health),
    ...slowness.filter(({ text }) => !obstacles.some((one) => one.text === text)),
    ...limits,
    ...weakestClassLimits(classes),
  ];
  const detections = [
    ...ofStorage,
    ...missingChoiceOf(holders, membership),
    ...nodeFindingsOf([...nodes, ...gateways], nowMs),
    ...nodes.filter(without('storage-full')).flatMap(lowSpaceOf),
    ...nodes.flatMap((node) => [...taskFindingsOf(node, nowMs), ...replicationFindingsOf(node, nowMs)]),
    ...protectionFindingsOf([...nodes, ...gateways]),
    ...disabledTasksOf(nodes),
    ...reencodingFindingsOf(nodes, health.caught_up),
    ...eventFindingsOf(events, nowMs),
    ...unusableSpaceOf(health),
  ];
  // A critical finding that costs no shard needs an operator too, but does not delay a restart.
  const critical = detections.filter(({ severity }) => severity === 'critical');
  const summary = `Degraded: the cluster has ${counted(critical.length, 'critical finding')}, and tolerates ${failuresText(health.failures_tolerated ?? 0)}.`;
  return {
    ...health,
    ...(health.state === 'healthy' && critical.length > 0 && { state: 'degraded', summary }),
    ...(slowness.length > 0 && { slow_nodes: [...new Set(slowness.flatMap((one) => one.nodes))] }),
    reasons: reasonsOf([...new Set([...ofStorage, ...critical])]),
    findings: findingsOf(detections),
  };
}

function withClasses({ nodes, membership }: Observations, holders: readonly NodeObservation[]): Tolerance {
  // The count of unreadable objects does not tell their classes.
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  const toleranceWith = (narrow: (status: Status) => Status): Tolerance => {
    const narrowed = nodes.map((node) => ({ ...node, status: node.status && narrow(node.status) }));
    return withUnreadableObjects(toleranceOf({ nodes: narrowed, membership }), statuses);
  };
  const whole = toleranceWith((status) => status);
  const classes = classHealthsOf({ holders, membership, toleranceWith });
  const [standard] = classes;
  if (standard === undefined) return whole;
  return {
    ...whole,
    ...(whole.capacity && { capacity: withObjectBytesOf(whole.capacity, standard.capacity) }),
    storage_classes: [...classes],
  };
}

function toleranceOf(observed: Observations): Tolerance {
  const statuses = observed.nodes.flatMap(({ status }) => status ?? []);
  const holders = observed.nodes.filter(({ id }) => mayHoldShards(id, observed.membership));
  const replicas = replicasOf(statuses);
  const reach = reachabilityOf(observed.nodes, holders);
  const aspects = [
    assessShards(holders, observed, statuses),
    assessQuorum(replicas, observed),
    assessReach(reach, observed, statuses),
  ];
  const faults = aspects.flatMap((aspect) => aspect.faults);
  const unknowns = aspects.flatMap((aspect) => aspect.unknowns);
  const best = lowestOfAll(aspects.map((aspect) => aspect.best));
  const outage = outageOf(statuses, holders, aspects[0]?.best, reach);
  const tolerated = outage === undefined ? toleratedBy(aspects) : 0;
  const caughtUp = outage === undefined && faults.length + unknowns.length === 0;
  const state = stateOf({ outage, tolerated, isWhole: caughtUp });
  return {
    state,
    caught_up: caughtUp,
    ...(tolerated !== undefined && { failures_tolerated: tolerated }),
    ...(best !== undefined && { failures_tolerated_max: best }),
    ...(hasUnprotectedObjects(statuses) && { unprotected_objects: true }),
    ...(outage === NO_LEADER && { no_metadata_leader: true }),
    summary: outage ?? summaryOf(state, tolerated),
    obstacles: [...faults, ...unknowns],
    limits: aspects.flatMap(({ limits }) => limits),
    ...storageOf(holders, observed.membership),
    ...reach.fields,
    ...(replicas && { metadata_servers: [...replicas.servers], metadata_nodes: [...replicas.nodes] }),
  };
}

function storageOf(
  holders: readonly NodeObservation[],
  membership: Membership | undefined,
): Pick<Health, 'capacity' | 'shards_to_move'> {
  const statuses = holders.flatMap(({ status }) => status ?? []);
  const capacity = capacityOf(holders, membership);
  const toMove = Math.max(0, ...statuses.map(({ shards_to_move: count = 0 }) => count));
  return { ...(capacity && { capacity }), ...(toMove > 0 && { shards_to_move: toMove }) };
}

function hasUnprotectedObjects(statuses: readonly Status[]): boolean {
  return statuses
    .flatMap(paritiesOf)
    .some(({ lowest_parity: stored, parity_shards: configured = 0 }) => stored === 0 && configured > 0);
}

/** Until the metadata has a ring, each node places shards by its own file, so any member may hold some. */
function mayHoldShards(id: number, membership: Membership | undefined): boolean {
  if (membership?.source !== 'metadata') return true;
  return membership.nodes.some(({ node, state }) => node === id && state !== 'outside');
}

function toleratedBy(aspects: readonly Assessment[]): number | undefined {
  // What is still unknown cannot lower a margin that known faults have used up.
  if (aspects.some(({ margin = 1, faults }) => margin <= 0 && faults.length > 0)) return 0;
  if (aspects.some(({ unknowns }) => unknowns.length > 0)) return undefined;
  return lowestOfAll(aspects.map(({ margin }) => margin));
}

/** Says why requests fail already; undefined if nothing shows that they do. */
function outageOf(
  statuses: readonly Status[],
  holders: readonly NodeObservation[],
  parity: number | undefined,
  { withoutShards }: Reachability,
): string | undefined {
  if (statuses.length === 0)
    return holders.some(({ waiting }) => waiting !== undefined)
      ? 'Unavailable: no node reports that it is ready.'
      : 'Unavailable: no node reports its status.';
  if (statuses.every(({ state }) => state === 'Fenced'))
    return 'Unavailable: the metadata is fenced, because its stream lost acknowledged records.';
  if (statuses.every(({ state }) => state === 'Fenced' || state === 'Unavailable')) return NO_LEADER;
  if (statuses.every((status) => status.commit_problem !== undefined))
    return 'Unavailable: the metadata stores no changes. Check the disks of its NATS servers.';
  return parity === undefined ? undefined : shardOutageOf(holders, parity, withoutShards);
}

function stateOf(verdict: {
  readonly outage: string | undefined;
  readonly tolerated: number | undefined;
  readonly isWhole: boolean;
}): Health['state'] {
  if (verdict.outage !== undefined) return 'unavailable';
  if (verdict.tolerated === undefined) return 'unknown';
  return verdict.isWhole ? 'healthy' : 'degraded';
}

function summaryOf(state: Health['state'], tolerated: number | undefined): string {
  if (tolerated === undefined) return 'It is not known yet how many node failures the cluster tolerates.';
  if (state === 'healthy')
    return `Healthy: ${tolerated === 0 ? 'nothing is missing, but ' : ''}the cluster tolerates ${failuresText(tolerated)}.`;
  return tolerated === 0
    ? 'Degraded: the cluster tolerates no further node failure. Do not stop a node now.'
    : `Degraded: the cluster tolerates ${counted(tolerated, 'more node failure')}.`;
}

function failuresText(count: number): string {
  return count === 0 ? 'no node failure' : counted(count, 'node failure');
}

function assessShards(
  holders: readonly NodeObservation[],
  { nodes: observers, membership }: Observations,
  statuses: readonly Status[],
): Assessment {
  const states = holders.map((node) => {
    const state = shardStateOf(node, membership);
    const slow = node.status && tooSlow(node.id, observers);
    return slow ? { faults: [slow, ...state.faults, ...state.unknowns], unknowns: [] } : state;
  });
  const parity = lowest(statuses.map(({ lowest_parity: shards }) => shards));
  const nodes = lowest(statuses.map((status) => status.node_failures_tolerated ?? status.lowest_parity));
  const failed = states.filter(({ faults }) => faults.length > 0).length;
  const members = membership?.nodes ?? [];
  const unknowns = states.flatMap((state) => state.unknowns);
  const unlisted =
    membership === undefined && general('not-reported', [], 'No node could list the members of the cluster.');
  return {
    margin: nodes === undefined ? undefined : nodes - failed,
    best: nodes,
    faults: [
      ...states.flatMap(({ faults }) => faults),
      ...holders.flatMap(unfinishedMirrorsOf),
      ...holders.flatMap(crowdingFaultsOf),
      ...comingCodeOf(holders, membership),
      ...holders.flatMap(refusedShardsOf),
      ...unplacedFaultsOf(observers),
    ],
    unknowns: detected(unlisted, ...unknowns, ...unconfirmedMovesOf(holders, states)),
    limits: [
      ...criticalDomainLimits(statuses, members),
      ...weakenedDomainLimits(failed, members),
      ...diskFailureLimits(holders, members, { parity, nodes, states }),
      ...mirrorLimits(holders),
      ...writeLimits(nodes, statuses),
    ],
  };
}

/** Its margin is that of the shards and the quorum if the blamed nodes were down. */
function assessReach(
  { blamed, faults, unknowns, limits }: Reachability,
  { nodes: all, membership }: Observations,
  statuses: readonly Status[],
): Assessment {
  const nodes = [
    ...all.filter(({ id }) => !blamed.includes(id)),
    ...blamed.map((id) => ({ id, status: undefined })),
  ];
  const holders = nodes.filter(({ id }) => mayHoldShards(id, membership));
  const margins = [
    assessShards(holders, { nodes: all, membership }, statuses).margin,
    assessQuorum(replicasOf(statuses), { nodes, membership }).margin,
  ];
  return {
    margin: blamed.length === 0 ? Infinity : lowest(margins),
    best: Infinity,
    faults,
    unknowns,
    limits,
  };
}

/** The nodes name the critical domains as if no shard were missing. */
function weakenedDomainLimits(failed: number, members: Membership['nodes']): readonly Detection[] {
  const domains = members.flatMap(({ domain }) => (domain === '' ? [] : domain));
  if (failed === 0 || new Set(domains).size === domains.length) return [];
  const text =
    'While shards are missing, some objects may become unreadable if a whole failure domain fails.';
  return [general('layout', [], text)];
}

function writeLimits(reads: number | undefined, statuses: readonly Status[]): readonly Detection[] {
  const writes = lowest(statuses.map(({ write_failures_tolerated: count }) => count));
  if (writes === undefined || reads === undefined || writes >= reads) return [];
  const classes = statuses.flatMap(({ storage_classes: all = [] }) => all);
  const names = new Set(
    classes.filter((one) => one.write_failures_tolerated === writes).map(({ name }) => name),
  );
  const failing = names.size === 0 ? 'writes' : `writes to ${[...names].join(', ')}`;
  const text = `With ${counted(writes + 1, 'node')} down, reads continue but ${failing} fail (write_floor).`;
  return [general('layout', [], text)];
}

function unplacedFaultsOf(nodes: readonly NodeObservation[]): readonly Detection[] {
  const shards = Math.max(0, ...nodes.map(({ status }) => status?.shards_unplaced ?? 0));
  if (shards === 0) return [];
  return [
    finding('too-few-nodes', [], `No node is free to take ${counted(shards, 'shard')} of removed nodes.`),
  ];
}

function parityFindingsOf(nodes: readonly NodeObservation[], health: Partial<Health>): readonly Detection[] {
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  const parity = lowest(statuses.map(({ lowest_parity: shards }) => shards));
  const unreported = 'No node has reported the lowest parity of the stored objects.';
  if (parity === undefined) return detected(statuses.length > 0 && general('layout', [], unreported));
  const configured =
    lowest(statuses.flatMap(paritiesOf).map(({ parity_shards: shards }) => shards)) ?? parity;
  const text = `Some stored objects have ${counted(parity, 'parity shard')}, although new ones get ${configured || 'some'}.`;
  if (health.unprotected_objects !== true)
    return detected(parity < configured && finding('lower-parity', [], text));
  const isActive = statuses.some(({ reencoding }) =>
    ['counting', 'running'].includes(reencoding?.state ?? ''),
  );
  // Re-encoding also waits for repair.
  return [
    finding(
      health.caught_up === true && !isActive ? 'no-parity' : 'lower-parity',
      [],
      `${text} ${UNPROTECTED}`,
    ),
  ];
}

function criticalDomainLimits(
  statuses: readonly Status[],
  members: Membership['nodes'],
): readonly Detection[] {
  return [...new Set(statuses.flatMap(({ critical_domains: names = [] }) => names))].map((name) =>
    domainLimit(name, members, `Some objects become unreadable if all of failure domain ${name} fails.`),
  );
}

/** The verdict covers a domain of one node, and no cluster can survive its only domain. */
function domainLimit(name: string, members: Membership['nodes'], text: string): Detection {
  const ids = members.filter(({ domain }) => domain === name).map(({ node }) => node);
  return general(ids.length > 1 && ids.length < members.length ? 'weak-layout' : 'layout', ids, text);
}

interface Replicas {
  readonly count: number;
  readonly following: number;
  readonly servers: readonly string[];
  /** Empty if the NATS servers do not belong to nodes. */
  readonly nodes: readonly number[];
}

/** The most pessimistic report of the metadata stream; undefined if no node reaches its leader. */
function replicasOf(statuses: readonly Status[]): Replicas | undefined {
  const following = lowest(statuses.map(({ metadata_replicas_following: count }) => count));
  if (following === undefined) return undefined;
  const servers = new Set(statuses.flatMap(({ metadata_servers: names = [] }) => names));
  const nodes = new Set(statuses.flatMap(({ metadata_nodes: ids = [] }) => ids));
  return {
    count: Math.max(...statuses.map(({ metadata_replicas: count = 1 }) => count)),
    following,
    servers: [...servers].sort(),
    nodes: [...nodes].sort((a, b) => a - b),
  };
}

function assessQuorum(replicas: Replicas | undefined, { nodes, membership }: Observations): Assessment {
  if (replicas === undefined) {
    // The oldest nodes report neither `caught_up` nor replicas. Waiting for them would block their upgrade.
    const isReported = nodes.some(({ status }) => status?.caught_up !== undefined);
    const text = 'No node could read the state of the metadata replicas.';
    const unknowns = detected(isReported && general('unchecked', [], text));
    return { margin: undefined, best: undefined, faults: [], unknowns, limits: [] };
  }
  const { count } = replicas;
  // The stream's leader counts a dead replica as following for several seconds.
  const failed = nodes.filter((node) => isFailedMember(node) && replicas.nodes.includes(node.id));
  const following = Math.max(0, Math.min(replicas.following, count - failed.length));
  const quorum = Math.floor(count / 2) + 1;
  const best = count - quorum;
  const parity = lowest(nodes.map(({ status }) => status && highestParityOf(status))) ?? 0;
  // With several disks in a node, an object can have more parity shards than there are other nodes.
  const ofObjects = Math.min(parity, nodes.length - 1);
  const fewer = `The metadata has ${counted(count, 'replica')} and tolerates ${counted(best, 'failure')}`;
  const text = `Only ${following} of ${count} metadata replicas are up to date.`;
  // No node can tell whether the replica of an external server advances.
  const isExternal = nodes.some(({ status }) => status?.metadata_nodes?.length === 0);
  return {
    margin: Math.min(following - quorum, serverMargin(nodes)),
    best,
    faults: detected(
      following < count &&
        (isExternal ? finding('external-replica-behind', [], text) : general('catching-up', [], text)),
      ...nodes.map(replicaFaultOf),
      nodes.some(({ status }) => status?.metadata_changing) && general('catching-up', [], MEMBERS_CHANGING),
    ),
    unknowns: [],
    limits: detected(
      best < ofObjects && general('layout', [], `${fewer}, although new objects tolerate ${ofObjects}.`),
      ...domainsWithQuorum(replicas.nodes, membership?.nodes ?? [], best),
      ...memberAdvice(nodes).map((advice) => general('layout', [], advice)),
    ),
  };
}

function isFailedMember({ status }: NodeObservation): boolean {
  return status === undefined || status.metadata_replica_problem !== undefined;
}

function replicaFaultOf({ id, status }: NodeObservation): Detection | undefined {
  const problem = status?.metadata_replica_problem;
  if (problem === undefined) return undefined;
  const text = `Node ${id} does not count as a metadata member: ${problem}.`;
  // A replica that advances catches up by itself.
  if (problem === REPLICA_BEHIND) return general('catching-up', [id], text);
  return laggingReplica({ id, status }) ?? finding('replica-stopped', [id], text);
}

function highestParityOf(status: Status): number | undefined {
  const ofClasses = status.storage_classes?.map(({ parity_shards: shards }) => shards);
  return ofClasses === undefined ? status.parity_shards : Math.max(...ofClasses);
}

/** JetStream also needs a majority of all its servers, including those that hold no replica. */
function serverMargin(nodes: readonly NodeObservation[]): number {
  const members = new Set(nodes.flatMap(({ status }) => status?.metadata_members ?? []));
  if (members.size === 0) return Infinity;
  const failed = nodes.filter((node) => isFailedMember(node) && members.has(node.id));
  return members.size - failed.length - (Math.floor(members.size / 2) + 1);
}

function domainsWithQuorum(
  holders: readonly number[],
  all: Membership['nodes'],
  spare: number,
): readonly Detection[] {
  const members = all.filter(({ node, domain }) => domain !== '' && holders.includes(node));
  return [...new Set(members.map(({ domain }) => domain))].flatMap((name) => {
    const ids = members.filter(({ domain }) => domain === name).map(({ node }) => node);
    if (ids.length <= spare) return [];
    const text = `The metadata loses its quorum if all of failure domain ${name} fails (${nodeList(ids)}).`;
    return domainLimit(name, all, text);
  });
}

/** The lowest of the values that are known. */
function lowest(values: readonly (number | undefined)[]): number | undefined {
  const known = values.filter((value) => value !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}

/** The lowest value, or undefined if any is unknown. */
function lowestOfAll(values: readonly (number | undefined)[]): number | undefined {
  return values.includes(undefined) ? undefined : lowest(values);
}

/** Adds the unreadable objects to a verdict. Each node that counts them counts those of the whole cluster. */
function withUnreadableObjects(health: Tolerance, statuses: readonly Status[]): Tolerance {
  const lost = Math.max(0, ...statuses.map(({ lost_objects: count = 0 }) => count));
  const unavailable = Math.max(0, ...statuses.map(({ unavailable_objects: count = 0 }) => count));
  if (lost + unavailable === 0) return health;
  const outage = `${objectsAre(unavailable)} unreadable until a node or a disk returns.`;
  const obstacles = detected(
    lost > 0 && finding('objects-lost', [], `${objectsAre(lost)} lost.`),
    unavailable > 0 && finding('objects-unavailable', [], outage),
    ...health.obstacles,
  );
  const summary =
    lost > 0
      ? `Data lost: ${objectsAre(lost)} unreadable.`
      : `Unavailable: ${objectsAre(unavailable)} unreadable.`;
  return {
    ...health,
    ...(health.state !== 'unavailable' && { state: 'unavailable', summary }),
    ...(lost > 0 && { lost_objects: lost }),
    ...(unavailable > 0 && { unavailable_objects: unavailable }),
    caught_up: false,
    failures_tolerated: 0,
    obstacles,
  };
}

/** Crowded shards cost no tolerance of node failures beyond what the nodes report, but they are a fault. */
function crowdingFaultsOf({ id, status }: NodeObservation): readonly Detection[] {
  const { shards_to_spread: crowded = 0 } = status ?? {};
  const waiting = `Node ${id} has yet to take ${counted(crowded, 'shard')} from a crowded failure domain or disk.`;
  return detected(crowded > 0 && general('catching-up', [id], waiting));
}

function objectsAre(count: number): string {
  return `${counted(count, 'object')} ${count === 1 ? 'is' : 'are'}`;
}
