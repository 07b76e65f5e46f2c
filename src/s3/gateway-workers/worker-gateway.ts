// The gateway of a worker thread. It is the ordinary gateway, with options that ask the main thread for
// everything that belongs to the node as a whole.
//
// Invariant: a worker keeps no access key except those of the configuration, which cannot change. It asks for
// every other key on every request, so a revoked key is refused as soon as the main thread would refuse it.
// It opens session tokens itself, because the node checks their revocation with every call.

import { X509Certificate } from 'node:crypto';
import { ConfiguredCredentials } from '../../auth/credentials.ts';
import { SessionTokens } from '../../auth/sessions/session-tokens.ts';
import { present } from '../../base/core/assert.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { undefinedOn } from '../../base/core/errors.ts';
import { ConsolePages } from '../gateway/console-pages.ts';
import { createGateway, type GatewayOptions } from '../gateway/gateway.ts';
import type { Listener } from '../gateway/listener.ts';
import { RequestGate } from '../gateway/request-gate.ts';
import { TrafficMeter } from '../gateway/traffic-meter.ts';
import { startTracing, type Tracing } from '../../base/platform/tracing/start-tracing.ts';
import { settledWithin, type Timer } from '../../base/platform/clock.ts';
import { collectGarbage } from '../../base/platform/garbage-collection.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise } from '../../base/platform/task.ts';
import { openTlsFront } from '../../base/platform/tls-front.ts';
import type { Channel } from './channel.ts';
import type {
  Certificate,
  ListenAddress,
  MainMethods,
  NodeState,
  PeerEvent,
  UploadPortion,
  UploadRead,
  WorkerMethods,
  WorkerSettings,
} from './protocol.ts';
import { relayedJoin } from './relayed-join.ts';
import { CollectedMetrics } from './relayed-metrics.ts';
import { OfferedUploads } from './uploads.ts';
import { WorkerClient } from './worker-client.ts';
import { WorkerReads } from './worker-reads.ts';
import { loadNodeKey } from '../../net/transport/node-key.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';

const REPORT_DELAY_MS = 250;
/** A trace collector that does not answer must not delay the stop. */
const LAST_TRACES_MS = 2_000;

export type WorkerRuntime = Pick<Runtime, 'clock' | 'logger' | 'random'>;

export class WorkerGateway implements WorkerMethods {
  readonly #settings: WorkerSettings;
  readonly #main: Channel<MainMethods>;
  readonly #runtime: WorkerRuntime;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #gate: RequestGate;
  readonly #metrics: CollectedMetrics;
  readonly #uploads: OfferedUploads;
  readonly #traffic = new TrafficMeter();
  #state: NodeState = { pressure: undefined, nodeHosts: [], peers: [] };
  #reads: WorkerReads | undefined;
  #certificate = '';
  #listener: Promise<Listener> | undefined;
  #tracing: Tracing | undefined;
  #releaseGate: (() => void) | undefined;
  #reportTimer: Timer | undefined;

