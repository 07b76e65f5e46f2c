// Implements QuicLibrary with the third-party addon (quic-addon.ts), the fallback when the native core is
// unavailable.
//
// Two quirks of the addon need workarounds. `resetWrite` and `stopRead` wait for blocked calls, so our credit
// stays below the addon's stream window. A stream counts against the stream limit until both FINs have been
// read, so quic-pipe.ts reads to the end.

import { isIPv6 } from 'node:net';
import type { NodeKey } from '../node-key.ts';
import {
  loadQuicAddon,
  type AddonClient,
  type AddonConnection,
  type AddonFamily,
  type QuicAddon,
} from './quic-addon.ts';
import { peerIdFromMultiaddr, privateKeyProto } from './quic-identity.ts';
import type { QuicConnection, QuicLibrary, QuicLimits, QuicServer } from './quic-library.ts';
import { QuicPipe } from './quic-pipe.ts';

const SHUTDOWN_TIMEOUT_MS = 1_000;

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
    let client = this.#clients.get(family);
    if (client === undefined) {
      client = new this.#addon.Client(this.#config, family);
      this.#clients.set(family, client);
    }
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
