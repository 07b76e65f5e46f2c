// `predastore node retire` takes a machine out of the cluster, and `node replace` first waits for its
// successor to join. Both only combine `token add`, `node drain` and `node remove`.
//
// Invariants:
//   1. Each step follows from the state of the cluster, so a repeated command continues where it was.
//   2. A node is removed with its shards only with --force, and only while it is silent and a check of the
//      shards of every object has just shown that none waits for it.

import { isPredastoreError, messageOf } from '../../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../../base/core/ids.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import type { Health, Membership } from '../../../cluster/health/verdict.ts';
import { MAY_BE_UNREADABLE } from '../../../cluster/health/shard-outage.ts';
import { MEMBERS_MIN } from '../../../cluster/members/member-plan.ts';
import type { NODE } from '../declarations/node.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, notFound, reportEvent } from '../command.ts';
import type { ClusterAccess } from '../commands/cluster-access.ts';
import { leaderWatch } from '../commands/member-wait.ts';
import { withCalls, type NodeCalls } from '../commands/node-calls.ts';
import { askRing, idsIn, untilDrained } from '../commands/ring-calls.ts';
import { shellWord } from '../commands/shell-lines.ts';
import { draftFor, issueToken } from '../commands/issue-token.ts';
import { retryDuringOutage, waitUntil } from '../commands/wait-until.ts';
import { printMessage } from '../terminal.ts';
import { nodeIdIn } from '../values/numbers.ts';

const TOKEN_TTL_MS = 3_600_000;
/** An upload or a change of the metadata members can make the cluster refuse a removal for a moment. */
const REMOVAL_TRIES_MAX = 4;
const REMOVAL_PAUSE_MS = 2_000;
const ELECTION_WAIT_MS = 15_000;
const OUTAGE = { limitMs: 15_000, pauseMs: REMOVAL_PAUSE_MS, notice: 'Waiting for the nodes to answer.' };

type Member = Membership['nodes'][number];

interface Departure {
  readonly calls: NodeCalls;
  readonly id: NodeId;
  /** The operator says that the machine is permanently lost. */
  readonly isLost: boolean;
}

export function retire(input: Input<typeof NODE>): Promise<number> {
  const { subcommand, flags } = input;
  const id = nodeIdIn('The node ID', input.args[0] ?? '');
  return withCalls(input, async (calls, access) => {
    const departure = { calls, id, isLost: flags.force === true };
    const ring = await askRing(calls, await calls.storageNodes(), {});
    const isReplacing = subcommand === 'replace';
    requireKnown(id, ring, isReplacing);
    const member = ring.nodes.find(({ node }) => node === id);
    const awaitsSuccessor = isReplacing && member?.state === 'active';
    if (member !== undefined) await requirePossible(departure, ring, awaitsSuccessor);
    if (isReplacing && member?.state === 'draining')
      printMessage(`Node ${id} is draining already, so this command waits for no new machine.`);
    const successor = awaitsSuccessor ? await untilJoined(departure, member, access, flags) : undefined;
    await takeOut(departure, member);
    reportEvent(flags, { node: id, removed: true, successor }, [
      `Node ${id} is removed${successor === undefined ? '' : `, and node ${successor} has replaced it`}.`,
      'Run "predastore reset" on its machine, if that still works, to stop the node and delete its data and keys.',
    ]);
    return EXIT.ok;
  });
}

function requireKnown(id: NodeId, ring: Membership, isReplacing: boolean): void {
  if (!idsIn(ring).includes(id) && ring.removed?.includes(id) !== true)
    throw notFound(`there is no node ${id}. See "predastore node list".`);
  if (isReplacing && ring.gateways?.some(({ node }) => node === id) === true)
    throw misuse(
      `node ${id} is a gateway without storage. Join another one with --no-storage, then run "predastore node retire ${id}".`,
    );
}

/** Refuses before the first change what a later step would refuse, or what would lose data. */
async function requirePossible(departure: Departure, ring: Membership, isJoining: boolean): Promise<void> {
  await requireSilenceAsStated(departure);
  // The check for a lost node is slow, and the removal begins with it.
  if (isJoining || !departure.isLost) await requireNothingLost(departure);
  await requireMembersRemain(departure, ring, isJoining);
}

