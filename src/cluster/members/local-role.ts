// Makes this node play the part that the cluster record gives it: with or without a NATS server, and beside a
// single server or in a cluster.
//
// Servers of a cluster come and go while the node's components run. The step from one server to three is
// different: a clustered nats-server drops the streams of a single one, so the metadata moves to a new stream
// (nats-server/single-server-store.ts). Every node then restarts its components inside the process, while
// its S3 listeners hold new requests:
//   1. On the coordinator's request, each node holds new requests and finishes the running ones.
//   2. The coordinator commits the record with three members.
//   3. Each node stops everything that commits. When all have, each completes its view, so that none has to
//      fetch one afterwards. The first node stops its server last.
//   4. The first node carries the metadata over, the servers start, and the components start again.
//   5. Each node releases its requests when the others serve again, because they hold shards.
//
// Only step 2 decides anything. A node that is killed at any point does the rest at its next start, and the
// others wait for it for a limited time.
//
// A node also restarts its components when the metadata stream that it has lost is restored, or is to be.

import type { Bus } from '../../net/bus/connection.ts';
import { natsNodes } from '../../contracts/config/config.ts';
import type { NodeKeys } from '../../storage/data-directory/node-keys.ts';
import type { RequestGate } from '../../s3/gateway/request-gate.ts';
import { describeBlockedRoutes } from '../nats-server/port-probes.ts';
import { busOptionsOf, startBus, type BusPlan } from '../nats-server/start-bus.ts';
import { Task, type RetryingTaskName } from '../../base/platform/task.ts';
import { followingRecord, RemovedNodeError } from '../layout/cluster-layout.ts';
import { duplicateProcessError } from '../duplicate-process.ts';
import { canCancelForming } from './cancel-forming.ts';
import { LayoutExchange } from './layout-exchange.ts';
import { Participant } from './participant.ts';
import { ServerChoice } from './server-choice.ts';
import { ServerKeeper, type KeeperParts } from './server-keeper.ts';

const LOOK_INTERVAL_MS = 1_000;
/** For a step that has nothing to do until the cluster record changes, which wakes it. */
const UNTIL_CHANGE_MS = 60_000;
const FORMING_LOOK_MS = 50;
/**
 * While the first node is absent, the members contact it this often, in case it was restored from a backup.
 */
const CALL_INTERVAL_MS = 250;
/** A single server has therefore been contacted by the members within this time. */
const CALLED_WITHIN_MS = 3 * CALL_INTERVAL_MS;
const ROUTE_NOTICE_INTERVAL_MS = 10_000;
const RESTART_RETRY_MS = 2_000;

/** Everything of a node that talks to the cluster. */
export interface Components {
  start(): Promise<void>;
  /** S3 requests wait until the start. With `notReady`, health checks fail for that reason. */
  stopForRestart(notReady?: string): Promise<void>;
}

export interface RoleParts extends Omit<KeeperParts, 'exchange'> {
  readonly gate: RequestGate;
}

export class LocalRole {
  readonly participant: Participant;
  readonly #parts: RoleParts;
  readonly #exchange: LayoutExchange;
  readonly #keeper: ServerKeeper;
  readonly #choice: ServerChoice;
  readonly #stopping = new AbortController();
  /** Whether the running components were started for a single server. */
  #startedSingle = false;
  #called: Promise<void> = Promise.resolve();

