// Finds, verifies and loads the native core, and declares its types. The core is a Node-API addon built from
// the Rust crate in `core/` (docs/internals/decisions/0018-native-core.md).
//
// The core is optional. Callers must check `nativeCore` and fall back to an implementation that produces the
// same bytes. Direct I/O, holes in files and HTTP over QUIC are unavailable without the core.

import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

/** A handle to an AES-256-GCM key inside the core. */
export interface SealKey {
  readonly isSealKey: true;
}

/** A running checksum inside the core. */
export interface Checksum {
  readonly isChecksum: true;
}

/** The index of each task is its number in the core. */
export const FRAGMENT_TASKS = ['seal', 'open'] as const;

/** A UDP socket with its connections, on a thread of the core. */
export interface QuicEndpoint {
  readonly isQuicEndpoint: true;
}

/** The role of an endpoint towards its peers. */
export const QuicRole = {
  /** A member of the cluster, which dials others. */
  MEMBER: 0,
  /** A member that also accepts connections. */
  LISTENING_MEMBER: 1,
  /** A client that verifies servers against the given CA certificates, as HTTPS does. */
  VISITOR: 2,
  /** A server that presents an HTTPS certificate to any client. */
  HOST: 3,
} as const;

/** Commands to an endpoint. The connection and stream arguments are 0 where they do not apply. */
export const QuicOrder = {
  /** Closes the endpoint and all its connections; CLOSED follows. */
  CLOSE: 0,
  DISCONNECT: 1,
  /** Opens a stream: OPENED follows when the peer allows one more. */
  OPEN: 2,
  /** Begins to read a stream. */
  READ: 3,
  /** Sends bytes, which are copied at once. */
  WRITE: 4,
  /** Like WRITE; WRITTEN follows when QUIC has accepted all bytes written so far. */
  WRITE_AND_NOTIFY: 5,
  FINISH: 6,
  /** Aborts both directions. */
  RESET: 7,
  /** Stops reading; data already written is still delivered. */
  STOP: 8,
  /** Reads nothing more until READ. */
  PAUSE: 9,
  /** Lets the peer of an accepted connection look up what `quicPublish` has set. */
  ALLOW_LOOKUPS: 10,
  /** Sends a question, whose number takes the place of the stream. ANSWERED follows unless it is lost. */
  LOOK_UP: 11,
  /** Like READ, for a stream of frames between nodes. The DATA frames of long messages arrive as PAYLOAD. */
  READ_FRAMES: 12,
  /**
   * Sends a buffer as DATA frames, without a copy. RETURNED follows when the peer has them, or never will.
   */
  LEND: 13,
  /** Like LEND, but the endpoint's thread copies the buffer, and returns it at once. */
  LEND_BRIEFLY: 14,
  /**
   * Lends an empty buffer for PAYLOAD, and needs no flush. FILLED follows, or RETURNED if it is not needed.
   */
  STOCK: 15,
} as const;

export const QuicEvent = {
  CLOSED: 0,
  /** Carries the certificate of the authenticated peer or, for a client without one, its address and port. */
  CONNECTED: 1,
  /** The connection closed or could not be established. Carries the reason. */
  LOST: 2,
  /** The peer opened a stream. */
  ACCEPTED: 3,
  OPENED: 4,
  /**
   * Carries a byte count. The listener must fetch the bytes (`quicTake`) before it returns, or they are lost.
   */
  DATA: 5,
  ENDED: 6,
  /** The peer has reset its direction (RESET_STREAM). */
  FAILED: 7,
  WRITTEN: 8,
  /** The peer reads no more (STOP_SENDING), and our direction was reset. Its own direction continues. */
  STOPPED: 9,
  /** Carries the answer to LOOK_UP, which is empty if the peer has none. */
  ANSWERED: 10,
  /**
   * Like DATA, for the payload of DATA frames without their headers. After FILLED there is nothing to fetch.
   */
  PAYLOAD: 11,
  /** The bytes of the next PAYLOAD are in the buffer whose ticket takes the place of the connection. */
  FILLED: 12,
  /** The core no longer uses the buffer whose ticket takes the place of the connection. */
  RETURNED: 13,
} as const;

