// Manages the directory of a node's metadata backups (backup-format.ts): file names, ordering and retention.
//
// The file name carries the time, the last applied sequence and the record count, and the header carries the
// stream. "Newest" means latest in the history of the metadata (history-order.ts), whatever the time says. A
// backup in progress has a temporary name, and the next backup removes any such file.
//
// Invariants:
//   1. A file is complete and synced before it gets the name of a backup.
//   2. Pruning never removes the newest backup. Of those with more than twice its records, it keeps the
//      newest and the largest, so that an accident that empties the metadata does not rotate out the last
//      good backup.

import { join } from 'node:path';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { systemClock, type Clock } from '../../base/platform/clock.ts';
import type { SpaceClaim } from '../../base/platform/space-account.ts';
import { latestFirst, stateName, type HistoryState } from '../../metadata/recovery/history-order.ts';
import { readBackupHeader, writeBackup, type BackupHeader, type BackupJob } from './backup-format.ts';

export interface BackupFile extends Pick<BackupHeader, 'takenMs' | 'applied' | 'stream' | 'supersedes'> {
  readonly path: string;
  readonly records: number;
}

const NAME = /^metadata-(\d{1,16})-(\d{1,16})-(\d{1,12})\.copy$/;
const UNFINISHED_END = '.making';
/** A backup counts as large if the newest one has less than this fraction of its records. */
const SHRUNK = 0.5;
const SUPERSEDED_MAX = 64;

export class BackupDirectory {
  readonly #directory: string;
  readonly #files: Files;
  readonly #clock: Clock;

  constructor(directory: string, files: Files, clock: Clock = systemClock) {
    this.#clock = clock;
    this.#directory = directory;
    this.#files = files;
  }

  /** Newest first. The backups that the `current` metadata includes are newer than all others. */
  async copies(current?: HistoryState): Promise<readonly BackupFile[]> {
    const named = (await this.#names()).flatMap((name) => copyNamed(join(this.#directory, name), name));
    const copies: BackupFile[] = [];
    for (const file of named.sort((a, b) => a.takenMs - b.takenMs)) {
      // A damaged file stays among its neighbors, so that a recovery reports it and pruning reaches it.
      const { stream = '', supersedes } = (await readBackupHeader(file.path)) ?? copies.at(-1) ?? {};
      copies.push({ ...file, stream, ...(supersedes && { supersedes }) });
    }
    const rank = (copy: BackupFile): number => Number(current !== undefined && isIncluded(copy, current));
    return latestFirst(copies, (copy) => copy, this.#clock.nowMs()).sort((a, b) => rank(b) - rank(a));
  }

  /** The field `supersedes` for a backup of the `current` metadata. */
  async supersededBy(current: HistoryState): Promise<readonly string[]> {
    const names = (await this.copies(current)).flatMap((copy) => {
      const isAhead = copy.stream === current.stream && !isIncluded(copy, current);
      return [isAhead ? stateName(copy) : copy.stream, ...(copy.supersedes ?? [])];
    });
    const all = [...new Set([...(current.supersedes ?? []), ...names])];
    return all.filter((name) => name !== current.stream && name !== '').slice(0, SUPERSEDED_MAX);
  }

  /** Writes a backup durably and returns it with its size. A failure leaves no backup file. */
  async add(work: BackupJob, claim?: SpaceClaim): Promise<BackupFile & { readonly bytes: number }> {
    await this.#files.mkdir(this.#directory);
    await this.#removeUnfinished();
    const { takenMs, snapshot } = work;
    const { applied } = snapshot.state.position;
    const temporary = join(this.#directory, `metadata-${takenMs}${UNFINISHED_END}`);
    try {
      const { records, bytes } = await this.#write(temporary, work, claim);
      const path = join(this.#directory, `metadata-${takenMs}-${applied}-${records}.copy`);
      await this.#files.rename(temporary, path);
      await this.#files.syncDirectory(this.#directory);
      return { path, takenMs, stream: snapshot.state.stream, applied, records, bytes };
    } catch (error) {
      // This may fail too on a full or broken disk. The next backup removes the leftover file.
      await this.#files.unlink(temporary).catch(() => undefined);
      throw error;
    }
  }

  /** Removes the oldest copies beyond `keep`. */
  async prune(keep: number, current?: HistoryState): Promise<void> {
    for (const { path } of dispensable(await this.copies(current), keep)) await this.#files.unlink(path);
  }

  /**
   * Like `prune`, but leaves the backups that were there when regular pruning stopped: those of other
   * histories, and at least the oldest `keep`. Only the newer ones replace each other.
   */
  async pruneAdditions(keep: number, current: HistoryState): Promise<void> {
    const copies = dispensable(await this.copies(current), keep).slice(0, -keep);
    for (const { path } of copies.filter((copy) => isIncluded(copy, current))) await this.#files.unlink(path);
  }

  async #write(
    path: string,
    work: BackupJob,
    claim: SpaceClaim | undefined,
  ): Promise<{ readonly records: number; readonly bytes: number }> {
    const file = await this.#files.open(path, 'create');
    try {
      const written = await writeBackup(claim?.writerOf(file) ?? file, work);
      await file.datasync();
      return written;
    } finally {
      await file.close();
    }
  }

  async #removeUnfinished(): Promise<void> {
    for (const name of await this.#names())
      if (name.endsWith(UNFINISHED_END)) await this.#files.unlink(join(this.#directory, name));
  }

  async #names(): Promise<readonly string[]> {
    return (await ifExists(this.#files.readdir(this.#directory))) ?? [];
  }
}

export function isIncluded(copy: BackupFile, current: HistoryState): boolean {
  return copy.stream === current.stream && copy.applied <= current.applied;
}

function copyNamed(path: string, name: string): readonly Omit<BackupFile, 'stream'>[] {
  const found = NAME.exec(name);
  if (found === null) return [];
  const [takenMs = 0, applied = 0, records = 0] = found.slice(1).map(Number);
  return [{ path, takenMs, applied, records }];
}

/** `copies`: newest first. */
function dispensable(copies: readonly BackupFile[], keep: number): readonly BackupFile[] {
  const large = copies.filter(({ records }) => (copies[0]?.records ?? 0) < records * SHRUNK);
  const [largest] = large.toSorted((a, b) => b.records - a.records);
  return copies.slice(Math.max(1, keep)).filter((copy) => copy !== large[0] && copy !== largest);
}
