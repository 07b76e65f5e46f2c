// Writes one metadata mirror: an image of the view, and then every change until it is stopped or fails.
//
// Invariants:
//   1. The file gets the name of a mirror only when it is complete and durable, and the view has been
//      verified. Until then the previous mirror of the disk stays as it is.
//   2. No request waits for the disk. Changes wait in memory, and the writer fails if they exceed its limit.
//   3. After any failure nothing more is appended, so the file never has a gap.
//   4. Only the image needs room for a copy. Changes are limited in size, and may use the metadata's room.

import { join } from 'node:path';
import type { TailMessage } from '../../../net/bus/jetstream/stream-session.ts';
import type { TailBatch } from '../../../net/bus/jetstream/stream-tail.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { ExportedView, ViewExport } from '../../../metadata/recovery/view-export.ts';
import { VIEW_FILE } from '../../../metadata/view/view-file.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { OpenFile } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { settled } from '../../../base/platform/task.ts';
import type { SpaceAccounts, SpaceClaim } from '../../../base/platform/space-account.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import type { DiskCipher } from '../../../storage/disks/disk-cipher.ts';
import { CHANGES_BYTES_MAX, encodedBytes, MIRROR_FILE, MirrorAppender, readFrames } from './mirror-format.ts';

/** Changes wait this long, so that they share one write and one sync. */
const FLUSH_DELAY_MS = 250;
/** A mirror is not current while a change has waited this long for the disk. */
const LAG_MS_MAX = 3_000;
/** How often the writer checks that its file is still the mirror of the disk. */
const PLACE_CHECK_MS = 10_000;
const STOP_WAIT_MS = 5_000;
const PIECE_BYTES = 1024 * 1024;
/** Gigabytes that are synced at once would delay the shards of the same disk. */
const SYNC_BYTES = 16 * PIECE_BYTES;
/** Limits the changes on a small disk, so that a mirror and its replacement fit below the full watermark. */
const CHANGES_FRACTION_MAX = 0.005;

export interface MirrorWriterParts extends Pick<Runtime, 'clock' | 'random'> {
  readonly source: Pick<ViewExport, 'follow' | 'image' | 'verify'>;
  readonly cipher: DiskCipher;
  readonly accounts: SpaceAccounts;
  /** A new mirror is due when the changes take more room than this and than the image. */
  readonly changesBytesMax: number;
}

interface Pending extends TailBatch {
  readonly messages: TailMessage[];
  readonly bytes: number;
  readonly sinceMs: number;
}

export class MirrorWriter {
  /** Why the writer has ended, as a clause; undefined while it runs and after `stop`. */
  failure: string | undefined;
  /** The generation of the view in the image; undefined until the file is the mirror of the disk. */
  generation: number | undefined;
  /** Whether the file has the name of the mirror, or is about to get it. */
  isInPlace = false;
  readonly startedMs: number;
  readonly #parts: MirrorWriterParts;
  readonly #disk: Disk;
  readonly #ending = new AbortController();
  readonly #unfollow: () => void;
  readonly #running: Promise<void>;
  #exported: ExportedView | undefined;
  #pending: Pending | undefined;
  /** Since when the changes that are being written have waited. */
  #writingSinceMs: number | undefined;
  #diskBytes = Infinity;
  #changesBytes = 0;
  #syncedBytes = 0;
  #wake = new AbortController();

