// Starts the S3 gateway of this node and its listeners: the S3 endpoint and, where enabled, plain HTTP,
// websites, VPC endpoints, and QUIC for replication from other sites.

import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import type { CredentialSource } from '../../auth/credentials.ts';
import type { AccountDirectory, IdentitySource } from '../../auth/identity.ts';
import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import { plainListenerOf, type Config, type NodeConfig } from '../../contracts/config/config.ts';
import { operationNames, operations } from '../../contracts/operations.ts';
import { present } from '../../base/core/assert.ts';
import { messageOf, PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import { ConsolePages } from '../../s3/gateway/console-pages.ts';
import { createGateway, type Gateway, type GatewayOptions } from '../../s3/gateway/gateway.ts';
import { CONNECTIONS_MAX, type Listener, type ListenOptions } from '../../s3/gateway/listener.ts';
import type { Readiness } from '../../s3/gateway/node-routes.ts';
import type { RequestGate } from '../../s3/gateway/request-gate.ts';
import { listenWhileWaiting } from '../../s3/gateway/waiting-listener.ts';
import type { S3Client } from '../../s3/gateway/s3-client.ts';
import type { Site } from '../../s3/gateway/operation.ts';
import type { WorkerPool } from '../../s3/gateway-workers/worker-pool.ts';
import { nativeCore } from '../../base/native/addon.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { PressureGauge } from '../../base/platform/pressure.ts';
import { descriptorsLimit } from '../../base/platform/process-usage.ts';
import { admitAnonymousDocument } from '../../s3/service/access/anonymous-documents.ts';
import { passesGateway } from '../../s3/service/access/operators.ts';
import { EndpointFront } from '../../features/spinifex/vpc-endpoint/endpoint-front.ts';
import { HttpQuicServer } from '../../net/transport/quic/http-over-quic.ts';
import { createWebsite } from '../../features/website/website.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ServedCertificate } from '../../net/pki/served-certificate.ts';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';
import { createGatewayWorkers, startGatewayWorkers } from '../../s3/gateway-workers/start-gateway-workers.ts';
import { principalsWith } from './start-service.ts';

/** Requests under way may take this long to end; then their connections are cut. */
const GATEWAY_DRAIN_MS = 15_000;
/** A connection through the TLS front takes its TCP socket and both ends of a socket pair. */
const FRONT_DESCRIPTORS = 3;
/** Where `npm run build` puts the files of the console. */
const PAGES = join(PROJECT_DIRECTORY, 'dist/src/tools/console');
/** Of the operations that one node answers for all; the others are asked again and again. */
const CHANGES: ReadonlySet<string> = new Set(
  operationNames.filter((name) => operations[name].queueGroup !== undefined && !operations[name].readOnly),
);

export interface GatewayPlan {
  readonly config: Config;
  readonly node: NodeConfig;
  readonly at: NonNullable<NodeConfig['gateway']>;
  readonly client: S3Client;
  readonly credentials: CredentialSource;
  /** Absent: plain HTTP. */
  readonly certificate: ServedCertificate | undefined;
  readonly readiness: () => Promise<Readiness>;
  readonly pressure: PressureGauge;
  readonly identities: IdentitySource;
  readonly sessionKey: Uint8Array;
  readonly onAccess?: GatewayOptions['onAccess'];
  /** Whether an access log wants the requests for this bucket. */
  readonly isLogged: (bucket: string) => boolean;
  readonly traffic: GatewayOptions['traffic'];
  readonly join?: GatewayOptions['join'];
  readonly accounts: AccountDirectory;
  /** Absent: this process has no view of the metadata. */
  readonly buckets?: BucketStore | undefined;
}

export interface RunningGateway {
  stop(): Promise<void>;
}

/** The listeners of a node. They stay open while the components behind them restart. */
export class S3Endpoint {
  readonly gate: RequestGate;
  /** While this is true, stopping the gateway leaves the listeners open. */
  isRestarting = false;
  readonly #clock: Clock;
  #open: (RunningGateway & { readonly gateway: Gateway }) | undefined;
  #workers: WorkerPool | undefined;
  #waiting: string | undefined;
  #closeWaitingListener: (() => Promise<void>) | undefined;

  constructor(gate: RequestGate, clock: Clock) {
    this.gate = gate;
    this.#clock = clock;
  }

  /** Until the next `serve`, the node is not ready for this reason. */
  async showWaiting(
    reason: string,
    { config, node: { gateway: at }, certificate }: Pick<GatewayPlan, 'config' | 'node' | 'certificate'>,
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
  async serve(plan: GatewayPlan, runtime: Runtime): Promise<RunningGateway> {
    await this.#endWaiting();
    const readiness = async (): Promise<Readiness> => this.#readinessWhileHeld() ?? plan.readiness();
    this.#workers ??= createGatewayWorkers(plan, { gate: this.gate, consoleDirectory: PAGES }, runtime);
    const own = gatewayOptionsOf({ ...plan, readiness }, runtime);
    const options = this.#workers?.connect(own, plan.isLogged) ?? own;
    if (this.#open === undefined) {
      const gateway = createGateway(options, this.gate);
      this.#open = { gateway, ...(await openListeners(gateway, plan, runtime, this.#workers)) };
    } else this.#open.gateway.replace(options);
    return { stop: () => (this.isRestarting ? Promise.resolve() : this.close()) };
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

  /** All nodes hold requests at the same time, so a load balancer must not take them out. */
  #readinessWhileHeld(): Readiness | undefined {
    if (this.#waiting !== undefined) return { ready: false, reason: this.#waiting };
    const { state } = this.gate;
    if (state === 'open') return undefined;
    return { ready: state === 'holding', reason: 'requests wait while the metadata members change' };
  }
}

function gatewayOptionsOf(plan: GatewayPlan, runtime: Runtime): GatewayOptions {
  const { config, accounts, buckets } = plan;
  const { clock } = runtime;
  const logger = runtime.logger.child({ part: 'gateway' });
  return {
    client: plan.client,
    credentials: plan.credentials,
    region: config.region,
    ...hostNamesOf(plan),
    clock,
    random: runtime.random,
    logger,
    metrics: runtime.metrics,
    exposeMetrics: config.s3.metrics,
    metricsToken: config.s3.metricsToken,
    readiness: plan.readiness,
    pressure: plan.pressure,
    plainCustomerKeys: config.s3.plainCustomerKeys,
    signatureV2: config.s3.signatureV2,
    trustedProxies: config.s3.trustedProxies,
    ...(config.s3.console ? forOperators(plan, runtime, logger) : {}),
    admitAnonymous:
      buckets && ((name, bucket) => admitAnonymousDocument({ accounts, buckets }, name, bucket)),
    onAccess: plan.onAccess,
    traffic: plan.traffic,
    join: plan.join,
    tracer: runtime.tracer,
  };
}

async function openListeners(
  gateway: Gateway,
  plan: GatewayPlan,
  runtime: Runtime,
  workers: WorkerPool | undefined,
): Promise<RunningGateway> {
  const { config, at, certificate } = plan;
  const { clock } = runtime;
  const logger = runtime.logger.child({ part: 'gateway' });
  const { minTlsVersion: minVersion } = config.s3;
  const secured = certificate === undefined ? {} : { tls: { ...certificate.current, minVersion } };
  const listeners: Pick<Listener, 'close'>[] = [];
  let quic: HttpQuicServer | undefined;
  const stop = async (): Promise<void> => {
    await Promise.all(listeners.map((listener) => listener.close(GATEWAY_DRAIN_MS)));
    await quic?.close();
  };
  const plain = plainListenerOf(config, plan.node);
  const connectionsMax = connectionsFor(
    plan,
    [plain, plan.node.endpointPort].filter(Boolean).length,
    descriptorsLimit(),
  );
  try {
    const options = { ...at, ...secured, connectionsMax, shouldReconnect: workers?.shouldReconnect };
    const listener = await listen(gateway, '[s3] port', options);
    listeners.push(listener);
    if (workers !== undefined) {
      listeners.push(workers);
      await startGatewayWorkers(workers, plan, { host: at.host, port: listener.port, connectionsMax });
    }
    if (certificate !== undefined) quic = await openQuicHost(plan, listener, certificate, { clock, logger });
    certificate?.follow((next) => {
      listener.secure({ ...next, minVersion });
      quic?.secure(next);
    });
    logger.info('serving S3', { host: at.host, port: at.port, tls: certificate !== undefined });
    if (plain !== undefined) {
      listeners.push(await listen(gateway, '[s3] http_port', { ...plain, connectionsMax }));
      logger.info('serving S3 without encryption', plain);
    }
    listeners.push(...(await listenForWebsites(gateway, plan, { connectionsMax, logger })));
    listeners.push(...(await listenForVpcEndpoints(gateway, plan, connectionsMax, { ...runtime, logger })));
  } catch (error) {
    // One that listens would keep clients waiting in front of a node that does not start.
    await stop();
    throw error;
  }
  return { stop };
}

/** The names by which clients may call the store. Those of its nodes never begin with a bucket. */
function hostNamesOf({
  config,
  certificate,
}: GatewayPlan): Pick<GatewayOptions, 'domains' | 'pathStyleHosts' | 'nodeHosts' | 'isCertified'> {
  return {
    domains: config.s3.domains,
    pathStyleHosts: config.s3.pathStyleHosts,
    nodeHosts: () => config.nodes.map(({ host }) => host),
    isCertified: (name) =>
      certificate !== undefined &&
      new X509Certificate(certificate.current.cert).checkHost(name, { wildcards: false }) === name,
  };
}

/** One listener, or none without `[website]`. */
async function listenForWebsites(
  gateway: Gateway,
  { config: { website, s3 }, at, certificate }: GatewayPlan,
  { connectionsMax, logger }: { readonly connectionsMax: number; readonly logger: Logger },
): Promise<readonly Listener[]> {
  if (website === undefined) return [];
  const { host = at.host, port, tls, domains } = website;
  const served = tls ? certificate : undefined;
  const minVersion = s3.minTlsVersion;
  const options = { host, port, connectionsMax, ...(served && { tls: { ...served.current, minVersion } }) };
  const listener = await listen(gateway, '[website] port', options, createWebsite(domains));
  served?.follow((next) => listener.secure({ ...next, minVersion }));
  logger.info('serving websites', { host, port, tls, domains });
  return [listener];
}

/** One listener, or none without `endpoint_port`. */
async function listenForVpcEndpoints(
  gateway: Gateway,
  { config, node, at: { host }, certificate }: GatewayPlan,
  connectionsMax: number,
  runtime: Runtime,
): Promise<readonly Listener[]> {
  const { endpointPort: port, locations } = node;
  if (port === undefined) return [];
  if (certificate === undefined)
    throw new PredastoreError(
      'invalid-config',
      'endpoint_port needs TLS. Remove it, or set [s3] tls = true.',
    );
  const parts = { ...runtime, caFile: present(locations.tlsCaFile, 'the tls_ca of endpoint_port') };
  const minVersion = config.s3.minTlsVersion;
  const listener = await listen(gateway, 'endpoint_port', {
    host,
    port,
    connectionsMax,
    tls: { ...certificate.current, minVersion },
    openFront: (options) => EndpointFront.open(parts, options),
  });
  certificate.follow((next) => listener.secure({ ...next, minVersion }));
  runtime.logger.info('serving VPC endpoints', { host, port });
  return [listener];
}

/** For copies from other sites. Where there is none they come over HTTPS. */
async function openQuicHost(
  { config, at }: GatewayPlan,
  listener: Listener,
  certificate: ServedCertificate,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<HttpQuicServer | undefined> {
  const { quicPort: port = listener.port } = config.s3;
  if (nativeCore === null || port === 0) return undefined;
  const onSocket = (socket: Duplex): void => listener.take(socket);
  try {
    const options = { host: at.host, port, ...certificate.current, clock, logger, onSocket };
    return await HttpQuicServer.open(nativeCore, options);
  } catch (error) {
    logger.warn('cannot open the QUIC listener: replication from other sites uses HTTPS only', {
      udpPort: port,
      reason: messageOf(error),
    });
    return undefined;
  }
}

/** The page, and the decision who may ask over HTTP what operators ask. */
function forOperators(
  { config, identities, certificate }: GatewayPlan,
  { clock, random }: Runtime,
  logger: Logger,
): Required<Pick<GatewayOptions, 'console' | 'mayOperate'>> {
  const everyAccountPrincipals = principalsWith(config, 'everyAccount');
  const parts = { identities, everyAccountPrincipals, region: config.region, nowMs: () => clock.nowMs() };
  return {
    console: new ConsolePages({
      directory: PAGES,
      region: config.region,
      ca: certificate?.clusterCa,
      random,
    }),
    mayOperate: async (context, operation) => {
      const may = await passesGateway(parts, context, operation);
      if (may && CHANGES.has(operation)) {
        const { principalArn, origin } = context;
        const caller = { operation, principal: principalArn, from: origin?.sourceIp };
        logger.warn('an operator requested an administrative change over HTTP', caller);
      }
      return may;
    },
  };
}

/** Starts a listener. If the address is in use, the error names the setting. */
async function listen(
  gateway: Gateway,
  setting: string,
  options: ListenOptions,
  site?: Site,
): Promise<Listener> {
  try {
    return await gateway.listen(options, site);
  } catch (error) {
    if (systemCodeOf(error) !== 'EADDRINUSE') throw error;
    const who = 'another program or another node on this machine is listening there';
    const problem = `${setting}: ${options.host}:${options.port} is taken: ${who}`;
    throw new PredastoreError(
      'internal',
      `${problem}. Give each one an address or a port of its own.`,
      error,
    );
  }
}

/** Of each listener: all of them together leave half of the descriptors to segments, peers and NATS. */
export function connectionsFor(
  { config: { website }, certificate }: GatewayPlan,
  listenersWithoutCore: number,
  limit: number,
): number {
  const secure = certificate !== undefined && nativeCore !== null ? FRONT_DESCRIPTORS : 1;
  const ofWebsite = website?.tls === true ? secure : 1;
  const descriptors = secure + listenersWithoutCore + (website === undefined ? 0 : ofWebsite);
  return limit === 0 ? CONNECTIONS_MAX : Math.min(CONNECTIONS_MAX, Math.floor(limit / 2 / descriptors));
}
