// Runs the gateway of the HTTPS port on worker threads (`[s3] workers`), and restarts one that ends or hangs.
//
// The main thread keeps the listening socket, and its native TLS front passes each new connection to a
// worker. While no worker is running, the gateway of the main thread serves new connections.
//
// docs/internals/gateway-workers.md describes what each thread does.

import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { present } from '../../base/core/assert.ts';
import { PredastoreError, wrapError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { GatewayOptions } from '../gateway/gateway.ts';
import type { GateFollower, RequestGate } from '../gateway/request-gate.ts';
import { settledWithin, within, type Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric, GaugeMetric } from '../../base/platform/metrics.ts';
import { SecuredSocket } from '../../base/platform/secured-socket.ts';
import { supervise } from '../../base/platform/task.ts';
import {
  LIVE_OPTIONS,
  type Certificate,
  type ListenAddress,
  type NodeState,
  type PeerEvent,
  type PlainOptions,
  type ProcessSettings,
} from './protocol.ts';
import { ThreadMetrics } from './relayed-metrics.ts';
import { WorkerThread, type Components } from './worker-thread.ts';

const RESTART_DELAY_MS = 1_000;
const STATE_INTERVAL_MS = 250;
/** The extra time that a worker may take to answer, beyond the expected duration. */
const ANSWER_MARGIN_MS = 3_000;

export interface PoolPlan extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly count: number;
  readonly settings: ProcessSettings;
  readonly gate: RequestGate;
}

export class WorkerPool implements GateFollower {
  readonly #plan: PoolPlan;
  readonly #threads = new Set<WorkerThread>();
  readonly #serving = new Set<WorkerThread>();
  readonly #endReports: (() => void) | undefined;
  readonly #servingGauge: GaugeMetric;
  readonly #failures: CounterMetric;
  #components: Components | undefined;
  #certificate: Certificate | undefined;
  #stateTimer: Timer | undefined;
  /** The state that the workers have, as JSON. */
  #published = '';
  #subscriptions: (() => void)[] = [];
  #isClosed = false;