  constructor(parts: MirrorWriterParts, disk: Disk) {
    this.#parts = parts;
    this.#disk = disk;
    this.startedMs = parts.clock.monotonicMs();
    this.#unfollow = parts.source.follow({
      onBatch: (batch) => this.#take(batch),
      onReplaced: () => this.#end('the metadata view was replaced'),
    });
    this.#running = this.#run().catch((error: unknown) => this.#end(messageOf(error)));
  }

  /** Whether the mirror of the disk has every change but those of the last moment. */
  get isCurrent(): boolean {
    if (this.generation === undefined || this.#ending.signal.aborted) return false;
    const sinceMs = this.#writingSinceMs;
    return sinceMs === undefined || this.#parts.clock.monotonicMs() - sinceMs < LAG_MS_MAX;
  }

  /** Whether the mirror counts as current, but has not yet synced a change from up to that monotonic time. */
  isSyncing(untilMs: number): boolean {
    return this.isCurrent && (this.#writingSinceMs ?? this.#pending?.sinceMs ?? Infinity) <= untilMs;
  }

  get isOversized(): boolean {
    return this.#changesBytes > this.#changesBytesMax;
  }

  /** Reads the mirror of the disk. Undefined if everything that this writer has synced is intact. */
  async findDamage(signal: AbortSignal): Promise<string | undefined> {
    const disk = this.#disk;
    const path = join(disk.path, MIRROR_FILE);
    const syncedBytes = this.#syncedBytes;
    let readBytes = 0;
    try {
      const file = await disk.guard(disk.files.open(path, 'read'));
      try {
        const frames = readFrames(file, path, this.#parts.cipher);
        while (readBytes < syncedBytes && !signal.aborted) {
          const frame = await disk.guard(frames.next());
          if (frame.done === true) return `it cannot be read after byte ${readBytes} of ${syncedBytes}`;
          readBytes = frame.value.endsAt;
        }
        return undefined;
      } finally {
        settled(file.close(), 'it was only read');
      }
    } catch (error) {
      return messageOf(error);
    }
  }

  /** Ends the writer, whose mirror is no longer current. */
  fail(failure: string): void {
    this.#end(failure);
  }

  /** Writes the changes that are waiting. It does not wait long for a slow disk. */
  async stop(): Promise<void> {
    this.#end(undefined);
    await settledWithin(this.#parts.clock, STOP_WAIT_MS, this.#running);
    await this.#exported?.image.close();
  }

  get #changesBytesMax(): number {
    const bytesMax = Math.min(this.#parts.changesBytesMax, this.#diskBytes * CHANGES_FRACTION_MAX);
    return Math.max(bytesMax, this.#exported?.image.bytes ?? 0);
  }

  #take({ messages, applied, safe }: TailBatch): void {
    const before = this.#pending;
    const bytes = (before?.bytes ?? 0) + encodedBytes(messages);
    if (bytes > CHANGES_BYTES_MAX) {
      this.#end('the disk does not keep up with the changes');
      return;
    }
    const all = before?.messages ?? [];
    for (const message of messages) all.push(message);
    const sinceMs = before?.sinceMs ?? this.#parts.clock.monotonicMs();
    this.#pending = { messages: all, applied, safe, bytes, sinceMs };
    if (before === undefined) this.#wake.abort();
  }

  #end(failure: string | undefined): void {
    if (this.#ending.signal.aborted) return;
    this.failure = failure;
    if (failure !== undefined) this.#pending = undefined;
    this.#unfollow();
    this.#ending.abort();
    this.#wake.abort();
  }

  async #run(): Promise<void> {
    const disk = this.#disk;
    await disk.guard(removeUnfinishedMirrors(disk));
    const space = await disk.guard(this.#parts.accounts.of(disk.files, disk.path));
    this.#diskBytes = space.totalBytes;
    await space.withClaim(0, 'copies', (claim) => this.#write(claim));
  }

  async #write(claim: SpaceClaim): Promise<void> {
    const { cipher, random } = this.#parts;
    const disk = this.#disk;
    const { files } = disk;
    const path = join(disk.path, MIRROR_FILE);
    const temporary = `${path}.${random.bytes(8).toString('hex')}.new`;
    const file = await disk.guard(files.open(temporary, 'create'));
    try {
      const pwrite: OpenFile['pwrite'] = (bytes, position) =>
        file.pwrite(bytes, position).finally(() => claim.written(bytes.length));
      const appender = new MirrorAppender({ pwrite }, cipher, random);
      const exported = await this.#writeImage(file, appender, claim);
      await this.#flushDuring(this.#parts.source.verify(exported), file, appender);
      await this.#flush(file, appender);
      this.#ending.signal.throwIfAborted();
      const identity = await disk.guard(files.identityOf(temporary));
      this.isInPlace = true;
      await disk.guard(files.rename(temporary, path));
      await disk.guard(files.syncDirectory(disk.path));
      this.generation = exported.generation;
      await this.#appendChanges(file, appender, async () => {
        if ((await disk.guard(ifExists(files.identityOf(path)))) !== identity)
          this.#end(`${path} was removed or replaced`);
      });
    } finally {
      settled(file.close(), 'nothing relies on what was not synced');
      if (this.generation === undefined) settled(files.unlink(temporary), 'the next mirror removes it');
    }
  }

  async #writeImage(file: OpenFile, appender: MirrorAppender, claim: SpaceClaim): Promise<ExportedView> {
    const { source, clock } = this.#parts;
    const disk = this.#disk;
    const exported = (this.#exported = await source.image());
    const { stream, applied, image } = exported;
    try {
      await claim.require(image.bytes);
      const writtenMs = Math.floor(clock.nowMs());
      await disk.guard(
        appender.head({ stream, viewFile: VIEW_FILE, bytes: image.bytes, applied, writtenMs }),
      );
      const piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
      for (let offset = 0; offset < image.bytes; offset += PIECE_BYTES) {
        this.#ending.signal.throwIfAborted();
        await disk.guard(appender.image(piece.subarray(0, await image.read(piece, offset))));
        if (offset % SYNC_BYTES === SYNC_BYTES - PIECE_BYTES) await this.#flush(file, appender);
      }
      return exported;
    } finally {
      await image.close();
    }
  }

  /** The changes would otherwise exceed their limit in memory while a large view is verified. */
  async #flushDuring(work: Promise<void>, file: OpenFile, appender: MirrorAppender): Promise<void> {
    const done = new AbortController();
    const working = work.finally(() => done.abort());
    for (;;) {
      await settledWithin(this.#parts.clock, FLUSH_DELAY_MS, working);
      if (done.signal.aborted) return working;
      this.#ending.signal.throwIfAborted();
      if (this.#pending !== undefined) await this.#flush(file, appender);
    }
  }

  async #appendChanges(
    file: OpenFile,
    appender: MirrorAppender,
    checkPlace: () => Promise<void>,
  ): Promise<void> {
    const { clock } = this.#parts;
    const { signal } = this.#ending;
    let checkedMs = clock.monotonicMs();
    while (!signal.aborted) {
      this.#wake = new AbortController();
      if (this.#pending === undefined) await clock.sleep(PLACE_CHECK_MS, this.#wake.signal);
      if (this.#pending !== undefined) {
        await clock.sleep(Math.max(0, this.#pending.sinceMs + FLUSH_DELAY_MS - clock.monotonicMs()), signal);
        await this.#flush(file, appender);
      }
      if (this.#changesBytes > 2 * this.#changesBytesMax)
        this.#end('it has reached its largest size, and no new one could be written');
      if (clock.monotonicMs() - checkedMs < PLACE_CHECK_MS) continue;
      checkedMs = clock.monotonicMs();
      await checkPlace();
    }
    if (this.#pending !== undefined) await this.#flush(file, appender);
  }

  /** Appends the changes that are waiting, and syncs the file. */
  async #flush(file: OpenFile, appender: MirrorAppender): Promise<void> {
    const pending = this.#pending;
    this.#pending = undefined;
    this.#writingSinceMs = pending?.sinceMs;
    if (pending !== undefined) await this.#disk.guard(appender.changes(pending, this.#parts.clock.nowMs()));
    await this.#disk.guard(file.datasync());
    this.#syncedBytes = appender.bytes;
    this.#changesBytes += pending?.bytes ?? 0;
    this.#writingSinceMs = undefined;
  }
}

/** Removes what an interrupted writer has left on the disk. */
export async function removeUnfinishedMirrors({ files, path }: Disk): Promise<void> {
  for (const name of await files.readdir(path))
    if (name.startsWith(`${MIRROR_FILE}.`) && name.endsWith('.new'))
      await ifExists(files.unlink(join(path, name)));
}