export type QuicListener = (
  event: number,
  connection: number,
  stream: number,
  payload?: Buffer | number,
) => void;

/** The digests that `encodeRun` can feed. The index of each is its number in the core. */
export const RUN_DIGESTS = ['sha1', 'sha256', 'sha512', 'crc32', 'crc32c', 'crc64nvme'] as const;

/** Running digests of one body. */
export interface RunDigests {
  readonly isRunDigests: true;
}

/** The threads that hash bodies. */
export interface Md5Thread {
  readonly isMd5Thread: true;
}

/** A running MD5 hash. */
export interface Md5 {
  readonly isMd5: true;
}

/** A TCP listener whose TLS is terminated by threads of the core. */
export interface Front {
  readonly isFront: true;
}

export const FrontEvent = {
  /** The last event of a front. */
  CLOSED: 0,
  /**
   * A handshake completed: the descriptor of a plaintext socket; address, port and TLS version (12 or 13).
   */
  ARRIVED: 1,
  /** A handshake failed: an index of HANDSHAKE_REASONS; the address and a description. */
  REFUSED: 2,
  /** The core has released the body: it was sent (1), or the connection is gone. */
  WRITTEN: 3,
  /** Node.js has to do a handshake: the descriptor of the TCP socket; the bytes already read from it. */
  HANDED_OVER: 4,
  /**
   * New clients wait because `accept` fails: the system's error. Reported once until they are all accepted.
   */
  ACCEPT_FAILED: 5,
  /** The core has released the buffer of `frontLend`: the number of bytes in it. */
  RECEIVED: 6,
  /** Like RECEIVED, and the client sends no more. The socket ends after `frontRestore`. */
  RECEIVED_LAST: 7,
  /** A slow client has taken a further 512 KiB of a longer write. */
  PROGRESSED: 8,
} as const;

/** Why a TLS handshake failed, in the order of the core's numbers. */
export const HANDSHAKE_REASONS = [
  'protocol_version',
  'cipher',
  'alpn',
  'certificate',
  'not_tls',
  'timeout',
  'closed',
  'connection_limit',
  'other',
  'internal',
] as const;

/** Where the core catches panics, in the order of its numbers. */
export const PANIC_SITES = [
  'call',
  'callback',
  'thread-pool',
  'md5',
  'tls-accept',
  'tls-connection',
  'tls-thread',
  'quic-accept',
  'quic-order',
  'quic-packet',
  'quic-timer',
  'quic-connection',
  'quic-thread',
] as const;

export const FrontWrite = {
  SENT: 0,
  /** The caller writes one arbitrary byte to the socket, and must not change the body until WRITTEN. */
  LENT: 1,
  GONE: 2,
} as const;

/** The results of the calls that divert the input of a connection. */
export const FrontInput = {
  GONE: -1,
  /** The caller writes one arbitrary byte to the socket. */
  MUST_WAKE: 1,
} as const;

export type FrontListener = (event: number, line: number, value: number, payload?: Buffer) => void;

/** The version of the interface below. It must equal the one in `core/src/lib.rs`. */
const EDITION = 18;

