// Reads a consistent image of the view's file while the node continues to write to it.
//
// LMDB is copy-on-write and reuses a page only when no reader needs it. While a snapshot is open, every page
// that the newest meta page reaches stays unchanged, so only the meta pages have to be copied at once. A copy
// of the whole file would double the disk space and delay every other fsync. An open snapshot makes the file
// grow with every change, however, so a slow reader is switched to such a copy (`copyAway`).

import { isDeviceError, PredastoreError } from '../../base/core/errors.ts';
import { PAGE_BYTES, systemFiles, type OpenFile } from '../../base/platform/files.ts';
import { declaredFileBytes, readMetaPages } from '../../base/platform/lmdb-meta-pages.ts';
import { areInFreePages } from '../../base/platform/lmdb-pages.ts';
import { BAD_PAGES_MAX } from '../../base/platform/mapped-file.ts';
import type { SpaceAccount } from '../../base/platform/space-account.ts';

const META_READS_MAX = 100;
const COPIED_AT_ONCE_BYTES = 1024 * 1024;

export class ViewImage {
  readonly bytes: number;
  #file: OpenFile;
  readonly #metaPages: Uint8Array;
  readonly #release: () => void;
  /** The positions of the free pages that the disk has failed to read. */
  readonly #skipped = new Set<number>();
  #isClosed = false;

  private constructor(file: OpenFile, metaPages: Buffer, release: () => void) {
    this.bytes = Number(declaredFileBytes(metaPages));
    this.#file = file;
    this.#metaPages = metaPages;
    this.#release = release;
  }

  /** `release` closes a snapshot of the view at `path`, which must have been opened before the call. */
  static async open(path: string, release: () => void): Promise<ViewImage> {
    const file = await systemFiles.open(path, 'read');
    try {
      return new ViewImage(file, await steadyMetaPages(file), release);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Fills `into` with what is at `offset`; fewer bytes at the end only. An unreadable free page is zeros. */
  async read(into: Uint8Array, offset: number): Promise<number> {
    return this.#readExactly(into, offset).catch((error: unknown) => {
      if (!isDeviceError(error)) throw error;
      return this.#readByPage(into.subarray(0, Math.max(0, this.bytes - offset)), offset);
    });
  }

  async #readByPage(into: Uint8Array, offset: number): Promise<number> {
    for (let page = offset - (offset % PAGE_BYTES); page < offset + into.length; page += PAGE_BYTES) {
      const part = into.subarray(Math.max(0, page - offset), page + PAGE_BYTES - offset);
      await this.#readExactly(part, Math.max(page, offset)).catch(async (error: unknown) => {
        if (!isDeviceError(error) || !(await this.#maySkip(page))) throw error;
        part.fill(0);
      });
    }
    return into.length;
  }

  /** The meta pages of the image decide, because later transactions free pages that the image needs. */
  async #maySkip(position: number): Promise<boolean> {
    const image = { pread: (into: Uint8Array, offset: number) => this.#readExactly(into, offset) };
    if (
      !this.#skipped.has(position) &&
      this.#skipped.size < BAD_PAGES_MAX &&
      (await areInFreePages(image, [position]))
    )
      this.#skipped.add(position);
    return this.#skipped.has(position);
  }

  async #readExactly(into: Uint8Array, offset: number): Promise<number> {
    const part = into.subarray(0, Math.max(0, this.bytes - offset));
    // Free pages at the end may not have been written yet.
    part.fill(0, await this.#file.pread(part, offset));
    if (offset < this.#metaPages.length) part.set(this.#metaPages.subarray(offset, offset + part.length));
    return part.length;
  }

  /**
   * Copies the image, closes the snapshot and continues from the copy. `path` is used briefly and must not
   * exist.
   */
  async copyAway(path: string, space: SpaceAccount): Promise<void> {
    const copy = await systemFiles.open(path, 'create');
    // An unlinked file stays readable until it is closed, and a crash cannot leave it behind.
    await systemFiles.unlink(path);
    const piece = Buffer.allocUnsafeSlow(COPIED_AT_ONCE_BYTES);
    try {
      await space.withClaim(this.bytes, 'copies', async (claim) => {
        const writer = claim.writerOf(copy);
        for (let offset = 0; offset < this.bytes; offset += piece.length)
          await writer.pwrite(piece.subarray(0, await this.read(piece, offset)), offset);
      });
    } catch (error) {
      await copy.close();
      if (this.#isClosed) return;
      throw error;
    }
    // If the image was closed meanwhile, the copy is not needed.
    const unused = this.#isClosed ? copy : this.#file;
    if (!this.#isClosed) this.#file = copy;
    await unused.close();
    this.#release();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // Reads that are under way end before the pages may change.
    await this.#file.close().finally(() => this.#release());
  }
}

/** Reads the meta pages until two reads agree. */
async function steadyMetaPages(file: OpenFile): Promise<Buffer> {
  let before = await readMetaPages(file);
  for (let reads = 1; reads < META_READS_MAX; reads += 1) {
    const pages = await readMetaPages(file);
    if (pages.equals(before)) return pages;
    before = pages;
  }
  throw new PredastoreError('metadata-unavailable', 'the metadata view changes too fast to take a snapshot');
}
