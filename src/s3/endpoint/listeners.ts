// Keeps the TCP listeners of a process open: the S3 endpoint and, where enabled, plain HTTP and those of
// features. When the node starts again, only a listener whose settings have changed is replaced.
//
// The exception is the port of a load balancer, which is open only while the node serves. nginx does not
// buffer an upload, so it can pass one to another node only if this one has refused the connection.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { isLoopback } from '../../base/core/ip-range.ts';
import { present } from '../../base/core/assert.ts';
import { PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import { nativeCore } from '../../base/native/addon.ts';
import { descriptorsLimit } from '../../base/platform/process-usage.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { SocketStore } from '../../base/platform/socket-store.ts';
import { plainListenerOf, type Config, type NodeConfig } from '../../contracts/config/config.ts';
import type { ServedCertificate } from '../../net/pki/served-certificate.ts';
import { openGatedListener } from '../gateway/gated-listener.ts';
import { HandshakeFailures } from '../gateway/handshake-failures.ts';
import { CONNECTIONS_MAX, type Listener, type ListenOptions } from '../gateway/listener.ts';
import type { SiteRouter } from '../gateway/operation.ts';
import type { RequestGate } from '../gateway/request-gate.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const MAIN_SETTING = '[s3] port';
const PLAIN_SETTING = '[s3] http_port';
/** A connection through the TLS front takes its TCP socket and both ends of a socket pair. */
const FRONT_DESCRIPTORS = 3;

export interface ListenerPlan extends Pick<ListenOptions, 'port' | 'openFront'> {
  /** The setting that has its port. It names the listener, also in the error if that port is taken. */
  readonly setting: string;
  /** For the log. */
  readonly serves: string;
  readonly details?: object;
  /** Default: that of the S3 endpoint. */
  readonly host?: string | undefined;
  /** Absent: plain HTTP. */
  readonly certificate?: ServedCertificate | undefined;
  /** What `openFront` depends on. An open listener is replaced if this has changed. */
  readonly frontSettings?: string;
  /** Default: the S3 API. */
  readonly site?: SiteRouter;
}

export interface ListenersPlan {
  readonly config: Config;
  readonly node: NodeConfig;
  /** Absent: plain HTTP. */
  readonly certificate: ServedCertificate | undefined;
  readonly ofFeatures: readonly ListenerPlan[];
}

export interface ListenersParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly gate: RequestGate;
  readonly store: SocketStore | undefined;
  readonly handle: (request: IncomingMessage, response: ServerResponse, site?: SiteRouter) => Promise<void>;
  /** For the connections of the S3 endpoint. See `ListenOptions`. */
  readonly shouldReconnect: (socket: Socket) => boolean;
}

interface Wanted extends ListenerPlan {
  readonly host: string;
  readonly minVersion: Config['s3']['minTlsVersion'];
}

export interface OpenListener {
  readonly listener: Listener;
  readonly connectionsMax: number;
  plan: Wanted;
}

export class Listeners {
  readonly #parts: ListenersParts;
  /** By setting. */
  readonly #open = new Map<string, OpenListener>();
  #ofBalancer: Pick<OpenListener, 'plan' | 'connectionsMax'> | undefined;
  #handshakeFailures: HandshakeFailures | undefined;

  constructor(parts: ListenersParts) {
    this.#parts = parts;
  }