  constructor(plan: PoolPlan) {
    const { metrics } = plan;
    this.#plan = plan;
    this.#endReports = metrics.beforeRender?.(() => this.#collectReports());
    this.#servingGauge = metrics.gauge('predastore_s3_workers', 'Gateway worker threads that are serving');
    this.#failures = metrics.counter(
      'predastore_s3_worker_failures_total',
      'Gateway worker threads that ended unexpectedly',
    );
  }

  /** Serves the workers with these components. */
  connect(components: Components): void {
    const { sources } = components;
    this.#components = components;
    const notify = (kind: PeerEvent['kind']) => (node: NodeId) => {
      // A node that returns may have another address.
      this.#publishState();
      for (const { channel } of this.#threads) channel.tell('notePeer', { node, kind });
    };
    if (sources !== undefined)
      this.#subscriptions = [
        sources.onReturn(notify('return')),
        sources.onShutdownNotice(notify('shutdown')),
      ];
  }

  /** Call it before the components stop. They still answer health checks afterwards. */
  disconnect(): void {
    for (const unsubscribe of this.#subscriptions.splice(0)) unsubscribe();
  }

  /** Sets the certificate for new connections. Call it before `start`, and after each renewal. */
  secure(certificate: Certificate): void {
    this.#certificate = certificate;
    for (const { channel } of this.#threads)
      supervise(channel.ask('secure', certificate), this.#plan.logger, 'giving a worker the certificate');
  }

  /** Resolves when all workers are serving. The main thread must already listen at the address. */
  async start(address: ListenAddress): Promise<void> {
    this.#plan.gate.follower = this;
    this.#publishState();
    await Promise.all(Array.from({ length: this.#plan.count }, (_, at) => this.#run(at + 1, address)));
  }

  /**
   * Whether a connection of the main thread should move to a worker. Clients that connected while the workers
   * were starting would otherwise stay on the main thread. Connections over QUIC cannot move.
   */
  readonly shouldReconnect = (socket: Socket): boolean =>
    this.#serving.size === this.#plan.count &&
    (socket instanceof SecuredSocket || socket instanceof TLSSocket);

  setHeld(isHeld: boolean): void {
    for (const { channel } of this.#threads) channel.tell('setHeld', isHeld);
  }

  setFailover(isOn: boolean): void {
    for (const { channel } of this.#threads) channel.tell('setFailover', isOn);
  }

  /** Each worker has its own heap and buffer pool, and V8 starts no collection in a quiet thread. */
  releaseMemory(isNearLimit: boolean): void {
    for (const { channel } of this.#serving) channel.tell('releaseMemory', isNearLimit);
  }

  async drain(limitMs: number): Promise<boolean> {
    const late = (): Error => new PredastoreError('internal', 'a gateway worker does not answer');
    const answers = [...this.#threads].map(({ channel }) =>
      within(this.#plan.clock, limitMs + ANSWER_MARGIN_MS, channel.ask('drain', limitMs), late),
    );
    return (await Promise.allSettled(answers)).every((one) => one.status === 'fulfilled' && one.value);
  }

  /** Lets running requests end for up to `drainMs`, then ends the threads. */
  async close(drainMs: number): Promise<void> {
    const { gate, clock } = this.#plan;
    this.#isClosed = true;
    this.#stateTimer?.cancel();
    this.#endReports?.();
    this.disconnect();
    gate.follower = undefined;
    await Promise.all(
      [...this.#threads].map(async (thread) => {
        await settledWithin(clock, drainMs + ANSWER_MARGIN_MS, thread.channel.ask('close', drainMs));
        await settledWithin(clock, ANSWER_MARGIN_MS, thread.terminate());
      }),
    );
  }

  async #run(worker: number, address: ListenAddress): Promise<void> {
    const thread = this.#spawn(worker);
    const { channel } = thread;
    this.#threads.add(thread);
    void thread.ended.then((error) => this.#onEnded(thread, { worker, address, error }));
    channel.tell('setState', this.#state());
    channel.tell('setHeld', this.#plan.gate.state !== 'open');
    channel.tell('setFailover', this.#plan.gate.failsOver);
    try {
      await channel.ask('listen', { address, certificate: present(this.#certificate, 'a certificate') });
    } catch (error) {
      await thread.terminate();
      throw wrapError('internal', `gateway worker ${worker} did not start`, (await thread.ended) ?? error);
    }
    thread.watch(this.#plan.clock);
    this.#serving.add(thread);
    this.#servingGauge.set(this.#serving.size);
  }

  #spawn(worker: number): WorkerThread {
    const components = (): Components => present(this.#components, 'the components of the gateway');
    const { isLogged: _isLogged, sources: _sources, ...options } = components();
    const settings = {
      ...this.#plan.settings,
      worker,
      options: plainOptionsOf(options),
      hasConsole: options.console !== undefined,
      isTracing: options.tracer !== undefined,
    };
    return new WorkerThread(settings, components, new ThreadMetrics(this.#plan.metrics, worker));
  }

  #onEnded(thread: WorkerThread, end: { worker: number; address: ListenAddress; error: unknown }): void {
    const { worker, address, error } = end;
    const { clock, logger } = this.#plan;
    this.#threads.delete(thread);
    this.#serving.delete(thread);
    this.#servingGauge.set(this.#serving.size);
    if (this.#isClosed) return;
    this.#failures.add(1);
    logger.error('a gateway worker has failed: its connections are closed, and it is started again', {
      worker,
      error,
    });
    clock.after(RESTART_DELAY_MS, () => {
      if (!this.#isClosed) supervise(this.#run(worker, address), logger, 'restarting a gateway worker');
    });
  }

  #state(): NodeState {
    const { pressure, nodeHosts, sources } = this.#components ?? {};
    return { pressure: pressure?.(), nodeHosts: nodeHosts?.() ?? [], peers: sources?.peers() ?? [] };
  }

  /** Tells the workers whenever the state differs from the one that they have. */
  #publishState(): void {
    const state = this.#state();
    const text = JSON.stringify(state);
    if (text !== this.#published) for (const { channel } of this.#threads) channel.tell('setState', state);
    this.#published = text;
    this.#stateTimer?.cancel();
    this.#stateTimer = this.#plan.clock.after(STATE_INTERVAL_MS, () => this.#publishState());
  }

  /** A scrape includes every request that a worker has finished before it. */
  async #collectReports(): Promise<void> {
    const reports = [...this.#serving].map(({ channel }) => channel.ask('reportNow', undefined));
    await settledWithin(this.#plan.clock, ANSWER_MARGIN_MS, Promise.allSettled(reports));
  }
}

function plainOptionsOf(options: GatewayOptions): PlainOptions {
  const live: readonly string[] = LIVE_OPTIONS;
  return Object.fromEntries(Object.entries(options).filter(([name]) => !live.includes(name))) as PlainOptions;
}
