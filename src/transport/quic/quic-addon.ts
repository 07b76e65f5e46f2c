// Loads the third-party QUIC addon (@chainsafe/libp2p-quic, built on quinn) and declares the part that we
// use. The API is private and has no type declarations, so the version is pinned exactly.
//
// Pitfalls, in addition to those in quic-transport.ts and quic-addon-adapter.ts:
//   - A patch release once added a required field. Run the conformance suite before upgrading.
//   - One Tokio thread per core costs 25 % more CPU, so TOKIO_WORKER_THREADS defaults to 1.
//   - A write costs 20–50 µs, so frames are coalesced. `read(max)` zero-fills `max` bytes on every call.
//   - A worker thread that exits with an open endpoint kills the process. Use the main thread only.
//   - Any peer can complete the handshake before its key is checked, so streams of unknown peers are never
//     read.
//   - Packets are limited to 1200 bytes, so jumbo frames do not help.

import { createRequire } from 'node:module';
import { messageOf, PredastoreError, systemCodeOf } from '../../core/errors.ts';
import { platformName } from '../../native/addon.ts';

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
    const mend = `${isMissing ? 'Install it, or set' : 'Set'} transport = "tls" on every node, which works everywhere.`;
    throw new PredastoreError('invalid-config', `QUIC does not run here: ${reason}. ${mend}`, error);
  }
}
