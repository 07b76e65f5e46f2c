// The socket of a client whose TLS is terminated by the native core. Reads work as on any socket. Writes pass
// their buffers to the core in memory instead of through the descriptor, and a reader can divert the input
// into buffers of its own in the same way.
//
// Invariant: a write completes only when the core no longer reads its buffer, even if the socket was
// destroyed in the meantime.

import { Socket } from 'node:net';
import { FrontInput, FrontWrite } from '../native/addon.ts';
import type { TimeoutClock } from './clock.ts';

/** The connection inside the core. */
export interface FrontConnection {
  /** Returns a FrontWrite value. */
  write(head: Uint8Array, body: readonly Uint8Array[]): number;
  /** Registers the callbacks for a write that returned LENT: the core still reads its buffers. */
  whenWritten(lender: Lender): void;
  /** These four are `frontDivert`, `frontLend`, `frontRecall` and `frontRestore` of the core. */
  divert(): number;
  lend(buffer: Uint8Array, onReceived: Received): number;
  recall(): void;
  restore(): number;
}

export interface Lender {
  written(isSent: boolean): void;
  /** See `FrontEvent.PROGRESSED`. */
  progressed(): void;
}

/** The core has released a buffer that holds `count` bytes. `isLast`: the client sends no more. */
export type Received = (count: number, isLast: boolean) => void;

interface Chunk {
  readonly chunk: Uint8Array | string;
  readonly encoding: BufferEncoding;
}

type Done = (error?: Error | null) => void;

/** The same as for the sockets of a server that listens. */
const HIGH_WATER_MARK_BYTES = 256 * 1024;
/** What Node.js still reads of a request that is paused. Thousands of uploads may be paused at once. */
const PAUSED_BYTES_MAX = 64 * 1024;
/** The size limits of one write to the core. */
const HEAD_BYTES_MAX = 16 * 1024;
const BODY_BYTES_MAX = 512 * 1024;
/** Other connections may still be on the main thread, which would encrypt the whole write. */
const FAST_BODY_BYTES_MAX = 2 * 1024 * 1024;
const BODY_PARTS_MAX = 512;
/** A client is fast after it has taken so many bytes in a row, which socket buffers alone do not … */
const FAST_BYTES = 2 * 1024 * 1024;
/** … at this rate. A write of FAST_BODY_BYTES_MAX then takes 0.4 s. */
const FAST_BYTES_PER_MS = 5 * 1024;
const NOTHING = Buffer.alloc(0);
const WAKE_BYTE = '.';

export class SecuredSocket extends Socket {
  /** Express and other libraries read this property to detect TLS. */
  readonly encrypted = true;
  readonly tlsVersion: '1.2' | '1.3';
  override readonly remoteAddress: string;
  override readonly remotePort: number;
  /** Whether the last writes were long, and the client has taken them quickly. */
  isFast = false;
  readonly #line: FrontConnection;
  readonly #clock: TimeoutClock;
  #fastBytes = 0;
  #progressedMs = 0;
  /** The chunks from `gather` that are not written yet, with their parts. */
  #gathered: Map<Chunk['chunk'], readonly Uint8Array[]> | undefined;
  /** While the input is diverted: the value at which `bytesRead` stops. */
  #divertedAtBytes: number | undefined;

