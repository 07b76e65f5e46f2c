// Every salt and nonce that was ever used, read from the bytes on their way to the disk. Two texts sealed under one key and one nonce
// reveal their XOR.

import type { Written } from '../files.ts';

const ENTRY_STEP_BYTES = 64;
const ROW_START = Buffer.from('PR\0\x02', 'latin1');
const ROW_HEADER_BYTES = 44;
const FRAGMENT_HEADER_BYTES = 32;
const TAG_BYTES = 16;

export class NonceLedger {
  readonly #parent: NonceLedger | undefined;
  /** Salts, and nonces behind the salt of their key. */
  readonly #seen = new Set<string>();
  /** By the path of a segment or sidecar. */
  readonly #salts = new Map<string, string>();

  /** A ledger on top of `parent` knows what that one knows, and keeps what is new to itself. */
  constructor(parent?: NonceLedger) {
    this.#parent = parent;
  }

  /** Salts and nonces that are new here. */
  get count(): number {
    return this.#seen.size;
  }

  readonly note = ({ path, bytes, position }: Written): void => {
    const isSegment = path.endsWith('.seg');
    if (!isSegment && !path.endsWith('.idx')) return;
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (position === 0) {
      const salt = buffer.toString('hex', 112, 128);
      this.#salts.set(path, salt);
      if (isSegment) this.#add(`salt ${salt}`);
    }
    // Shards of these histories fit one direct write, so every write begins with a fragment.
    else if (isSegment) this.#noteFragments(path, buffer, 0);
    else this.#noteEntries(path, buffer);
  };

  /** Returns where the fragments end. */
  #noteFragments(path: string, bytes: Buffer, from: number): number {
    for (let at = from; ;) {
      if (bytes.readUInt16BE(at + 28) !== 2) throw new Error('a write between fragments');
      this.#addNonce(path, bytes.subarray(at));
      const isLast = bytes.readUInt16BE(at + 26) === 1;
      at += FRAGMENT_HEADER_BYTES + bytes.readUInt16BE(at + 24) + TAG_BYTES;
      if (isLast || at === bytes.length) return at;
    }
  }

  #noteEntries(path: string, bytes: Buffer): void {
    const isRowAt = (at: number): boolean => ROW_START.equals(bytes.subarray(at, at + ROW_START.length));
    for (let at = 0; at < bytes.length;) {
      if (!isRowAt(at)) throw new Error('a sidecar write that is no entry');
      this.#addNonce(path, bytes.subarray(at + 8));
      const rowEnd = at + ROW_HEADER_BYTES + bytes.readUInt32BE(at + 4) + TAG_BYTES;
      at = padded(rowEnd);
      const isPadding = bytes.subarray(rowEnd, at).every((byte) => byte === 0);
      const hasFragments = !isPadding || (at < bytes.length && !isRowAt(at));
      if (hasFragments) at = padded(this.#noteFragments(path, bytes, rowEnd));
    }
  }

  #addNonce(path: string, bytes: Buffer): void {
    this.#add(`nonce ${bytes.toString('hex', 0, 12)} under salt ${this.#salts.get(path)}`);
  }

  #add(name: string): void {
    if (this.#has(name)) throw new Error(`${name} was used twice`);
    this.#seen.add(name);
  }

  #has(name: string): boolean {
    return this.#seen.has(name) || (this.#parent !== undefined && this.#parent.#has(name));
  }
}

function padded(bytes: number): number {
  return Math.ceil(bytes / ENTRY_STEP_BYTES) * ENTRY_STEP_BYTES;
}