export interface NativeCore {
  edition(): number;
  /** Calls `listener` with an index of PANIC_SITES after each panic, until the process ends. */
  watchPanics(listener: (site: number, unused: 0, alsoUnused: 0, message: Buffer) => void): void;
  /**
   * For tests: makes the next work at this index of PANIC_SITES panic; for 'call', that is this call. No
   * setting or request can trigger it.
   */
  injectPanic(site: number): void;
  /** Returns the free pages of malloc to the system. Blocks meanwhile; does nothing without glibc. */
  trimMemory(): void;
  /**
   * Limits the unsent bytes that the kernel queues for a TCP socket, or for those that a listener accepts.
   */
  limitUnsent(descriptor: number): void;
  /** 32 bytes of key. */
  sealKey(key: Uint8Array): SealKey;
  /**
   * `task` is an index of FRAGMENT_TASKS; fragment-runs.ts encodes `shard`. Returns -1 on success. Otherwise
   * returns 2 × the position of the first corrupt fragment in the run, plus 1 if its header was intact.
   */
  fragments(
    task: number,
    key: SealKey,
    shard: Uint8Array,
    first: number,
    count: number,
    window: Uint8Array,
  ): number;
  /**
   * Reads a run of fragments into `window` and decrypts it, on the thread pool. Resolves with 0 on success,
   * 1 if the file ends early, 2 more than `fragments` for a corrupt run, or the negative error number.
   */
  readFragments(
    descriptor: number,
    key: SealKey,
    shard: Uint8Array,
    first: number,
    count: number,
    window: Uint8Array,
    position: number,
  ): Promise<number>;
  /**
   * On the thread pool, encrypts `pieces` into a run of fragments that begins at byte `runAt` of `memory`,
   * preallocates `allocationBytes` from `position` on, and writes the first `lengthBytes` of `memory` there.
   * The caller leaves all buffers alone until it resolves, with 0 or the negative error number.
   */
  writeFragments(
    descriptor: number,
    key: SealKey,
    shard: Uint8Array,
    first: number,
    count: number,
    memory: Uint8Array,
    position: number,
    pieces: readonly Uint8Array[],
    runAt: number,
    lengthBytes: number,
    allocationBytes: number,
  ): Promise<number>;
  newCrc64nvme(): Checksum;
  /** Adds bytes to a checksum, and writes its current value into the 8 bytes of `sum`. */
  crc64nvme(checksum: Checksum, bytes: Uint8Array, sum: Uint8Array): void;
  /**
   * On the thread pool: deals the bytes of `parts` out to the `k` shards of `data` in cells, pads them with
   * zeros, and writes one shard of `parity` for each row of `matrix`. With a `key`, the bytes are encrypted
   * as those from `offset` on (AES-256-CTR). `digests` get them before that.
   */
  encodeRun(
    parts: readonly Uint8Array[],
    targets: readonly [data: Uint8Array, parity: Uint8Array],
    k: number,
    cellBytes: number,
    matrix: Uint8Array,
    key: Uint8Array,
    offset: number,
    digests: RunDigests | 0,
  ): Promise<number>;
  /** On the thread pool: `parts` make up `k` shards of one length. Writes one for each row of `matrix`. */
  multiplyRun(
    parts: readonly Uint8Array[],
    results: Uint8Array,
    k: number,
    matrix: Uint8Array,
  ): Promise<number>;
  /** Each byte is an index of RUN_DIGESTS. */
  newDigests(algorithms: Uint8Array): RunDigests;
  /** Writes the digest at this position of `algorithms`, once, and returns its length. */
  finishDigest(digests: RunDigests, position: number, digest: Uint8Array): number;
  /**
   * Starts the threads, which do not keep the process alive. `listener` gets a ticket once its bytes are
   * hashed.
   */
  md5Start(listener: (ticket: number) => void, threads: number): Md5Thread;
  md5New(): Md5;
  /** The bytes must not change until the listener gets the ticket. */
  md5Update(thread: Md5Thread, hash: Md5, ticket: number, parts: readonly Uint8Array[]): void;
  /** Writes the 16-byte digest. Call it after all bytes have been hashed. */
  md5Finish(hash: Md5, digest: Uint8Array): void;
  /**
   * Binds a port, or copies the descriptor of a socket that listens there already. Throws with the system's
   * reason. Node.js gets every client until `frontSecure`.
   */
  frontOpen(
    listener: FrontListener,
    ip: string,
    port: number,
    connectionsMax: number,
    threads: number,
    refusal: Uint8Array,
    inherited?: number,
  ): Front;
  /**
   * Makes a front that was opened with an empty `ip` take connections from the front of this process that
   * listens at the address. Throws if there is none.
   */
  frontAssist(front: Front, ip: string, port: number): void;
  frontPort(front: Front): number;
  /** That of the listening socket, until `frontEnd`. Null for a front that listens nowhere. */
  frontDescriptor(front: Front): number | null;
  /**
   * Sets the certificates and key (PEM) for new connections; throws if rustls does not support them. Empty:
   * Node.js gets the connections.
   */
  frontSecure(front: Front, certificates: Uint8Array, key: Uint8Array, version: number): void;
  /** Sends at most 2 MiB after a short head, one write at a time. Returns a FrontWrite value. */
  frontWrite(front: Front, line: number, head: Uint8Array, body: readonly Uint8Array[]): number;
  /** Stops passing input to the socket. Returns how many bytes the socket has got in all, or GONE. */
  frontDivert(front: Front, line: number): number;
  /**
   * Has the diverted input written into a buffer, which the caller must not touch until RECEIVED. That
   * follows when it is full, unless the result, a FrontInput value or 0, is GONE.
   */
  frontLend(front: Front, line: number, buffer: Uint8Array): number;
  /** Makes RECEIVED follow now, if a buffer is lent. */
  frontRecall(front: Front, line: number): void;
  /** Passes input to the socket again. No buffer may be lent. Returns MUST_WAKE or 0. */
  frontRestore(front: Front, line: number): number;
  /** A connection that was HANDED_OVER has closed, and counts no longer. */
  frontRelease(front: Front): void;
  /**
   * Stops accepting connections. Open ones end with their sockets, or at once if `now` is 1. CLOSED follows.
   */
  frontEnd(front: Front, now: 0 | 1): void;
  /**
   * Binds a socket, or throws the system's error. A MEMBER passes a certificate (DER) and its key, a HOST a
   * chain (PEM), and a VISITOR the CA certificates that it trusts (PEM). Members ignore `alpn`.
   */
  quicOpen(
    listener: QuicListener,
    certificate: Uint8Array,
    key: Uint8Array,
    numbers: Uint8Array,
    ip: string,
    port: number,
    role: number,
    alpn: string,
  ): QuicEndpoint;
  quicPort(endpoint: QuicEndpoint): number;
  /**
   * Returns the number of the new connection; CONNECTED or LOST follows. A VISITOR requires `name` in the
   * server's certificate.
   */
  quicConnect(endpoint: QuicEndpoint, ip: string, port: number, name: string): number;
  /** Sets the certificates and key that a host presents to new clients. Empty: their handshakes fail. */
  quicSecure(endpoint: QuicEndpoint, certificates: Uint8Array, key: Uint8Array): void;
  /**
   * Queues a command. The next `quicFlush` executes it at the latest. A command that lends a buffer returns
   * its ticket; the caller must not change that buffer until the ticket is reported.
   */
  quicOrder(
    endpoint: QuicEndpoint,
    order: number,
    connection: number,
    stream: number,
    bytes: readonly Uint8Array[],
  ): number;
  /** Executes the queued commands, on this thread unless the endpoint has or recently had `heavy` work. */
  quicFlush(endpoint: QuicEndpoint, heavy: 0 | 1): void;
  /** Sets the one question that the endpoint answers by itself. It applies when the call returns. */
  quicPublish(endpoint: QuicEndpoint, question: Uint8Array, answer: Uint8Array): void;
  /** Fills `into` with the next bytes of the current DATA or PAYLOAD event. */
  quicTake(endpoint: QuicEndpoint, into: Uint8Array): void;
  /**
   * Reads from position `high` × 2³² + `low` as far as the file is cached. Returns -1 if the file system
   * cannot tell.
   */
  readCached(descriptor: number, into: Uint8Array, high: number, low: number): number;
  /**
   * Returns 1 if later writes bypass the page cache, and 0 if the file system is unsuitable for direct I/O.
   */
  beginDirect(descriptor: number): 0 | 1;
  /** The number of bytes before the first 4 KiB page boundary in the buffer. */
  toNextPage(bytes: Uint8Array): number;
  /** Both run on the thread pool (platform/file-holes.ts). */
  punchHole(descriptor: number, position: number, lengthBytes: number): Promise<number>;
  isInHole(descriptor: number, position: number): Promise<number>;
}

