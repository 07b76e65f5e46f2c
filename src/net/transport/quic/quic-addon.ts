// Loads the third-party QUIC addon (@chainsafe/libp2p-quic, built on quinn) and adapts it to QuicLibrary.
// The API is private and has no type declarations, so the version is pinned exactly.
//
// Pitfalls, in addition to those in quic-transport.ts and at AddonQuic:
//   - A patch release once added a required field. Run the conformance suite before upgrading.
//   - One Tokio thread per core costs 25 % more CPU, so TOKIO_WORKER_THREADS defaults to 1.
//   - A write costs 20–50 µs, so frames are coalesced. `read(max)` zero-fills `max` bytes on every call.
//   - A worker thread that exits with an open endpoint kills the process. Use the main thread only.
//   - Any peer can complete the handshake before its key is checked, so streams of unknown peers are never
//     read.
//   - Packets are limited to 1200 bytes, so jumbo frames do not help.

import { createRequire } from 'node:module';
import { isIPv6 } from 'node:net';
import { invalidConfig, messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import { assert } from '../../../base/core/assert.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import { settled } from '../../../base/platform/task.ts';
import { platformName } from '../../../base/native/addon.ts';
import type { NodeKey } from '../node-key.ts';
import { peerIdFromMultiaddr, privateKeyProto } from './quic-identity.ts';
import type { QuicConnection, QuicLibrary, QuicLimits, QuicServer } from './quic-library.ts';
import type { RawPipe, RawSink } from '../framing/raw-pipe.ts';

/** One bidirectional stream. `read` and `write` each hold a lock: cancelling waits for a call under way. */
export interface AddonStream {
  /** Up to `maxBytes`, in a buffer of its own; null once the other end has finished. */
  read(maxBytes: number): Promise<Uint8Array | null>;
  /** Borrows `bytes` until it resolves. */
  write(bytes: Uint8Array): Promise<void>;
  finishWrite(): Promise<void>;
  resetWrite(): Promise<void>;
  stopRead(): Promise<void>;
}

export interface AddonConnection {
  inboundStream(): Promise<AddonStream>;
  outboundStream(): Promise<AddonStream>;
  abort(): void;
  closed(): Promise<void>;
  /** `/ip4/…/udp/…/quic-v1/p2p/<libp2p peer id>` */
  remoteMultiaddr(): string;
}

export interface AddonServer {
  inboundConnection(): Promise<AddonConnection>;
  port(): number;
  abort(): Promise<void>;
}

export interface AddonClient {
  outboundConnection(ip: string, port: number): Promise<AddonConnection>;
  abort(): void;
}

/** Every field is required; times in milliseconds, windows in bytes. */
export interface AddonConfig {
  readonly privateKeyProto: Uint8Array;
  readonly handshakeTimeout: number;
  readonly shutdownTimeout: number;
  readonly maxIdleTimeout: number;
  readonly keepAliveInterval: number;
  readonly maxConcurrentStreamLimit: number;
  readonly maxStreamData: number;
  readonly maxConnectionData: number;
  readonly receiveBufferSize: number;
  readonly sendBufferSize: number;
}

/** 0: IPv4, 1: IPv6. */
export type AddonFamily = 0 | 1;

export interface QuicAddon {
  readonly QuinnConfig: new (config: AddonConfig) => object;
  readonly Server: new (config: object, ip: string, port: number) => AddonServer;
  readonly Client: new (config: object, family: AddonFamily) => AddonClient;
}

let loaded: QuicAddon | undefined;

/** Loads the addon for this platform on first use. */
export function loadQuicAddon(): QuicAddon {
  if (loaded !== undefined) return loaded;
  const name = `@chainsafe/libp2p-quic-${platformName()}`;
  // One Tokio thread costs a fifth less CPU per byte than one per core. The addon reads this once, when it is
  // loaded.
  // eslint-disable-next-line no-restricted-properties -- the addon reads this setting only from there
  process.env['TOKIO_WORKER_THREADS'] ??= '1';
  try {
    loaded = createRequire(import.meta.url)(name) as QuicAddon;
    return loaded;
  } catch (error) {
    const isMissing = systemCodeOf(error) === 'MODULE_NOT_FOUND';
    const reason = isMissing ? `the package ${name} is not installed` : `${name}: ${messageOf(error)}`;
    const remedy = `${isMissing ? 'Install it, or set' : 'Set'} transport = "tls" on every node, which works everywhere.`;
    throw invalidConfig(`QUIC does not run here: ${reason}. ${remedy}`, error);
  }
}

const SHUTDOWN_TIMEOUT_MS = 1_000;

/**
 * Implements QuicLibrary with the addon, the fallback when the native core is unavailable.
 *
 * Two quirks of the addon need workarounds. `resetWrite` and `stopRead` wait for blocked calls, so our credit
 * stays below the addon's stream window. A stream counts against the stream limit until both FINs have been
 * read, so QuicPipe reads to the end.
 */
export class AddonQuic implements QuicLibrary {
  readonly #addon: QuicAddon;
  readonly #config: object;
  readonly #clients = new Map<AddonFamily, AddonClient>();

  /** Throws `invalid-config` where the addon does not run. */
  constructor(nodeKey: NodeKey, limits: QuicLimits) {
    this.#addon = loadQuicAddon();
    this.#config = new this.#addon.QuinnConfig({
      privateKeyProto: privateKeyProto(nodeKey),
      handshakeTimeout: limits.handshakeTimeoutMs,
      shutdownTimeout: SHUTDOWN_TIMEOUT_MS,
      maxIdleTimeout: limits.idleTimeoutMs,
      keepAliveInterval: limits.keepAliveMs,
      maxConcurrentStreamLimit: limits.streams,
      maxStreamData: limits.streamWindowBytes,
      maxConnectionData: limits.connectionWindowBytes,
      receiveBufferSize: limits.socketBufferBytes,
      sendBufferSize: limits.socketBufferBytes,
    });
  }

  listen(ip: string, port: number): Promise<QuicServer> {
    return new Promise((resolve) => {
      const server = new this.#addon.Server(this.#config, ip, port);
      resolve({
        port: server.port(),
        inboundConnection: async () => connectionOf(await server.inboundConnection()),
        abort: () => server.abort(),
      });
    });
  }

  async dial(ip: string, port: number): Promise<QuicConnection> {
    const family = isIPv6(ip) ? 1 : 0;
    const client = getOrCreate(this.#clients, family, () => new this.#addon.Client(this.#config, family));
    return connectionOf(await client.outboundConnection(ip, port));
  }

  close(): Promise<void> {
    for (const client of this.#clients.values()) client.abort();
    this.#clients.clear();
    return Promise.resolve();
  }
}

function connectionOf(raw: AddonConnection): QuicConnection {
  return {
    peer: () => peerIdFromMultiaddr(raw.remoteMultiaddr()),
    inboundPipe: async () => new QuicPipe(await raw.inboundStream()),
    outboundPipe: async () => new QuicPipe(await raw.outboundStream()),
    abort: () => raw.abort(),
    closed: () => raw.closed(),
  };
}

/** The addon zero-fills this much for every call: 64 KiB was fastest, 1 MiB less than half as fast. */
const READ_BYTES = 64 * 1024;

/** Adapts a stream of the third-party QUIC addon to RawPipe. */
class QuicPipe implements RawPipe {
  readonly #stream: AddonStream;
  #sink: RawSink | undefined;
  #finished = false;
  #destroyed = false;

  constructor(stream: AddonStream) {
    this.#stream = stream;
  }

  start(sink: RawSink): void {
    this.#sink = sink;
    this.#readMore();
  }

  write(bytes: Uint8Array, done: (error?: unknown) => void): void {
    this.#stream.write(bytes).then(() => done(), done);
  }

  end(): void {
    if (this.#finished) return;
    this.#finished = true;
    settled(this.#stream.finishWrite(), 'the reader of the same stream learns of a dead connection');
  }

  destroy(): void {
    if (this.#destroyed) return;
    this.#destroyed = true;
    const why = 'both wait for a call under way, which ends at the latest with the connection';
    if (!this.#finished) settled(this.#stream.resetWrite(), why);
    settled(this.#stream.stopRead(), why);
  }

  // Reading continues to the end even if the data is unwanted, because only that frees the stream's slot.
  #readMore(): void {
    this.#stream.read(READ_BYTES).then(this.#onRead, this.#onFailure);
  }

  readonly #onRead = (bytes: Uint8Array | null): void => {
    assert(this.#sink !== undefined, 'a started pipe has a sink');
    if (bytes === null) {
      this.#sink.ended();
      return;
    }
    this.#sink.receive(bytes);
    if (!this.#destroyed) this.#readMore();
  };

  readonly #onFailure = (error: unknown): void => {
    this.#sink?.failed(error);
  };
}
