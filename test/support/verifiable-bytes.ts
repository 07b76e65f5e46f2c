// Bodies that can be checked without keeping them: a seed in the first 16 bytes, the rest follows from it.

import { createCipheriv, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';

export const SEED_BYTES = 16;
const PIECE_BYTES = 1 << 20;

/** A fresh body of `lengthBytes`; too short for a seed, it is just random. */
export function verifiableBytes(lengthBytes: number, seed = randomBytes(SEED_BYTES)): Buffer {
  const cipher = createCipheriv('aes-128-ctr', seed, Buffer.alloc(16));
  const rest = cipher.update(Buffer.alloc(Math.max(0, lengthBytes - SEED_BYTES)));
  return Buffer.concat([seed, rest]).subarray(0, lengthBytes);
}

/** Whether `bytes` is one whole body made by `verifiableBytes`: not cut, not mixed with another. */
export function isVerifiable(bytes: Buffer): boolean {
  return bytes.equals(verifiableBytes(bytes.length, Buffer.from(bytes.subarray(0, SEED_BYTES))));
}

export interface LongBody {
  readonly stream: Readable;
  /** Whether `received` delivers exactly the bytes of `stream`. */
  equals(received: AsyncIterable<Uint8Array>): Promise<boolean>;
}

/** A body too long to hold, produced piece by piece. Producing it again is much faster than hashing it. */
export function longBody(lengthBytes: number): LongBody {
  const key = randomBytes(16);
  const newCipher = () => createCipheriv('aes-128-ctr', key, Buffer.alloc(16));
  function* pieces(): Generator<Buffer> {
    const [cipher, zeros] = [newCipher(), Buffer.alloc(PIECE_BYTES)];
    for (let left = lengthBytes; left > 0; left -= PIECE_BYTES) yield cipher.update(zeros.subarray(0, left));
  }
  async function equals(received: AsyncIterable<Uint8Array>): Promise<boolean> {
    const cipher = newCipher();
    let left = lengthBytes;
    for await (const piece of received) {
      if (!cipher.update(Buffer.alloc(piece.length)).equals(piece)) return false;
      left -= piece.length;
    }
    return left === 0;
  }
  return { stream: Readable.from(pieces()), equals };
}
