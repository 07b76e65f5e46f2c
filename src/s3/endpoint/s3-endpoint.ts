// The S3 ports of a process. They are open from early in its start until it exits, and requests wait at the
// gate whenever no components are behind them: in the first start, a restart, a change of role and the stop.
//
// Invariants:
//   1. Health checks never wait. They fail from the moment when this node alone stops serving.
//   2. A load balancer does not wait either, because it can use the other nodes. Before a stop, it is still
//      served for as long as it may take to notice.
//   3. Viperblock is sent to another gate while this node alone cannot serve (gateway/gate-failover.ts).

import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { SocketStore } from '../../base/platform/socket-store.ts';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';
import type { HttpQuicServer } from '../../net/transport/quic/http-over-quic.ts';
import type { WorkersPlan } from '../gateway-workers/start-gateway-workers.ts';
import type { WorkerPool } from '../gateway-workers/worker-pool.ts';
import { hasSpareGate } from '../gateway/gate-failover.ts';
import type { GatewayOptions, RequestHandler } from '../gateway/gateway.ts';
import type { Readiness } from '../gateway/node-routes.ts';
import type { SiteRouter } from '../gateway/operation.ts';
import { RequestGate } from '../gateway/request-gate.ts';
import { isFromProxy } from '../gateway/sender.ts';
import { answerWhileWaiting } from '../gateway/waiting-listener.ts';
import { balancersOf, Listeners, type ListenersPlan } from './listeners.ts';

/** Where `npm run build` puts the files of the console. */
export const CONSOLE_DIRECTORY = join(PROJECT_DIRECTORY, 'dist/src/tools/console');

/**
 * By default, HAProxy needs 6 s to notice a failing health check, and nginx avoids the node that restarted
 * before this one for 10 s.
 */
const BALANCER_NOTICE_MS = 10_000;
/** Before a stop, the running requests get this long while new ones are still served. */
const SERVING_DRAIN_MS = 10_000;
/** Then new ones wait, and those that are still running get this long. */
const HOLDING_DRAIN_MS = 5_000;
/** For the refusals of the held requests to reach their clients. */
const LAST_REPLIES_MS = 1_000;
const STARTING = 'this node is starting';

export interface EndpointPlan extends WorkersPlan {
  readonly readiness: () => Promise<Readiness>;
  /** Whether an access log wants the requests for this bucket. */
  readonly isLogged: (bucket: string) => boolean;
}

export class S3Endpoint {
  /** The node sets it once its admission control runs, which outlives the components. */
  reserveMemory: GatewayOptions['reserveMemory'];
  readonly gate: RequestGate;
  readonly #runtime: Runtime;
  readonly #store: SocketStore | undefined;
  readonly #listeners: Listeners;
  /** That of stopped components still answers the health checks and the metrics. */
  #handler: RequestHandler | undefined;
  /** These two last through a change of role, but not through a restart, which may change their settings. */
  #workers: WorkerPool | undefined;
  #quic: readonly (HttpQuicServer | undefined)[] = [];
  #balancers: readonly string[] = [];
  #plan: ListenersPlan | undefined;
  #isUnable = false;
  #isAnnounced = false;
  #release: (() => void) | undefined;
  #notReady: string | undefined;
  /** Why the node ends, from `drain` to the next `open`. Components that start meanwhile change nothing. */
  #ending: string | undefined;
  /** Whether the last probe before requests were held found the node ready and caught up. */
  #wasCaughtUp = false;

