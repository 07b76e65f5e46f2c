// Carries out a recorded change of the metadata members in JetStream, one step at a time.
//
// Each step is derived from the record and from what JetStream reports, so any node can take the next one and
// a repeated step is harmless.
//
// Invariants:
//   1. A running member loses its replicas only after the new members have joined, and each replica is copied
//      before it is dropped. A stream shrinks by one replica at a time.
//   2. A member keeps its server until JetStream has removed it from the meta group.
//   3. The change ends when every stream has up-to-date replicas on the remaining members. It does not wait
//      for a stopped member that it neither adds nor removes, because that one may be lost as well.

import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { adjustReplicas } from '../../net/bus/jetstream/replica-reconciler.ts';
import type { ServerAdmin, ServerStanding } from '../../net/bus/jetstream/server-admin.ts';
import type { StreamAdmin, StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import { natsNodes, type NatsNode } from '../../contracts/config/config.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import { NO_LEADER_REMEDY, type MemberChange } from '../../contracts/metadata-members.ts';
import { nodeList } from '../health/phrases.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import { OWN_STREAMS } from '../nats-server/nats-permissions.ts';
import { describeBlockedRoutes } from '../nats-server/port-probes.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { memberStateOf, withoutMember } from './member-plan.ts';
import { replicaPlanOf } from './replica-plan.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

/** The embedded servers have one account besides the system account. */
const ACCOUNT = '$G';
/** Until then a server that does not answer is probably still starting. */
const SERVER_START_MS = 10_000;

export interface StepParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly layout: ClusterLayout;
  readonly streams: StreamAdmin;
  readonly servers: ServerAdmin;
}

/** What the change waits for; undefined if the step is done. */
type Waiting = string | undefined;

export async function advanceChange(parts: StepParts, change: MemberChange): Promise<Waiting> {
  const { layout } = parts;
  // This node has opened the metadata in the cluster, so it has been carried over.
  if (change.forming === true) return editChange(layout, change, { ...change, forming: undefined });
  const standingOfName = await parts.servers.standings();
  const standingOf = (node: NatsNode): ServerStanding => standingOfName(natsServerName(node));
  const isUp = (node: NatsNode): boolean => ['leader', 'following'].includes(standingOf(node));
  const members = natsNodes(layout.config);
  const leaving = members.filter(({ id }) => change.removing.includes(id));
  const evicting = leaving.find(({ id }) => id === change.evicting);
  if (evicting !== undefined) return evict(parts, evicting, standingOf(evicting));
  const lost = leaving.find((node) => !isUp(node));
  const missing = members.filter((node) => !leaving.includes(node) && !isUp(node));
  if (lost !== undefined && (change.force === true || missing.length === 0)) {
    await dropPlacements(parts);
    return editChange(layout, change, { ...change, evicting: lost.id });
  }
  if (missing.length === 0) return advanceStreams(parts, change, leaving[0]);
  const needsMissing = leaving.length > 0 || missing.some(({ id }) => change.adding.includes(id));
  return needsMissing ? describeMissing(parts, change, missing) : finishWithout(parts, change, missing);
}

/** JetStream replaces a lost replica only on a server with the tag, and the tag names the old members. */
async function dropPlacements({ streams }: StepParts): Promise<void> {
  const drop = async (stream: string): Promise<void> => {
    const state = await streams.look(stream);
    if (typeof state !== 'string' && state.isPlaced) await streams.dropPlacement(stream);
  };
  await Promise.all(OWN_STREAMS.map(drop));
}

/** The number of replicas changes only while all of them follow, so that still needs the missing members. */
async function finishWithout(
  parts: StepParts,
  change: MemberChange,
  missing: readonly NatsNode[],
): Promise<Waiting> {
  const { layout, streams } = parts;
  const members = natsNodes(layout.config);
  const running = members.filter((node) => !missing.includes(node)).map(natsServerName);
  for (const stream of OWN_STREAMS) {
    const state = await stateOf(streams, stream);
    if (state === undefined) continue;
    const { configured } = state.replicas;
    // The other streams may have been created while a member was down. They grow once it is back or removed.
    const mustGrow = stream === METADATA_STREAM && configured < replicaPlanOf(layout).replicas;
    if (mustGrow || configured > members.length) return describeMissing(parts, change, missing);
    // JetStream may have forgotten the names of the missing servers, so they are only counted.
    const isCopied =
      state.servers.length === configured &&
      state.behind.length <= missing.length &&
      !state.behind.some((server) => running.includes(server));
    if (!isCopied) return describeCopying(stream);
  }
  return editChange(layout, change, undefined);
}

