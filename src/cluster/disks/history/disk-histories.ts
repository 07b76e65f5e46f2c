// Checks the history of every disk that is opened (history-check.ts), and keeps its description up to date.
//
// Invariants:
//   1. Nothing is deleted or moved from a disk before its check, or while it is held (`Disk.isHeld`).
//   2. The description of a held disk keeps the position of its own history, so every later check finds the
//      same. Only `accept` or a recovery replaces it.
//   3. A position is noted next to the view before any description has it.

import { isDeepStrictEqual } from 'node:util';
import { isPredastoreError, messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import { writeDescription, type DiskDescription } from './disk-description.ts';
import { checkHistory, historyEndMs, unknownKeysText, type HistoryCheckParts } from './history-check.ts';
import type { NotedPositions } from './noted-positions.ts';

const REASON_LENGTH_MAX = 1000;
/** Fewer checks in a row fail during an election of the stream's leader. */
const REPORTED_FAILURES = 10;

/** The facts about the node that the description of each disk contains. */
export type NodeFacts = Omit<
  DiskDescription,
  'disk' | 'writtenMs' | 'stream' | 'position' | 'positionMs' | 'held' | 'endedMs'
>;

export interface HistoriesParts extends HistoryCheckParts {
  readonly disks: () => readonly Disk[];
  readonly positions: NotedPositions;
  readonly facts: () => NodeFacts;
  /** The disks whose shards a recovery has just accounted for. Their first check does not hold them. */
  readonly scannedDisks: readonly number[];
  /** A disk has passed its check, or was accepted. */
  readonly onReleased: () => void;
  readonly logger: Logger;
}

interface Progress {
  isBusy: boolean;
  /** The description that is currently on the disk. */
  description?: DiskDescription | undefined;
  /** The description that records a new hold. Its reason names no keys, because it is not encrypted. */
  withHold?: DiskDescription | undefined;
  /** True if this process wrote the description. */
  isOwn: boolean;
  failure?: { readonly reason: string; readonly kind: string } | undefined;
  failedChecks: number;
}

export class DiskHistories {
  readonly #parts: HistoriesParts;
  readonly #progress = new WeakMap<Disk, Progress>();
  readonly #scanned: Set<number>;
  #noting: Promise<void> | undefined;

  constructor(parts: HistoriesParts) {
    this.#parts = parts;
    this.#scanned = new Set(parts.scannedDisks);
  }

  isDescribed(disk: Disk): boolean {
    return !disk.isHeld && this.#of(disk).isOwn;
  }

  /** Why the disk has no description of this process yet, as a clause; undefined if nothing has failed. */
  failureOf(disk: Disk): string | undefined {
    const { isOwn, failure } = this.#of(disk);
    return isOwn ? undefined : failure?.reason;
  }

  /** Never rejects. A disk that is still busy with an earlier call is left out. */
  async update(): Promise<void> {
    const idle = (): readonly Disk[] =>
      this.#parts.disks().filter((disk) => disk.store !== undefined && !this.#of(disk).isBusy);
    const checks = idle()
      .filter((disk) => disk.checked?.store !== disk.store)
      .map((disk) => this.#attempt(disk, () => this.#check(disk)));
    // A long check of one disk must not delay the descriptions of the others.
    await Promise.all([
      this.#describe(idle()),
      ...checks.map((check) => check.then(() => this.#describe(idle()))),
    ]);
  }

  /** Names the held disks with their reasons; empty if there are none. */
  reason(): string {
    const held = this.#parts.disks().filter(({ holdReason }) => holdReason !== undefined);
    return held
      .map(({ id, holdReason = '' }) => `disk ${id} is held: ${holdReason}`)
      .join('; ')
      .slice(0, REASON_LENGTH_MAX);
  }

  areAllReadable(): boolean {
    return this.#parts.disks().every(({ store }) => store !== undefined);
  }

  /** The operator gives up the other history of every disk that is held now. */
  accept(): void {
    for (const disk of this.#parts.disks()) {
      if (disk.checked?.holdReason === undefined) continue;
      this.#parts.logger.info('the hold of a disk was ended by the operator', { disk: disk.id });
      disk.checked = { ...disk.checked, holdReason: undefined };
      this.#parts.onReleased();
    }
  }

  #of(disk: Disk): Progress {
    const progress = this.#progress.get(disk) ?? { isBusy: false, isOwn: false, failedChecks: 0 };
    this.#progress.set(disk, progress);
    return progress;
  }

  async #check(disk: Disk): Promise<void> {
    const { store } = disk;
    if (store === undefined) return;
    const { description, holdReason: found } = await checkHistory(disk, this.#parts).catch(
      (error: unknown) => {
        if ((this.#of(disk).failedChecks += 1) >= REPORTED_FAILURES)
          disk.checkFailure = `its history cannot be checked (${messageOf(error)})`;
        throw error;
      },
    );
    const cause = this.#scanned.delete(disk.id) ? undefined : found;
    const holdReason = cause && cause + (await unknownKeysText(disk, this.#parts));
    const withHold = await this.#withHold(disk, description, cause);
    disk.checkFailure = undefined;
    Object.assign(this.#of(disk), { description, withHold, isOwn: false, failedChecks: 0 });
    disk.checked = { store, holdReason };
    if (holdReason === undefined) this.#parts.onReleased();
    else
      this.#parts.logger.error('a disk is held: nothing is deleted from it', {
        disk: disk.id,
        reason: holdReason,
      });
  }

  async #withHold(
    disk: Disk,
    description: DiskDescription | undefined,
    held: string | undefined,
  ): Promise<DiskDescription | undefined> {
    if (held === undefined || description === undefined || description.held !== undefined) return undefined;
    const endedMs = await historyEndMs(disk, description, this.#parts);
    return { ...description, held, endedMs };
  }

  async #describe(disks: readonly Disk[]): Promise<void> {
    const { metadata, positions, facts, clock } = this.#parts;
    const { point } = metadata.lineage;
    if (this.#noting !== undefined || point === undefined) return;
    const now = { ...facts(), ...point, writtenMs: clock.nowMs() };
    const due = disks.flatMap((disk) => {
      const description = this.#nextDescription(disk, { ...now, disk: disk.id });
      return description === undefined ? [] : { disk, description };
    });
    if (due.length === 0) return;
    const stores = due.flatMap(({ disk }) => (disk.isHeld ? [] : (disk.entry.store ?? [])));
    const noting = (this.#noting = positions.note(stores, point).finally(() => (this.#noting = undefined)));
    const write = async (disk: Disk, description: DiskDescription): Promise<void> => {
      await noting;
      await disk.guard(writeDescription(disk.files, disk.path, description));
      Object.assign(this.#of(disk), { description, isOwn: description.held === undefined });
    };
    await Promise.all(
      due.map(({ disk, description }) => this.#attempt(disk, () => write(disk, description))),
    );
  }

  /** Undefined if the disk needs no new description, or may not have one. */
  #nextDescription(disk: Disk, current: DiskDescription): DiskDescription | undefined {
    const { description, isOwn, withHold } = this.#of(disk);
    if (disk.condition !== 'ok' || disk.checked?.store !== disk.store) return undefined;
    if (disk.holdReason !== undefined) return description?.held === undefined ? withHold : undefined;
    const isSame = isOwn && isDeepStrictEqual(description, { ...current, writtenMs: description?.writtenMs });
    return isSame ? undefined : current;
  }

  /** The next update repeats work that has failed. */
  async #attempt(disk: Disk, work: () => Promise<void>): Promise<void> {
    const progress = this.#of(disk);
    progress.isBusy = true;
    try {
      await work();
      progress.failure = undefined;
    } catch (error) {
      const reason = messageOf(error);
      // The message of a system error may name a temporary file, which differs in every attempt.
      const kind = isPredastoreError(error) ? reason : (systemCodeOf(error) ?? reason);
      if (kind !== progress.failure?.kind && !this.#parts.signal.aborted)
        this.#parts.logger.warn('the description of a disk cannot be checked or written', {
          disk: disk.id,
          reason,
        });
      progress.failure = { reason, kind };
    } finally {
      progress.isBusy = false;
    }
  }
}
