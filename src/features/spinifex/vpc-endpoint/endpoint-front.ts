// Accepts the connections that Spinifex relays from VPC endpoints, and passes them to the gateway's HTTP
// server. A connection has three layers: the relay's TLS with a client certificate, one PROXY header, and the
// guest's own TLS. Both TLS layers show the S3 certificate.
//
// Invariants:
//   1. The gateway gets a socket only after the endpoint of that socket is recorded. A connection of the
//      relay itself (LOCAL), such as a health check, has no endpoint and is served as on the S3 port.
//   2. A connection whose policy cannot be enforced is closed before the guest's first byte is read.
//   3. Peers that have not sent a valid header yet are limited in number and in time.

import { constants, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { AddressInfo, Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import { endpointPolicyOf } from '../../../auth/policy/endpoint-policy.ts';
import { invalidConfig, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import type { ListenerFront } from '../../../s3/gateway/listener.ts';
import { recordEndpoint } from '../../../s3/gateway/sender.ts';
import { lagFree, type Timer } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { LogFields } from '../../../base/platform/log.ts';
import { ALPN_PROTOCOLS, secureContextOf } from '../../../base/platform/tls-fallback.ts';
import {
  handshakeFailureOf,
  type FrontCertificate,
  type FrontOptions,
} from '../../../base/platform/tls-front.ts';
import { descriptorOf, listenAt } from '../../../base/platform/listening-socket.ts';
import type { CounterMetric } from '../../../base/platform/metrics.ts';
import { parseProxyHeader, PROXY_PREFIX_BYTES, proxyPayloadBytes, type ProxyHeader } from './proxy-header.ts';

/** For the relay's handshake and header together, and again for the guest's handshake. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
const PENDING_MAX = 1024;
const CLIENT_AUTH_USAGE = '1.3.6.1.5.5.7.3.2';
const REJECTION_ADVICE = {
  tls: 'The TLS handshake failed. Only the relay of Spinifex should connect here, with TLS 1.3.',
  certificate: 'The peer needs a certificate from the CA in tls_ca that has the client-auth usage.',
  header: 'Its PROXY header is invalid. If Spinifex sends a newer contract version, upgrade Predastore.',
  policy: 'The policy of the endpoint cannot be enforced. Correct it in Spinifex.',
  timeout: 'The peer did not complete the TLS handshake and the PROXY header in time.',
  overloaded: 'Too many handshakes are pending. Let only the hosts of Spinifex reach endpoint_port.',
} as const;

export interface EndpointFrontParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  /** The file with the CA of the relays' certificates. */
  readonly caFile: string;
}

/** One TCP connection from a relay. */
interface Relayed {
  readonly tcp: Socket;
  readonly key: string;
  readonly peer: string | undefined;
  deadline: Timer;
  header?: ProxyHeader | 'local';
  /** The HTTP server has it, and decides when it ends. */
  isServed: boolean;
}

export class EndpointFront implements ListenerFront {
  readonly #parts: EndpointFrontParts;
  readonly #options: FrontOptions;
  readonly #ca: Buffer;
  readonly #rejections: Rejections;
  readonly #relays: Server;
  /** Never listens. */
  readonly #guests: Server;
  /** By `keyOf`. */
  readonly #connections = new Map<string | undefined, Relayed>();
  /** Those without a header yet, the oldest first. */
  readonly #pending = new Set<Relayed>();
  readonly closed: Promise<void>;
  onSocket: (socket: Socket) => void = (socket) => socket.destroy();

  private constructor(parts: EndpointFrontParts, options: FrontOptions, ca: Buffer) {
    this.#parts = parts;
    this.#options = options;
    this.#ca = ca;
    this.#rejections = new Rejections(parts);
    // `#checkRelay` rejects bad certificates, so that the log can say what is wrong with them.
    const mutual = { requestCert: true, rejectUnauthorized: false };
    this.#relays = createServer({ ...this.#relayContext(options), ...mutual, noDelay: true });
    this.#relays.maxConnections = options.connectionsMax;
    this.#relays.on('connection', (tcp: Socket) => this.#accept(tcp));
    this.#relays.on('drop', (client?: { readonly remoteAddress?: string }) => {
      options.onRefused({ peer: client?.remoteAddress, reason: 'connection_limit', detail: '' });
    });
    this.#relays.on('secureConnection', (relay) => this.#checkRelay(relay));
    this.#relays.on('tlsClientError', (error, relay) => this.#relayFailed(error, relay));
    this.#guests = createServer({ ...secureContextOf(options), ALPNProtocols: ALPN_PROTOCOLS });
    this.#guests.on('secureConnection', (guest) => this.#serve(guest));
    this.#guests.on('tlsClientError', (error, guest) => {
      options.onRefused(handshakeFailureOf(error, guest));
      guest.destroy();
    });
    this.closed = new Promise((resolve) => this.#relays.once('close', resolve));
  }

  /** Rejects if the CA cannot be read or the address cannot be bound. */
  static async open(parts: EndpointFrontParts, options: FrontOptions): Promise<EndpointFront> {
    const front = new EndpointFront(parts, options, await readAuthority(parts.caFile));
    const server = front.#relays;
    await listenAt(server, options);
    server.on('error', (error) => parts.logger.error('the VPC endpoint listener failed', { error }));
    return front;
  }

  get port(): number {
    return (this.#relays.address() as AddressInfo).port;
  }

  get descriptor(): number | undefined {
    return descriptorOf(this.#relays);
  }

  secure(certificate: FrontCertificate): void {
    this.#relays.setSecureContext(this.#relayContext(certificate));
    this.#guests.setSecureContext(secureContextOf(certificate));
  }

  /** Stops listening and abandons the handshakes. `now` also closes the connections that are being served. */
  end(how: 'gently' | 'now'): void {
    if (this.#relays.listening) this.#relays.close();
    for (const connection of this.#connections.values())
      if (how === 'now' || !connection.isServed) this.#drop(connection);
  }

  /** Sessions are not resumed, so the certificate of a relay is verified on every connection. */
  #relayContext({ cert, key }: FrontCertificate): SecureContextOptions {
    return { cert, key, ca: this.#ca, minVersion: 'TLSv1.3', secureOptions: constants.SSL_OP_NO_TICKET };
  }

  #accept(tcp: Socket): void {
    const key = keyOf(tcp);
    if (key === undefined) {
      tcp.destroy();
      return;
    }
    // The kernel has reused the addresses of a dead connection. Its guest must not get the new endpoint.
    const dead = this.#connections.get(key);
    if (dead !== undefined) this.#drop(dead);
    // A relay needs milliseconds, so the oldest handshake is the least likely to be one.
    const [oldest] = this.#pending;
    const pendingMax = Math.min(PENDING_MAX, this.#options.connectionsMax / 2);
    if (oldest !== undefined && this.#pending.size >= pendingMax) this.#reject(oldest, 'overloaded');
    const deadline = this.#deadline(() => this.#reject(connection, 'timeout'));
    const connection: Relayed = { tcp, key, peer: tcp.remoteAddress, deadline, isServed: false };
    this.#connections.set(key, connection);
    this.#pending.add(connection);
    tcp.once('close', () => this.#drop(connection));
  }

  #relayFailed(error: Error, relay: TLSSocket): void {
    const connection = this.#connections.get(keyOf(relay));
    const { reason, detail } = handshakeFailureOf(error, relay);
    // Port scans and health checks connect and hang up.
    if (reason !== 'closed') this.#rejections.record('tls', { peer: connection?.peer, detail });
    relay.destroy();
  }

  #checkRelay(relay: TLSSocket): void {
    relay.on('error', (error) => {
      this.#parts.logger.debug('a connection from a VPC endpoint failed', { error });
      relay.destroy();
    });
    const connection = this.#connections.get(keyOf(relay));
    const detail = certificateProblemOf(relay);
    if (connection === undefined) relay.destroy();
    else if (detail === undefined) this.#readHeader(connection, relay);
    else this.#reject(connection, 'certificate', { detail });
  }

  /** Reads exactly the header. The guest's bytes that arrived with it stay in the buffer of the socket. */
  #readHeader(connection: Relayed, relay: TLSSocket): void {
    let prefix: Buffer | null = null;
    const read = (): Relayed['header'] => {
      prefix ??= relay.read(PROXY_PREFIX_BYTES) as Buffer | null;
      if (prefix === null) return undefined;
      const payloadBytes = proxyPayloadBytes(prefix);
      const payload = payloadBytes === 0 ? Buffer.alloc(0) : (relay.read(payloadBytes) as Buffer | null);
      if (payload === null) return undefined;
      // At the end of the stream, `read` returns fewer bytes.
      if (payload.length < payloadBytes) throw new PredastoreError('peer-protocol', 'the header is cut off');
      return parseProxyHeader(prefix, payload);
    };
    const onReadable = (): void => {
      let header: Relayed['header'];
      try {
        header = read();
      } catch (error) {
        this.#reject(connection, 'header', { detail: messageOf(error) });
        relay.off('readable', onReadable);
      }
      if (header === undefined) return;
      relay.off('readable', onReadable);
      this.#startGuest(connection, relay, header);
    };
    relay.on('readable', onReadable);
  }

  #startGuest(connection: Relayed, relay: TLSSocket, header: ProxyHeader | 'local'): void {
    if (!this.#pending.has(connection)) return;
    const guest = header === 'local' ? undefined : header;
    const { id = '', policy } = guest?.endpoint ?? {};
    try {
      if (policy !== undefined) endpointPolicyOf(policy);
    } catch (error) {
      this.#reject(connection, 'policy', { endpoint: id, detail: messageOf(error) });
      return;
    }
    this.#pending.delete(connection);
    connection.header = header;
    connection.deadline.cancel();
    connection.deadline = this.#deadline(() => {
      this.#options.onRefused({
        peer: guest?.guestAddress ?? connection.peer,
        reason: 'timeout',
        detail: id,
      });
      this.#drop(connection);
    });
    this.#guests.emit('connection', relay);
  }

  #serve(guest: TLSSocket): void {
    const connection = this.#connections.get(keyOf(guest));
    if (connection?.header === undefined) {
      guest.destroy();
      return;
    }
    connection.deadline.cancel();
    connection.isServed = true;
    const { header } = connection;
    if (header !== 'local') recordEndpoint(guest, header.guestAddress, header.endpoint);
    this.onSocket(guest);
  }

  #deadline(action: () => void): Timer {
    return lagFree(this.#parts.clock).after(HANDSHAKE_TIMEOUT_MS, action);
  }

  #reject(connection: Relayed, reason: RejectionReason, fields: LogFields = {}): void {
    this.#rejections.record(reason, { peer: connection.peer, ...fields });
    this.#drop(connection);
  }

  #drop(connection: Relayed): void {
    connection.deadline.cancel();
    this.#pending.delete(connection);
    if (this.#connections.get(connection.key) === connection) this.#connections.delete(connection.key);
    connection.tcp.destroy();
  }
}

