// Opens the listeners of a gateway: the S3 endpoint and, where enabled, plain HTTP, QUIC for replication from
// other sites, and those of features.

import type { Duplex } from 'node:stream';
import { plainListenerOf, type NodeConfig } from '../../contracts/config/config.ts';
import { messageOf, PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import type { Gateway } from '../gateway/gateway.ts';
import { CONNECTIONS_MAX, type Listener, type ListenOptions } from '../gateway/listener.ts';
import type { SiteRouter } from '../gateway/operation.ts';
import type { WorkerPool } from '../gateway-workers/worker-pool.ts';
import { nativeCore } from '../../base/native/addon.ts';
import { descriptorsLimit } from '../../base/platform/process-usage.ts';
import { HttpQuicServer } from '../../net/transport/quic/http-over-quic.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ServedCertificate } from '../../net/pki/served-certificate.ts';
import { startGatewayWorkers, type WorkersPlan } from '../gateway-workers/start-gateway-workers.ts';

/** Requests under way may take this long to end; then their connections are cut. */
const GATEWAY_DRAIN_MS = 15_000;
/** A connection through the TLS front takes its TCP socket and both ends of a socket pair. */
const FRONT_DESCRIPTORS = 3;

/** A listener besides the S3 endpoint. */
export interface ExtraListener extends Pick<ListenOptions, 'port' | 'openFront'> {
  /** The setting that has its port, for the error if that is taken. */
  readonly setting: string;
  /** For the log. */
  readonly serves: string;
  readonly details?: object;
  /** Default: that of the S3 endpoint. */
  readonly host?: string | undefined;
  /** Absent: plain HTTP. */
  readonly certificate?: ServedCertificate | undefined;
  /** Default: the S3 API. */
  readonly site?: SiteRouter;
}

export interface ListenersPlan extends WorkersPlan {
  readonly at: NonNullable<NodeConfig['gateway']>;
  readonly listeners: readonly ExtraListener[];
}

export interface RunningGateway {
  stop(): Promise<void>;
}

export async function openListeners(
  gateway: Gateway,
  plan: ListenersPlan,
  runtime: Runtime,
  workers: WorkerPool | undefined,
): Promise<RunningGateway> {
  const { config, at, certificate } = plan;
  const { clock } = runtime;
  const logger = runtime.logger.child({ part: 'gateway' });
  const { minTlsVersion: minVersion } = config.s3;
  const secured = (served: ServedCertificate | undefined) =>
    served && { tls: { ...served.current, minVersion } };
  const listeners: Pick<Listener, 'close'>[] = [];
  let quic: HttpQuicServer | undefined;
  const stop = async (): Promise<void> => {
    await Promise.all(listeners.map((listener) => listener.close(GATEWAY_DRAIN_MS)));
    await quic?.close();
  };
  const extras = [...plainListeners(plan), ...plan.listeners];
  const connectionsMax = connectionsFor([{ certificate }, ...extras], descriptorsLimit());
  try {
    const options = {
      ...at,
      ...secured(certificate),
      connectionsMax,
      shouldReconnect: workers?.shouldReconnect,
    };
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
    for (const { setting, serves, details, host = at.host, certificate: served, site, ...own } of extras) {
      const extra = await listen(
        gateway,
        setting,
        { ...own, ...secured(served), host, connectionsMax },
        site,
      );
      listeners.push(extra);
      served?.follow((next) => extra.secure({ ...next, minVersion }));
      logger.info(`serving ${serves}`, { host, port: own.port, ...details });
    }
  } catch (error) {
    // One that listens would keep clients waiting in front of a node that does not start.
    await stop();
    throw error;
  }
  return { stop };
}

function plainListeners({ config, node }: ListenersPlan): readonly ExtraListener[] {
  const address = plainListenerOf(config, node);
  return address ? [{ setting: '[s3] http_port', serves: 'S3 without encryption', ...address }] : [];
}

/** For copies from other sites. Where there is none they come over HTTPS. */
async function openQuicHost(
  { config, at }: ListenersPlan,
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

/** Starts a listener. If the address is in use, the error names the setting. */
async function listen(
  gateway: Gateway,
  setting: string,
  options: ListenOptions,
  site?: SiteRouter,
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

/**
 * Of each listener: all of them together leave half of the descriptors to segments, peers and NATS.
 *
 * @internal Exported for tests.
 */
export function connectionsFor(
  listeners: readonly Pick<ExtraListener, 'certificate' | 'openFront'>[],
  limit: number,
): number {
  const fronts = listeners.filter(({ certificate, openFront }) => certificate && nativeCore && !openFront);
  const descriptors = listeners.length + fronts.length * (FRONT_DESCRIPTORS - 1);
  return limit === 0 ? CONNECTIONS_MAX : Math.min(CONNECTIONS_MAX, Math.floor(limit / 2 / descriptors));
}