/** The platform name of this machine's binary, for example `linux-x64-gnu`. */
export function platformName(): string {
  return `${process.platform}-${process.arch}${libcSuffix()}`;
}

function libcSuffix(): string {
  if (process.platform !== 'linux') return '';
  // Otherwise the report does a DNS lookup for every connection. The type definitions lack this property.
  Reflect.set(process.report, 'excludeNetwork', true);
  const report = process.report.getReport() as { header?: { glibcVersionRuntime?: string } };
  return report.header?.glibcVersionRuntime === undefined ? '-musl' : '-gnu';
}

/** Relative to `dist/src/base/native`, and to the sources, which tests run. */
const PLACES = ['../../../native/', '../../../dist/native/'];

/** A binary ends with the SHA-256 of all bytes before, in hexadecimal. The dynamic linker ignores that. */
const CHECKSUM_BYTES = 64;

/** What the build appends to a binary. */
export function checksumOf(binary: Uint8Array): Buffer {
  return Buffer.from(createHash('sha256').update(binary).digest('hex'));
}

/** Why the core is not loaded. */
export interface NativeCoreAbsence {
  readonly reason: 'disabled' | 'missing' | 'damaged' | 'incompatible';
  /** The cause and the remedy. */
  readonly detail: string;
}

const REMEDY = 'Install the package again, or run `npm run build:native` in a clone, and restart the node';

