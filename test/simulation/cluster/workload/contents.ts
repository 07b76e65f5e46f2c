// The bytes that the clients write. No two contents have the same size, so the size identifies the content in
// every reply that has one: a read, a range, a listing, a change of a watch or the report of a restore.

import { createHash } from 'node:crypto';
import { CELL_BYTES, KIB } from '../../../../src/base/core/limits.ts';
import { createDigest } from '../../../../src/base/platform/digests.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import { SEED_BYTES, verifiableBytes } from '../../../support/verifiable-bytes.ts';

/** With the smallest cells, this is several runs of stripes. */
const LENGTH_MAX = 3 * CELL_BYTES + 48 * KIB;

export function md5Of(bytes: Buffer, encoding: 'hex' | 'base64' = 'hex'): string {
  return createHash('md5').update(bytes).digest(encoding);
}

export async function crc32Of(bytes: Buffer): Promise<string> {
  const digest = await createDigest('crc32');
  digest.update(bytes);
  return digest.finish().toString('base64');
}

export class Contents {
  /** The sizes of the parts of each content that a completion has asked for. */
  readonly partSizes = new Map<number, readonly number[]>();
  readonly #chance: SeededChance;
  readonly #smallShare: number;
  readonly #bytes = new Map<number, Buffer>([[0, Buffer.alloc(0)]]);
  readonly #etags = new Map<number, string>();
  readonly #sizesByEtag = new Map<string, number>();
  /** Sizes whose objects may differ in their ETag, because a copy can get a new one. */
  readonly #copied = new Set([0]);

  constructor(chance: SeededChance) {
    this.#chance = chance;
    this.#smallShare = chance.pick([0.5, 0.75]);
  }

  /** Most lengths are small. The others cross the limits of inline bodies, cells and stripes. */
  drawLength(): number {
    const chance = this.#chance;
    if (chance.chance(this.#smallShare)) return chance.integer(1, 5 * KIB);
    if (chance.chance(0.7)) return chance.integer(5 * KIB, LENGTH_MAX);
    return chance.integer(1, 4) * CELL_BYTES + chance.integer(-1, 1);
  }

  /** The first size from `least` on that no content has. */
  unusedSize(least: number): number {
    let size = least;
    while (this.#bytes.has(size)) size += 1;
    return size;
  }

  /** A new content: that of size `base`, followed by at least `addedBytes` new bytes. */
  create(addedBytes: number, base = 0): Buffer {
    const size = this.unusedSize(base + addedBytes);
    const added = verifiableBytes(size - base, Buffer.from(this.#chance.bytes(SEED_BYTES)));
    const bytes = Buffer.concat([this.bytesOf(base), added]);
    this.#bytes.set(size, bytes);
    return bytes;
  }

  /** Registers bytes that were put together from others. Returns false if other bytes have their size. */
  adopt(bytes: Buffer): boolean {
    if (!this.#bytes.has(bytes.length)) this.#bytes.set(bytes.length, bytes);
    return this.bytesOf(bytes.length).equals(bytes);
  }

  has(size: number): boolean {
    return this.#bytes.has(size);
  }

  bytesOf(size: number): Buffer {
    const bytes = this.#bytes.get(size);
    if (bytes === undefined) throw new Error(`no content has ${size} bytes`);
    return bytes;
  }

  /** Returns false if another content has this ETag. */
  noteEtag(size: number, etag: string): boolean {
    this.#etags.set(size, etag);
    if (!this.#sizesByEtag.has(etag)) this.#sizesByEtag.set(etag, size);
    return this.#sizesByEtag.get(etag) === size;
  }

  etagOf(size: number): string | undefined {
    return this.#etags.get(size);
  }

  noteCopy(size: number): void {
    this.#copied.add(size);
  }

  /** Whether a failed If-Match proves that the object has another content. */
  hasOneEtag(size: number): boolean {
    return !this.#copied.has(size);
  }
}