  constructor(runtime: Runtime, store?: SocketStore) {
    this.gate = new RequestGate(
      runtime.clock,
      (request) => (this.#ending ?? this.#notReady) !== undefined && isFromProxy(request, this.#balancers),
    );
    this.#runtime = runtime;
    this.#store = store;
    this.#listeners = new Listeners({
      ...runtime,
      logger: runtime.logger.child({ part: 'gateway' }),
      gate: this.gate,
      store,
      handle: (request, response, site) => this.#handle(request, response, site),
      shouldReconnect: (socket) => this.#workers?.shouldReconnect(socket) === true,
    });
  }

  get isEnding(): boolean {
    return this.#ending !== undefined;
  }

  /** Whether Spinifex's guests have another gate that serves without this node. */
  get hasSpareSpinifexGate(): boolean {
    return this.#hasSpareGate && this.#plan?.config.hostEntries === true;
  }

  /** Whether this process listens on the TCP port already. */
  readonly hasPort = (port: number): boolean => this.#listeners.has(port);

  /** Call it at each start of the node. Requests wait until `serve`. */
  async open(plan: ListenersPlan): Promise<void> {
    this.#hold();
    this.#notReady = STARTING;
    this.#ending = undefined;
    this.#balancers = balancersOf(plan);
    this.#plan = plan;
    this.#updateFailover();
    await Promise.all([this.#closeWorkers(0), this.#closeQuic()]);
    this.#isAnnounced = false;
    await this.#listeners.apply(plan);
  }

  /** Until the next `serve`, the node is not ready for this reason. */
  readonly showWaiting = (reason: string): void => {
    this.#notReady = reason;
    this.#updateFailover();
  };

  /** Reports whether the components run, but are fenced or cut off from the cluster. */
  readonly showUnable = (isUnable: boolean): void => {
    this.#isUnable = isUnable;
    this.#updateFailover();
  };

  /** Connects the listeners to the components of `plan`. After `stop`, requests wait again. */
  async serve(plan: EndpointPlan, given: GatewayOptions): Promise<{ stop(): void }> {
    const [{ RequestHandler }, { createGatewayWorkers, startGatewayWorkers }, { openQuicListener }] =
      await Promise.all([
        import('../gateway/gateway.ts'),
        import('../gateway-workers/start-gateway-workers.ts'),
        import('./quic-listener.ts'),
      ]);
    const isFirst = !this.#isAnnounced;
    const { main, ofEndpoint } = this.#listeners;
    if (isFirst) {
      const parts = { gate: this.gate, consoleDirectory: CONSOLE_DIRECTORY };
      this.#workers = createGatewayWorkers(plan, parts, this.#runtime);
      this.#quic = await Promise.all(ofEndpoint.map((open) => openQuicListener(plan.config, open, given)));
    }
    const own = {
      ...given,
      reserveMemory: this.reserveMemory,
      readiness: async () => this.#readinessWhileHeld() ?? this.#probe(plan),
    };
    this.#handler = new RequestHandler(own);
    this.#workers?.connect({ ...own, isLogged: plan.isLogged, sources: plan.sources });
    if (isFirst && this.#workers !== undefined) {
      const address = {
        host: main.plan.address,
        port: main.listener.port,
        connectionsMax: main.connectionsMax,
      };
      await startGatewayWorkers(this.#workers, plan, address);
    }
    if (!this.isEnding) await this.#listeners.openForBalancer();
    if (isFirst) this.#listeners.announce();
    this.#isAnnounced = true;
    if (!this.isEnding) {
      this.#release?.();
      this.#release = this.#notReady = undefined;
      this.#updateFailover();
    }
    const stop = (): void => {
      this.#hold();
      this.#workers?.disconnect();
    };
    return { stop };
  }

  /**
   * Call it before the node stops. Afterwards no request is running, and new ones wait. One long download
   * would keep all other clients waiting, so they are served for as long as it may take to end.
   */
  async drain(reason: string): Promise<void> {
    const servesBalancer = this.#balancers.length > 0 && this.gate.state === 'open';
    this.#ending = reason;
    this.#updateFailover();
    if (servesBalancer) await this.#runtime.clock.sleep(BALANCER_NOTICE_MS);
    // The clients of the workers connect to the main thread, which can hold their requests.
    const workersClosed = this.#closeWorkers(SERVING_DRAIN_MS + HOLDING_DRAIN_MS);
    const balancerClosed = this.#listeners.closeForBalancer(SERVING_DRAIN_MS + HOLDING_DRAIN_MS);
    await Promise.all([
      this.gate.drain(SERVING_DRAIN_MS),
      settledWithin(this.#runtime.clock, SERVING_DRAIN_MS, workersClosed),
    ]);
    this.#hold();
    if (!(await this.gate.drain(HOLDING_DRAIN_MS))) this.gate.cutRunning();
    await Promise.all([workersClosed, balancerClosed]);
  }

  releaseMemory(isNearLimit: boolean): void {
    this.#workers?.releaseMemory(isNearLimit);
  }

  /**
   * Call it when the process ends, or the node cannot start. Held requests get 503, and their clients connect
   * again.
   */
  async close(): Promise<void> {
    const closed = Promise.all([this.#listeners.close(LAST_REPLIES_MS), this.#closeWorkers(0)]);
    this.gate.refuse();
    await closed;
    await this.#closeQuic();
  }

  #handle(request: IncomingMessage, response: ServerResponse, site?: SiteRouter): Promise<void> {
    if (this.#handler !== undefined) return this.#handler.handle(request, response, this.gate.draining, site);
    answerWhileWaiting(request, response, this.#ending ?? this.#notReady ?? STARTING);
    return Promise.resolve();
  }

  get #hasSpareGate(): boolean {
    return this.#plan !== undefined && hasSpareGate(this.#plan.config, this.#plan.node);
  }

  #updateFailover(): void {
    const isAway = this.#isUnable || (this.#ending ?? this.#notReady) !== undefined;
    this.gate.setFailover(isAway && this.#hasSpareGate);
  }

  #hold(): void {
    this.#release ??= this.gate.hold(this.#store?.queuedMs);
  }

  async #closeWorkers(drainMs: number): Promise<void> {
    const workers = this.#workers;
    this.#workers = undefined;
    await workers?.close(drainMs);
  }

  async #closeQuic(): Promise<void> {
    const quic = this.#quic;
    this.#quic = [];
    await Promise.all(quic.flatMap((server) => server?.close() ?? []));
  }

  async #probe(plan: EndpointPlan): Promise<Readiness> {
    const readiness = await plan.readiness();
    this.#wasCaughtUp = readiness.ready && readiness.lacks === undefined;
    return readiness;
  }

  /**
   * When the metadata members change, all nodes hold requests at the same time, so a load balancer must not
   * take them out. A node that has just joined does not catch up by holding them.
   */
  #readinessWhileHeld(): Readiness | undefined {
    const own = this.#ending ?? this.#notReady;
    if (own !== undefined) return { ready: false, reason: own };
    const { state } = this.gate;
    if (state === 'open') return undefined;
    const reason = 'requests wait while the metadata members change';
    return { ready: state === 'holding', reason, ...(!this.#wasCaughtUp && { lacks: reason }) };
  }
}