async function requireMembersRemain(
  { calls, id, isLost }: Departure,
  ring: Membership,
  isJoining: boolean,
): Promise<void> {
  const others = ring.nodes.filter(({ node, state }) => node !== id && state === 'active').length;
  if (others + Number(isJoining) >= MEMBERS_MIN) return;
  const { metadata_members: members = [] } = (await calls.report(undefined, 'AdminStatus')) ?? {};
  if (members.includes(id))
    throw misuse(
      `node ${id} is a metadata member, and can leave only if three other machines remain. Add machines first.`,
    );
  if (isJoining && !isLost && others === 1 && members.length > 0)
    throw misuse(
      `a third machine would make node ${id} one of three metadata members, which cannot leave. Stop node ${id} and add --force, or add two machines and retire it.`,
    );
}

async function requireSilenceAsStated({ calls, id, isLost }: Departure): Promise<void> {
  const isUp = (await calls.report(id, 'AdminStatus')) !== undefined;
  if (isUp && isLost) throw misuse(`node ${id} answers, so it is not lost. Leave out --force.`);
  if (!isUp && !isLost)
    throw misuse(`node ${id} does not answer. Start it, or add --force if it is permanently lost.`);
}

async function requireNothingLost(departure: Departure): Promise<void> {
  const { calls, id, isLost } = departure;
  if (isLost) {
    const reason = await whyNeeded(departure);
    if (reason !== undefined)
      throw new CommandError(
        EXIT.failed,
        `${reason} Removing node ${id} could lose objects. Start the nodes, repair the disks that "predastore status" names, and repeat the command. "predastore lost list" shows the objects that wait for a node. To accept their loss, run "predastore node remove ${id} --force".`,
      );
    // The check has counted the shards of a node that has returned meanwhile.
    return requireSilenceAsStated(departure);
  }
  const status = await calls.report(id, 'AdminStatus');
  if (status?.foreign_shards === true || status?.disks?.some(({ held }) => held !== undefined) === true)
    throw new CommandError(
      EXIT.failed,
      `node ${id} keeps shards that the metadata does not name, and a drain would leave them behind. "predastore status" says how to recover or discard them.`,
    );
}

/**
 * Says why objects may need a silent node. The verdict only estimates that from the erasure code, and after
 * `rs set 1+0` it suspects every node that is down, so the check of the objects decides.
 */
async function whyNeeded({ calls, id }: Departure): Promise<string | undefined> {
  const { state, summary } = await healthAfterElection(calls);
  if (state === 'unavailable' && !summary.startsWith(MAY_BE_UNREADABLE)) return summary;
  printMessage(`Checking that every object can be read without node ${id}.`);
  try {
    let after = '';
    do {
      const page = await retryDuringOutage(
        () => calls.askAny('AdminListLost', { after, without_node: id }),
        OUTAGE,
      );
      if (page.objects.some(({ waiting_for: nodes }) => nodes?.includes(id) === true))
        return `Some objects cannot be read without node ${id}.`;
      after = page.next;
    } while (after !== '');
    return undefined;
  } catch (error) {
    if (!isPredastoreError(error) && !(error instanceof CommandError)) throw error;
    return `The objects could not be checked (${messageOf(error).replace(/\.$/, '')}).`;
  }
}

/** The lost node may have led the metadata until a moment ago. */
export async function healthAfterElection(calls: NodeCalls): Promise<Health> {
  const deadlineMs = systemClock.monotonicMs() + ELECTION_WAIT_MS;
  for (;;) {
    const health = await calls.askAny('AdminHealth', {});
    // Nodes of earlier releases say it only in the summary.
    const lacksLeader = health.no_metadata_leader ?? health.summary.includes('has no leader');
    if (!lacksLeader || systemClock.monotonicMs() >= deadlineMs) return health;
    await systemClock.sleep(REMOVAL_PAUSE_MS);
  }
}

