// Keeps a file on every file system of a node, and gives up its space when another program has filled the
// disk. A start, the NATS server, the indexes and compaction all have to write before a deletion frees
// anything.
//
// Invariants:
//   1. Each file system under the node's directories has at most one reserve file. Any length is valid.
//   2. The reserve is released only within the metadata's room, and grows only above the lowest full
//      watermark. Uploads therefore never cause a release, and growth never causes the next one.
//   3. A running node keeps the second half until the free space has stopped falling, because the program
//      that fills the disk would take that too. It never releases the last third, which lets the node start
//      after such a program has taken everything else.
//   4. The reserve is optional. A failure to create or release it is logged and does not stop the node.

import { randomFillSync } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../base/core/errors.ts';
import { MIB } from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Files, SpaceStat } from '../../base/platform/files.ts';
import { commitFreedSpace, freesInPlace } from '../../base/platform/freed-space.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import { metadataRoomOf, spaceAccountsOf, WORKING_ROOM_BYTES } from '../../base/platform/space-account.ts';
import { Task } from '../../base/platform/task.ts';

/** Enough to rewrite a JetStream block of 8 MiB, to copy a shard of 4 MiB, and to record the deletions. */
const USUAL_BYTES = 24 * MIB;
const RESERVE_BYTES = { least: 8 * MIB, max: 256 * MIB };
/** A large disk has larger indexes and shards. It reserves 32 MiB for each TiB. */
const LARGE_DISK_FRACTION = 2 ** -15;
/** A smaller file system has no reserve. */
const DISK_BYTES_MIN = 64 * MIB;
/** The free space counts as falling if it has lost this much since the last look. */
const FALLING_BYTES = MIB / 4;
const LOOK_INTERVAL_MS = 5_000;
const NOTICE_INTERVAL_MS = 10 * 60_000;
const RESERVE_FILE = 'space-reserve';

export interface SpaceReserveParts extends Pick<Runtime, 'clock' | 'logger' | 'spaceAccounts'> {
  readonly files: Files;
  /** The node's directory first; then those below it that an operator may have mounted from elsewhere. */
  readonly directories: readonly string[];
}

export class SpaceReserve {
  readonly #parts: SpaceReserveParts;
  readonly #task: Task;
  readonly #notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  /** By directory, as of the last look. */
  readonly #availableBytes = new Map<string, number>();

