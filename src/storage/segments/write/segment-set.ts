// Manages the segments of a data directory: creates and removes their files, reserves extents in the active
// segments, and counts the readers and writers that pin each segment.
//
// Invariants:
//   G1. Extents never overlap, because a reservation advances the write position in one synchronous step.
//   G2. A segment number is durable in the state file and in the index before its files exist, and is never
//       reused.
//   G3. A segment is removed only when no index row, reader or writer needs it. No operation waits for
//       readers.
//   G4. A process never appends to a file that another process wrote; it starts a new segment. The contents
//       of an old file after its last synced byte are unknown, and 6 fsyncs per start cost less than checking
//       them.
//   G5. Every segment has its own key, derived from a random salt.
//   G6. At startup a segment is removed only if the index rows, not just the totals, show that it has no live
//       shard.

import { join } from 'node:path';
import { assert, present } from '../../../base/core/assert.ts';
import { PredastoreError, messageOf } from '../../../base/core/errors.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { Files, OpenFile } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import type { KeyRing, SegmentKey } from '../format/data-key.ts';
import { diskError, onDisk } from '../disk-errors.ts';
import { FILE_HEADER_BYTES, extentBytes } from '../format/extent.ts';
import type { FileCache } from '../read/file-cache.ts';
import { decodeFileHeader, encodeFileHeader, type FileHeader, type FileKind } from '../format/file-header.ts';
import { Segment, parseSegmentFileName, segmentFileName, segmentNumbersIn } from './segment.ts';
import { totalsIn, type IndexEntry, type LiveCount, type ShardIndex } from '../index/shard-index.ts';
import { storeRewound, type StateFile } from '../format/state-file.ts';
import { ENTRY_STEP_BYTES } from '../format/sidecar-row.ts';
import { wholePages } from './window-sink.ts';

export interface SegmentSetParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly files: Files;
  /** `segments/` of the data directory. */
  readonly directory: string;
  readonly state: StateFile;
  readonly index: ShardIndex;
  readonly cache: FileCache;
  readonly keys: KeyRing;
  readonly segmentBytesMax: () => number;
  readonly inlineBytesMax: number;
  /** Dead segments are not removed. */
  readonly isReadOnly: boolean;
  /** If false, the bytes of holes and truncated ends count as dead until their segment is removed. */
  readonly freesInPlace: boolean;
}

/**
 * The kinds of shards that get separate active segments. Shards moved by compaction tend to live long, and
 * would be moved repeatedly if mixed with new ones. Direct I/O is separate too, because Linux does not order
 * direct and buffered writes to one file.
 */
export type WriteClass = 'new' | 'direct' | 'moved';

/** Room for the fragments of one shard. */
export interface Reservation {
  readonly segment: Segment;
  readonly key: SegmentKey;
  /**
   * The shard goes into the sidecar. Its offset is chosen at its commit, when the length of its row is known.
   */
  readonly isInline: boolean;
  /** In the `.seg` file; 0 for an inline shard. */
  readonly offset: number;
  /** Rounded up to whole pages for direct I/O. */
  readonly bytes: number;
}

/** The state of one segment file at startup. */
interface FoundFile {
  readonly end: number;
  readonly allocatedBytes: number;
  /** `undefined` when it is damaged. */
  readonly header: FileHeader | undefined;
}

/** A wholly dead active segment is worth replacing from this size on. */
const ACTIVE_RECLAIM_BYTES = 64 * 1024 * 1024;

export class SegmentSet {
  /** Whether the index is opened for the first time since it was created or rebuilt. */
  readonly hasNewIndex: boolean;
  readonly #parts: SegmentSetParts;
  readonly #segments = new Map<number, Segment>();
  readonly #active = new Map<WriteClass, Segment>();
  readonly #rolling = new Map<WriteClass, Promise<void>>();
  /** Closing and unlinking in the background; only `close` waits for them. */
  readonly #background = new Set<Promise<void>>();

  private constructor(parts: SegmentSetParts) {
    this.#parts = parts;
    this.hasNewIndex = parts.index.nextSegment === undefined;
  }

