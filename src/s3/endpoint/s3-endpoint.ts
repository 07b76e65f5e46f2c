// Holds the listeners of a node. They stay open while the components behind them restart.

import { join } from 'node:path';
import { createGateway, type Gateway, type GatewayOptions } from '../gateway/gateway.ts';
import type { Readiness } from '../gateway/node-routes.ts';
import type { RequestGate } from '../gateway/request-gate.ts';
import { listenWhileWaiting } from '../gateway/waiting-listener.ts';
import type { WorkerPool } from '../gateway-workers/worker-pool.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';
import { createGatewayWorkers } from '../gateway-workers/start-gateway-workers.ts';
import { openListeners, type ListenersPlan, type RunningGateway } from './listeners.ts';

/** Where `npm run build` puts the files of the console. */
export const CONSOLE_DIRECTORY = join(PROJECT_DIRECTORY, 'dist/src/tools/console');

export interface EndpointPlan extends ListenersPlan {
  readonly readiness: () => Promise<Readiness>;
  /** Whether an access log wants the requests for this bucket. */
  readonly isLogged: (bucket: string) => boolean;
}

export class S3Endpoint {
  readonly gate: RequestGate;
  /** While this is true, stopping the gateway leaves the listeners open. */
  isRestarting = false;
  readonly #clock: Clock;
  #open: (RunningGateway & { readonly gateway: Gateway }) | undefined;
  #workers: WorkerPool | undefined;
  #waiting: string | undefined;
  /** Whether the last probe before requests were held found the node ready and caught up. */
  #wasCaughtUp = false;
  #closeWaitingListener: (() => Promise<void>) | undefined;

  constructor(gate: RequestGate, clock: Clock) {
    this.gate = gate;
    this.#clock = clock;
  }

  /** Until the next `serve`, the node is not ready for this reason. */
  async showWaiting(
    reason: string,
    { config, node: { gateway: at }, certificate }: Pick<ListenersPlan, 'config' | 'node' | 'certificate'>,
  ): Promise<void> {
    this.#waiting = reason;
    if (this.#open !== undefined || at === undefined) return;
    const tls = certificate && { ...certificate.current, minVersion: config.s3.minTlsVersion };
    this.#closeWaitingListener ??= await listenWhileWaiting({
      ...at,
      tls,
      reason: () => this.#waiting ?? reason,
      clock: this.#clock,
    });
  }

  /** Opens the listeners, or connects the open ones to the components of `plan`. */
  async serve(plan: EndpointPlan, given: GatewayOptions, runtime: Runtime): Promise<RunningGateway> {
    await this.#endWaiting();
    const readiness = async (): Promise<Readiness> => this.#readinessWhileHeld() ?? this.#probe(plan);
    this.#workers ??= createGatewayWorkers(
      plan,
      { gate: this.gate, consoleDirectory: CONSOLE_DIRECTORY },
      runtime,
    );
    const own = { ...given, readiness };
    const options = this.#workers?.connect(own, plan.isLogged) ?? own;
    if (this.#open === undefined) {
      const gateway = createGateway(options, this.gate);
      this.#open = { gateway, ...(await openListeners(gateway, plan, runtime, this.#workers)) };
    } else this.#open.gateway.replace(options);
    return { stop: () => (this.isRestarting ? Promise.resolve() : this.close()) };
  }

  releaseMemory(): void {
    this.#workers?.releaseMemory();
  }

  async close(): Promise<void> {
    const open = this.#open;
    this.#open = this.#workers = undefined;
    this.gate.refuseHeld();
    await Promise.all([open?.stop(), this.#endWaiting()]);
  }

  async #endWaiting(): Promise<void> {
    const close = this.#closeWaitingListener;
    this.#waiting = this.#closeWaitingListener = undefined;
    await close?.();
  }

  async #probe(plan: EndpointPlan): Promise<Readiness> {
    const readiness = await plan.readiness();
    this.#wasCaughtUp = readiness.ready && readiness.lacks === undefined;
    return readiness;
  }

  /**
   * All nodes hold requests at the same time, so a load balancer must not take them out. A node that has just
   * joined does not catch up by holding them.
   */
  #readinessWhileHeld(): Readiness | undefined {
    if (this.#waiting !== undefined) return { ready: false, reason: this.#waiting };
    const { state } = this.gate;
    if (state === 'open') return undefined;
    const reason = 'requests wait while the metadata members change';
    return { ready: state === 'holding', reason, ...(!this.#wasCaughtUp && { lacks: reason }) };
  }
}
