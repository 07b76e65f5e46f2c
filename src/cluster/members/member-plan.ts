// Decides which nodes become or cease to be metadata members, and writes such a decision into the cluster
// record. All functions are pure.
//
// Invariants:
//   1. A change ends with an odd number of members, and with at least three.
//   2. Only a running node is promoted, and no two members share a host.
//   3. While a change is in progress, the only further one is the forced removal of a member.

import type { ClusterRecord, Machine } from '../../contracts/cluster-record.ts';
import type { MemberState } from '../../contracts/metadata-members.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { MEMBERS_CHANGING, nodeList } from '../health/phrases.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';

export const MEMBERS_MIN = 3;
/** JetStream keeps at most five replicas of a stream. */
const MEMBERS_MAX = 5;
const INITIAL_STATE: MemberState = { excluded: [], departures: 0 };

export interface PlannedNode {
  readonly id: NodeId;
  readonly host: string;
  /** Undefined: the node is a failure domain of its own. */
  readonly domain: string | undefined;
  readonly isMember: boolean;
  /** Its state in the placement ring. */
  readonly ring: 'active' | 'draining' | 'outside';
  /** It serves requests, and has not just failed to prepare a server. */
  readonly isRunning: boolean;
}

export interface Situation {
  /** In the order of their ids. */
  readonly nodes: readonly PlannedNode[];
  readonly state: MemberState;
}

export interface MemberPlan {
  readonly add: readonly NodeId[];
  readonly remove: readonly NodeId[];
  /** A member that was leaving, and stays because its replacement is lost. */
  readonly keep?: NodeId;
  /** The node that the operator has taken the role from. */
  readonly exclude?: NodeId;
  readonly force?: boolean;
}

export function memberStateOf(record: ClusterRecord | undefined): MemberState {
  return record?.metadata ?? INITIAL_STATE;
}

/** Whether the cluster was created by `init`, or has taken a machine by `join`. */
export function isAutomatic(record: ClusterRecord | undefined): boolean {
  return record?.capacityWeights === true || record?.metadata?.automatic === true;
}

export function withAutomaticMembers(record: ClusterRecord): ClusterRecord {
  return isAutomatic(record)
    ? record
    : { ...record, metadata: { ...memberStateOf(record), automatic: true } };
}

/** The next change that the cluster makes by itself: it grows, replaces a draining member, or spreads. */
export function automaticPlan(situation: Situation): MemberPlan | undefined {
  const members = stayingMembers(situation);
  if (situation.state.change !== undefined || members.some(({ isRunning }) => !isRunning)) return undefined;
  const size = members.length < MEMBERS_MIN ? MEMBERS_MIN : MEMBERS_MAX;
  const add = spares(situation, members, size - members.length);
  const draining = members.find(({ ring }) => ring === 'draining');
  const canGrow = add.length > 0 && members.length + add.length === size;
  if (members.length < MEMBERS_MIN || (canGrow && draining === undefined))
    return canGrow ? { add: idsOf(add), remove: [] } : undefined;
  return replacement(situation, draining ?? mostCrowded(members));
}

function replacement(situation: Situation, leaving: PlannedNode | undefined): MemberPlan | undefined {
  if (leaving === undefined) return undefined;
  const others = stayingMembers(situation).filter((member) => member !== leaving);
  const [spare] = spares(situation, others, 1);
  if (spare === undefined) return undefined;
  const isBetter = leaving.ring === 'draining' || neighbours(spare, others) < neighbours(leaving, others);
  return isBetter ? { add: [spare.id], remove: [leaving.id] } : undefined;
}

/** Grows to the next odd number. The cluster chooses the second node if the operator has named only one. */
export function planAdd(situation: Situation, ids: readonly NodeId[]): MemberPlan {
  requireQuiet(situation);
  const members = stayingMembers(situation);
  if (members.length >= MEMBERS_MAX)
    throw invalidRequest(
      'The cluster has five metadata members, the most that JetStream uses. Use "metadata move".',
    );
  const named: PlannedNode[] = [];
  for (const id of ids) named.push(promotable(situation, id, [...members, ...named]));
  const needed = members.length % 2 === 0 ? 1 : 2;
  if (named.length > needed)
    throw invalidRequest('Two more metadata members would make an even number. Name only one node.');
  const add = [...named, ...spares(situation, [...members, ...named], needed - named.length)];
  if (add.length === needed) return { add: idsOf(add), remove: [] };
  throw invalidRequest(
    'Metadata members are added in pairs, because an even number tolerates no more failures. Add another machine first, or name a second node.',
  );
}

