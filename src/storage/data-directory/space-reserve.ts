// Reserves disk space on every file system of a node, so that the node can start after another program has
// filled the disk.
//
// A start needs a few blocks for the process record, a new state file and LMDB pages. A node that cannot
// start cannot delete objects either, so an operator could not free space through it.
//
// Invariants:
//   1. Each file system under the node's directories has at most one reserve file of RESERVE_BYTES.
//   2. The reserve is released only before a start that might otherwise fail, and is recreated only when
//      there is ample free space.
//   3. The reserve is optional. A failure to create or release it is logged and does not stop the node.

import { randomFillSync } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { Task } from '../../base/platform/task.ts';

const MIB = 1024 * 1024;
/** Enough for dozens of starts, and small compared with the 5 % of a disk that writers leave free. */
export const RESERVE_BYTES = 8 * MIB;
/** With less free space a start may fail, because it writes a few hundred KiB. */
const START_ROOM_BYTES = 2 * MIB;
/** The reserve is created only if this much space is free. */
const PLENTY_BYTES = 8 * RESERVE_BYTES;
/** A released reserve is recreated at most this long after space becomes available. */
const LOOK_INTERVAL_MS = 10 * 60_000;
const RESERVE_FILE = 'space-reserve';

export interface SpaceReserveParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly files: Files;
  /** The node's directory first; then those below it that an operator may have mounted from elsewhere. */
  readonly directories: readonly string[];
}

export class SpaceReserve {
  readonly #parts: SpaceReserveParts;
  readonly #task: Task;

  constructor(parts: SpaceReserveParts) {
    this.#parts = parts;
    this.#task = new Task({
      name: 'making the space reserve',
      clock: parts.clock,
      intervalMs: LOOK_INTERVAL_MS,
      step: () => this.#makeMissing(),
      onFailure: (reason) => parts.logger.error('making the space reserve failed', { reason }),
    });
  }

  /** Releases the reserve on each full disk. Call it before a start writes anything. */
  async makeRoom(): Promise<void> {
    const { files, logger } = this.#parts;
    for (const directory of await this.#places()) {
      try {
        const { availableBytes } = await files.statfs(directory);
        if (availableBytes >= START_ROOM_BYTES || !(await isThere(join(directory, RESERVE_FILE)))) continue;
        await files.unlink(join(directory, RESERVE_FILE));
        logger.warn('the disk is full: the space reserve was released for this start', { directory });
      } catch (error) {
        logger.warn('failed to release the space reserve', { directory, reason: messageOf(error) });
      }
    }
  }

  /** Creates the missing reserve files now, and checks again periodically. */
  start(): void {
    this.#task.start(this.#parts.logger);
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #makeMissing(): Promise<void> {
    const { files, logger } = this.#parts;
    for (const directory of await this.#places()) {
      try {
        if (await isThere(join(directory, RESERVE_FILE))) continue;
        const { availableBytes } = await files.statfs(directory);
        if (availableBytes >= PLENTY_BYTES) await this.#make(directory);
      } catch (error) {
        this.#task.noteFailure(messageOf(error));
        logger.warn('failed to create the space reserve', { directory, reason: messageOf(error) });
      }
    }
  }

  /**
   * Writes to a temporary name first, so that a file truncated by a crash is not mistaken for a full reserve.
   */
  async #make(directory: string): Promise<void> {
    const { files } = this.#parts;
    const unfinished = join(directory, `${RESERVE_FILE}.new`);
    if (await isThere(unfinished)) await files.unlink(unfinished);
    const file = await files.open(unfinished, 'create');
    try {
      // Random, so that no file system compresses it away.
      const block = randomFillSync(Buffer.alloc(MIB));
      for (let at = 0; at < RESERVE_BYTES; at += MIB) await file.pwrite(block, at);
      await file.datasync();
    } finally {
      await file.close();
    }
    await files.rename(unfinished, join(directory, RESERVE_FILE));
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

async function isThere(path: string): Promise<boolean> {
  return (await ifExists(stat(path))) !== undefined;
}