  /** Lists the directory, and removes the segments without live shards. */
  static async open(parts: SegmentSetParts): Promise<SegmentSet> {
    const { index, state } = parts;
    const set = new SegmentSet(parts);
    await set.#discover();
    if (index.nextSegment === undefined && !parts.isReadOnly)
      await index.setNextSegment(state.current.nextSegment);
    const totals = index.totals();
    const isAllAlive =
      totals !== undefined && [...set.#segments.keys()].every((number) => totals.has(number));
    const count = isAllAlive ? { totals, damagedRows: 0 } : index.recount();
    for (const [number, alive] of count.totals) {
      if (set.#segments.has(number)) continue;
      parts.logger.error('a segment is missing, its shards are lost', { segment: number, ...alive });
      set.#segments.set(number, new Segment(parts.directory, number, FILE_HEADER_BYTES));
    }
    if (count.damagedRows > 0) {
      const rows = count.damagedRows;
      parts.logger.error('rows of the index are damaged: segments are kept until they are repaired', {
        rows,
      });
    }
    set.adopt(count);
    for (const segment of set.#segments.values()) set.settle(segment);
    await set.idle();
    return set;
  }

  get freesInPlace(): boolean {
    return this.#parts.freesInPlace;
  }

  get count(): number {
    return this.#segments.size;
  }

  /** All segments, in no order. */
  all(): Iterable<Segment> {
    return this.#segments.values();
  }

  find(number: number): Segment | undefined {
    return this.#segments.get(number);
  }

  /** A segment that a row of the index names. */
  get(number: number): Segment {
    const segment = this.#segments.get(number);
    if (segment === undefined) throw new PredastoreError('shard-corrupt', `segment ${number} is unknown`);
    return segment;
  }

  /** Reserves space for a shard of `lengthBytes`. The caller must call `releaseWriter`. */
  async reserve(lengthBytes: number, wanted: WriteClass): Promise<Reservation> {
    const { segmentBytesMax, inlineBytesMax } = this.#parts;
    const bytes = extentBytes({ format: 2, lengthBytes });
    const isInline = lengthBytes <= inlineBytesMax;
    const writeClass = isInline && wanted === 'direct' ? 'new' : wanted;
    const roomBytes = segmentBytesMax() - FILE_HEADER_BYTES - bytes;
    if (roomBytes < 0) {
      const own = await this.#create(writeClass);
      const reservation = this.#take(own, bytes, isInline);
      this.retire(own);
      return reservation;
    }
    for (;;) {
      const active = this.#active.get(writeClass);
      if (active !== undefined && active.extentBytes + active.pendingInlineBytes <= roomBytes) {
        return this.#take(active, bytes, isInline);
      }
      await this.#rollOnce(writeClass);
    }
  }

  /**
   * Returns an extent that was never submitted for commit. Its space is reused only if no extent follows it.
   */
  giveBack({ segment, isInline, offset, bytes }: Reservation): void {
    if (isInline) return;
    if (segment.end === offset + bytes && !segment.retired) segment.end = offset;
  }

  releaseWriter({ segment, isInline, bytes }: Reservation): void {
    assert(segment.writers > 0, 'a writer releases its segment once');
    segment.writers -= 1;
    if (isInline) segment.pendingInlineBytes -= bytes;
    else segment.pendingBytes -= bytes;
    this.settle(segment);
  }

  /** Keeps the bytes of a shard until `unpin`, even if it is deleted or moved. */
  pin(segment: Segment, entry: IndexEntry): void {
    segment.readers += 1;
    segment.pinned.push(entry);
  }

  unpin(segment: Segment, entry: IndexEntry): void {
    const at = segment.pinned.lastIndexOf(entry);
    assert(at >= 0, 'a shard is unpinned once');
    segment.pinned.splice(at, 1);
    this.releaseReader(segment);
  }

  /** Makes the copies of shards from `source` outrank their originals, which may then be freed one by one. */
  moveOnlyBeyond(source: Segment): void {
    const target = this.#active.get('moved');
    if (target !== undefined && target.number < source.number) this.retire(target);
  }

  releaseReader(segment: Segment): void {
    assert(segment.readers > segment.pinned.length, 'every pinned shard keeps a reader of its segment');
    segment.readers -= 1;
    this.settle(segment);
  }

  /** Stops reserving extents in a segment. */
  retire(segment: Segment): void {
    this.#shut(segment);
    this.settle(segment);
  }

  /**
   * Retires an active segment that is mostly dead, so that it can be compacted. A store that keeps rewriting
   * a little data would otherwise fill a whole segment before reclaiming any of it.
   */
  retireWasteful(liveFractionMin: number, extentBytesMin = this.#activeReclaimBytes()): void {
    for (const segment of [...this.#active.values()]) {
      if (segment.extentBytes >= extentBytesMin && segment.liveFraction < liveFractionMin)
        this.retire(segment);
    }
  }

  /** Call it after a failed fsync. Unsynced data may be lost, even if later syncs succeed. */
  poison(segment: Segment, cause: PredastoreError): void {
    segment.poison ??= cause;
    this.#parts.logger.error('a segment failed to sync and accepts no more writes; check the disk', {
      segment: segment.number,
      reason: cause.message,
    });
    this.retire(segment);
  }

  /** Closes or removes a segment that is no longer needed. Called after every change of its state. */
  settle(segment: Segment): void {
    if (segment.writers > 0 || this.#parts.isReadOnly) return;
    if (segment.isDead && segment.extentBytes >= this.#activeReclaimBytes()) this.#shut(segment);
    if (!segment.retired) return;
    if (segment.isDead && this.#segments.delete(segment.number)) {
      this.#inBackground('removing a segment', this.#remove(segment));
    } else if (segment.handles !== undefined) {
      this.#inBackground('closing a segment', this.#closeHandles(segment));
    }
  }

  /** Reloads the totals from the index, at startup or after a commit with an unknown outcome. */
  adopt(count: LiveCount): void {
    for (const segment of this.#segments.values()) segment.totals = totalsIn(count, segment.number);
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#rolling.values());
    this.#active.clear();
    await this.idle();
    await Promise.all([...this.#segments.values()].map((segment) => this.#closeHandles(segment)));
  }

  #take(segment: Segment, wantedBytes: number, isInline: boolean): Reservation {
    const { key, direct } = present(segment.handles, 'the files of a segment that takes shards');
    assert(!segment.retired, 'a retired segment takes no shard');
    segment.writers += 1;
    if (isInline) {
      segment.pendingInlineBytes += wantedBytes;
      return { segment, key, isInline, offset: 0, bytes: wantedBytes };
    }
    const bytes = direct === undefined ? wantedBytes : wholePages(wantedBytes);
    const offset = segment.end;
    segment.end += bytes;
    segment.pendingBytes += bytes;
    return { segment, key, isInline, offset, bytes };
  }

  #shut(segment: Segment): void {
    segment.retired = true;
    for (const [writeClass, active] of this.#active) if (active === segment) this.#active.delete(writeClass);
  }

  async #rollOnce(writeClass: WriteClass): Promise<void> {
    const running =
      this.#rolling.get(writeClass) ?? this.#roll(writeClass).finally(() => this.#rolling.delete(writeClass));
    this.#rolling.set(writeClass, running);
    await running;
  }

  async #roll(writeClass: WriteClass): Promise<void> {
    const before = this.#active.get(writeClass);
    const next = await this.#create(writeClass);
    this.#active.set(writeClass, next);
    if (before !== undefined) this.retire(before);
  }

  async #create(writeClass: WriteClass): Promise<Segment> {
    const { state, directory, files, keys, random, index } = this.#parts;
    const { nextSegment } = await state.update((current) => ({ nextSegment: current.nextSegment + 1 }));
    const number = nextSegment - 1;
    await index.setNextSegment(state.current.nextSegment);
    const key = keys.newSegmentKey(random);
    const opened: OpenFile[] = [];
    try {
      for (const kind of ['segment', 'sidecar'] as const)
        opened.push(await this.#createFile(number, kind, key.salt));
      await onDisk('syncing the segment directory', files.syncDirectory(directory));
    } catch (error) {
      await Promise.all(opened.map((file) => file.close()));
      this.#inBackground('removing a partly created segment', this.#unlink(number));
      throw error;
    }
    const data = present(opened[0], 'segment');
    const direct = writeClass === 'direct' ? data.beginDirect?.() : undefined;
    const handles = { key, data, sidecar: present(opened[1], 'sidecar'), direct };
    const segment = new Segment(directory, number, FILE_HEADER_BYTES, handles);
    this.#segments.set(number, segment);
    return segment;
  }

  async #createFile(segment: number, kind: FileKind, salt: string): Promise<OpenFile> {
    const { files, directory, state, clock } = this.#parts;
    const path = join(directory, segmentFileName(segment, kind === 'segment' ? 'seg' : 'idx'));
    const file = await onDisk('creating a segment', files.open(path, 'create'));
    const { storeId, keySlots } = state.current;
    const keySlot = present(keySlots.at(-1), 'a key slot');
    const header = encodeFileHeader({ kind, storeId, segment, createdMs: clock.nowMs(), keySlot, salt });
    try {
      await file.pwrite(header, 0);
      await file.datasync();
      return file;
    } catch (error) {
      await file.close();
      throw diskError('writing a segment header', error);
    }
  }

  async #discover(): Promise<void> {
    const { files, directory, state, index, logger } = this.#parts;
    const names = await onDisk('listing segments', files.readdir(directory));
    for (const name of names) {
      if (parseSegmentFileName(name) === undefined)
        logger.warn('ignoring an unknown file in the segment directory', { name });
    }
    for (const number of segmentNumbersIn(names)) {
      if (number >= state.current.nextSegment)
        throw storeRewound(`the state file is older than segment ${number}`);
      if (number >= (index.nextSegment ?? Infinity))
        throw storeRewound(`the index is older than segment ${number}`);
      this.#segments.set(number, await onDisk('opening a segment', this.#inspect(number)));
    }
  }

  async #inspect(number: number): Promise<Segment> {
    const data = await this.#inspectFile(number, 'seg');
    const sidecar = await this.#inspectFile(number, 'idx');
    const segment = new Segment(this.#parts.directory, number, data.end);
    if (this.freesInPlace) segment.noteAllocated(data.allocatedBytes);
    const header = data.header ?? sidecar.header;
    const isFormat1 = header !== undefined && header.salt === undefined;
    // A crash can cut off only the padding of the last entry, which is then still whole and counts with its
    // padding.
    if (!isFormat1) segment.sidecarEnd = Math.ceil(sidecar.end / ENTRY_STEP_BYTES) * ENTRY_STEP_BYTES;
    return segment;
  }

  async #inspectFile(segment: number, extension: 'seg' | 'idx'): Promise<FoundFile> {
    const { files, directory, logger, state } = this.#parts;
    const name = segmentFileName(segment, extension);
    const file = await ifExists(files.open(join(directory, name), 'read'));
    if (file === undefined) {
      logger.warn('a file of a segment is missing', { segment, name });
      return { end: FILE_HEADER_BYTES, allocatedBytes: 0, header: undefined };
    }
    try {
      const end = Math.max(FILE_HEADER_BYTES, await file.sizeBytes());
      const header = await this.#readHeader(file, segment);
      if (
        header !== undefined &&
        (header.segment !== segment || !header.storeId.equals(state.current.storeId))
      ) {
        logger.warn('a segment file header names another segment or store', { segment });
      }
      return { end, allocatedBytes: await file.allocatedBytes(), header };
    } finally {
      await file.close();
    }
  }

  async #readHeader(file: OpenFile, segment: number): Promise<FileHeader | undefined> {
    try {
      const page = Buffer.alloc(FILE_HEADER_BYTES);
      return decodeFileHeader(page.subarray(0, await file.pread(page, 0)));
    } catch (error) {
      // No shard depends on the header: rows and fragments are authenticated without it.
      this.#parts.logger.warn('a segment header is damaged', { segment, reason: messageOf(error) });
      return undefined;
    }
  }

