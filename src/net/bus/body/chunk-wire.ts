// The fast path for chunks between a body stream and the socket of its NATS connection.
//
// On a bulk connection this module reads `MSG` and writes `PUB` for chunks itself
// (docs/internals/decisions/0012-dependencies.md). The client library still handles connecting,
// authentication, TLS, reconnecting, subscriptions and all other messages.
//
// Invariants:
//   W1. Chunks and the library's messages never interleave on the socket. Chunks are written in the order of
//       the `send` calls, and before any message published later.
//   W2. Every attempt to connect uses this module's transport, even if other code in the process uses the
//       library too. Only this transport checks a server before the credentials are sent.
//   W3. A sent chunk returns to `bodyBuffers` when the socket has written it. An ack would not do:
//       a peer that sends one early would receive the bytes of the buffer's next user.
//   W4. The next read reuses the memory of the last, so no listener of the socket may keep its bytes.

import type { Socket } from 'node:net';
import { checkServerIdentity, type PeerCertificate, type TLSSocket, type TlsOptions } from 'node:tls';

import {
  NatsConnectionImpl,
  ProtocolHandler,
  setTransportFactory,
  type NatsConnection,
  type NodeConnectionOptions,
  type ServerInfo,
} from '@nats-io/transport-node';
import { NodeTransport, nodeResolveHost } from '@nats-io/transport-node/lib/node_transport.js';

import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { STREAM_CHUNK_BYTES_MAX } from '../../../base/core/limits.ts';
import { systemClock, within, type TimeoutClock } from '../../../base/platform/clock.ts';
import { useSharedReadBuffer } from '../../../base/platform/shared-read-buffer.ts';
import { trustedAuthorities, trustedContext } from '../../../base/platform/trusted-authorities.ts';
import { clientCertificate } from '../client-certificate.ts';
import type { FloodGuard } from '../logins/floods.ts';
import { LoginQueues } from '../logins/login-queues.ts';
import { ReadPacer } from '../read-pacer.ts';
import { HEADER } from '../rpc/envelope.ts';
import { ChunkFilter, type ChunkPiece } from './chunk-filter.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

const LINE_END = Buffer.from('\r\n');
const PING = `NATS/1.0\r\n${HEADER.stream}: ping\r\n\r\n`;

/** One for each bulk connection; it outlives the sockets of that connection. */
export class ChunkWire {
  readonly base: string;
  readonly idTokens: number;
  /** Receives the pieces of every chunk whose subject is `base` plus `idTokens` tokens. It must not throw. */
  onPiece: (piece: ChunkPiece) => void = () => undefined;
  /** The chunks of other subjects arrive through the subscription. */
  isWanted: (subject: string) => boolean = () => true;
  #socket: Socket | undefined;
  #isCorked = false;

  constructor(base: string, idTokens = 1) {
    this.base = base;
    this.idTokens = idTokens;
  }

  /**
   * Writes one chunk; false when it has to go through the library. The subjects are checked by the caller.
   */
  send(subject: string, reply: string, bytes: Uint8Array): boolean {
    const socket = this.#corkedSocket();
    if (socket === undefined) return false;
    // A peer chooses `subject`. Latin-1 would truncate some of its letters to spaces and line ends.
    socket.write(`PUB ${subject} ${reply} ${bytes.length}\r\n`, 'utf8');
    socket.write(bytes, () => bodyBuffers.give(bytes));
    socket.write(LINE_END);
    return true;
  }

  /** Like `send`, for a ping. Through the library, later chunks would overtake it. */
  sendPing(subject: string, reply: string): boolean {
    const socket = this.#corkedSocket();
    socket?.write(`HPUB ${subject} ${reply} ${PING.length} ${PING.length}\r\n${PING}\r\n`, 'utf8');
    return socket !== undefined;
  }