  constructor(parts: SpaceReserveParts) {
    this.#parts = parts;
    this.#task = new Task({
      name: 'making the space reserve',
      clock: parts.clock,
      intervalMs: LOOK_INTERVAL_MS,
      sharedTickMs: LOOK_INTERVAL_MS,
      step: () => this.look(),
      onFailure: (reason) => this.#warn(reason),
    });
  }

  /** Releases the reserve on each full disk. Call it before a start writes anything. */
  makeRoom(): Promise<void> {
    return this.#inEachPlace(async (directory, space, heldBytes) => {
      if (heldBytes > 0 && isShort(space)) await this.#shrink(directory, space, 0);
    });
  }

  /** Looks now, and then periodically. */
  start(): void {
    this.#task.start(this.#parts.logger);
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Shrinks the reserve where space is short, and completes it where there is room. */
  look(): Promise<void> {
    return this.#inEachPlace(async (directory, space, heldBytes) => {
      const wantedBytes = reserveBytesOf(space.totalBytes);
      const lostBytes = (this.#availableBytes.get(directory) ?? Infinity) - space.availableBytes;
      this.#availableBytes.set(directory, space.availableBytes);
      // The released half must not count as the end of the shortage.
      const factor = heldBytes === wantedBytes / 2 ? 2 : 1;
      if (!isShort(space, factor)) return this.#grow(directory, heldBytes, wantedBytes);
      const keptBytes = lostBytes >= FALLING_BYTES ? wantedBytes / 2 : wholeMib(wantedBytes / 3);
      if (heldBytes <= keptBytes) return;
      await this.#shrink(directory, space, keptBytes);
      this.#availableBytes.set(directory, space.availableBytes + heldBytes - keptBytes);
    });
  }

  async #inEachPlace(
    work: (directory: string, space: SpaceStat, heldBytes: number) => Promise<void>,
  ): Promise<void> {
    for (const directory of await this.#places()) {
      try {
        const space = await this.#parts.files.statfs(directory);
        const held = await ifExists(stat(join(directory, RESERVE_FILE)));
        await work(directory, space, held?.size ?? 0);
      } catch (error) {
        this.#task.noteFailure(messageOf(error));
        this.#warn(`${directory}: ${messageOf(error)}`);
      }
    }
  }

  #warn(reason: string): void {
    const { clock, logger } = this.#parts;
    if (this.#notice.isDue(reason, clock.monotonicMs()))
      logger.warn('failed to create or release the space reserve', { reason });
  }

  async #shrink(directory: string, { type }: SpaceStat, keptBytes: number): Promise<void> {
    const { files, logger } = this.#parts;
    const path = join(directory, RESERVE_FILE);
    if (keptBytes === 0) await files.unlink(path);
    else {
      const file = await files.open(path, 'update');
      await file.truncate(keptBytes).finally(() => file.close());
    }
    if (!freesInPlace(type)) await commitFreedSpace({ files, directory, logger });
    logger.warn('the disk is full: the space reserve was released', { directory, keptBytes });
  }

  /** Takes whatever room there is, because uploads may never leave enough for the whole reserve. */
  async #grow(directory: string, heldBytes: number, wantedBytes: number): Promise<void> {
    if (heldBytes >= wantedBytes) return;
    const { files } = this.#parts;
    const space = await spaceAccountsOf(this.#parts).of(files, directory);
    const bytes = Math.min(wantedBytes - heldBytes, wholeMib(space.roomFor('reserve')));
    if (bytes <= 0) return;
    await space.withClaim(bytes, 'reserve', async (claim) => {
      const path = join(directory, RESERVE_FILE);
      // A crash of an earlier release may have left this file.
      await ifExists(files.unlink(`${path}.new`));
      const file = (await ifExists(files.open(path, 'update'))) ?? (await files.open(path, 'create'));
      try {
        // Random, so that no file system compresses it away.
        const block = randomFillSync(Buffer.alloc(MIB));
        const writer = claim.writerOf(file);
        for (let at = 0; at < bytes; at += MIB) {
          await writer.pwrite(block.subarray(0, bytes - at), heldBytes + at);
          // Each sync ends an extent, and a truncation on Btrfs frees only whole ones.
          if (!freesInPlace(space.fileSystemType)) await file.datasync();
        }
        await file.datasync();
      } finally {
        await file.close();
      }
    });
    await files.syncDirectory(directory);
  }

  /** The first directory on each file system. Directories that do not exist yet are skipped. */
  async #places(): Promise<readonly string[]> {
    const places = new Map<number, string>();
    for (const directory of this.#parts.directories) {
      const device = (await ifExists(stat(directory)))?.dev;
      if (device !== undefined && !places.has(device)) places.set(device, directory);
    }
    return [...places.values()];
  }
}

function reserveBytesOf(totalBytes: number): number {
  if (totalBytes < DISK_BYTES_MIN) return 0;
  const bytes = Math.max(Math.min(USUAL_BYTES, totalBytes / 40), totalBytes * LARGE_DISK_FRACTION);
  return wholeMib(Math.min(RESERVE_BYTES.max, Math.max(RESERVE_BYTES.least, bytes)));
}

function isShort({ availableBytes, totalBytes }: SpaceStat, factor = 1): boolean {
  const bytes = Math.min(reserveBytesOf(totalBytes), metadataRoomOf(totalBytes, 0)) / 2;
  return availableBytes < Math.max(WORKING_ROOM_BYTES, factor * bytes);
}

function wholeMib(bytes: number): number {
  return Math.floor(bytes / MIB) * MIB;
}