  async #remove(segment: Segment): Promise<void> {
    const { cache } = this.#parts;
    await this.#closeHandles(segment);
    await cache.drop(segment.path);
    await cache.drop(segment.sidecarPath);
    await this.#unlink(segment.number);
    this.#parts.logger.info('a dead segment was removed', {
      segment: segment.number,
      bytes: segment.extentBytes,
    });
  }

  async #unlink(number: number): Promise<void> {
    const { files, directory } = this.#parts;
    await ifExists(files.unlink(join(directory, segmentFileName(number, 'seg'))));
    await ifExists(files.unlink(join(directory, segmentFileName(number, 'idx'))));
    await files.syncDirectory(directory);
  }

  async #closeHandles(segment: Segment): Promise<void> {
    const { handles } = segment;
    segment.handles = undefined;
    await Promise.all([handles?.data.close(), handles?.sidecar.close()]);
  }

  #activeReclaimBytes(): number {
    return Math.min(ACTIVE_RECLAIM_BYTES, this.#parts.segmentBytesMax() / 2);
  }

  #inBackground(what: string, work: Promise<void>): void {
    const done = work
      .catch((error: unknown) => this.#parts.logger.warn(`${what} failed`, { reason: messageOf(error) }))
      .finally(() => this.#background.delete(done));
    this.#background.add(done);
  }

  /** Waits until nothing is being closed or removed. */
  async idle(): Promise<void> {
    while (this.#background.size > 0) await Promise.all(this.#background);
  }
}