export function planMove(situation: Situation, ids: readonly [NodeId, NodeId], force: boolean): MemberPlan {
  const [from, to] = ids;
  const others = membersWithout(situation, from, force);
  return { add: [promotable(situation, to, others).id], remove: [from], exclude: from, force };
}

/** Replaces the member if there is a spare node, and otherwise shrinks from five members to three. */
export function planRemove(situation: Situation, id: NodeId, force: boolean): MemberPlan {
  const others = membersWithout(situation, id, force);
  const plan = { add: [], remove: [id], exclude: id, force };
  if (others.length % 2 === 1) return plan;
  const { removing = [], evicting } = situation.state.change ?? {};
  const kept = situation.nodes.find(
    (node) => removing.includes(node.id) && node.isRunning && node.id !== evicting,
  );
  if (kept !== undefined) return { ...plan, keep: kept.id };
  const add = idsOf(spares(situation, others, 1));
  if (add.length === 1) return { ...plan, add };
  const second = others.find(({ isRunning }) => !isRunning) ?? mostCrowded(others);
  if (others.length > MEMBERS_MIN && second !== undefined) return { ...plan, remove: [id, second.id] };
  throw invalidRequest(
    `Node ${id} is one of three metadata members, and ${whyNoSpare(situation, id, others)}`,
  );
}

/** The cluster does not choose a node that has given up its role, but the operator may name it. */
function whyNoSpare(situation: Situation, id: NodeId, others: readonly PlannedNode[]): string {
  const [former] = spares({ ...situation, state: { ...situation.state, excluded: [] } }, others, 1);
  if (former === undefined) return 'no other running node can take its place. Add a machine first.';
  return `node ${former.id}, which could take its place, gave up that role earlier. Run predastore metadata move ${id} ${former.id} --wait first.`;
}

/** Gives the new members their servers, and records the change. `carried` identifies the metadata stream. */
export function withPlan(
  record: ClusterRecord,
  plan: MemberPlan,
  made: {
    readonly ports: ReadonlyMap<NodeId, NonNullable<Machine['nats']>>;
    readonly stream: string;
    readonly now: string;
  },
): ClusterRecord {
  const state = memberStateOf(record);
  const incarnation = state.departures === 0 ? {} : { incarnation: state.departures };
  const machines = record.machines.map((machine) => {
    const ports = made.ports.get(machine.id);
    return ports === undefined ? machine : { ...machine, nats: { ...ports, ...incarnation } };
  });
  const [first, second] = record.machines.filter(({ nats }) => nats !== undefined);
  const carriedFrom = first && second === undefined ? { node: first.id, stream: made.stream } : undefined;
  const before = state.change ?? { adding: [], removing: [], since: made.now };
  const stays = new Set<number | undefined>([...plan.add, plan.keep]);
  const change = {
    ...before,
    adding: [...before.adding.filter((id) => !plan.remove.some((one) => one === id)), ...plan.add],
    removing: [...before.removing.filter((id) => !stays.has(id)), ...plan.remove],
    ...(carriedFrom && { forming: true }),
    ...(plan.force === true && { force: true }),
  };
  const excluded = [...state.excluded.filter((id) => !stays.has(id)), plan.exclude ?? []].flat();
  return {
    ...record,
    machines,
    metadata: { ...state, excluded, change, ...(carriedFrom && { carriedFrom }) },
  };
}

/** Takes the server from a member that JetStream no longer counts. */
export function withoutMember(record: ClusterRecord, id: NodeId): ClusterRecord {
  const state = memberStateOf(record);
  if (state.change?.evicting !== id) return record;
  const removing = state.change.removing.filter((other) => other !== id);
  const change = withoutUndefined({ ...state.change, removing, evicting: undefined });
  const machines = record.machines.map((machine) =>
    machine.id === id ? withoutUndefined({ ...machine, nats: undefined }) : machine,
  );
  return { ...record, machines, metadata: { ...state, departures: state.departures + 1, change } };
}