  #corkedSocket(): Socket | undefined {
    const socket = this.#socket;
    if (socket === undefined || socket.destroyed) return undefined;
    if (!this.#isCorked) {
      this.#isCorked = true;
      socket.cork();
      process.nextTick(() => {
        this.#isCorked = false;
        socket.uncork();
      });
    }
    return socket;
  }

  /** Attaches a new socket. Chunks are extracted from its bytes, and the rest is given to `pass`. */
  attach(socket: Socket, pass: (bytes: Uint8Array) => void): void {
    const piece = (arrived: ChunkPiece): void => this.onPiece(arrived);
    const { base, idTokens } = this;
    const isWanted = (subject: string): boolean => this.isWanted(subject);
    const chunkBytesMax = STREAM_CHUNK_BYTES_MAX;
    const filter = new ChunkFilter({ base, idTokens, chunkBytesMax, isWanted, pass, piece });
    this.#socket = socket;
    this.#isCorked = false;
    socket.on('data', (frame: Buffer) => filter.take(frame));
    useSharedReadBuffer(socket);
  }
}

/** A server that has introduced itself, and has not been sent any credentials yet. */
export interface DialedServer {
  readonly info: ServerInfo | undefined;
  readonly isEncrypted: boolean;
  readonly address: string;
}

/** Paces the reads of a connection. The transport sets `pacer` and `queues` for each new socket. */
export interface Pacing {
  readonly clock: TimeoutClock;
  /** Set if logins publish to the connection. */
  readonly floods: FloodGuard | undefined;
  pacer?: ReadPacer | undefined;
  queues?: LoginQueues;
}

/** The transport updates it for each new socket of a connection (server-watchdog.ts). */
export interface CurrentSocket {
  /** False if the servers wait for a TLS handshake before they send their greeting. */
  readonly greetsFirst: boolean;
  /** How long a server has to accept a connection and send its greeting. Absent: as long as for the login. */
  readonly greetingTimeoutMs?: number | undefined;
  socket?: Socket;
  address?: string;
  /** The next attempt to connect fails at once if it goes to this address. */
  skipOnce?: string | undefined;
}

/** Options of the library, which hands unknown ones through to the transport. */
export type WiredOptions = NodeConnectionOptions & {
  chunkWire?: ChunkWire;
  /** Called at every attempt to connect. It throws to end the attempt. */
  checkServer?: (server: DialedServer) => void;
  /** A function, because the library copies the objects among its options. */
  pacing?: () => Pacing;
  current?: () => CurrentSocket;
};

class WiredTransport extends NodeTransport {
  #info: ServerInfo | undefined;
  #pacer: ReadPacer | undefined;

  #greeted: () => void = () => undefined;

