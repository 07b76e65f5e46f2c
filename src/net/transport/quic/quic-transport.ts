// The QUIC transport between nodes, on quinn in the native core or in a third-party addon
// (docs/internals/decisions/0002-transport.md). It manages endpoints, authenticates peers and limits their
// connections. channel.ts does the framing.
//
// A killed peer is detected only by the idle timeout. The ALPN value is libp2p's, so the preface of each
// channel identifies our protocol.

import { readFile } from 'node:fs/promises';
import { isMainThread } from 'node:worker_threads';
import { assert } from '../../../base/core/assert.ts';
import { isPredastoreError, messageOf, PredastoreError, wrapError } from '../../../base/core/errors.ts';
import {
  MIB,
  PEER_OPEN_TIMEOUT_MS,
  TRANSPORT_CREDIT_BYTES,
  TRANSPORT_REFUSALS_MAX,
  TRANSPORT_CONNECTIONS_PER_PEER_MAX,
  TRANSPORT_STREAMS_MAX,
} from '../../../base/core/limits.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import { within } from '../../../base/platform/clock.ts';
import { settled, supervise } from '../../../base/platform/task.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { REFUSAL } from '../framing/frame.ts';
import { ChannelAcceptor, listenerClosed } from '../framing/channel-acceptor.ts';
import { ChannelPool } from '../framing/channel-pool.ts';
import { nativeCore } from '../../../base/native/addon.ts';
import { listenAtHost, OpenEndpoints, requireExpected, type AdapterOptions } from '../adapter.ts';
import { firstConnection } from './first-connection.ts';
import { AddonQuic } from './quic-addon.ts';
import { CoreQuic } from './quic-core.ts';
import type { QuicConnection, QuicLibrary, QuicLimits, QuicServer } from './quic-library.ts';
import { openPipeWithin, type RawPipe } from '../framing/raw-pipe.ts';
import type {
  PeerAddress,
  PeerId,
  PublishedAnswer,
  StreamHandler,
  Transport,
  TransportConnection,
  TransportListener,
} from '../transport.ts';
import { PassingCondition } from '../../../base/core/passing-condition.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';
import { resolveAll } from '../../../base/platform/host-addresses.ts';

/** Above our credit, so that a write never blocks on the stream's window and can always be reset. */
const STREAM_WINDOW_BYTES = 8 * MIB;
assert(STREAM_WINDOW_BYTES > TRANSPORT_CREDIT_BYTES, 'the stream window is above our credit');
const CONNECTION_WINDOW_BYTES = 64 * MIB;
/** A killed peer is detected after this long. The timeouts of operations are longer. */
const IDLE_TIMEOUT_MS = 3_000;
const KEEPALIVE_MS = 1_000;
/** How long an unknown peer may take to open the stream on which it receives the rejection. */
const REFUSAL_TIMEOUT_MS = 1_000;
/** The time for the rejection to reach the peer before the connection is closed. */
const REFUSAL_DELIVERY_MS = 250;
/** A QUIC stream needs no handshake, so many may be opened in one turn of the event loop. */
const OPENING_MAX = 128;

const LIMITS: QuicLimits = {
  handshakeTimeoutMs: PEER_OPEN_TIMEOUT_MS,
  idleTimeoutMs: IDLE_TIMEOUT_MS,
  keepAliveMs: KEEPALIVE_MS,
  // Above ours, because quinn announces freed streams only when they amount to an eighth of its limit.
  streams: Math.ceil(1.25 * TRANSPORT_STREAMS_MAX),
  streamWindowBytes: STREAM_WINDOW_BYTES,
  connectionWindowBytes: CONNECTION_WINDOW_BYTES,
  socketBufferBytes: 4 * MIB,
};

/** Throws `invalid-config` when QUIC does not run here; no socket is opened yet. */
export function createQuicTransport(options: AdapterOptions, core = nativeCore): Transport {
  const { nodeKey, logger } = options;
  const library = core === null ? new AddonQuic(nodeKey, LIMITS) : new CoreQuic(core, nodeKey, LIMITS);
  const buffers = warnOfSmallUdpBuffers(logger, core === null ? 'addon' : 'core');
  supervise(buffers, logger, 'the check of UDP buffers');
  return new QuicTransport(library, options);
}

class QuicTransport implements Transport {
  readonly self: PeerId;
  readonly #library: QuicLibrary;
  readonly #options: AdapterOptions;
  readonly #open = new OpenEndpoints();
  #isClosed = false;

  constructor(library: QuicLibrary, options: AdapterOptions) {
    this.self = options.nodeKey.peerId;
    this.#library = library;
    this.#options = options;
  }

