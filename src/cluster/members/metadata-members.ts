// Lists and changes the metadata members of the cluster, on command and by itself.
//
// Every node runs this. The running member with the lowest id is the coordinator: it begins automatic changes
// (member-plan.ts) and carries out the recorded one (change-steps.ts). There is no lease, because two
// coordinators cannot conflict: the record changes by compare-and-set, and every step can be repeated.

import type { BusConnection } from '../../net/bus/connection.ts';
import { ServerAdmin } from '../../net/bus/jetstream/server-admin.ts';
import { StreamAdmin, type StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import { natsNodes } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { isGatewayOnly } from '../../contracts/config/settings/topology.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { messageOf } from '../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import { Task, warnOfFailure, type RetryingTaskName, type TaskOptions } from '../../base/platform/task.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { ringOfConfig } from '../cluster-ring.ts';
import { followingRecord, type ClusterLayout } from '../layout/cluster-layout.ts';
import { beginChange, BusyError, UnfitNodeError, type BeginParts } from './begin-change.ts';
import { advanceChange } from './change-steps.ts';
import type { PeerReply } from './member-peers.ts';
import {
  automaticPlan,
  isAutomatic,
  memberStateOf,
  planAdd,
  planMove,
  planRemove,
  type MemberPlan,
  type Situation,
} from './member-plan.ts';
import type { Participant } from './participant.ts';
import { deleteReplacedStores } from './replaced-stores.ts';
import { removeReturnedServer } from './returned-servers.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const IDLE_MS = 1_000;
const STEP_MS = 250;
/**
 * A node that could not prepare a server is passed over for this long, and a refused change waits as long.
 */
const RETRY_MS = 30_000;
/** After this many pauses that long requests have outlasted, the step to three members interrupts them. */
const PAUSES_MAX = 10;
/** `node remove` waits this long for the role to move. */
const RELEASE_MS = 120_000;
const RETURNED_SERVERS_MS = 15_000;
const CATCH_UP_MS = 4_000;
const WAITING_CHARACTERS_MAX = 1024;

type Report = ReplyOf<'AdminMetadata'>;

export interface MembersParts {
  readonly layout: ClusterLayout;
  readonly participant: Participant;
  readonly metadata: MetadataPlane;
  readonly hasPublished: BeginParts['hasPublished'];
  readonly connection: BusConnection;
  /** To the system account. Absent beside a single server. */
  readonly system: BusConnection | undefined;
  readonly runtime: Runtime;
}

export class MetadataMembers {
  readonly #parts: MembersParts;
  readonly #streams: StreamAdmin;
  readonly #stopping = new AbortController();
  /** When each unfit node may be tried again. */
  readonly #unfitUntilMs = new Map<NodeId, number>();
  #retryAtMs = 0;
  #pauses = 0;
  /** The last attempt at an automatic change found too few nodes running. */
  #lacksNodes = false;

  private constructor(parts: MembersParts, streams: StreamAdmin) {
    this.#parts = parts;
    this.#streams = streams;
  }

  static async start(parts: MembersParts): Promise<MetadataMembers> {
    const { layout, participant, metadata, connection, runtime } = parts;
    const members = new MetadataMembers(parts, await StreamAdmin.open(connection));
    participant.metadata = metadata;
    if (layout.config.nats.urls.length > 0) return members;
    const startTask = (name: RetryingTaskName, step: TaskOptions['step']): Task =>
      new Task({
        ...followingRecord(layout),
        name,
        clock: runtime.clock,
        signal: members.#stopping.signal,
        step,
        onFailure: (reason, isStopping) => {
          if (!isStopping) members.#waitFor(reason);
        },
      }).start(runtime.logger);
    startTask('coordinating the metadata members', (task) => members.#coordinate(task));
    new Task({
      ...followingRecord(layout),
      name: 'deleting the store of the single NATS server',
      clock: runtime.clock,
      signal: members.#stopping.signal,
      step: () => deleteReplacedStores(participant.natsDirectory, parts, runtime.logger),
      onFailure: warnOfFailure(runtime.logger, 'cannot delete the store of the single NATS server'),
    }).start(runtime.logger);
    const { system } = parts;
    if (system !== undefined)
      startTask('removing the servers of former metadata members', () =>
        members.#removeReturnedServer(new ServerAdmin(system)),
      );
    return members;
  }

  /** Whether this node is the only member and is about to add two more, which interrupts requests. */
  get isAboutToGrow(): boolean {
    const { layout, participant } = this.#parts;
    const [only, other] = natsNodes(layout.config);
    if (only?.id !== layout.self || other !== undefined) return false;
    return participant.waiting === undefined && !this.#lacksNodes && this.#hasWork();
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#parts.participant.leaveMetadata();
  }

  readonly answer = async (request: RequestOf<'AdminMetadata'>): Promise<Report> => {
    this.#requireEmbedded();
    if (request.action !== undefined) await this.#command(request);
    return this.#report();
  };

  /** Resolves when `id` is no metadata member. Hands its role to another node, or refuses with the remedy. */
  async release(id: NodeId, { force }: { readonly force: boolean }): Promise<void> {
    const { layout, runtime } = this.#parts;
    const isMember = (): boolean => natsNodes(layout.config).some((node) => node.id === id);
    if (!isMember()) return;
    if (memberStateOf(layout.record).change?.removing.includes(id) !== true)
      await this.#command({ action: 'remove', node: id, force });
    const deadlineMs = runtime.clock.monotonicMs() + RELEASE_MS;
    while (isMember() && runtime.clock.monotonicMs() < deadlineMs && !this.#stopping.signal.aborted)
      await runtime.clock.sleep(STEP_MS, this.#stopping.signal);
    if (isMember())
      throw invalidRequest(
        `Node ${id} is still handing over its metadata role. Try again when "predastore metadata list" shows no change.`,
      );
  }

  async #command(request: RequestOf<'AdminMetadata'>): Promise<void> {
    const obstacle = this.#obstacle();
    if (obstacle !== undefined) throw invalidRequest(obstacle);
    await this.#catchUp();
    const gateway = this.#parts.layout.config.nodes.find(
      (node) => isGatewayOnly(node) && [request.node, request.to].includes(node.id),
    );
    if (gateway !== undefined)
      throw invalidRequest(
        `Node ${gateway.id} is a gateway without storage, which cannot be a metadata member. Name a storage node.`,
      );
    const situation = this.#situation(await this.#askAll());
    await this.#begin(situation, planOf(situation, request));
  }

  #requireEmbedded(): void {
    if (this.#parts.layout.config.nats.urls.length === 0) return;
    throw invalidRequest(
      'This cluster keeps its metadata on external NATS servers. Manage them with the nats tool.',
    );
  }

  /** A node that runs only a NATS server has no view and sends no reports, so it would miss a change. */
  #obstacle(): string | undefined {
    const { hostEntries, nodes } = this.#parts.layout.config;
    if (hostEntries)
      return 'The metadata members of a cluster with [[host]] entries cannot be changed by command. They are the hosts with the role "meta".';
    const withoutStorage = nodes.find((node) => node.storage === undefined && !isGatewayOnly(node));
    return (
      withoutStorage &&
      `Node ${withoutStorage.id} has no [[storage]] entry, so it cannot follow a change of the metadata members. Give it one.`
    );
  }

  async #begin(situation: Situation, plan: MemberPlan): Promise<void> {
    const { participant, runtime } = this.#parts;
    const mayInterrupt = this.#pauses >= PAUSES_MAX;
    try {
      await beginChange(
        { ...this.#parts, peers: participant.peers, clock: runtime.clock, mayInterrupt },
        situation,
        plan,
      );
    } catch (error) {
      if (error instanceof BusyError) this.#pauses += 1;
      throw error;
    }
    runtime.logger.info('the metadata members change', { adding: plan.add, removing: plan.remove });
  }

  /** Takes at most one step, and returns the time until the next. */
  async #coordinate(task: Task): Promise<number> {
    const { layout, participant, system, runtime } = this.#parts;
    if (participant.phase !== 'serving') return STEP_MS;
    if (!this.#hasWork() || !(await task.whenChosen(this.#isCoordinator()))) {
      this.#lacksNodes = false;
      this.#waitFor(undefined);
      return IDLE_MS;
    }
    await this.#catchUp();
    const { change } = memberStateOf(layout.record);
    if (change === undefined) return this.#changeAutomatically();
    if (system === undefined) return IDLE_MS;
    const parts = {
      layout,
      streams: this.#streams,
      servers: new ServerAdmin(system),
      ...runtime,
    };
    this.#waitFor(await advanceChange(parts, change));
    return STEP_MS;
  }

  /** Returns the time until the next check. A failure is only logged, because no change waits for this. */
  async #removeReturnedServer(servers: ServerAdmin): Promise<number> {
    const { layout, runtime } = this.#parts;
    const { record } = layout;
    if (record === undefined || memberStateOf(record).departures === 0) return RETURNED_SERVERS_MS;
    try {
      if (await this.#isCoordinator()) await removeReturnedServer(record, servers, runtime.logger);
    } catch (error) {
      runtime.logger.debug('cannot check the servers of JetStream', { reason: messageOf(error) });
    }
    return RETURNED_SERVERS_MS;
  }

  /** Whether there would be something to do if every node ran. It sends nothing. */
  #hasWork(): boolean {
    if (memberStateOf(this.#parts.layout.record).change !== undefined) return true;
    const isAllowed = isAutomatic(this.#parts.layout.record) && this.#obstacle() === undefined;
    return isAllowed && automaticPlan(this.#situation(undefined)) !== undefined;
  }

  /** Afterwards the layout has every change that was committed before the call. */
  async #catchUp(): Promise<void> {
    const stored = await this.#parts.metadata.members.readCluster();
    if (stored !== undefined) this.#parts.layout.adopt(stored.record);
  }

  async #isCoordinator(): Promise<boolean> {
    const { layout, participant } = this.#parts;
    if (layout.node.natsServer === undefined) return false;
    const lower = natsNodes(layout.config).filter(({ id }) => id < layout.self);
    return !(await Promise.all(lower.map(({ id }) => participant.peers.ask(id)))).some(isServing);
  }

  async #changeAutomatically(): Promise<number> {
    const { clock } = this.#parts.runtime;
    if (clock.monotonicMs() < this.#retryAtMs || !isAutomatic(this.#parts.layout.record)) return IDLE_MS;
    const situation = this.#situation(await this.#askAll());
    const isUnfit = (id: NodeId): boolean => clock.monotonicMs() < (this.#unfitUntilMs.get(id) ?? 0);
    const nodes = situation.nodes.map((node) =>
      isUnfit(node.id) ? { ...node, ring: 'outside' as const } : node,
    );
    const plan = automaticPlan({ ...situation, nodes });
    this.#lacksNodes = plan === undefined;
    if (plan === undefined) return IDLE_MS;
    try {
      await this.#begin(situation, plan);
      this.#waitFor(undefined);
    } catch (error) {
      if (error instanceof UnfitNodeError) this.#unfitUntilMs.set(error.node, clock.monotonicMs() + RETRY_MS);
      else this.#retryAtMs = clock.monotonicMs() + RETRY_MS;
      this.#waitFor(messageOf(error));
    }
    return STEP_MS;
  }

  #waitFor(waiting: string | undefined): void {
    const { participant, runtime } = this.#parts;
    if (waiting !== undefined && waiting !== participant.waiting)
      runtime.logger.info('a change of the metadata members has to wait', { reason: waiting });
    participant.waiting = waiting;
  }

  async #askAll(): Promise<ReadonlyMap<NodeId, PeerReply | undefined>> {
    const { layout, participant } = this.#parts;
    const asked = layout.config.nodes.map(async ({ id }) => [id, await participant.peers.ask(id)] as const);
    return new Map(await Promise.all(asked));
  }

  /** Without `replies`, every node counts as running. */
  #situation(replies: ReadonlyMap<NodeId, PeerReply | undefined> | undefined): Situation {
    const { layout, metadata } = this.#parts;
    const ring = metadata.members.ring?.record ?? ringOfConfig(layout.config);
    const placed = new Map(ring.nodes.map((node) => [node.id, node]));
    const nodes = layout.config.nodes.map(({ id, host, natsServer }) => ({
      id,
      host,
      domain: placed.get(id)?.domain,
      isMember: natsServer !== undefined,
      ring: placed.get(id)?.state ?? ('outside' as const),
      isRunning: replies === undefined || isServing(replies.get(id)),
    }));
    return { nodes, state: memberStateOf(layout.record) };
  }

  async #report(): Promise<Report> {
    const { layout, runtime } = this.#parts;
    // Without a quorum the report is needed most, so it then shows what this node knows.
    await settledWithin(runtime.clock, CATCH_UP_MS, this.#catchUp());
    const [replies, stream] = await Promise.all([this.#askAll(), this.#streams.look(METADATA_STREAM)]);
    const { nodes, state } = this.#situation(replies);
    const { adding = [], removing = [], since } = state.change ?? {};
    const members = natsNodes(layout.config).map((node) => ({
      node: node.id,
      server: natsServerName(node),
      address: joinHostPort(node.natsServer),
      domain: nodes.find(({ id }) => id === node.id)?.domain ?? '',
      role: roleOf(node.id, adding, removing),
      running: replies.get(node.id) !== undefined,
      replica: replicaOf(natsServerName(node), stream),
    }));
    const waiting = [...replies.values()].find((reply) => reply?.waiting !== undefined)?.waiting;
    return {
      epoch: layout.record?.epoch ?? 0,
      automatic: isAutomatic(layout.record),
      members,
      ...(since !== undefined && { change: { adding: [...adding], removing: [...removing], since } }),
      ...(waiting !== undefined && { waiting: waiting.slice(0, WAITING_CHARACTERS_MAX) }),
    };
  }
}

function isServing(reply: PeerReply | undefined): boolean {
  return reply?.phase === 'serving' && reply.problem === undefined;
}

function planOf(
  situation: Situation,
  { action, node, to, force = false }: RequestOf<'AdminMetadata'>,
): MemberPlan {
  if (node === undefined) throw invalidRequest('A change of the metadata members needs `node`.');
  if (action === 'add') {
    if (force) throw invalidRequest('`force` does not apply to `add`.');
    return planAdd(situation, [node, to ?? []].flat().map(nodeId));
  }
  if ((action === 'move') !== (to !== undefined))
    throw invalidRequest('`move` needs `to`, and `remove` does not take it.');
  return to === undefined
    ? planRemove(situation, nodeId(node), force)
    : planMove(situation, [nodeId(node), nodeId(to)], force);
}

function roleOf(
  id: NodeId,
  adding: readonly number[],
  removing: readonly number[],
): Report['members'][number]['role'] {
  if (removing.includes(id)) return 'leaving';
  return adding.includes(id) ? 'joining' : 'member';
}

function replicaOf(server: string, stream: StreamState | string): Report['members'][number]['replica'] {
  if (typeof stream === 'string') return 'unknown';
  if (stream.leader === server) return 'leader';
  if (!stream.servers.includes(server)) return 'none';
  return stream.behind.includes(server) ? 'behind' : 'current';
}
