// Keeps a sealed copy of the configuration directory on the disks of a node, so that the keys do not go with
// the disk that holds them, and reports which copies were observed to be current.
//
// Invariants:
//   1. A copy is replaced only by a complete snapshot (enrollment/config-snapshot.ts), and atomically.
//   2. A node that may have no copies removes them, because the secret that opens them may have been retired.
//      So does a drained disk, which is about to leave the machine.

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { errorCodeOf, isDeviceError, messageOf } from '../../../base/core/errors.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { SealedConfigStatus } from '../../../contracts/disk-status.ts';
import { replaceOnDisk } from '../../../storage/disks/replace-on-disk.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import { ConfigSeal, readSealed, SEALED_FILE, type ConfigFile } from './sealed-format.ts';

const TICK_MS = 1_000;
/** Each copy is compared with the directory this often, and whenever its disk opens or changes its state. */
const CHECK_MS = 30_000;
const PROBLEM_LENGTH_MAX = 1024;

export interface ConfigSnapshot {
  readonly secret: string;
  /** Ordered by name. */
  readonly files: readonly ConfigFile[];
}

/** The configuration directory. */
export interface ConfigOrigin {
  readonly device: string;
  /** Rejects unless the directory is complete. */
  readonly read: () => Promise<ConfigSnapshot>;
}

export interface SealedCopiesParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  /** A text says why the node gets no copies. */
  readonly origin: ConfigOrigin | string;
  readonly disks: () => readonly Disk[];
  readonly isDrained: (disk: Disk) => boolean;
}

interface Check {
  readonly atMs: number;
  readonly store: Disk['store'];
  readonly wantsCopy: boolean;
  readonly problem: string | undefined;
}

export class SealedCopies {
  readonly #parts: SealedCopiesParts;
  readonly #checks = new WeakMap<Disk, Check>();
  readonly #busy = new WeakSet<Disk>();
  #seal: ConfigSeal | undefined;

  constructor(parts: SealedCopiesParts) {
    this.#parts = parts;
  }

  /** A step never waits for a disk, so one that hangs does not delay the others. */
  start(): Task {
    const { clock, logger, disks } = this.#parts;
    const step = (task: Task): void => {
      for (const disk of disks().filter((one) => this.#isDue(one))) task.supervise(this.#check(disk), logger);
    };
    const schedule = { clock, intervalMs: TICK_MS, sharedTickMs: TICK_MS };
    return new Task({ ...schedule, name: 'sealing the configuration', step }).start(logger);
  }

  get status(): SealedConfigStatus {
    const { origin, disks } = this.#parts;
    const wanted = disks().filter((disk) => disk.store !== undefined && this.#wantsCopy(disk));
    const current = wanted.filter((disk) => {
      const check = this.#lastCheck(disk);
      return check !== undefined && check.problem === undefined;
    });
    const devices = new Set(current.map(({ device }) => device));
    if (typeof origin !== 'string') devices.delete(origin.device);
    const problems = new Set(wanted.flatMap((disk) => this.#lastCheck(disk)?.problem ?? []));
    const problem = typeof origin === 'string' ? origin : [...problems].join('; ');
    return {
      disks: current.map(({ id }) => id),
      separate: devices.size,
      writing: wanted.some((disk) => this.#lastCheck(disk) === undefined),
      ...(problem !== '' && { problem: problem.slice(0, PROBLEM_LENGTH_MAX) }),
    };
  }

  /** `segments` in the data directory needs none if it is on the file system of the original. */
  #wantsCopy(disk: Disk): boolean {
    const { origin, isDrained } = this.#parts;
    if (typeof origin === 'string' || isDrained(disk)) return false;
    return disk.entry.path !== undefined || disk.device !== origin.device;
  }

  /** Undefined if the disk has changed since. */
  #lastCheck(disk: Disk): Check | undefined {
    const check = this.#checks.get(disk);
    return check?.store === disk.store && check?.wantsCopy === this.#wantsCopy(disk) ? check : undefined;
  }

  #isDue(disk: Disk): boolean {
    if (disk.store === undefined || this.#busy.has(disk)) return false;
    const check = this.#lastCheck(disk);
    if (check === undefined) return true;
    const isFinal = !check.wantsCopy && check.problem === undefined;
    return !isFinal && this.#parts.clock.monotonicMs() - check.atMs >= CHECK_MS;
  }

  async #check(disk: Disk): Promise<void> {
    const { origin, clock, logger } = this.#parts;
    const [store, wantsCopy] = [disk.store, this.#wantsCopy(disk)];
    let problem: string | undefined;
    this.#busy.add(disk);
    try {
      await disk.guard(wantsCopy && typeof origin !== 'string' ? this.#update(disk, origin) : remove(disk));
    } catch (error) {
      problem = messageOf(error);
      if (problem !== this.#checks.get(disk)?.problem && disk.store !== undefined)
        logger.warn('the sealed configuration on a disk is not current', { disk: disk.id, reason: problem });
    }
    this.#busy.delete(disk);
    this.#checks.set(disk, { atMs: clock.monotonicMs(), store, wantsCopy, problem });
  }

  async #update(disk: Disk, origin: ConfigOrigin): Promise<void> {
    const { secret, files } = await origin.read();
    const seal = (this.#seal = this.#seal?.secret === secret ? this.#seal : new ConfigSeal(secret));
    const stored = await readSealed(disk.files, disk.path).catch((error: unknown) => {
      // A new file replaces one with a bad sector.
      if (!isDeviceError(error) && errorCodeOf(error) !== 'store-damaged') throw error;
      return undefined;
    });
    if (stored !== undefined && isDeepStrictEqual(await seal.open(stored), files)) return;
    await replaceOnDisk(disk.files, join(disk.path, SEALED_FILE), await seal.seal(files, this.#parts.random));
  }
}

async function remove({ files, path }: Disk): Promise<void> {
  const names = (await files.readdir(path)).filter((name) => name.startsWith(SEALED_FILE));
  for (const name of names) await files.unlink(join(path, name));
  if (names.length > 0) await files.syncDirectory(path);
}