  /** The listener of the S3 endpoint. */
  get main(): OpenListener {
    return present(this.#open.get(MAIN_SETTING), 'the S3 listener');
  }

  /** Whether this process listens on the port already. */
  has(port: number): boolean {
    const own = [...this.#open.values()].map(({ plan }) => plan.port);
    return own.includes(port) || this.#parts.store?.inheritedPorts.includes(port) === true;
  }

  /** Call it while no request is running, because a listener that is replaced cuts its connections. */
  async apply(plan: ListenersPlan): Promise<void> {
    const { store } = this.#parts;
    const all = wantedBy(plan);
    const plain = all.find(({ setting, host }) => setting === PLAIN_SETTING && !isLocalTo(plan.node, host));
    const ofBalancer = balancersOf(plan).length > 0 ? plain : undefined;
    const wanted = all.filter((one) => one !== ofBalancer);
    const inherited = await Promise.all(wanted.map(async (one) => store?.take(one)));
    const identities = wanted.map(identityOf);
    const outdated = [...this.#open.values()].filter((open) => !identities.includes(identityOf(open.plan)));
    if (outdated.length > 0 || store?.inheritedPorts[0] !== undefined) await store?.clear();
    await this.#close(outdated, 0);
    const connectionsMax = connectionsFor(all, descriptorsLimit());
    this.#ofBalancer = ofBalancer && { plan: ofBalancer, connectionsMax };
    for (const [index, one] of wanted.entries()) {
      const open = this.#open.get(one.setting) ?? (await this.#listen(one, connectionsMax, inherited[index]));
      const { listener } = open;
      open.plan = one;
      one.certificate?.follow((next) => listener.secure({ ...next, minVersion: one.minVersion }));
      await store?.keep(present(listener.descriptor, 'the socket of a listener'));
    }
  }

  /** systemd does not get this socket, because it would accept connections between two processes. */
  async openForBalancer(): Promise<void> {
    if (this.#ofBalancer === undefined || this.#open.has(PLAIN_SETTING)) return;
    await this.#listen(this.#ofBalancer.plan, this.#ofBalancer.connectionsMax, undefined);
  }

  /** Requests that are running may take `drainMs`. */
  async closeForBalancer(drainMs: number): Promise<void> {
    const open = this.#ofBalancer && this.#open.get(PLAIN_SETTING);
    if (open !== undefined) await this.#close([open], drainMs);
  }

  /** Logs what is served where. */
  announce(): void {
    for (const { serves, host, port, details } of [...this.#open.values()].map(({ plan }) => plan))
      this.#parts.logger.info(`serving ${serves}`, { host, port, ...details });
  }

  /** Replies that are still being sent may take `drainMs`. */
  close(drainMs: number): Promise<void> {
    return this.#close([...this.#open.values()], drainMs);
  }

  async #close(listeners: readonly OpenListener[], drainMs: number): Promise<void> {
    for (const { plan } of listeners) this.#open.delete(plan.setting);
    await Promise.all(listeners.map(({ listener }) => listener.close(drainMs)));
  }

  /** If the address is in use, the error names the setting. */
  async #listen(plan: Wanted, connectionsMax: number, inherited: Socket | undefined): Promise<OpenListener> {
    const { setting, host, port, certificate, minVersion, openFront } = plan;
    const { gate, clock, logger, metrics, handle, shouldReconnect } = this.#parts;
    const handshakeFailures = (this.#handshakeFailures ??= new HandshakeFailures(metrics, logger));
    try {
      const listener = await openGatedListener(
        (request, response) => handle(request, response, (this.#open.get(setting)?.plan ?? plan).site),
        { gate, clock, logger, handshakeFailures },
        {
          ...{ host, port, inherited, connectionsMax },
          ...(certificate && { tls: { ...certificate.current, minVersion } }),
          ...(openFront && { openFront }),
          ...(setting === MAIN_SETTING && { shouldReconnect }),
        },
      );
      const open = { listener, connectionsMax, plan };
      this.#open.set(setting, open);
      return open;
    } catch (error) {
      if (systemCodeOf(error) !== 'EADDRINUSE') throw error;
      const who = 'another program or another node on this machine is listening there';
      const problem = `${setting}: ${joinHostPort({ host, port })} is taken: ${who}`;
      throw new PredastoreError(
        'internal',
        `${problem}. Give each one an address or a port of its own.`,
        error,
      );
    }
  }
}

/** The trusted proxies that can choose another node. One that uses 127.0.0.1 serves only its own machine. */
export function balancersOf({ config, node }: Pick<ListenersPlan, 'config' | 'node'>): readonly string[] {
  const hasOthers = config.nodes.some(({ id, gateway }) => id !== node.id && gateway !== undefined);
  const proxies = [...config.s3.trustedProxies, ...config.s3.httpProxies];
  return proxies.filter((range) => hasOthers && !isLocalTo(node, range.replace(/\/.*/, '')));
}

/** Nodes that share a machine have loopback addresses themselves. */
function isLocalTo(node: ListenersPlan['node'], host: string): boolean {
  return isLoopback(host) && !isLoopback(node.host);
}

function wantedBy({ config, node, certificate, ofFeatures }: ListenersPlan): readonly Wanted[] {
  const { gateway } = node;
  if (gateway === undefined) return [];
  const details = { tls: certificate !== undefined };
  const plain = plainListenerOf(config, node);
  const plans: readonly ListenerPlan[] = [
    { setting: MAIN_SETTING, serves: 'S3', details, ...gateway, certificate },
    ...(plain ? [{ setting: PLAIN_SETTING, serves: 'S3 without encryption', ...plain }] : []),
    ...ofFeatures,
  ];
  const minVersion = config.s3.minTlsVersion;
  return plans.map((plan) => ({ ...plan, host: plan.host ?? gateway.host, minVersion }));
}

/** A changed connection limit is not worth cutting the connections for. */
function identityOf({ setting, host, port, certificate, minVersion, frontSettings }: Wanted): string {
  return JSON.stringify([setting, host, port, certificate && minVersion, frontSettings]);
}

/**
 * Of each listener: all of them together leave half of the descriptors to segments, peers and NATS.
 *
 * @internal Exported for tests.
 */
export function connectionsFor(
  listeners: readonly Pick<ListenerPlan, 'certificate' | 'openFront'>[],
  limit: number,
): number {
  const fronts = listeners.filter(({ certificate, openFront }) => certificate && nativeCore && !openFront);
  const descriptors = listeners.length + fronts.length * (FRONT_DESCRIPTORS - 1);
  return limit === 0 ? CONNECTIONS_MAX : Math.min(CONNECTIONS_MAX, Math.floor(limit / 2 / descriptors));
}