  override async connect(
    server: Parameters<NodeTransport['connect']>[0],
    options: WiredOptions,
  ): Promise<void> {
    const current = options.current?.();
    if (current === undefined) return super.connect(server, options);
    const { skipOnce, greetingTimeoutMs } = current;
    const address = joinHostPort({ host: server.hostname, port: server.port });
    const silent = (): Error => new PredastoreError('peer-unreachable', `${address} does not answer`);
    current.skipOnce = undefined;
    if (address === skipOnce) throw silent();
    const greeting = new Promise<void>((resolve) => (this.#greeted = resolve));
    const connecting = super.connect(server, options);
    if (greetingTimeoutMs !== undefined)
      await within(systemClock, greetingTimeoutMs, Promise.race([greeting, connecting]), silent).catch(
        (error: unknown) => {
          // A socket that connects later is destroyed too.
          this.discard();
          throw error;
        },
      );
    await connecting;
    current.socket = this.socket;
    current.address = address;
  }

  override async peekInfo(): Promise<ServerInfo> {
    this.#info = await super.peekInfo();
    this.#greeted();
    return this.#info;
  }

  /** The library loads certificates only if it has TLS options, but then also refuses servers without TLS. */
  override startTLS(): Promise<TLSSocket> {
    // The library checks a server that is dialed by address only against the name `localhost`.
    const address = this.tlsName === '' ? this.socket.remoteAddress : undefined;
    const checkName = (name: string, certificate: PeerCertificate): Error | undefined =>
      checkServerIdentity(name, certificate) && checkServerIdentity(address ?? name, certificate);
    const tls = { ...this.options.tls, checkServerIdentity: checkName };
    this.options = { ...this.options, tls };
    return super.startTLS();
  }

  /**
   * Without a configured CA, the machine's CAs are trusted. They are read for every connection, because they
   * change.
   */
  override async loadClientCerts(): Promise<TlsOptions> {
    const { certFile, keyFile, ...others } = this.options.tls ?? {};
    if (certFile !== undefined && keyFile !== undefined) {
      const { cert, key } = await clientCertificate({ certFile, keyFile });
      this.options = { ...this.options, tls: { ...others, cert: cert.toString(), key: key.toString() } };
    }
    const given = (await super.loadClientCerts()) ?? {};
    if (given.ca !== undefined) return given;
    if (given.cert !== undefined) return { ...given, ca: await trustedAuthorities() };
    return { secureContext: await trustedContext() };
  }

  override setupHandlers(): void {
    super.setupHandlers();
    const { chunkWire, checkServer } = this.options as WiredOptions;
    const pacing = (this.options as WiredOptions).pacing?.();
    checkServer?.({
      info: this.#info,
      isEncrypted: this.isEncrypted(),
      address: this.socket.remoteAddress ?? '',
    });
    const pacer = pacing && new ReadPacer(this.socket, pacing.clock);
    this.#pacer = pacer;
    if (pacing !== undefined) pacing.pacer = pacer;
    if (chunkWire === undefined) return;
    this.socket.removeAllListeners('data');
    chunkWire.attach(this.socket, (bytes) => {
      this.yields.push(bytes);
      this.signal.resolve();
    });
    if (pacer === undefined) return;
    this.socket.prependListener('data', () => pacer.begin());
    this.socket.on('data', () => pacer.end());
  }

  override [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    const pacing = (this.options as WiredOptions).pacing?.();
    if (pacing?.floods === undefined)
      return this.#pacer === undefined ? this.iterate() : paced(this.iterate(), this.#pacer);
    pacing.queues = new LoginQueues(pacing.floods);
    return pacing.queues.pace(this.iterate(), this.socket, pacing.clock);
  }

  /** The library first waits for what is unsent, which a server that has stopped reading never takes. */
  override disconnect(): void {
    if (this.done || (this.#pacer === undefined && this.socket.writableLength === 0)) super.disconnect();
    else this.socket.destroy();
  }
}

/** The library parses a read and calls its subscribers before it asks for the next one. */
async function* paced(reads: AsyncIterable<Uint8Array>, pacer: ReadPacer): AsyncGenerator<Uint8Array> {
  for await (const bytes of reads) {
    pacer.begin();
    yield bytes;
    pacer.end();
  }
}

function installTransport(): void {
  setTransportFactory({ factory: () => new WiredTransport(), dnsResolveFn: nodeResolveHost });
}

/**
 * The library has one transport factory for the process, which every `connect` replaces. `dial` uses it
 * before its first pause, so no other code can come in between.
 */
class WiredProtocol extends ProtocolHandler {
  override dial(server: Parameters<ProtocolHandler['dial']>[0]): Promise<void> {
    installTransport();
    return super.dial(server);
  }
}

/** `connect` of the library, with a chunk wire where one is given. */
export async function connectWired(options: WiredOptions, wire?: ChunkWire): Promise<NatsConnection> {
  // The library also parses the servers' URLs by the rules of the transport.
  installTransport();
  const wired: WiredOptions = wire === undefined ? options : { ...options, chunkWire: wire };
  // The constructor is private, and the library's own `connect` takes no protocol handler.
  const nats = Reflect.construct(NatsConnectionImpl, [wired]) as NatsConnectionImpl;
  const protocol = new WiredProtocol(nats.options, nats);
  await protocol.dialLoop();
  nats.protocol = protocol;
  return nats as NatsConnection;
}
