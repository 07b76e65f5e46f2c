// Decides whether a disk is written to or only read.
//
// Invariants:
//   1. After a write has failed with a device error, the disk is not written to for a while, so that its
//   state does not flap.
//   2. Such a disk counts as readable only if its device answers a read. The page cache can make a dead disk
//      look readable, and a page fault in its memory-mapped index would end the process.

import { join } from 'node:path';
import { isDeviceError, messageOf } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { OpenFile } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { SyncTime, timeSync } from '../../base/platform/sync-time.ts';
import { STATE_FILE } from '../segments/format/state-file.ts';
import type { DiskFiles } from './disk-files.ts';
import { probeWrite } from './disk-probe.ts';

export const READ_ONLY_REMEDY =
  'Mount it read-write, and let the user of s3d write to it (its systemd unit protects /usr, /etc and /home)';

export interface WriteAccessParts {
  readonly files: DiskFiles;
  readonly path: string;
  readonly clock: Clock;
  readonly tick: () => number;
  readonly suspensionTicks: () => number;
}

export class WriteAccess {
  /** How long the syncs of the probes have taken. */
  readonly syncTime: SyncTime;
  readonly #parts: WriteAccessParts;
  #suspension: { readonly problem: string; readonly untilTick: number } | undefined;

  constructor(parts: WriteAccessParts) {
    this.#parts = parts;
    this.syncTime = new SyncTime(parts.clock);
  }

  /** Why the disk takes no writes, with the remedy; undefined if it does. Rejects if it cannot be read. */
  async problem(): Promise<string | undefined> {
    const { files, path, tick } = this.#parts;
    const suspension = this.#suspension;
    const problem =
      suspension !== undefined && tick() < suspension.untilTick ? suspension.problem : await this.#probe();
    if (problem !== undefined) await ifExists(files.readUncached(join(path, STATE_FILE)));
    return problem;
  }

  /** Stops the writes because of a device error. Returns the problem. */
  suspend(error: unknown): string {
    const { path, tick, suspensionTicks } = this.#parts;
    const remedy = 'Add a disk if the node has no other, and remove this one once its shards are copied';
    const problem = `${path} fails writes (${messageOf(error)}). ${remedy}.`;
    this.#suspension = { problem, untilTick: tick() + suspensionTicks() };
    return problem;
  }

  async #probe(): Promise<string | undefined> {
    const { files, path, clock } = this.#parts;
    const sync = async (file: OpenFile): Promise<void> => this.syncTime.add(await timeSync(file, clock));
    try {
      if ((await probeWrite(files, path, sync)) !== 'read-only') return undefined;
      return `${path} is read-only. ${READ_ONLY_REMEDY}, or remove the disk.`;
    } catch (error) {
      if (!isDeviceError(error)) throw error;
      return this.suspend(error);
    }
  }
}