/** Prints the command for the new machine, and resolves with its node once that serves. */
async function untilJoined(
  { calls, id }: Departure,
  { domain }: Member,
  access: ClusterAccess,
  flags: { readonly json?: boolean },
): Promise<NodeId | undefined> {
  const token = await issueToken(calls, await draftFor(access, TOKEN_TTL_MS));
  // A domain that the cluster has derived from the old address does not apply to the new machine.
  const isChosen = domain !== '' && !domain.startsWith('host:');
  const command = `${token.command}${isChosen ? ` --domain=${shellWord(domain)}` : ''}`;
  printMessage('Run this line as root on the new machine, and keep it secret:');
  reportEvent(flags, { command, token: token.text }, [command]);
  let successor: NodeId | undefined;
  await waitUntil(async () => {
    const { tokens } = await calls.askAny('AdminJoinTokens', {});
    const { node, state = 'open' } = tokens.find((one) => one.id === token.id) ?? {};
    if (node === undefined && state !== 'open')
      throw new CommandError(
        EXIT.failed,
        `the token is ${state}, and no machine has joined. Repeat the command.`,
      );
    if (node === undefined)
      return `Waiting for a machine to join. If it has joined already, press Ctrl-C and run "predastore node retire ${id}".`;
    successor = nodeId(node);
    const ring = await calls.report(successor, 'AdminMembership');
    const isActive = ring?.nodes.some((one) => one.node === node && one.state === 'active') === true;
    return isActive ? undefined : `Waiting for node ${node} to start.`;
  });
  return successor;
}

async function takeOut(departure: Departure, member: Member | undefined): Promise<void> {
  const { calls, id, isLost } = departure;
  // The node that leaves refuses requests as soon as it is removed, so it is asked last.
  const nodes = (await calls.storageNodes()).toSorted((a, b) => Number(a === id) - Number(b === id));
  const mustDrain = !isLost && member !== undefined && member.state !== 'outside';
  if (mustDrain) await askRing(calls, nodes, { action: 'drain', node: id });
  for (let tries = 1; ; tries += 1) {
    if (mustDrain) {
      await untilDrained(calls, nodes, id);
      await untilMembersSettled(calls);
    }
    // Waiting for the new machine or for the drain may have taken hours.
    if (member !== undefined) await requireNothingLost(departure);
    if (tries === 1) printMessage(`Removing node ${id}.`);
    try {
      await askRing(calls, nodes, { action: 'remove', node: id, force: isLost });
      break;
    } catch (error) {
      if (!isPredastoreError(error) || tries === REMOVAL_TRIES_MAX) throw error;
      await systemClock.sleep(REMOVAL_PAUSE_MS);
    }
  }
  await untilMembersSettled(calls);
  if (isLost) await waitUntil(() => rebuildObstacle(calls));
}

function untilMembersSettled(calls: NodeCalls): Promise<void> {
  const watch = leaderWatch();
  return waitUntil(async () => {
    // A cluster on external NATS servers refuses AdminMetadata, and never reports a change here.
    if ((await calls.askAny('AdminStatus', {})).metadata_changing !== true) return undefined;
    const { waiting } = await calls.askAny('AdminMetadata', {});
    watch(waiting);
    return `The metadata members are changing${waiting === undefined ? '' : `: ${waiting}`}.`;
  });
}

/** Says why the shards of a removed node are not rebuilt yet; undefined once they are. */
export async function rebuildObstacle(calls: NodeCalls): Promise<string | undefined> {
  const health = await calls.askAny('AdminHealth', {});
  const reason = health.reasons[0] ?? health.summary;
  if (health.lost_objects !== undefined)
    throw new CommandError(EXIT.failed, `the node is removed. ${reason}`);
  if (health.caught_up) return undefined;
  const ids = await calls.storageNodes();
  const reports = await Promise.all(ids.map((id) => calls.report(id, 'AdminStatus')));
  const silent = ids.find((_id, index) => reports[index] === undefined);
  if (silent === undefined) return `Waiting for the other nodes to rebuild its shards. ${reason}`;
  return `The node is removed, but this command also waits for node ${silent}, which does not answer. Start it. If it is permanently lost too, run "predastore node replace ${silent} --force" or "predastore node retire ${silent} --force" in another terminal now.`;
}
