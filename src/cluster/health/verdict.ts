// Computes how many more node failures the cluster tolerates right now, from what its nodes report.
// `predastore status`, the console and the metrics all show the result of `healthOf`.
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
import {
  diskFailureLimits,
  mirrorLimits,
  protectionFaultsOf,
  unfinishedMirrorsOf,
} from './disk-protection.ts';
import { recoveringDisks } from './deleted-space.ts';
import { fullStorageFaultsOf } from './full-storage.ts';
import { counted, MEMBERS_CHANGING, nodeList } from './phrases.ts';
import { reachabilityOf, type Reachability } from './reachability.ts';
import { shardStateOf, unconfirmedMovesOf, type NodeObservation, type ShardState } from './shard-state.ts';
import { laggingReplica, slownessOf, slownessText, tooSlow } from './slow-nodes.ts';

export type Health = ReplyOf<'AdminHealth'>;
export type Membership = ReplyOf<'AdminMembership'>;
type Status = ReplyOf<'AdminStatus'>;

export interface Observations {
  /** The members according to the metadata; undefined if no node could list them. */
  readonly membership: Membership | undefined;
  /** Every storage node that the metadata or the configuration file names. */
  readonly nodes: readonly NodeObservation[];
}

/** What one aspect of the cluster contributes to the verdict. */
interface Assessment {
  /** Further failures tolerated; negative if too many have happened. Undefined if no node reports it. */
  readonly margin: number | undefined;
  /** The margin with every node up and nothing missing. */
  readonly best: number | undefined;
  /** Observed faults, as sentences. */
  readonly faults: readonly string[];
  /** What has not been observed yet, as sentences. The true margin may be lower while there are any. */
  readonly unknowns: readonly string[];
  /** Limits of the layout that waiting does not remove, as sentences. */
  readonly limits: readonly string[];
}

/** The limit of the reply's schema. */
const REASONS_MAX = 100;
const NO_LEADER = 'Unavailable: the metadata has no leader. More than half of its replicas must be running.';

export function healthOf(observed: Observations): Health {
  const statuses = observed.nodes.flatMap(({ status }) => status ?? []);
  const tolerance = withUnreadableObjects(toleranceOf(observed), statuses);
  const health = withSlowNodes(withFullStorage(withClasses(tolerance, observed), observed), observed);
  return { ...health, reasons: health.reasons.slice(0, REASONS_MAX) };
}

/** The reasons about storage that repair does not remove. */
export function lastingFaultsOf({ nodes, membership }: Observations): readonly string[] {
  const holders = nodes.filter(({ id }) => mayHoldShards(id, membership));
  return [
    ...holders.flatMap(diskFaultsOf),
    ...holders.flatMap(protectionFaultsOf),
    ...fullStorageFaultsOf(nodes, takersOf(holders, membership)),
    ...unplacedFaultsOf(nodes),
  ];
}

/** Names the slow disks and links. The slowness that costs tolerance is among the faults already. */
function withSlowNodes(health: Health, { nodes }: Observations): Health {
  const found = slownessOf(nodes);
  if (found.length === 0) return health;
  const notes = found.filter(({ of }) => of === 'disk' || of === 'link').map(slownessText);
  const ids = new Set(found.map(({ node }) => node));
  return { ...health, reasons: [...health.reasons, ...notes], slow_nodes: [...ids] };
}

/** Full storage needs an operator too. It costs no stored object, so it does not delay a restart. */
function withFullStorage(health: Health, { nodes, membership }: Observations): Health {
  const holders = nodes.filter(({ id }) => mayHoldShards(id, membership));
  const faults = fullStorageFaultsOf(nodes, takersOf(holders, membership));
  if (faults.length === 0 && !health.storage_classes?.some(({ state }) => state === 'full')) return health;
  const summary = `${summaryOf('degraded', health.failures_tolerated)} Storage for new objects is full.`;
  return {
    ...health,
    ...(['healthy', 'degraded'].includes(health.state) && { state: 'degraded', summary }),
    // Commands that wait print the first reason, so it must be one that delays them.
    reasons: health.caught_up ? [...faults, ...health.reasons] : [...health.reasons, ...faults],
  };
}