  constructor(
    settings: WorkerSettings,
    main: Channel<MainMethods>,
    runtime: WorkerRuntime,
    environment: NodeJS.ProcessEnv,
  ) {
    this.#settings = settings;
    this.#main = main;
    this.#runtime = runtime;
    this.#environment = environment;
    this.#uploads = new OfferedUploads(runtime.clock);
    this.#gate = new RequestGate(runtime.clock);
    this.#metrics = new CollectedMetrics(
      (options) => main.ask('renderMetrics', options),
      () => this.#reportSoon(),
    );
  }

  async listen({ address, certificate }: Parameters<WorkerMethods['listen']>[0]): Promise<void> {
    this.#certificate = certificate.cert;
    this.#listener = this.#open(address, certificate);
    await this.#listener;
  }

  async secure(certificate: Certificate): Promise<void> {
    (await this.#listener)?.secure(certificate);
    this.#certificate = certificate.cert;
  }

  setState(state: NodeState): void {
    this.#state = state;
    this.#reads?.shards.setPeers(state.peers);
  }

  notePeer(event: PeerEvent): void {
    this.#reads?.shards.notePeer(event);
  }

  setHeld(isHeld: boolean): void {
    const release = this.#releaseGate;
    this.#releaseGate = isHeld ? this.#gate.hold() : undefined;
    release?.();
  }

  setFailover(isOn: boolean): void {
    this.#gate.setFailover(isOn);
  }

  releaseMemory(isNearLimit: boolean): void {
    if (isNearLimit) this.#reads?.cache.clear();
    bodyBuffers.clear();
    supervise(collectGarbage(), this.#runtime.logger, 'collecting garbage');
  }

  drain(limitMs: number): Promise<boolean> {
    return this.#gate.drain(limitMs);
  }

  readUpload(read: UploadRead): Promise<UploadPortion> {
    return this.#uploads.read(read);
  }

  refill({ bytes }: Parameters<WorkerMethods['refill']>[0]): void {
    bodyBuffers.refill(bytes);
  }

  ping(): void {
    // The answer shows that the event loop runs.
  }

  reportNow(): void {
    this.#reportTimer?.cancel();
    this.#reportTimer = undefined;
    const traffic = this.#traffic.take();
    this.#main.tell('report', { series: this.#metrics.take(), traffic });
    // A long transfer records no metric before its end, but its bytes count as they move.
    if (!this.#gate.isIdle) this.#reportSoon();
  }

  async close(drainMs: number): Promise<void> {
    const { clock } = this.#runtime;
    this.#gate.refuse();
    await (await this.#listener)?.close(drainMs);
    // Requests whose connections were cut still write their access records.
    await this.#gate.drain(REPORT_DELAY_MS);
    await this.#reads?.shards.close();
    this.reportNow();
    if (this.#tracing !== undefined) await settledWithin(clock, LAST_TRACES_MS, this.#tracing.stop());
  }

  #reportSoon(): void {
    this.#reportTimer ??= this.#runtime.clock.after(REPORT_DELAY_MS, () => this.reportNow());
  }

  async #open(address: ListenAddress, tls: Certificate): Promise<Listener> {
    const { isTracing, node, worker, reading } = this.#settings;
    if (isTracing) this.#tracing = await startTracing(this.#environment, node, this.#runtime.logger);
    if (reading !== undefined) {
      const nodeKey = await loadNodeKey(reading.nodeKeyFile);
      const own = { main: this.#main, metrics: this.#metrics, tracer: this.#tracing?.tracer };
      this.#reads = new WorkerReads({ ...this.#runtime, ...reading, ...own, node, worker, nodeKey });
      this.#reads.shards.setPeers(this.#state.peers);
    }
    return createGateway(this.#options(), this.#gate).listen({
      ...address,
      tls,
      openFront: async (front) => present(await openTlsFront({ ...front, assists: true }), 'the native core'),
    });
  }

  #options(): GatewayOptions {
    const {
      options,
      configuredKeys,
      hasConsole,
      consoleDirectory: directory,
      clusterCa: ca,
    } = this.#settings;
    const { region, publicEndpoint } = options;
    const { random } = this.#runtime;
    const main = this.#main;
    const client = new WorkerClient(main, this.#uploads, this.#reads);
    const configured = new ConfiguredCredentials(configuredKeys);
    const sessions = new SessionTokens(this.#settings.sessionKey, this.#runtime.clock);
    return {
      ...options,
      ...this.#runtime,
      ...(hasConsole && { console: new ConsolePages({ directory, region, publicEndpoint, ca, random }) }),
      client,
      credentials: {
        find: (id, sessionToken, heldMs = 0) =>
          configured.find(id, sessionToken) ??
          validSession(sessions, id, sessionToken) ??
          main.ask('findKey', { id, sessionToken, heldMs }),
      },
      metrics: this.#metrics,
      traffic: this.#traffic,
      tracer: this.#tracing?.tracer,
      onAccess: client.logAccess,
      pressure: () => this.#state.pressure,
      nodeHosts: () => this.#state.nodeHosts,
      isCertified: (name) =>
        new X509Certificate(this.#certificate).checkHost(name, { wildcards: false }) === name,
      readiness: () => main.ask('readiness', undefined),
      ...(hasConsole && {
        mayOperate: (context, operation) => main.ask('mayOperate', { context, operation }),
      }),
      admitAnonymous: (operation, bucket) => main.ask('admitAnonymous', { operation, bucket }),
      reserveMemory: async (accountId, bytes) => {
        const id = await main.ask('reserveMemory', { accountId, bytes });
        return () => main.tell('endReservation', id);
      },
      join: relayedJoin(main, this.#uploads),
    };
  }
}

/** Leaves a refusal to the main thread, which has the trusted time. */
function validSession(
  sessions: SessionTokens,
  id: string,
  token: string | undefined,
): ReturnType<SessionTokens['find']> {
  return undefinedOn(isS3Error, () => sessions.find(id, token));
}
