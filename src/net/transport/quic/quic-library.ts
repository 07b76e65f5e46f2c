// The interface that quic-transport.ts requires of a QUIC library. quic-core.ts implements it with the native
// core, and quic-addon.ts with a third-party addon.

import type { RawPipe } from '../framing/raw-pipe.ts';
import type { LookUp, PeerId, PublishedAnswer } from '../transport.ts';

export interface QuicConnection {
  /** The authenticated peer. Throws `peer-rejected` if it has no ed25519 identity. */
  peer(): PeerId;
  /** The next stream that the other end opens; rejects when the connection is gone. */
  inboundPipe(): Promise<RawPipe>;
  outboundPipe(): Promise<RawPipe>;
  /** For a dialled connection. */
  readonly lookUp?: LookUp;
  /** For an accepted connection, whose lookups are ignored until then. */
  allowLookups?(): void;
  abort(): void;
  /** Settles when the connection is gone, for whatever reason. */
  closed(): Promise<void>;
}

export interface QuicServer {
  readonly port: number;
  /**
   * The next connection whose handshake succeeded. Any peer can complete one, so the caller must check its
   * identity.
   */
  inboundConnection(): Promise<QuicConnection>;
  publish?(published: PublishedAnswer | undefined): void;
  abort(): Promise<void>;
}

export interface QuicLibrary {
  listen(ip: string, port: number): Promise<QuicServer>;
  dial(ip: string, port: number): Promise<QuicConnection>;
  /** Closes the sockets of outgoing connections. */
  close(): Promise<void>;
}

/** Times in milliseconds, windows in bytes. */
export interface QuicLimits {
  readonly handshakeTimeoutMs: number;
  readonly idleTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly streams: number;
  /** Inbound connections, including unfinished handshakes. Only the native core has this limit. */
  readonly connections?: number;
  readonly streamWindowBytes: number;
  readonly connectionWindowBytes: number;
  /**
   * The initial connection window, which applies until that many bytes have been read. Default: the full
   * window.
   */
  readonly firstWindowBytes?: number;
  readonly socketBufferBytes: number;
}
