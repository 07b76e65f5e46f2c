// Bytes of a simulated file, in pages that copies share until one of them writes: a page never changes.

import { crc32 } from 'node:zlib';

export const PAGE_BYTES = 4096;
const EMPTY_PAGE = Buffer.alloc(PAGE_BYTES);
/** A page that was punched out, and takes no space. */
const HOLE = Buffer.alloc(PAGE_BYTES);
const checksums = new WeakMap<Buffer, number>();

/** The reserves of a node are tens of megabytes of zeros, which all files share. */
const ZEROS = Buffer.alloc(8 * 2 ** 20);

/** A copy that `Content.write` may keep. */
export function copyOf(bytes: Uint8Array): Buffer {
  const zeros = ZEROS.subarray(0, bytes.length);
  return zeros.equals(bytes) ? zeros : Buffer.from(bytes);
}

function checksumOf(page: Buffer): number {
  const known = checksums.get(page);
  if (known !== undefined) return known;
  const checksum = crc32(page);
  checksums.set(page, checksum);
  return checksum;
}

export class Content {
  #pages: Buffer[] = [];
  #sizeBytes = 0;
  #holes = 0;
  #cutFromBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The largest size since the file was last empty. */
  get peakBytes(): number {
    return Math.max(this.#sizeBytes, this.#cutFromBytes);
  }

  get holeBytes(): number {
    return this.#holes * PAGE_BYTES;
  }

  isInHole(position: number): boolean {
    return this.#pages[Math.floor(position / PAGE_BYTES)] === HOLE;
  }

  /** Zeros the range, and frees the pages that lie wholly within it. The size stays. */
  punch(position: number, lengthBytes: number): void {
    const end = Math.min(position + lengthBytes, this.#sizeBytes);
    for (let at = position, count: number; at < end; at += count) {
      count = Math.min(PAGE_BYTES - (at % PAGE_BYTES), end - at);
      if (this.isInHole(at)) continue;
      if (count < PAGE_BYTES) this.write(EMPTY_PAGE.subarray(0, count), at);
      else {
        this.#pages[at / PAGE_BYTES] = HOLE;
        this.#holes += 1;
      }
    }
  }

  copy(): Content {
    const copy = new Content();
    copy.#pages = [...this.#pages];
    copy.#sizeBytes = this.#sizeBytes;
    copy.#holes = this.#holes;
    copy.#cutFromBytes = this.#cutFromBytes;
    return copy;
  }

  /** The bytes that both have, with zeros wherever they differ. */
  commonWith(other: Content): Content {
    const common = this.copy();
    common.resize(Math.min(this.#sizeBytes, other.#sizeBytes));
    common.#pages.forEach((page, index) => {
      const theirs = other.#pages[index]!;
      const bytes = Math.min(PAGE_BYTES, common.#sizeBytes - index * PAGE_BYTES);
      if (page === theirs || page === EMPTY_PAGE || page.compare(theirs, 0, bytes, 0, bytes) === 0) return;
      common.write(
        Buffer.from(page.subarray(0, bytes).map((byte, at) => (byte === theirs[at] ? byte : 0))),
        index * PAGE_BYTES,
      );
    });
    return common;
  }

  hasPagesOf(other: Content): boolean {
    return this.#sizeBytes === other.#sizeBytes && this.#pages.every((page, at) => page === other.#pages[at]);
  }

  /** Whether this differs from `earlier` only by appended bytes and filled zeros. */
  keeps(earlier: Content): boolean {
    if (this.#sizeBytes < earlier.#sizeBytes) return false;
    return earlier.#pages.every((page, index) => {
      const now = this.#pages[index]!;
      const bytes = Math.min(PAGE_BYTES, earlier.#sizeBytes - index * PAGE_BYTES);
      if (page === now || page === EMPTY_PAGE || page.compare(now, 0, bytes, 0, bytes) === 0) return true;
      return page.every((byte, at) => byte === 0 || byte === now[at]);
    });
  }

  /** The same object until the page is written. */
  page(index: number): Buffer | undefined {
    return this.#pages[index];
  }

  /** Keeps parts of `bytes`, which must not change afterwards. */
  write(bytes: Buffer, position: number): void {
    let done = 0;
    while (done < bytes.length) {
      const at = position + done;
      const page = Math.floor(at / PAGE_BYTES);
      const within = at % PAGE_BYTES;
      const count = Math.min(PAGE_BYTES - within, bytes.length - done);
      const isEmpty = count === PAGE_BYTES && bytes.buffer === ZEROS.buffer;
      const part = isEmpty ? EMPTY_PAGE : bytes.subarray(done, done + count);
      const target = count === PAGE_BYTES ? part : Buffer.from(this.#pages[page] ?? EMPTY_PAGE);
      if (target !== part) target.set(part, within);
      while (this.#pages.length < page) this.#pages.push(EMPTY_PAGE);
      if (this.#pages[page] === HOLE) this.#holes -= 1;
      this.#pages[page] = target;
      done += count;
    }
    this.#sizeBytes = Math.max(this.#sizeBytes, position + bytes.length);
  }

  /** Grows by zeros, or cuts off. */
  resize(sizeBytes: number): void {
    if (sizeBytes < this.#sizeBytes) {
      this.#cutFromBytes = sizeBytes === 0 ? 0 : this.peakBytes;
      const cutOff = this.#pages.splice(Math.ceil(sizeBytes / PAGE_BYTES));
      this.#holes -= cutOff.filter((page) => page === HOLE).length;
      const within = sizeBytes % PAGE_BYTES;
      const last = this.#pages.at(-1);
      if (within > 0 && last !== undefined && last !== HOLE)
        this.#pages[this.#pages.length - 1] = Buffer.from(last).fill(0, within);
    } else while (this.#pages.length < Math.ceil(sizeBytes / PAGE_BYTES)) this.#pages.push(EMPTY_PAGE);
    this.#sizeBytes = sizeBytes;
  }

  read(into: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(into.length, this.#sizeBytes - position));
    let done = 0;
    while (done < count) {
      const at = position + done;
      const within = at % PAGE_BYTES;
      const part = Math.min(PAGE_BYTES - within, count - done);
      const page = this.#pages[Math.floor(at / PAGE_BYTES)] ?? EMPTY_PAGE;
      into.set(page.subarray(within, within + part), done);
      done += part;
    }
    return count;
  }

  /** Equal for equal contents; a page costs once. */
  fingerprint(): string {
    return `${this.#sizeBytes}:${this.#holes}:${this.#pages.map(checksumOf).join()}`;
  }

  bytes(): Buffer {
    const bytes = Buffer.alloc(this.#sizeBytes);
    this.read(bytes, 0);
    return bytes;
  }
}
