// HTTP over QUIC between two Predastore sites. Each HTTP/1.1 connection is one QUIC stream, and the server
// authenticates with its HTTPS certificate.
//
// This is not HTTP/3, so both ends reuse the HTTP stack that they use over TCP. It requires the native core.

import { isIP } from 'node:net';
import { messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { MIB } from '../../../base/core/limits.ts';
import { QuicRole, type NativeCore } from '../../../base/native/addon.ts';
import { within, type Clock, type Timer } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import { firstConnection } from './first-connection.ts';
import { CoreEndpoint, numbersOf, type CoreConnection } from './quic-core.ts';
import type { QuicLimits } from './quic-library.ts';
import { openPipeWithin } from '../framing/raw-pipe.ts';
import { QuicSocket } from './quic-socket.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';
import { resolveAll, resolveHost } from '../../../base/platform/host-addresses.ts';

const ALPN = 'predastore-http/1.1';
const LIMITS: QuicLimits = {
  handshakeTimeoutMs: 10_000,
  // Transfers survive a link outage of this length.
  idleTimeoutMs: 60_000,
  keepAliveMs: 0,
  streams: 64,
  // The bandwidth-delay product of a satellite link: 100 Mbit/s at 600 ms.
  streamWindowBytes: 8 * MIB,
  connectionWindowBytes: 8 * MIB,
  // The window until a request body has been read from the connection, or while too many have the full one.
  firstWindowBytes: MIB / 16,
  socketBufferBytes: 4 * MIB,
};
/** The limit on a server's streams and connections. One site uses about 20. */
const OPEN_MAX = 4_000;
/** Clients send keepalives, because responses can take long and NAT mappings expire. */
const KEEP_ALIVE_MS = 15_000;
/** A connection without streams is closed after this long. */
const UNUSED_MS = 30_000;
/** How long a client waits for the server to allow another stream. */
const STREAM_OPEN_TIMEOUT_MS = 10_000;
const NO_CERTIFICATE = Buffer.alloc(0);

export interface HttpQuicCertificate {
  /** PEM. */
  readonly key: string | Buffer;
  /** PEM, with the chain. */
  readonly cert: string | Buffer;
}

export interface HttpQuicServerOptions extends HttpQuicCertificate, Pick<Runtime, 'clock' | 'logger'> {
  readonly host: string;
  readonly port: number;
  readonly onSocket: (socket: QuicSocket) => void;
}

/** Accepts HTTP connections that arrive as QUIC streams. */
export class HttpQuicServer {
  readonly #endpoint: CoreEndpoint;
  readonly #options: HttpQuicServerOptions;
  #open = 0;
  /** Why the core rejected the current certificate; logged once. */
  #rejection = '';

  private constructor(endpoint: CoreEndpoint, options: HttpQuicServerOptions) {
    this.#endpoint = endpoint;
    this.#options = options;
    supervise(this.#accept(), options.logger, 'HTTP over QUIC');
  }

  /** Rejects if the address cannot be bound. */
  static async open(core: NativeCore, options: HttpQuicServerOptions): Promise<HttpQuicServer> {
    const { host, port } = options;
    const ip = await resolveHost(host);
    const at = { ip, port, role: QuicRole.HOST, alpn: ALPN };
    // The endpoint derives its stateless reset tokens from the key.
    const keyOnly = { ...chainOf(options), certificate: NO_CERTIFICATE };
    const opened = new HttpQuicServer(new CoreEndpoint(core, keyOnly, numbersOf(LIMITS), at), options);
    opened.secure(options);
    return opened;
  }

  get port(): number {
    return this.#endpoint.port;
  }

  /** With a certificate that rustls does not support, new handshakes fail and other sites use HTTPS. */
  secure(certificate: HttpQuicCertificate): void {
    const chain = chainOf(certificate);
    try {
      this.#endpoint.secure(chain);
      this.#rejection = '';
    } catch (error) {
      this.#endpoint.secure({ ...chain, certificate: NO_CERTIFICATE });
      const reason = messageOf(error);
      if (reason !== this.#rejection)
        this.#options.logger.warn(
          'QUIC cannot use this certificate; replication from other sites falls back to HTTPS',
          { reason },
        );
      this.#rejection = reason;
    }
  }

  /** Aborts all open connections. */
  close(): Promise<void> {
    return this.#endpoint.abort();
  }

  async #accept(): Promise<void> {
    for (;;) {
      const connection = await this.#endpoint.inboundConnection().catch(() => undefined);
      if (connection === undefined) return;
      if (this.#open >= OPEN_MAX) connection.abort();
      else supervise(this.#serve(connection), this.#options.logger, 'a connection of HTTP over QUIC');
    }
  }

  async #serve(connection: CoreConnection): Promise<void> {
    const { clock, onSocket } = this.#options;
    const [address, port] = connection.visitor;
    this.#open += 1;
    for (;;) {
      const pipe = await connection.inboundPipe().catch(() => undefined);
      if (pipe === undefined) break;
      if (this.#open >= OPEN_MAX) {
        pipe.destroy();
        continue;
      }
      this.#open += 1;
      const socket = new QuicSocket(pipe, { clock, address, port, allowHalfOpen: true });
      socket.once('close', () => (this.#open -= 1));
      onSocket(socket);
    }
    this.#open -= 1;
  }
}

export interface HttpQuicClientOptions {
  readonly host: string;
  readonly port: number;
  /** PEM. */
  readonly authorities: string;
  readonly clock: Clock;
}

/** A client for one server. It keeps one connection, and opens a stream on it for each socket. */
export class HttpQuicClient {
  readonly #core: NativeCore;
  readonly #addresses: readonly [string, ...string[]];
  readonly #options: HttpQuicClientOptions;
  /** By the wildcard address of their family. */
  readonly #endpoints = new Map<string, CoreEndpoint>();
  /** The address of `#connection`. */
  #ip = '';
  #connection: CoreConnection | undefined;
  #sockets = 0;
  #unused: Timer | undefined;
  #isClosed = false;

  private constructor(
    core: NativeCore,
    addresses: readonly [string, ...string[]],
    options: HttpQuicClientOptions,
  ) {
    this.#core = core;
    this.#addresses = addresses;
    this.#options = options;
  }

  static async open(core: NativeCore, options: HttpQuicClientOptions): Promise<HttpQuicClient> {
    return new HttpQuicClient(core, await resolveAll(options.host), options);
  }

  /**
   * Connects, and resolves with a promise for the end of the connection. Rejects if the server does not
   * answer in time or fails verification.
   */
  async connect(limitMs: number): Promise<{ readonly lost: Promise<void> }> {
    const { host, port, clock } = this.#options;
    const dialling = firstConnection(this.#addresses, clock, async (ip) => {
      const connection = await this.#endpointFor(ip).dial(ip, port, host);
      return { ip, connection, abort: () => connection.abort() };
    });
    const late = (): Error =>
      new PredastoreError('peer-unreachable', `no answer from ${joinHostPort({ host, port })}/udp`);
    let connection: CoreConnection;
    try {
      ({ connection, ip: this.#ip } = await within(clock, limitMs, dialling, late));
    } catch (error) {
      dialling.then(
        (unused) => unused.abort(),
        () => undefined,
      );
      throw error;
    }
    this.#connection = connection;
    this.#closeWhenIdle();
    return { lost: connection.closed() };
  }

  /**
   * Opens a stream for one HTTP connection. Rejects if the client is not connected, or the server allows no
   * stream in time.
   */
  async openSocket(): Promise<QuicSocket> {
    const { host, port, clock } = this.#options;
    const connection = this.#connection;
    if (connection === undefined) throw new PredastoreError('peer-unreachable', `QUIC to ${host} is gone`);
    this.#sockets += 1;
    this.#unused?.cancel();
    const release = (): void => {
      this.#sockets -= 1;
      this.#closeWhenIdle();
    };
    try {
      const pipe = await openPipeWithin(clock, STREAM_OPEN_TIMEOUT_MS, connection.outboundPipe());
      const socket = new QuicSocket(pipe, { clock, address: this.#ip, port, allowHalfOpen: false });
      return socket.once('close', release);
    } catch (error) {
      release();
      // A host that allows no stream although none is open has leaked them. Only a new connection helps.
      if (this.#sockets === 0) connection.abort();
      throw error;
    }
  }

  /** Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unused?.cancel();
    await Promise.all([...this.#endpoints.values()].map((endpoint) => endpoint.abort()));
  }

  #endpointFor(server: string): CoreEndpoint {
    if (this.#isClosed) throw new PredastoreError('peer-unreachable', 'the QUIC client was closed');
    const ip = isIP(server) === 6 ? '::' : '0.0.0.0';
    const trust = { certificate: Buffer.from(this.#options.authorities), key: Buffer.alloc(0) };
    const numbers = numbersOf({
      ...LIMITS,
      firstWindowBytes: LIMITS.connectionWindowBytes,
      keepAliveMs: KEEP_ALIVE_MS,
    });
    const at = { ip, role: QuicRole.VISITOR, alpn: ALPN };
    const endpoint = this.#endpoints.get(ip) ?? new CoreEndpoint(this.#core, trust, numbers, at);
    this.#endpoints.set(ip, endpoint);
    return endpoint;
  }

  #closeWhenIdle(): void {
    if (this.#sockets > 0) return;
    this.#unused?.cancel();
    this.#unused = this.#options.clock.after(UNUSED_MS, () => this.#connection?.abort());
  }
}

function chainOf({ cert, key }: HttpQuicCertificate): { readonly certificate: Buffer; readonly key: Buffer } {
  return { certificate: Buffer.from(cert), key: Buffer.from(key) };
}