/** Like a failed disk, a class that lacks disks needs an operator but does not delay a restart. */
function withClasses(health: Health, { nodes, membership }: Observations): Health {
  const classes = classHealthsOf({
    holders: nodes.filter(({ id }) => mayHoldShards(id, membership)),
    membership,
    toleranceWith: (narrow) => {
      const narrowed = nodes.map((node) => ({ ...node, status: node.status && narrow(node.status) }));
      // The count of unreadable objects does not tell their classes.
      const statuses = nodes.flatMap(({ status }) => status ?? []);
      return withUnreadableObjects(toleranceOf({ nodes: narrowed, membership }), statuses);
    },
  });
  const [standard] = classes;
  if (standard === undefined) return health;
  const isDegraded = health.state === 'healthy' && classes.some(({ state }) => state === 'lacks-disks');
  return {
    ...health,
    ...(isDegraded && { state: 'degraded', summary: summaryOf('degraded', health.failures_tolerated) }),
    ...(health.capacity && { capacity: withObjectBytesOf(health.capacity, standard.capacity) }),
    reasons: [
      ...health.reasons,
      ...classes.flatMap((one) => classFaultsOf(one, nodes)),
      ...weakestClassLimits(classes),
    ],
    storage_classes: [...classes],
  };
}

function toleranceOf(observed: Observations): Health {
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
  // A failed disk needs an operator even after its shards were rebuilt, but it does not delay a restart.
  const diskFaults = [...holders.flatMap(diskFaultsOf), ...holders.flatMap(protectionFaultsOf)];
  const state = stateOf({ outage, tolerated, isWhole: caughtUp && diskFaults.length === 0 });
  // Commands that wait print the first reason, so it must be one that delays them.
  const reasons = [...faults, ...unknowns, ...diskFaults, ...aspects.flatMap(({ limits }) => limits)];
  return {
    state,
    caught_up: caughtUp,
    ...(tolerated !== undefined && { failures_tolerated: tolerated }),
    ...(best !== undefined && { failures_tolerated_max: best }),
    ...(hasUnprotectedObjects(statuses) && { unprotected_objects: true }),
    ...(outage === NO_LEADER && { no_metadata_leader: true }),
    summary: outage ?? summaryOf(state, tolerated),
    reasons,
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

function diskFaultsOf({ id, status }: NodeObservation): readonly string[] {
  return (status?.disks ?? []).flatMap(({ disk, state, refusal }) => {
    if (refusal !== undefined) return `Disk ${disk} of node ${id} ${refusal}`;
    if (state !== 'failed' && state !== 'read-only') return [];
    const fault = state === 'failed' ? 'has failed' : 'is read-only';
    return `Disk ${disk} of node ${id} ${fault}. Run "predastore disk list" for the cause, and replace it.`;
  });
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
  const silent = holders.filter(({ status }) => status === undefined).length;
  if (parity === undefined || silent + withoutShards <= parity) return undefined;
  const away = `${counted(silent + withoutShards, 'node')} ${withoutShards === 0 ? 'down' : 'down or unreachable'}`;
  return `Unavailable: some objects may be unreadable with ${away}.`;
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
    return tolerated === 0
      ? 'Healthy: nothing is missing, but the cluster tolerates no node failure.'
      : `Healthy: the cluster tolerates ${counted(tolerated, 'node failure')}.`;
  return tolerated === 0
    ? 'Degraded: the cluster tolerates no further node failure. Do not stop a node now.'
    : `Degraded: the cluster tolerates ${counted(tolerated, 'more node failure')}.`;
}

function assessShards(
  holders: readonly NodeObservation[],
  { nodes: observers, membership }: Observations,
  statuses: readonly Status[],
): Assessment {
  const states = holders.map((node) => {
    const state = shardStateOf(node, membership);
    const slow = node.status && tooSlow(node.id, observers);
    return slow ? { faults: [slownessText(slow), ...state.faults, ...state.unknowns], unknowns: [] } : state;
  });
  const parity = lowest(statuses.map(({ lowest_parity: shards }) => shards));
  const nodes = lowest(statuses.map((status) => status.node_failures_tolerated ?? status.lowest_parity));
  const failed = states.filter(({ faults }) => faults.length > 0).length;
  const members = membership?.nodes ?? [];
  const unlisted = membership === undefined ? ['No node could list the members of the cluster.'] : [];
  return {
    margin: nodes === undefined ? undefined : nodes - failed,
    best: nodes,
    faults: [
      ...sentencesOf(states, 'faults'),
      ...holders.flatMap(unfinishedMirrorsOf),
      ...holders.flatMap(crowdingFaultsOf),
      ...unplacedFaultsOf(observers),
    ],
    unknowns: [...unlisted, ...sentencesOf(states, 'unknowns'), ...unconfirmedMovesOf(holders, states)],
    limits: [
      ...parityLimits(parity, statuses),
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
function weakenedDomainLimits(failed: number, members: Membership['nodes']): readonly string[] {
  const domains = members.flatMap(({ domain }) => (domain === '' ? [] : domain));
  if (failed === 0 || new Set(domains).size === domains.length) return [];
  return ['While shards are missing, some objects may become unreadable if a whole failure domain fails.'];
}

function writeLimits(reads: number | undefined, statuses: readonly Status[]): readonly string[] {
  const writes = lowest(statuses.map(({ write_failures_tolerated: count }) => count));
  if (writes === undefined || reads === undefined || writes >= reads) return [];
  const classes = statuses.flatMap(({ storage_classes: all = [] }) => all);
  const names = new Set(
    classes.filter((one) => one.write_failures_tolerated === writes).map(({ name }) => name),
  );
  const failing = names.size === 0 ? 'writes' : `writes to ${[...names].join(', ')}`;
  return [`With ${counted(writes + 1, 'node')} down, reads continue but ${failing} fail (write_floor).`];
}

function sentencesOf(states: readonly ShardState[], kind: keyof ShardState): readonly string[] {
  return states.flatMap((state) => state[kind]);
}

function unplacedFaultsOf(nodes: readonly NodeObservation[]): readonly string[] {
  const shards = Math.max(0, ...nodes.map(({ status }) => status?.shards_unplaced ?? 0));
  if (shards === 0) return [];
  return [`No node is free to take ${counted(shards, 'shard')} of removed nodes. Add a node.`];
}

function parityLimits(parity: number | undefined, statuses: readonly Status[]): readonly string[] {
  if (parity === undefined)
    return statuses.length === 0 ? [] : ['No node has reported the lowest parity of the stored objects.'];
  const configured =
    lowest(statuses.flatMap(paritiesOf).map(({ parity_shards: shards }) => shards)) ?? parity;
  const domains = new Set(statuses.flatMap(({ critical_domains: names = [] }) => names));
  const older =
    `Some stored objects have ${counted(parity, 'parity shard')}, although new ones get ${configured}. ` +
    '"predastore rs" shows whether they are being re-encoded, and "predastore rs set K+M" with the code that it shows starts that.';
  return [
    ...(parity < configured ? [older] : []),
    ...[...domains].map((name) => `Some objects become unreadable if all of failure domain ${name} fails.`),
  ];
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
    const unknowns = isReported ? ['No node could read the state of the metadata replicas.'] : [];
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
  return {
    margin: Math.min(following - quorum, serverMargin(nodes)),
    best,
    faults: [
      ...(following < count ? [`Only ${following} of ${count} metadata replicas are up to date.`] : []),
      ...nodes.flatMap(replicaFaultsOf),
      ...(nodes.some(({ status }) => status?.metadata_changing) ? [MEMBERS_CHANGING] : []),
    ],
    unknowns: [],
    limits: [
      ...(best < ofObjects ? [`${fewer}, although new objects tolerate ${ofObjects}.`] : []),
      ...domainsWithQuorum(replicas.nodes, membership, best),
      ...memberAdvice(nodes),
    ],
  };
}

function isFailedMember({ status }: NodeObservation): boolean {
  return status === undefined || status.metadata_replica_problem !== undefined;
}

export function replicaFaultsOf({ id, status }: NodeObservation): readonly string[] {
  const problem = status?.metadata_replica_problem;
  if (problem === undefined) return [];
  const lag = laggingReplica({ id, status });
  if (lag !== undefined) return [slownessText(lag)];
  return [
    `Node ${id} does not count as a metadata member: ${problem}. If this lasts, check that its metadata disk has free space and takes writes. If it does, stop the node, and run "predastore recover" there to look for a damaged NATS store.`,
  ];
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
  membership: Membership | undefined,
  spare: number,
): readonly string[] {
  const members = (membership?.nodes ?? []).filter(
    ({ node, domain }) => domain !== '' && holders.includes(node),
  );
  return [...new Set(members.map(({ domain }) => domain))].flatMap((name) => {
    const ids = members.filter(({ domain }) => domain === name).map(({ node }) => node);
    if (ids.length <= spare) return [];
    return `The metadata loses its quorum if all of failure domain ${name} fails (${nodeList(ids)}).`;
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
function withUnreadableObjects(health: Health, statuses: readonly Status[]): Health {
  const lost = Math.max(0, ...statuses.map(({ lost_objects: count = 0 }) => count));
  const unavailable = Math.max(0, ...statuses.map(({ unavailable_objects: count = 0 }) => count));
  if (lost + unavailable === 0) return health;
  const loss = `${objectsAre(lost)} lost. "predastore lost list" shows which, and "predastore lost discard --all" gives up what cannot be restored.`;
  const outage = `${objectsAre(unavailable)} unreadable until a node or a disk returns. "predastore lost list" shows which.`;
  const reasons = [...(lost > 0 ? [loss] : []), ...(unavailable > 0 ? [outage] : []), ...health.reasons];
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
    reasons,
  };
}

/** Crowded shards cost no tolerance of node failures beyond what the nodes report, but they are a fault. */
function crowdingFaultsOf({ id, status }: NodeObservation): readonly string[] {
  const { shards_to_spread: crowded = 0, shards_without_room: refused = 0 } = status ?? {};
  const waiting = `Node ${id} has yet to take ${counted(crowded, 'shard')} from a crowded failure domain or disk.`;
  const outlook =
    recoveringDisks(status?.disks ?? []).length > 0
      ? 'and the space of deleted objects may not suffice'
      : 'so waiting does not help';
  const full =
    `Node ${id} could not store ${counted(refused, 'shard')} because its disk is full, ${outlook}. ` +
    `Free space on it or add a disk with "predastore disk add PATH --node ${id}", then run "predastore tasks start repair".`;
  return [...(crowded > 0 ? [waiting] : []), ...(refused > 0 ? [full] : [])];
}

function objectsAre(count: number): string {
  return `${counted(count, 'object')} ${count === 1 ? 'is' : 'are'}`;
}

/** Tells the operator what a silent node means for the metadata members, and names the command for it. */
function memberAdvice(nodes: readonly NodeObservation[]): readonly string[] {
  const members = [...new Set(nodes.flatMap(({ status }) => status?.metadata_members ?? []))];
  const silent = nodes.filter(({ status }) => status === undefined).map(({ id }) => id);
  const [first, second] = members;
  if (first === undefined || silent.length === 0) return [];
  if (second !== undefined) return silent.filter((id) => members.includes(id)).map(replacementOf);
  if (silent.includes(first)) return [];
  return [
    `Node ${first} is the only metadata member. If it restarts now, it may wait for ${nodeList(silent)}, or for "predastore node start-alone".`,
  ];
}

function replacementOf(id: number): string {
  return `Node ${id} is a metadata member. If it is permanently lost, replace its machine with "predastore node replace ${id} --force". "predastore metadata remove ${id} --force" takes only that role from it, and may need a spare node.`;
}