function stayingMembers({ nodes, state }: Situation): readonly PlannedNode[] {
  return nodes.filter(({ id, isMember }) => isMember && state.change?.removing.includes(id) !== true);
}

/** The members that stay if `id` leaves. Throws if it cannot leave now. */
function membersWithout(situation: Situation, id: NodeId, force: boolean): readonly PlannedNode[] {
  const members = stayingMembers(situation);
  const leaving = knownNode(situation, id);
  if (!leaving.isMember)
    throw invalidRequest(`Node ${id} is not a metadata member. See "predastore metadata list".`);
  if (!members.includes(leaving))
    throw invalidRequest(`Node ${id} is leaving already. See "predastore metadata list".`);
  if (members.length < MEMBERS_MIN)
    throw invalidRequest(
      `The role of node ${id} can be moved only when there are three metadata members and a fourth machine. Add machines first.`,
    );
  if (!force || leaving.isRunning) requireQuiet(situation);
  return members.filter((member) => member !== leaving);
}

function requireQuiet(situation: Situation): void {
  const stopped = idsOf(stayingMembers(situation).filter(({ isRunning }) => !isRunning));
  if (stopped.length > 0)
    throw invalidRequest(
      `The metadata members include ${nodeList(stopped)}, which is not running. Start it, or remove a lost member with "metadata remove ID --force".`,
    );
  if (situation.state.change !== undefined)
    throw invalidRequest(`${MEMBERS_CHANGING} Wait until "predastore metadata list" shows no change.`);
}

function knownNode({ nodes }: Situation, id: NodeId): PlannedNode {
  const node = nodes.find((other) => other.id === id);
  if (node !== undefined) return node;
  throw invalidRequest(`there is no node ${id}. See "predastore node list".`);
}

function promotable(situation: Situation, id: NodeId, members: readonly PlannedNode[]): PlannedNode {
  const node = knownNode(situation, id);
  if (node.isMember) throw invalidRequest(`Node ${id} is a metadata member already. Name another node.`);
  if (members.includes(node)) throw invalidRequest(`Node ${id} is named twice. Name two different nodes.`);
  if (!node.isRunning) throw invalidRequest(`Node ${id} is not running. Start it first.`);
  if (node.ring === 'draining') throw invalidRequest(`Node ${id} is draining. Name another node.`);
  const twin = [...members, ...situation.nodes.filter(({ isMember }) => isMember)].find(
    ({ host }) => host === node.host,
  );
  if (twin === undefined) return node;
  throw invalidRequest(`Node ${id} has the same host as member ${twin.id}. Name a node on another machine.`);
}

/** Up to `count` nodes to promote, each from the failure domain with the fewest members. */
function spares(
  { nodes, state }: Situation,
  members: readonly PlannedNode[],
  count: number,
): readonly PlannedNode[] {
  const chosen: PlannedNode[] = [];
  const usable = nodes.filter(
    ({ id, isRunning, ring }) => isRunning && ring === 'active' && !state.excluded.includes(id),
  );
  while (chosen.length < count) {
    const all = [...members, ...chosen];
    const taken = new Set([...all, ...nodes.filter(({ isMember }) => isMember)].map(({ host }) => host));
    const [best] = usable
      .filter(({ host }) => !taken.has(host))
      .sort((a, b) => neighbours(a, all) - neighbours(b, all));
    if (best === undefined) break;
    chosen.push(best);
  }
  return chosen;
}

/** The member with the highest id in the failure domain that has the most. */
function mostCrowded(members: readonly PlannedNode[]): PlannedNode | undefined {
  return members.toSorted((a, b) => neighbours(a, members) - neighbours(b, members) || a.id - b.id).at(-1);
}

/** How many of `others` are in the failure domain of `node`. */
function neighbours(node: PlannedNode, others: readonly PlannedNode[]): number {
  return others.filter((other) => other !== node && node.domain !== undefined && other.domain === node.domain)
    .length;
}

function idsOf(nodes: readonly PlannedNode[]): readonly NodeId[] {
  return nodes.map(({ id }) => id);
}