function load(): NativeCore | NativeCoreAbsence {
  // For tests, and to rule the core out as the cause of a problem.
  if (process.env['PREDASTORE_NATIVE'] === 'off')
    return { reason: 'disabled', detail: 'PREDASTORE_NATIVE=off is set' };
  const name = `${platformName()}.node`;
  const paths = PLACES.map((place) => fileURLToPath(new URL(place + name, import.meta.url)));
  const path = paths.find((candidate) => existsSync(candidate));
  if (path === undefined)
    return {
      reason: 'missing',
      detail: `there is no dist/native/${name}. Building it needs Linux and cargo`,
    };
  const loaded = loadFile(path);
  if ('reason' in loaded)
    process.emitWarning(`The native core does not load, TypeScript does its work: ${loaded.detail}`);
  return loaded;
}

function loadFile(path: string): NativeCore | NativeCoreAbsence {
  try {
    // Checked first, because `dlopen` ends the process with SIGBUS if the file is truncated.
    const file = readFileSync(path);
    if (!checksumOf(file.subarray(0, -CHECKSUM_BYTES)).equals(file.subarray(-CHECKSUM_BYTES)))
      return { reason: 'damaged', detail: `${path} does not match its checksum. ${REMEDY}` };
    const core = createRequire(import.meta.url)(path) as Partial<NativeCore>;
    if (core.edition?.() === EDITION) return core as NativeCore;
    return { reason: 'incompatible', detail: `${path} belongs to another version. ${REMEDY}` };
  } catch (error) {
    // Unreadable, or built for a newer system.
    return { reason: 'incompatible', detail: `${String(error)}. ${REMEDY}` };
  }
}

const outcome = load();

/** Null if the core is unavailable or disabled. */
export const nativeCore = 'reason' in outcome ? null : outcome;
/** Undefined if the core is loaded. */
export const nativeCoreAbsence = 'reason' in outcome ? outcome : undefined;