async function advanceStreams(
  parts: StepParts,
  change: MemberChange,
  leaving: NatsNode | undefined,
): Promise<Waiting> {
  const steps = await Promise.all(OWN_STREAMS.map((stream) => advanceStream(parts, stream, leaving)));
  const waiting = steps.find((step) => step !== undefined);
  if (waiting !== undefined) return waiting;
  return editChange(parts.layout, change, leaving && { ...change, evicting: leaving.id });
}

async function describeMissing(
  { clock }: StepParts,
  { since }: MemberChange,
  missing: readonly NatsNode[],
): Promise<string> {
  const waiting = `waiting for the NATS server of ${nodeList(missing.map(({ id }) => id))}`;
  if (Math.abs(clock.nowMs() - isoTimeMs(since)) < SERVER_START_MS) return waiting;
  const blocked = await describeBlockedRoutes(missing);
  const cause = blocked === undefined ? '' : `: ${blocked}`;
  return `${waiting}${cause}. Remove a lost node with "metadata remove ID --force"`;
}

function stateOf(streams: StreamAdmin, stream: string): Promise<StreamState | undefined> {
  return streams.state(stream).catch((error: unknown) => {
    throw new PredastoreError('metadata-unavailable', `${messageOf(error)}. ${NO_LEADER_REMEDY}`, error);
  });
}

function describeCopying(stream: string): string {
  return `waiting until the replicas of stream ${stream} are up to date`;
}

async function advanceStream(
  parts: StepParts,
  stream: string,
  leaving: NatsNode | undefined,
): Promise<Waiting> {
  const { layout, streams, logger } = parts;
  const state = await stateOf(streams, stream);
  if (state === undefined) return undefined;
  const { configured, following } = state.replicas;
  const staying = natsNodes(layout.config).length - (leaving === undefined ? 0 : 1);
  const copying = describeCopying(stream);
  const isCalm = following === state.servers.length && following <= configured;
  if (isCalm && configured > staying) {
    await streams.shrink(stream, configured - 1);
    logger.info('removed a replica of a stream', { stream, replicas: configured - 1 });
    return copying;
  }
  if (!isCalm || following < configured) return copying;
  if (leaving !== undefined && state.servers.includes(natsServerName(leaving))) {
    await moveOff(parts, { stream, state }, leaving);
    return copying;
  }
  const options = { admin: streams, plan: replicaPlanOf(layout), ownsPlacement: true, logger };
  return (await adjustReplicas(options, stream)) ? undefined : copying;
}

async function moveOff(
  { streams, servers, logger }: StepParts,
  { stream, state }: { readonly stream: string; readonly state: StreamState },
  leaving: NatsNode,
): Promise<void> {
  // The tag of a placement names the old members. The replicas are spread again after the change.
  if (state.isPlaced) return streams.dropPlacement(stream);
  await servers.moveStreamOff(natsServerName(leaving), ACCOUNT, stream);
  logger.info('moving a replica off a leaving metadata member', { stream, member: leaving.id });
}

async function evict(
  { layout, servers, logger }: StepParts,
  node: NatsNode,
  standing: ServerStanding,
): Promise<Waiting> {
  if (standing === 'absent') {
    await layout.change((record) => withoutMember(record, node.id));
    logger.info('a node is no longer a metadata member', { member: node.id });
    return undefined;
  }
  await (standing === 'leader' ? servers.stepDown() : servers.remove(natsServerName(node)));
  return `removing the NATS server of node ${node.id} from JetStream`;
}

/** Changes nothing if the change in the record is no longer the one that the step was derived from. */
async function editChange(
  layout: ClusterLayout,
  before: MemberChange,
  after: (Omit<MemberChange, 'forming'> & { readonly forming?: boolean | undefined }) | undefined,
): Promise<undefined> {
  await layout.change((record) => {
    const state = memberStateOf(record);
    if (JSON.stringify(state.change) !== JSON.stringify(before)) return record;
    return { ...record, metadata: withoutUndefined({ ...state, change: after && withoutUndefined(after) }) };
  });
  return undefined;
}
