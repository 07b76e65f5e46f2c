// Extracts the chunks of body streams from the bytes that a NATS server sends, before the client library
// parses them.
//
// The library reassembles a message that spans socket reads in a growing buffer, and full chunks always span
// reads. That costs three times as much as forwarding the pieces.
// The filter extracts only `MSG <base><id> <sid> <reply> <size>`, without headers and with a valid chunk
// size. It passes everything else to the library unchanged.
//
// Invariants:
//   F1. The library receives all other protocol messages, complete and in order.
//   F2. Each byte of a chunk is delivered once, as it arrives, and before any later byte reaches the library.
//   F3. The filter buffers at most one incomplete control line. An overlong or malformed line turns filtering
//       off: the library receives that line and all that follows, and handles the error.
//   F4. Only pieces are views of a read. The caller may reuse its memory for the next one.

const NEWLINE = 0x0a;
const LETTER_M = 0x4d;
const LETTER_H = 0x48;
const LINE_END_BYTES = 2;
/** The list of servers of a large cluster (INFO) makes the longest line; others have at most 4096 bytes. */
const LINE_BYTES_MAX = 1024 * 1024;
const SIZE_PATTERN = /^\d{1,9}$/;

/** A chunk, or a part of one that spans reads. */
export interface ChunkPiece {
  readonly subject: string;
  readonly reply: string;
  /** The size of the whole chunk. */
  readonly sizeBytes: number;
  /** Valid only during the call that delivers the piece. */
  readonly bytes: Uint8Array;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

export interface ChunkFilterOptions {
  /** Data subjects are `<base><id>`. */
  readonly base: string;
  /** The tokens of an id. Default: 1. */
  readonly idTokens?: number;
  /** Larger messages are passed to the library. */
  readonly chunkBytesMax: number;
  /** The chunks of other subjects are passed to the library. Default: all are wanted. */
  readonly isWanted?: (subject: string) => boolean;
  readonly pass: (bytes: Uint8Array) => void;
  readonly piece: (piece: ChunkPiece) => void;
}

interface OpenChunk extends Pick<ChunkPiece, 'subject' | 'reply' | 'sizeBytes'> {
  haveBytes: number;
}

export class ChunkFilter {
  readonly #options: ChunkFilterOptions;
  /** The beginning of a control line whose end has not come yet. */
  #held: Buffer | undefined;
  #chunk: OpenChunk | undefined;
  /** The remaining bytes of a payload and its line end that must be passed to the library. */
  #passing = 0;
  /** Bytes of the line end after a chunk. */
  #dropping = 0;
  #isBypassed = false;
  /** Whether the last step took its bytes instead of leaving them to be passed on. */
  #isTaken = false;

  constructor(options: ChunkFilterOptions) {
    this.#options = options;
  }

  /** Processes the bytes of one socket read. */
  take(frame: Buffer): void {
    const bytes = this.#held === undefined ? frame : Buffer.concat([this.#held, frame]);
    this.#held = undefined;
    let at = 0;
    let from = 0;
    while (at < bytes.length) {
      const end = this.#step(bytes, at);
      if (this.#isTaken) {
        if (at > from) this.#options.pass(Buffer.from(bytes.subarray(from, at)));
        from = end;
      }
      at = end;
    }
    if (at > from) this.#options.pass(Buffer.from(bytes.subarray(from, at)));
  }

  /** Parses from `at`, and returns the offset of the next step. */
  #step(bytes: Buffer, at: number): number {
    this.#isTaken = false;
    if (this.#isBypassed) return bytes.length;
    if (this.#passing > 0) {
      const count = Math.min(this.#passing, bytes.length - at);
      this.#passing -= count;
      return at + count;
    }
    if (this.#chunk === undefined && this.#dropping === 0) return this.#readLine(bytes, at);
    this.#isTaken = true;
    if (this.#chunk !== undefined) return this.#takePiece(this.#chunk, bytes, at);
    const count = Math.min(this.#dropping, bytes.length - at);
    this.#dropping -= count;
    return at + count;
  }

  #readLine(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(NEWLINE, at) + 1;
    if (end === 0) return this.#holdLine(bytes, at);
    const letter = bytes[at];
    if (letter !== LETTER_M && letter !== LETTER_H) return end; // PING, PONG, +OK, -ERR, INFO: no payload
    const parts = bytes.toString('latin1', at, end - LINE_END_BYTES).split(' ');
    const size = parts.at(-1) ?? '';
    if (!SIZE_PATTERN.test(size)) {
      this.#isBypassed = true;
      return bytes.length;
    }
    const sizeBytes = Number(size);
    const [, subject = '', , reply = ''] = parts;
    if (letter === LETTER_M && parts.length === 5 && this.#isChunk(subject, sizeBytes)) {
      this.#chunk = { subject, reply, sizeBytes, haveBytes: 0 };
      this.#isTaken = true;
    } else {
      this.#passing = sizeBytes + LINE_END_BYTES;
    }
    return end;
  }

  #isChunk(subject: string, sizeBytes: number): boolean {
    const { base, idTokens = 1, chunkBytesMax, isWanted } = this.#options;
    if (sizeBytes === 0 || sizeBytes > chunkBytesMax || !subject.startsWith(base)) return false;
    return subject.slice(base.length).split('.').length === idTokens && (isWanted?.(subject) ?? true);
  }

  /** Keeps the beginning of a line for the next read. */
  #holdLine(bytes: Buffer, at: number): number {
    if (bytes.length - at > LINE_BYTES_MAX) {
      this.#isBypassed = true;
    } else {
      this.#held = Buffer.from(bytes.subarray(at));
      this.#isTaken = true;
    }
    return bytes.length;
  }

  #takePiece(chunk: OpenChunk, bytes: Buffer, at: number): number {
    const { subject, reply, sizeBytes } = chunk;
    const isFirst = chunk.haveBytes === 0;
    const count = Math.min(sizeBytes - chunk.haveBytes, bytes.length - at);
    chunk.haveBytes += count;
    const isLast = chunk.haveBytes === sizeBytes;
    if (isLast) {
      this.#chunk = undefined;
      this.#dropping = LINE_END_BYTES;
    }
    const piece = { subject, reply, sizeBytes, bytes: bytes.subarray(at, at + count), isFirst, isLast };
    this.#options.piece(piece);
    return at + count;
  }
}