/** Identifies the TCP connection under a socket of any layer. Undefined if that connection was reset. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string | undefined {
  if (localAddress === undefined || remoteAddress === undefined) return undefined;
  return `${localAddress} ${remoteAddress} ${String(remotePort)}`;
}

/** Spinifex's CA also signs certificates for guests. Only those of hosts have the client-auth usage. */
function certificateProblemOf(relay: TLSSocket): string | undefined {
  const certificate = relay.getPeerX509Certificate();
  if (certificate === undefined) return 'no certificate';
  if (!relay.authorized) return String(relay.authorizationError);
  // OpenSSL accepts a certificate that lists no usages.
  const usages = certificate.keyUsage as readonly string[] | undefined;
  return usages?.includes(CLIENT_AUTH_USAGE) === true ? undefined : 'no client-auth usage';
}

export async function readAuthority(file: string): Promise<Buffer> {
  try {
    const pem = await readFile(file);
    // Node.js ignores a CA that it cannot parse.
    new X509Certificate(pem.toString());
    return pem;
  } catch (error) {
    const problem = `tls_ca: ${file} cannot be used: ${messageOf(error)}`;
    throw invalidConfig(`${problem}. Name the PEM file of Spinifex's CA.`, error);
  }
}

type RejectionReason = keyof typeof REJECTION_ADVICE;

/**
 * Counts the connections that the VPC endpoint listener rejects, and logs each reason at most once a minute.
 */
class Rejections {
  readonly #parts: Pick<Runtime, 'logger' | 'metrics'>;
  readonly #counter: CounterMetric;

  constructor(parts: Pick<Runtime, 'logger' | 'metrics'>) {
    this.#parts = parts;
    this.#counter = parts.metrics.counter(
      'predastore_vpc_endpoint_rejections_total',
      'Connections that the VPC endpoint listener rejected, by reason',
      ['reason'],
    );
  }

  record(reason: RejectionReason, fields: LogFields): void {
    this.#counter.add(1, { reason });
    const message = `The VPC endpoint listener rejected a connection. ${REJECTION_ADVICE[reason]}`;
    this.#parts.logger.warn(message, { reason, ...fields }, ['reason']);
  }
}
