// The HTTP or HTTPS server of the gateway, with its timeouts, connection limit and graceful shutdown.
//
// A request has no overall timeout, because objects may be large and links slow. Only the time without
// progress is limited: for headers here, and for bodies in socket-body.ts and send-body.ts.

import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http';
import { createServer as createTlsServer, Server as TlsServer } from 'node:https';
import { Server as NetServer, type AddressInfo, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { assert } from '../../base/core/assert.ts';
import { systemCodeOf } from '../../base/core/errors.ts';
import { HTTP_HEAD_BYTES_MAX, REQUEST_BUFFER_BYTES_MAX } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { descriptorOf, listenAt, type ListenAddress } from '../../base/platform/listening-socket.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { ALPN_PROTOCOLS, secureContextOf } from '../../base/platform/tls-fallback.ts';
import {
  handshakeFailureOf,
  openTlsFront,
  type FrontOptions,
  type HandshakeFailure,
  type TlsFront,
  type FrontCertificate,
} from '../../base/platform/tls-front.ts';
import { Connection } from './connection.ts';
import type { MessageClasses } from './express-messages.ts';
import type { HandshakeFailures } from './handshake-failures.ts';
import { PLAIN_REFUSAL, UnparsedRequests, watchHandshakes } from './unparsed-requests.ts';

export interface ListenOptions extends ListenAddress {
  /** Absent: plain HTTP, for loopback and behind proxies that terminate TLS. */
  readonly tls?: FrontCertificate;
  readonly connectionsMax?: number;
  /** If it returns true, the reply to the current request asks the client to open a new connection. */
  readonly shouldReconnect?: ((socket: Socket) => boolean) | undefined;
  /** Listens and terminates TLS in place of the usual front. It needs `tls`. */
  readonly openFront?: (options: FrontOptions) => Promise<ListenerFront>;
}

/** Accepts connections, terminates their TLS and passes them to the HTTP server. */
export type ListenerFront = Pick<TlsFront, 'port' | 'descriptor' | 'onSocket' | 'secure' | 'end' | 'closed'>;

export interface ListenerContext extends Pick<Runtime, 'clock' | 'logger'> {
  readonly handshakeFailures?: HandshakeFailures;
  /** Absent: Node's own classes. */
  readonly messages?: MessageClasses;
}

/** A client that has not sent its headers by then is cut off. */
const HEADERS_TIMEOUT_MS = 10_000;
/**
 * Longer than the 60 s after which load balancers usually drop idle connections, so that they are the ones to
 * close.
 */
const KEEP_ALIVE_TIMEOUT_MS = 75_000;
const TIMEOUT_CHECK_INTERVAL_MS = 2_000;
/** An idle connection costs about 50 KiB. No legitimate workload needs more connections. */
export const CONNECTIONS_MAX = 10_000;

export class Listener {
  readonly #server: Server;
  /** Terminates TLS in front of the server, if the native core is available. */
  readonly #front: ListenerFront | undefined;
  readonly #sockets: OpenSockets;
  readonly #clock: Clock;
  readonly port: number;

  private constructor(
    server: Server,
    front: ListenerFront | undefined,
    { sockets, clock }: { readonly sockets: OpenSockets; readonly clock: Clock },
  ) {
    this.#server = server;
    this.#front = front;
    this.#sockets = sockets;
    this.#clock = clock;
    this.port = front?.port ?? (server.address() as AddressInfo).port;
  }

  /** Starts listening. Rejects if the address cannot be bound. */
  static async open(
    handler: RequestListener,
    context: ListenerContext,
    options: ListenOptions,
  ): Promise<Listener> {
    const connectionsMax = options.connectionsMax ?? CONNECTIONS_MAX;
    const onRefused = (failure: HandshakeFailure): void =>
      context.handshakeFailures?.record(failure, options.tls?.minVersion !== 'TLSv1.3');
    const front = await frontFor(options, connectionsMax, context, onRefused);
    const server = serverFor(front === undefined ? options.tls : undefined, context);
    server.maxConnections = connectionsMax;
    // Otherwise Node.js drops the reply when a client closes its sending half.
    Object.assign(server, { httpAllowHalfOpen: true });
    const sockets = new OpenSockets(server, context.clock);
    const serve: RequestListener = (request, response) => {
      if (options.shouldReconnect?.(request.socket) === true) response.shouldKeepAlive = false;
      sockets.connectionOf(request.socket)?.serve(request, response, handler);
    };
    server.on('request', serve);
    // The handler sends `100 Continue` itself, after verifying the signature. Other expectations are ignored,
    // as AWS does.
    server.on('checkContinue', serve);
    server.on('checkExpectation', serve);
    const unparsed = new UnparsedRequests(context.logger);
    server.on('clientError', (error: Error, socket: Socket) => {
      const connection = sockets.connectionOf(socket);
      const refuse = (): void => {
        if (connection?.isBusy === true) socket.destroy();
        else unparsed.refuse(error, socket);
      };
      if (connection === undefined || systemCodeOf(error) !== 'ERR_HTTP_REQUEST_TIMEOUT') refuse();
      else if (!connection.isHeld) connection.confirmTimeout(refuse);
    });
    server.on('timeout', (socket: Socket) => sockets.connectionOf(socket)?.closeIfIdle());
    server.on('drop', (client?: { readonly remoteAddress?: string }) => {
      context.handshakeFailures?.recordConnectionLimit(client?.remoteAddress);
    });
    server.on('tlsClientError', (error: Error, socket: Socket) => {
      onRefused(handshakeFailureOf(error, socket));
    });
    if (front === undefined) await listenAt(server, options);
    else serveBehind(front, server);
    server.on('error', (error) => context.logger.error('S3 listener failed', { error }));
    return new Listener(server, front, { sockets, clock: context.clock });
  }

  /** That of the listening socket, until `close`. */
  get descriptor(): number | undefined {
    return this.#front?.descriptor ?? descriptorOf(this.#server);
  }

  /** Sets the certificate for new connections. Open connections are unaffected. */
  secure(tls: FrontCertificate): void {
    if (this.#front !== undefined) {
      this.#front.secure(withVersion(tls));
      return;
    }
    assert(this.#server instanceof TlsServer, 'a listener with TLS');
    this.#server.setSecureContext(secureContextOf(withVersion(tls)));
  }

  /** Serves a connection that was accepted elsewhere and whose TLS is already terminated. */
  take(socket: Duplex): void {
    if (this.#sockets.isEnding) socket.destroy();
    else this.#server.emit(connectionEventOf(this.#server), socket);
  }

  /**
   * Stops accepting, waits up to `drainMs` for running requests, and then closes the remaining connections.
   */
  async close(drainMs: number): Promise<void> {
    const stopped = new Promise<void>((resolve) => {
      if (this.#front === undefined) NetServer.prototype.close.call(this.#server, () => resolve());
      else void this.#front.closed.then(resolve);
    });
    this.#front?.end('gently');
    this.#sockets.endIdle();
    const timer = this.#clock.after(drainMs, () => {
      this.#server.closeAllConnections();
      this.#front?.end('now');
    });
    await Promise.all([stopped, this.#sockets.untilGone()]);
    timer.cancel();
    // Close the server only now, because Node.js would cut off responses that slow clients are still
    // receiving.
    this.#server.close();
  }
}

/** Tracks the connections of a server and whether each has a request in progress. */
class OpenSockets {
  readonly #open = new Map<Duplex, Connection>();
  #isEnding = false;
  #whenGone: () => void = () => {};

  constructor(server: Server, clock: Clock) {
    const add = (socket: Socket): void => {
      this.#open.set(socket, new Connection(socket, clock));
      socket.once('close', () => {
        this.#open.delete(socket);
        if (this.#open.size === 0) this.#whenGone();
      });
    };
    server.on(connectionEventOf(server), add);
  }

  get isEnding(): boolean {
    return this.#isEnding;
  }

  async untilGone(): Promise<void> {
    if (this.#open.size > 0) await new Promise<void>((resolve) => (this.#whenGone = resolve));
  }

  /** Undefined once the socket has closed. */
  connectionOf(socket: Duplex): Connection | undefined {
    return this.#open.get(socket);
  }

  /** Closes the connections that are idle now, and the others when they become idle. */
  endIdle(): void {
    this.#isEnding = true;
    for (const connection of this.#open.values()) connection.end();
  }
}

/** The event through which the HTTP server receives a socket. */
function connectionEventOf(server: Server): 'secureConnection' | 'connection' {
  return server instanceof TlsServer ? 'secureConnection' : 'connection';
}

/** Returns undefined if the server must terminate TLS itself. */
async function frontFor(
  { tls, host, port, inherited, openFront }: ListenOptions,
  connectionsMax: number,
  { clock, logger }: ListenerContext,
  onRefused: FrontOptions['onRefused'],
): Promise<ListenerFront | undefined> {
  assert(tls !== undefined || openFront === undefined, 'a front has a certificate');
  if (tls === undefined) return undefined;
  const refusal = Buffer.from(PLAIN_REFUSAL);
  return (openFront ?? openTlsFront)({
    ...withVersion(tls),
    host,
    port,
    inherited,
    connectionsMax,
    refusal,
    clock,
    logger,
    onRefused,
  });
}

/** The server gets its connections from the front and listens nowhere itself. */
function serveBehind(front: ListenerFront, server: Server): void {
  front.onSocket = (socket) => server.emit('connection', socket);
  // Node.js enforces its header timeout only after this event.
  server.emit('listening');
}

function serverFor(tls: FrontCertificate | undefined, { messages, clock }: ListenerContext): Server {
  const options: ServerOptions = {
    ...messages,
    maxHeaderSize: HTTP_HEAD_BYTES_MAX,
    headersTimeout: HEADERS_TIMEOUT_MS,
    requestTimeout: 0,
    keepAliveTimeout: KEEP_ALIVE_TIMEOUT_MS,
    connectionsCheckingInterval: TIMEOUT_CHECK_INTERVAL_MS,
    highWaterMark: REQUEST_BUFFER_BYTES_MAX,
    noDelay: true,
    // The gateway answers a missing Host itself, in XML.
    requireHostHeader: false,
  };
  if (tls === undefined) return createServer(options);
  const server = createTlsServer({
    ...options,
    ...secureContextOf(withVersion(tls)),
    ALPNProtocols: ALPN_PROTOCOLS,
  });
  watchHandshakes(server, clock);
  return server;
}

function withVersion({ key, cert, minVersion = 'TLSv1.2' }: FrontCertificate): Required<FrontCertificate> {
  return { key, cert, minVersion };
}
