// Begins a change of the metadata members: checks that the new members can run a server, and commits the
// change to the cluster record. If anything fails before that commit, nothing has changed.

import { natsNodes } from '../../contracts/config/config.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { present } from '../../base/core/assert.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { nodeList } from '../health/phrases.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import type { MemberPeers, ServerPorts } from './member-peers.ts';
import { memberStateOf, withPlan, type MemberPlan, type Situation } from './member-plan.ts';
import { PAUSE_DRAIN_MS } from './participant.ts';

/** A node may have to download nats-server. */
const PREPARE_MS = 60_000;
/** The publisher of events records its position every four seconds. */
const EVENTS_MS = 9_000;
const EVENTS_POLL_MS = 100;

export interface BeginParts {
  readonly layout: ClusterLayout;
  readonly peers: MemberPeers;
  readonly clock: Clock;
  readonly metadata: MetadataPlane;
  /** Whether the events of all commits up to `sequence` are in the event stream. */
  readonly hasPublished: (sequence: number) => Promise<boolean>;
  /** Whether requests that outlast the pause may be interrupted. */
  readonly mayInterrupt: boolean;
}

/** A node cannot become a member. */
export class UnfitNodeError extends S3Error {
  readonly node: NodeId;

  constructor(node: NodeId, problem: string) {
    super('InvalidRequest', `Node ${node} cannot run a NATS server: ${problem}.`);
    this.node = node;
  }
}

/** Work is still under way at the end of the pause. */
export class BusyError extends S3Error {
  constructor(cause: string) {
    super('InvalidRequest', `${cause}, and the step to three members would interrupt that. Try again later.`);
  }
}

export async function beginChange(parts: BeginParts, situation: Situation, plan: MemberPlan): Promise<void> {
  const { layout, peers, clock } = parts;
  const { stream } = parts.metadata.blobs;
  const ports = new Map(
    await Promise.all(plan.add.map(async (id) => [id, await prepare(parts, id)] as const)),
  );
  const commit = (): Promise<unknown> =>
    layout.change((record) => {
      requireUnchanged(record, situation, plan);
      return withPlan(record, plan, { ports, stream, now: new Date(clock.nowMs()).toISOString() });
    });
  if (natsNodes(layout.config).length > 1) {
    await commit();
    return;
  }
  const nodes = situation.nodes.filter(({ isRunning }) => isRunning).map(({ id }) => id);
  try {
    await pause(parts, nodes, plan);
    await untilEventsPublished(parts);
    await commit();
  } catch (error) {
    await Promise.all(nodes.map((id) => peers.ask(id, { kind: 'resume' })));
    throw error;
  }
}

/** A new server gets the ports of the existing ones. */
async function prepare({ layout, peers }: BeginParts, id: NodeId): Promise<ServerPorts> {
  const { port, clusterPort } = present(natsNodes(layout.config)[0], 'a metadata member').natsServer;
  const reply = await peers.ask(id, { kind: 'prepare', ports: { port, clusterPort } }, PREPARE_MS);
  if (reply?.ports !== undefined) return reply.ports;
  throw new UnfitNodeError(id, reply?.problem ?? 'it does not answer');
}

async function pause(
  { peers, mayInterrupt }: BeginParts,
  nodes: readonly NodeId[],
  plan: MemberPlan,
): Promise<void> {
  const request = { kind: 'pause', nodes } as const;
  const replies = await Promise.all(
    nodes.map(async (id) => ({ id, reply: await peers.ask(id, request, 2 * PAUSE_DRAIN_MS) })),
  );
  for (const { id, reply } of replies) {
    if (reply === undefined && plan.add.includes(id)) throw new UnfitNodeError(id, 'it does not answer');
    if (reply?.problem !== undefined)
      throw invalidRequest(`Node ${id} cannot restart its components: ${reply.problem}.`);
  }
  const busy = replies.filter(({ reply }) => reply?.busy === true).map(({ id }) => id);
  if (busy.length > 0 && !mayInterrupt) throw new BusyError(`Long requests are running on ${nodeList(busy)}`);
}

/** Requests wait while the carry-over publishes what is left, so the publisher must be keeping up. */
async function untilEventsPublished({ metadata, hasPublished, clock }: BeginParts): Promise<void> {
  const { lastRevision } = await metadata.status();
  const deadlineMs = clock.monotonicMs() + EVENTS_MS;
  while (clock.monotonicMs() < deadlineMs) {
    if (await hasPublished(lastRevision)) return;
    await clock.sleep(EVENTS_POLL_MS);
  }
  throw new BusyError('Bucket events are still being published');
}

function requireUnchanged(record: ClusterRecord, { nodes, state }: Situation, plan: MemberPlan): void {
  const now = record.machines.filter(({ nats }) => nats !== undefined).map(({ id }) => id);
  const before = nodes.filter(({ isMember }) => isMember).map(({ id }) => id);
  const isSame =
    JSON.stringify([now, memberStateOf(record).change]) === JSON.stringify([before, state.change]);
  if (isSame && plan.add.every((id) => record.machines.some((machine) => machine.id === id))) return;
  throw invalidRequest(
    'The metadata members have just changed. See "predastore metadata list", and try again.',
  );
}