  /** `peer` has the format of FrontEvent.ARRIVED. */
  constructor(descriptor: number, peer: string, clock: TimeoutClock, line: FrontConnection) {
    super({
      fd: descriptor,
      readable: true,
      writable: true,
      allowHalfOpen: true,
      ...{ readableHighWaterMark: PAUSED_BYTES_MAX, writableHighWaterMark: HIGH_WATER_MARK_BYTES },
    });
    const [address = '', port = '', version] = peer.split(' ');
    this.tlsVersion = version === '12' ? '1.2' : '1.3';
    this.remoteAddress = address;
    this.remotePort = Number(port);
    this.#line = line;
    this.#clock = clock;
    this.once('end', () => this.#destroyIfAborted());
  }

  /** The time since the pending write began, or since the client last took 512 KiB of it. */
  get stalledMs(): number {
    return this.#clock.monotonicMs() - this.#progressedMs;
  }

  /**
   * Returns a chunk that this socket replaces with `parts` when it is written, so that they pass through
   * Node's streams as one. Nothing on the way may depend on its length, as chunked encoding does.
   */
  gather(parts: readonly Uint8Array[]): Buffer {
    const chunk = Buffer.allocUnsafe(1);
    (this.#gathered ??= new Map()).set(chunk, parts);
    return chunk;
  }

  /** The core stops passing input to the descriptor. What it has passed already is read as usual. */
  divertInput(): void {
    this.#divertedAtBytes ??= this.#line.divert();
  }

  /** The input is diverted, and the descriptor has no more of it. */
  get isDrained(): boolean {
    return this.#divertedAtBytes === this.bytesRead;
  }

  /**
   * Lends a buffer for the next input of a drained socket. `onReceived` is called once, from the event loop.
   * Returns false instead if the connection is gone.
   */
  receiveInto(buffer: Uint8Array, onReceived: Received): boolean {
    const outcome = this.#line.lend(buffer, onReceived);
    if (outcome === FrontInput.MUST_WAKE) this.#wake();
    return outcome !== FrontInput.GONE;
  }

  /** Has the lent buffer returned soon, full or not. */
  recallBuffer(): void {
    this.#line.recall();
  }

  /** Lets the input come through the descriptor again. No buffer may be lent. */
  restoreInput(): void {
    if (this.#divertedAtBytes === undefined) return;
    this.#divertedAtBytes = undefined;
    if (this.#line.restore() === FrontInput.MUST_WAKE) this.#wake();
  }

  /** A half-close and a lost connection both read as the end. Only after the second does a write fail. */
  #destroyIfAborted(): void {
    if (!this.writableEnded) this.#wake();
  }

  /** Makes the core look at the connection. It has done so by itself once the socket has been shut down. */
  #wake(): void {
    if (this.writableFinished || this.destroyed) return;
    super._write(WAKE_BYTE, 'latin1', (error) => {
      if (error) this.destroy();
    });
  }

  override _write(chunk: Chunk['chunk'], encoding: BufferEncoding, done: Done): void {
    this._writev([{ chunk, encoding }], done);
  }

  override _writev(chunks: readonly Chunk[], done: Done): void {
    const parts: Uint8Array[] = [];
    for (const { chunk, encoding } of chunks) {
      const gathered = this.#gathered?.get(chunk);
      if (gathered !== undefined) parts.push(...gathered);
      else if (chunk.length > 0) parts.push(typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk);
      this.#gathered?.delete(chunk);
    }
    this.#send(parts.reverse(), done);
  }

  /** `parts` is in reverse order: the last element is sent first. */
  #send(parts: Uint8Array[], done: Done): void {
    this.#resetIdleTimeout();
    let outcome: number = FrontWrite.SENT;
    let body: readonly Uint8Array[] = parts;
    while (parts.length > 0 && outcome === FrontWrite.SENT) {
      const head = takeHead(parts);
      body = takeBody(parts, this.isFast ? FAST_BODY_BYTES_MAX : BODY_BYTES_MAX);
      outcome = this.destroyed ? FrontWrite.GONE : this.#line.write(head, body);
      // After short writes the connection returns to this thread, which must not encrypt a long one.
      if (outcome === FrontWrite.SENT) this.#setFastBytes(0);
    }
    if (outcome !== FrontWrite.LENT) {
      done(outcome === FrontWrite.SENT ? null : brokenPipe());
      return;
    }
    const bytes = body.reduce((sum, { length }) => sum + length, 0);
    this.#awaitWrite(bytes, (isSent) => (isSent ? this.#send(parts, done) : done(brokenPipe())));
  }

  #awaitWrite(bytes: number, onWritten: Lender['written']): void {
    const begunMs = this.#clock.monotonicMs();
    this.#progressedMs = begunMs;
    this.#line.whenWritten({
      written: (isSent) => {
        const isQuick = bytes >= FAST_BYTES_PER_MS * (this.#clock.monotonicMs() - begunMs);
        this.#setFastBytes(isQuick ? this.#fastBytes + bytes : 0);
        onWritten(isSent);
      },
      progressed: () => {
        this.#progressedMs = this.#clock.monotonicMs();
        this.#resetIdleTimeout();
      },
    });
    super._write(WAKE_BYTE, 'latin1', (error) => {
      if (error) this.destroy(error);
    });
  }

  #setFastBytes(bytes: number): void {
    this.#fastBytes = bytes;
    this.isFast = bytes >= FAST_BYTES;
  }

  #resetIdleTimeout(): void {
    if (this.timeout) this.setTimeout(this.timeout);
  }
}

/** A short part, which the core copies, and sends in one packet with the next. */
function takeHead(parts: Uint8Array[]): Uint8Array {
  const isShort = parts.length > 1 && (parts.at(-1) ?? NOTHING).length <= HEAD_BYTES_MAX;
  return (isShort ? parts.pop() : undefined) ?? NOTHING;
}

function takeBody(parts: Uint8Array[], limitBytes: number): Uint8Array[] {
  const body: Uint8Array[] = [];
  for (let room = limitBytes; room > 0 && parts.length > 0 && body.length < BODY_PARTS_MAX;) {
    const part = parts.pop() ?? NOTHING;
    if (part.length > room) parts.push(part.subarray(room));
    body.push(part.length > room ? part.subarray(0, room) : part);
    room -= part.length;
  }
  return body;
}

/** The error that an operating system socket would report. */
function brokenPipe(): Error {
  return Object.assign(new Error('the client is gone'), { code: 'EPIPE' });
}
