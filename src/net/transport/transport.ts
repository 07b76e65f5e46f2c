// The interface for streams between nodes, which the QUIC and TLS adapters implement.
//
// Code outside transport/ does not see which one it uses. Both share one stream implementation with
// explicit end, abort and credit-based flow control (framed-stream.ts), as does the in-process adapter of the
// tests. test/integration/net/transport runs one conformance suite on all three.
//
// Invariants:
//   T1. A stream ends normally only when `read()` returns null. If it stops in any other way, `read()`
//       throws.
//   T2. The sender blocks when TRANSPORT_CREDIT_BYTES are unread (backpressure). A long message also waits
//       for its turn on a full link (send-window.ts).
//   T3. `abort()` is synchronous and idempotent, never blocks, and reaches the peer as `stream-aborted`.
//   T4. Both ends are authenticated as members before any stream is delivered. Unknown peers are rejected.
//   T5. When a connection fails, every stream on it fails with `peer-unreachable`.
//   T6. Once `write` or `end` has resolved, the caller may give a chunk back to `bodyBuffers`, but not change
//       it: the stream may hold a reference of its own until the peer has the bytes. Memory from elsewhere
//       has been copied by then, and may be reused. If the call rejects, the copy may still be pending.
//   T7. The end that opens a stream sends first. The peer learns of the stream from its first bytes or its
//       end.
//   T8. A lookup never gets an answer that `publish` had replaced before the lookup began.

/** The lower-case hex of a node's 32-byte ed25519 public key: its identity on every adapter. */
export type PeerId = string;

export interface PeerAddress {
  readonly host: string;
  readonly port: number;
}

/** `write` and `end` may return this very promise if they have taken all bytes. It need not be awaited. */
export const ACCEPTED: Promise<void> = Promise.resolve();

/** Receives all bytes of a stream as one message. None of these may throw. */
export interface MessageReceiver {
  /** A part of the message has arrived. */
  progressed(lengthBytes: number): void;
  /** The receiver owns the bytes and may give them to `bodyBuffers`. */
  received(message: Uint8Array): void;
  failed(error: Error): void;
}

/** Counts payload that has crossed the network. Bytes that only a local buffer has taken do not count. */
export interface Progress {
  receivedBytes: number;
  /** The peer's process has these bytes. Its reader may not have taken them yet. */
  acknowledgedBytes: number;
}

export interface TransportStream {
  /** Includes other streams of its channel, so only differences while the stream is open are meaningful. */
  readonly progress: Readonly<Progress>;
  /** Whether bytes wait at this end for their turn on the link, as opposed to credit from the reader. */
  readonly isQueued: boolean;
  /** Sends bytes; resolves when the credit and the wire have taken them (T6). */
  write(chunk: Uint8Array): Promise<void>;
  /** Sends `last` (if given) and the end of this direction, in one frame where possible. */
  end(last?: Uint8Array): Promise<void>;
  /**
   * Resolves with the next bytes, or null at the end. Only one call may be pending. The caller owns the bytes
   * and may give them to `bodyBuffers`.
   */
  read(): Promise<Uint8Array | null>;
  /**
   * Replaces all calls of `read`, and creates no promise. Exactly one of `received` and `failed` is called. A
   * message of more than `limitBytes` aborts the stream with `peer-protocol`.
   */
  readMessage(limitBytes: number, receiver: MessageReceiver): void;
  /** All unread bytes, if they have arrived in one piece and the peer has ended. They remain unread. */
  peekMessage(): Uint8Array | undefined;
  /** Aborts both directions. Pending and later calls reject with `reason`. */
  abort(reason: Error): void;
}

/** A question and its answer, each of at most 1 KiB. The answer is not empty. */
export interface PublishedAnswer {
  readonly question: Uint8Array;
  readonly answer: Uint8Array;
}

/**
 * Asks for the answer that the peer's listener has published. `onAnswer` gets undefined if there is none for
 * this question. It is never called synchronously, and not at all if a packet or the connection is lost. The
 * caller must then call the returned function, which cancels the lookup.
 */
export type LookUp = (question: Uint8Array, onAnswer: (answer: Uint8Array | undefined) => void) => () => void;

export interface TransportConnection {
  readonly peer: PeerId;
  /** Resolves with the reason when the connection is gone; never rejects. */
  readonly closed: Promise<Error>;
  /** The sum of all its streams. */
  readonly progress: Readonly<Progress>;
  openStream(): Promise<TransportStream>;
  /** Returns a stream if one is available without waiting. Otherwise use `openStream`. */
  tryOpenStream?(): TransportStream | undefined;
  /** Only QUIC in the native core has lookups. */
  readonly lookUp?: LookUp | undefined;
  close(): Promise<void>;
}

export type StreamHandler = (stream: TransportStream, peer: PeerId) => void;

export interface TransportListener {
  readonly port: number;
  /** Sets or withdraws the answer to lookups, which then need neither a stream nor JavaScript at this end. */
  publish?(published: PublishedAnswer | undefined): void;
  close(): Promise<void>;
}

export interface Transport {
  /** Our own identity. */
  readonly self: PeerId;
  listen(address: PeerAddress, onStream: StreamHandler): Promise<TransportListener>;
  /** Connects and proves that the other end is `expected`. */
  connect(address: PeerAddress, expected: PeerId): Promise<TransportConnection>;
  close(): Promise<void>;
}

/** Decides whether a proven identity belongs to the cluster; asked for every connection, both ways. */
export type PeerFilter = (peer: PeerId) => boolean;