  listen(address: PeerAddress, onStream: StreamHandler): Promise<TransportListener> {
    return listenAtHost(address, this.#options, (resolved) => this.#listenAt(resolved, onStream));
  }

  async #listenAt(address: PeerAddress, onStream: StreamHandler): Promise<TransportListener> {
    let server: QuicServer;
    try {
      server = await this.#library.listen(address.host, address.port);
    } catch (error) {
      const where = joinHostPort(address);
      throw new PassingCondition(`cannot listen on UDP ${where}: ${messageOf(error)}`, error);
    }
    const acceptor = new ChannelAcceptor({ ...this.#options, onStream });
    const listener = new QuicListener(server, acceptor, this.#options);
    this.#open.listeners.add(listener);
    return listener;
  }

  async connect(address: PeerAddress, expected: PeerId): Promise<TransportConnection> {
    const dialling = this.#dial(address);
    const where = joinHostPort(address);
    const late = (): Error => new PredastoreError('peer-unreachable', `no answer from ${where}`);
    let raw: QuicConnection;
    try {
      raw = await within(this.#options.clock, PEER_OPEN_TIMEOUT_MS, dialling, late);
    } catch (error) {
      settled(
        dialling.then((unused) => unused.abort()),
        'the caller got the timeout',
      );
      throw wrapError('peer-unreachable', `cannot connect to ${where}`, error);
    }
    return await this.#prove(raw, address, expected);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#open.close();
    await this.#library.close();
  }

  async #dial({ host, port }: PeerAddress): Promise<QuicConnection> {
    return await firstConnection(await resolveAll(host), this.#options.clock, async (ip) => {
      if (this.#isClosed) throw new PredastoreError('peer-unreachable', 'the transport was closed');
      return await this.#library.dial(ip, port);
    });
  }

  async #prove(raw: QuicConnection, address: PeerAddress, expected: PeerId): Promise<TransportConnection> {
    try {
      requireExpected(raw.peer(), expected, this.#options.membership);
    } catch (error) {
      raw.abort();
      throw error;
    }
    const openPipe = (): Promise<RawPipe> => raw.outboundPipe();
    const connection = new ChannelPool({
      peer: expected,
      clock: this.#options.clock,
      channelsMax: TRANSPORT_STREAMS_MAX,
      openingMax: OPENING_MAX,
      openPipe,
      isLoopback: isLoopback(address.host),
      links: this.#options.links,
      lookUp: raw.lookUp,
      pipesAreSockets: false,
      release: () => {
        this.#open.connections.delete(connection);
        raw.abort();
      },
    });
    this.#open.connections.add(connection);
    whenClosed(raw, (error) => connection.fail(error));
    try {
      await connection.greet(await openPipeWithin(this.#options.clock, PEER_OPEN_TIMEOUT_MS, openPipe()));
    } catch (error) {
      connection.fail(wrapError('peer-unreachable', 'no stream could be opened', error));
      throw wrapError('peer-unreachable', 'the peer closed the connection before it sent its preface', error);
    }
    return connection;
  }
}

class QuicListener implements TransportListener {
  readonly port: number;
  readonly #server: QuicServer;
  readonly #acceptor: ChannelAcceptor;
  readonly #options: AdapterOptions;
  readonly #connections = new Set<QuicConnection>();
  readonly #byPeer = new Map<PeerId, Set<QuicConnection>>();
  readonly #accepting: Promise<void>;
  #refusals = 0;
  #closed = false;

  constructor(server: QuicServer, acceptor: ChannelAcceptor, options: AdapterOptions) {
    this.#server = server;
    this.#acceptor = acceptor;
    this.#options = options;
    this.port = server.port;
    this.#accepting = this.#acceptConnections();
  }

  publish(published: PublishedAnswer | undefined): void {
    if (!this.#closed) this.#server.publish?.(published);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.publish(undefined);
    this.#closed = true;
    this.#acceptor.destroyAll(listenerClosed());
    for (const connection of this.#connections) connection.abort();
    await this.#server.abort();
    await this.#accepting;
  }

  async #acceptConnections(): Promise<void> {
    while (!this.#closed) {
      try {
        this.#admit(await this.#server.inboundConnection());
      } catch (error) {
        if (this.#isClosed()) return;
        // One failed handshake must not end the listener; the pause keeps a lasting failure from spinning.
        this.#options.logger.debug('an incoming connection failed', { error });
        if (!isPredastoreError(error)) await this.#options.clock.sleep(1);
      }
    }
  }

  // A method, because the compiler would assume that the loop condition still holds inside the loop.
  #isClosed(): boolean {
    return this.#closed;
  }

  #admit(raw: QuicConnection): void {
    this.#connections.add(raw);
    whenClosed(raw, () => this.#connections.delete(raw));
    const peer = this.#identify(raw);
    const isMember = this.#options.membership(peer);
    if (isMember) this.#makeRoom(raw, peer);
    const work = isMember ? this.#acceptStreams(raw, peer) : this.#refuse(raw, peer);
    supervise(work, this.#options.logger, 'an incoming connection');
  }

  /**
   * Closes the oldest connection of a peer that exceeds its limit, so that redialing cannot exhaust the node.
   */
  #makeRoom(raw: QuicConnection, peer: PeerId): void {
    const connections = getOrCreate(this.#byPeer, peer, () => new Set());
    connections.add(raw);
    whenClosed(raw, () => {
      connections.delete(raw);
      if (connections.size === 0 && this.#byPeer.get(peer) === connections) this.#byPeer.delete(peer);
    });
    const [oldest] = connections;
    if (connections.size > TRANSPORT_CONNECTIONS_PER_PEER_MAX && oldest !== undefined) {
      this.#options.logger.warn('a peer has too many connections: its oldest one is closed', { peer });
      oldest.abort();
      connections.delete(oldest);
    }
  }

  /** Returns the authenticated peer. Closes the connection if the peer has no ed25519 identity. */
  #identify(raw: QuicConnection): PeerId {
    try {
      return raw.peer();
    } catch (error) {
      raw.abort();
      throw error;
    }
  }

  async #acceptStreams(raw: QuicConnection, peer: PeerId): Promise<void> {
    raw.allowLookups?.();
    for (;;) {
      const pipe = await raw.inboundPipe().catch(() => undefined);
      if (pipe === undefined) return;
      this.#acceptor.accept(pipe, peer);
    }
  }

  /** Sends the rejection to an unknown peer without reading any of its data. */
  async #refuse(raw: QuicConnection, peer: PeerId): Promise<void> {
    this.#options.logger.warn('rejected a connection from an unknown peer', { peer });
    if (this.#refusals >= TRANSPORT_REFUSALS_MAX) {
      raw.abort();
      return;
    }
    this.#refusals += 1;
    try {
      const late = (): Error => new PredastoreError('peer-stalled', 'the unknown peer opened no stream');
      const pipe = await within(this.#options.clock, REFUSAL_TIMEOUT_MS, raw.inboundPipe(), late);
      await new Promise((done) => pipe.write(Buffer.from(REFUSAL, 'latin1'), done));
      pipe.end();
      await this.#options.clock.sleep(REFUSAL_DELIVERY_MS);
    } catch (error) {
      this.#options.logger.debug('could not send the rejection to an unknown peer', { peer, error });
    } finally {
      this.#refusals -= 1;
      raw.abort();
    }
  }
}

/** Calls `action` once when the connection is gone, for whatever reason. */
function whenClosed(raw: QuicConnection, action: (error: Error) => void): void {
  const gone = (cause?: unknown): void => {
    action(new PredastoreError('peer-unreachable', 'the connection to the peer is gone', cause));
  };
  raw.closed().then(() => gone(), gone);
}

const UDP_BUFFER_BYTES = 4 * MIB;
/** Listeners of the addon get the default size; the native core asks for the maximum. */
const UDP_SETTINGS = { addon: ['net.core.rmem_default', 'net.core.rmem_max'], core: ['net.core.rmem_max'] };

let hasCheckedBuffers = false;

/**
 * Logs one warning per process if the kernel's UDP receive buffers are so small that QUIC loses packets under
 * load, with the sysctl command that fixes it. With 208 KiB, a transfer of 384 MiB had 70–110 congestion
 * events. With 4 MiB it had at most two, and uploads were 10–30 % faster.
 */
async function warnOfSmallUdpBuffers(logger: Logger, library: keyof typeof UDP_SETTINGS): Promise<void> {
  if (hasCheckedBuffers || !isMainThread || process.platform !== 'linux') return;
  hasCheckedBuffers = true;
  const small: string[] = [];
  for (const setting of UDP_SETTINGS[library]) {
    const bytes = await readSetting(setting);
    if (bytes !== undefined && bytes < UDP_BUFFER_BYTES) small.push(setting);
  }
  if (small.length === 0) return;
  const remedy = `sysctl -w ${small.map((setting) => `${setting}=${UDP_BUFFER_BYTES}`).join(' ')}`;
  logger.warn('UDP receive buffers are small: QUIC will lose packets under load', { mend: remedy, remedy });
}

/** Undefined where the kernel does not show it (a container without /proc/sys). */
async function readSetting(setting: string): Promise<number | undefined> {
  try {
    return Number(await readFile(`/proc/sys/${setting.replaceAll('.', '/')}`, 'utf8'));
  } catch {
    return undefined;
  }
}