  private constructor(parts: RoleParts, exchange: LayoutExchange, keys: NodeKeys) {
    this.#parts = parts;
    this.#exchange = exchange;
    this.#keeper = new ServerKeeper({ ...parts, exchange }, keys);
    this.#choice = new ServerChoice(parts.layout, parts.gate);
    this.participant = new Participant({ ...parts, keeper: this.#keeper });
  }

  /**
   * Asks the other nodes for a newer record, and starts the NATS server if this node has one. Rejects on a
   * clone whose original runs.
   */
  static async start(parts: RoleParts, keys: NodeKeys): Promise<LocalRole> {
    const { layout, runtime } = parts;
    const plan = { config: layout.config, masterKey: keys.clusterKey, role: 'node' } as const;
    const login = await busOptionsOf({ ...plan, name: `predastore-${layout.self} layout` }, runtime);
    const role = new LocalRole(parts, new LayoutExchange(layout, login), keys);
    try {
      await role.#startServer();
      return role;
    } catch (error) {
      await role.stop();
      throw error;
    }
  }

  /** Connects a component to NATS. The connection follows the members from then on. */
  async connect(plan: BusPlan): Promise<Bus> {
    const { runtime } = this.#parts;
    if (!this.#isEmbedded) return startBus(plan, runtime);
    const bus = await startBus({ ...plan, servers: this.#choice.urls }, runtime);
    this.#choice.track(bus);
    if (plan.role === 'node') {
      this.participant.serveOn(bus.control);
      this.#exchange.answerMembersOn(bus.control);
    }
    return bus;
  }

  /** Resolves when the components have started. They are restarted when the metadata has another stream. */
  async run(components: Components): Promise<void> {
    if (this.#isEmbedded) await this.#followMembers();
    await this.#startComponents(components, { mayFail: true });
    this.#repeat('restarting the components', async () => {
      if (this.#startedSingle !== this.#isSingle) await this.#restart(components);
      else if (await this.participant.metadata?.isWorthReopening()) await this.#reopen(components);
      return LOOK_INTERVAL_MS;
    });
  }

  async #followMembers(): Promise<void> {
    await this.#called;
    this.#followRecord();
    this.#repeat('asking for the cluster record', () => this.#askIfInDoubt());
    this.#repeat('calling on the first node', () => this.#callFirstNode());
    new Task({
      name: 'checking for blocked NATS routes',
      clock: this.#parts.runtime.clock,
      signal: this.#stopping.signal,
      everyMs: ROUTE_NOTICE_INTERVAL_MS,
      step: () => this.#reportBlockedRoutes(),
    }).start(this.#parts.runtime.logger);
  }

  /** Ends the background work, so that nothing starts while the node shuts down. */
  halt(): void {
    this.#stopping.abort();
  }

  stop(): Promise<void> {
    this.halt();
    return this.#keeper.stop();
  }

  get #isEmbedded(): boolean {
    return this.#parts.layout.config.nats.urls.length === 0;
  }

  get #isSingle(): boolean {
    return natsNodes(this.#parts.layout.config).length === 1;
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #startServer(): Promise<void> {
    const { layout, runtime } = this.#parts;
    if (!this.#isEmbedded) return;
    const [isDuplicate] = await Promise.all([this.#exchange.findsOwnNode(), this.#exchange.askMembers()]);
    if (isDuplicate) throw duplicateProcessError(layout.self);
    const hasRunAlone = this.#keeper.hasSingleServerStore;
    await this.#keeper.apply({ isViewClosed: true });
    if (layout.isRemoved) throw new RemovedNodeError(layout.self);
    if (hasRunAlone && this.#isSingle) this.#called = runtime.clock.sleep(CALLED_WITHIN_MS);
  }

  async #startComponents(components: Components, { mayFail }: { readonly mayFail: boolean }): Promise<void> {
    const { clock, logger } = this.#parts.runtime;
    while (!this.#isStopping()) {
      this.participant.phase = 'starting';
      this.#startedSingle = this.#isSingle;
      try {
        if (this.#isEmbedded) await this.#untilServersRun();
        await components.start();
        this.participant.phase = 'serving';
        return;
      } catch (error) {
        if (mayFail && this.#startedSingle === this.#isSingle) throw error;
        if (this.#isStopping()) return;
        logger.error('the components failed to start after a change of the metadata: retrying', {
          error,
        });
        await components.stopForRestart();
        await clock.sleep(RESTART_RETRY_MS, this.#stopping.signal);
      }
    }
  }

  async #untilServersRun(): Promise<void> {
    const isReady = async (): Promise<boolean> => {
      // The step to three members may begin or be cancelled during this wait. That needs no restart.
      this.#startedSingle = this.#isSingle;
      const isUp = (await this.#keeper.apply({ isViewClosed: true })) && (await this.#keeper.isClusterUp());
      return isUp && this.#startedSingle === this.#isSingle;
    };
    while (!this.#isStopping() && !(await isReady()))
      await this.#parts.runtime.clock.sleep(FORMING_LOOK_MS, this.#stopping.signal);
    await this.participant.acceptCarriedStream();
  }

  async #restart(components: Components): Promise<void> {
    const { clock, logger } = this.#parts.runtime;
    const beganMs = clock.monotonicMs();
    const change = this.#isSingle ? 'returns to one NATS server' : 'moves from one NATS server to three';
    logger.warn(`the metadata ${change}: S3 requests wait while this node restarts`);
    await this.participant.whileHolding(async () => {
      await components.stopForRestart();
      await this.#startComponents(components, { mayFail: false });
    });
    logger.info('serving again', { tookMs: Math.round(clock.monotonicMs() - beganMs) });
  }

  async #reopen(components: Components): Promise<void> {
    const { gate, runtime } = this.#parts;
    runtime.logger.warn('the metadata stream is restored, or is to be restored from this node: restarting');
    this.participant.phase = 'starting';
    const release = gate.hold();
    try {
      await components.stopForRestart('restarting on the restored metadata');
      await this.#startComponents(components, { mayFail: false });
    } finally {
      release();
    }
    runtime.logger.info('serving again');
  }

  #followRecord(): void {
    const { layout } = this.#parts;
    let applied = layout.record;
    this.#repeat('following the metadata members', async () => {
      const { record } = layout;
      if (record === applied) return UNTIL_CHANGE_MS;
      // The restart of the components takes care of this step.
      if (this.participant.phase !== 'starting' && this.#startedSingle !== this.#isSingle)
        return FORMING_LOOK_MS;
      await this.#choice.apply();
      if (!(await this.#keeper.apply({ isViewClosed: false }))) return FORMING_LOOK_MS;
      applied = record;
      return 0;
    });
  }

  async #askIfInDoubt(): Promise<number> {
    const isInDoubt = this.#choice.isInDoubt || !this.participant.isFollowingMetadata;
    if (isInDoubt && (this.#parts.layout.record !== undefined || this.#isSingle))
      await this.#exchange.askMembers();
    return LOOK_INTERVAL_MS;
  }

  async #callFirstNode(): Promise<number> {
    const { layout } = this.#parts;
    const first = layout.config.nodes.find(({ id }) => id === layout.record?.metadata?.carriedFrom?.node);
    if (first === undefined || first.id === layout.self || layout.node.natsServer === undefined)
      return UNTIL_CHANGE_MS;
    if (await this.participant.reaches(first.id)) return LOOK_INTERVAL_MS;
    return (await this.#exchange.exchangeWith(first.id)) === true ? LOOK_INTERVAL_MS : CALL_INTERVAL_MS;
  }

  /** JetStream itself only says that it is temporarily unavailable. */
  async #reportBlockedRoutes(): Promise<void> {
    const { layout, directory, runtime } = this.#parts;
    if (this.participant.phase !== 'starting') return;
    const blocked = await describeBlockedRoutes(
      natsNodes(layout.config).filter(({ id }) => id !== layout.self),
      layout.node.natsServer === undefined ? 'client' : 'route',
    );
    if (blocked !== undefined) runtime.logger.warn(blocked);
    if (layout.record !== undefined && canCancelForming(layout.record, layout.self, directory))
      runtime.logger.warn(
        'the step to three metadata members has not finished. Start one of the new members. If both are lost, stop this node and run "predastore node start-alone"',
      );
  }

  #repeat(name: RetryingTaskName, step: () => Promise<number>): void {
    const { clock, logger } = this.#parts.runtime;
    new Task({
      ...followingRecord(this.#parts.layout),
      name,
      clock,
      signal: this.#stopping.signal,
      step,
      onFailure: (reason, isStopping) => {
        if (!isStopping) logger.error(`${name} failed`, { reason });
      },
    }).start(logger);
  }
}
