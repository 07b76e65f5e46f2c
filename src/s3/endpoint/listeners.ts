// Keeps the TCP listeners of a process open: the S3 endpoint and, where enabled, plain HTTP and those of
// features. When the node starts again, only a listener whose settings have changed is replaced.
//
// The exception is the port of a load balancer, which is open only while the node serves. nginx does not
// buffer an upload, so it can pass one to another node only if this one has refused the connection.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { isLoopback } from '../../base/core/ip-range.ts';
import { present } from '../../base/core/assert.ts';
import { messageOf, PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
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
import { listeningAddresses } from '../../base/platform/host-addresses.ts';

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
  /** The IP address that it binds. */
  readonly address: string;
  /** It serves the second of the `listeningAddresses` of its host, without which the node starts too. */
  readonly isSecond: boolean;
  readonly minVersion: Config['s3']['minTlsVersion'];
}

export interface OpenListener {
  readonly listener: Listener;
  readonly connectionsMax: number;
  plan: Wanted;
}

export class Listeners {
  readonly #parts: ListenersParts;
  /** By `keyOf`. */
  readonly #open = new Map<string, OpenListener>();
  #ofBalancer: readonly Pick<OpenListener, 'plan' | 'connectionsMax'>[] = [];
  #handshakeFailures: HandshakeFailures | undefined;

  constructor(parts: ListenersParts) {
    this.#parts = parts;
  }

  /** The listener of the S3 endpoint. */
  get main(): OpenListener {
    return present(this.#open.get(MAIN_SETTING), 'the S3 listener');
  }

  /** The listeners of the S3 endpoint at each of its addresses, `main` first. */
  get ofEndpoint(): readonly OpenListener[] {
    const open = [...this.#open.values()];
    return [this.main, ...open.filter(({ plan }) => plan.setting === MAIN_SETTING && plan.isSecond)];
  }

  /** Whether this process listens on the port already. */
  has(port: number): boolean {
    const own = [...this.#open.values()].map(({ plan }) => plan.port);
    return own.includes(port) || this.#parts.store?.inheritedPorts.includes(port) === true;
  }

  /** Call it while no request is running, because a listener that is replaced cuts its connections. */
  async apply(plan: ListenersPlan): Promise<void> {
    const { store } = this.#parts;
    const all = await wantedBy(plan);
    const plain = all.filter(({ setting, host }) => setting === PLAIN_SETTING && !isLocalTo(plan.node, host));
    const ofBalancer = balancersOf(plan).length > 0 ? plain : [];
    const wanted = all.filter((one) => !ofBalancer.includes(one));
    const inherited = await Promise.all(
      wanted.map(async (one) => store?.take({ host: one.address, port: one.port })),
    );
    const identities = wanted.map(identityOf);
    const outdated = [...this.#open.values()].filter((open) => !identities.includes(identityOf(open.plan)));
    if (outdated.length > 0 || store?.inheritedPorts[0] !== undefined) await store?.clear();
    await this.#close(outdated, 0);
    const connectionsMax = connectionsFor(all, descriptorsLimit());
    this.#ofBalancer = ofBalancer.map((one) => ({ plan: one, connectionsMax }));
    for (const [index, one] of wanted.entries()) {
      const open = this.#open.get(keyOf(one)) ?? (await this.#listen(one, connectionsMax, inherited[index]));
      if (open === undefined) continue;
      const { listener } = open;
      open.plan = one;
      one.certificate?.follow((next) => listener.secure({ ...next, minVersion: one.minVersion }));
      await store?.keep(present(listener.descriptor, 'the socket of a listener'));
    }
  }

  /** systemd does not get this socket, because it would accept connections between two processes. */
  async openForBalancer(): Promise<void> {
    for (const { plan, connectionsMax } of this.#ofBalancer)
      if (!this.#open.has(keyOf(plan))) await this.#listen(plan, connectionsMax, undefined);
  }

  /** Requests that are running may take `drainMs`. */
  async closeForBalancer(drainMs: number): Promise<void> {
    const open = this.#ofBalancer.flatMap(({ plan }) => this.#open.get(keyOf(plan)) ?? []);
    await this.#close(open, drainMs);
  }

  /** Logs what is served where. */
  announce(): void {
    for (const { serves, host, address, port, details } of [...this.#open.values()].map(({ plan }) => plan))
      this.#parts.logger.info(`serving ${serves}`, {
        host,
        ...(address !== host && { address }),
        port,
        ...details,
      });
  }

  /** Replies that are still being sent may take `drainMs`. */
  close(drainMs: number): Promise<void> {
    return this.#close([...this.#open.values()], drainMs);
  }

  async #close(listeners: readonly OpenListener[], drainMs: number): Promise<void> {
    for (const { plan } of listeners) this.#open.delete(keyOf(plan));
    await Promise.all(listeners.map(({ listener }) => listener.close(drainMs)));
  }

  /** If the address is in use, the error names the setting. */
  async #listen(
    plan: Wanted,
    connectionsMax: number,
    inherited: Socket | undefined,
  ): Promise<OpenListener | undefined> {
    const key = keyOf(plan);
    const { setting, address: host, port, certificate, minVersion, openFront } = plan;
    const { gate, clock, logger, metrics, handle, shouldReconnect } = this.#parts;
    const handshakeFailures = (this.#handshakeFailures ??= new HandshakeFailures(metrics, logger));
    try {
      const listener = await openGatedListener(
        (request, response) => handle(request, response, (this.#open.get(key)?.plan ?? plan).site),
        { gate, clock, logger, handshakeFailures },
        {
          ...{ host, port, inherited, connectionsMax },
          ...(certificate && { tls: { ...certificate.current, minVersion } }),
          ...(openFront && { openFront }),
          ...(key === MAIN_SETTING && { shouldReconnect }),
        },
      );
      const open = { listener, connectionsMax, plan };
      this.#open.set(key, open);
      return open;
    } catch (error) {
      if (plan.isSecond) {
        const details = { host: plan.host, reason: messageOf(error) };
        logger.warn(`${plan.serves} is served at only one address of the name`, details);
        return undefined;
      }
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

async function wantedBy({
  config,
  node,
  certificate,
  ofFeatures,
}: ListenersPlan): Promise<readonly Wanted[]> {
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
  const wanted = plans.map(async (plan) => {
    const host = plan.host ?? gateway.host;
    const addresses = await listeningAddresses(host);
    return addresses.map((address, index) => ({ ...plan, host, address, isSecond: index > 0, minVersion }));
  });
  // An address that a setting names itself goes to the listener of that setting.
  return (await Promise.all(wanted)).flat().toSorted((a, b) => Number(a.isSecond) - Number(b.isSecond));
}

function keyOf({ setting, isSecond }: Wanted): string {
  return isSecond ? `${setting}, second address` : setting;
}

/** A changed connection limit is not worth cutting the connections for. */
function identityOf(plan: Wanted): string {
  const { address, port, certificate, minVersion, frontSettings } = plan;
  return JSON.stringify([keyOf(plan), address, port, certificate && minVersion, frontSettings]);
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
