// Manages the directory of a node's metadata backups (backup-format.ts): file names, ordering and retention.
//
// The file name carries the time, the last applied sequence and the record count, so that listing opens no
// file. Only the content is authoritative. A backup in progress has a temporary name, and the next backup
// removes any such file.
//
// Invariants:
//   1. A file is complete and synced before it gets the name of a backup.
//   2. Pruning never removes the newest backup. It also keeps the largest one if the newest has less than
//      half as many records, so that an accident that empties the metadata does not rotate out the last good
//      backup.

import { join } from 'node:path';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { writeBackup, type BackupHeader, type BackupJob } from './backup-format.ts';

export interface BackupFile extends Pick<BackupHeader, 'takenMs' | 'applied'> {
  readonly path: string;
  readonly records: number;
}

const NAME = /^metadata-(\d{1,16})-(\d{1,16})-(\d{1,12})\.copy$/;
const UNFINISHED_END = '.making';
/** The largest backup is kept if the newest one has less than this fraction of its records. */
const SHRUNK = 0.5;

export class BackupDirectory {
  readonly #directory: string;
  readonly #files: Files;

  constructor(directory: string, files: Files) {
    this.#directory = directory;
    this.#files = files;
  }

  /** Newest first. */
  async copies(): Promise<readonly BackupFile[]> {
    const names = await this.#names();
    return names
      .flatMap((name) => copyNamed(join(this.#directory, name), name))
      .sort((a, b) => b.takenMs - a.takenMs || b.applied - a.applied);
  }

  /** Writes a backup durably and returns it with its size. A failure leaves no backup file. */
  async add(work: BackupJob): Promise<BackupFile & { readonly bytes: number }> {
    await this.#files.mkdir(this.#directory);
    await this.#removeUnfinished();
    const { takenMs, snapshot } = work;
    const { applied } = snapshot.state.position;
    const temporary = join(this.#directory, `metadata-${takenMs}${UNFINISHED_END}`);
    try {
      const { records, bytes } = await this.#write(temporary, work);
      const path = join(this.#directory, `metadata-${takenMs}-${applied}-${records}.copy`);
      await this.#files.rename(temporary, path);
      await this.#files.syncDirectory(this.#directory);
      return { path, takenMs, applied, records, bytes };
    } catch (error) {
      // This may fail too on a full or broken disk. The next backup removes the leftover file.
      await this.#files.unlink(temporary).catch(() => undefined);
      throw error;
    }
  }

  /** Removes the oldest copies beyond `keep`. */
  async prune(keep: number): Promise<void> {
    const copies = await this.copies();
    for (const { path } of dispensable(copies, keep)) await this.#files.unlink(path);
  }

  async #write(path: string, work: BackupJob): Promise<{ readonly records: number; readonly bytes: number }> {
    const file = await this.#files.open(path, 'create');
    try {
      const written = await writeBackup(file, work);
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

function copyNamed(path: string, name: string): readonly BackupFile[] {
  const found = NAME.exec(name);
  if (found === null) return [];
  const [takenMs = 0, applied = 0, records = 0] = found.slice(1).map(Number);
  return [{ path, takenMs, applied, records }];
}

/** `copies`: newest first. */
function dispensable(copies: readonly BackupFile[], keep: number): readonly BackupFile[] {
  const [newest] = copies;
  const largest = copies.reduce<BackupFile | undefined>(
    (most, copy) => (most === undefined || copy.records > most.records ? copy : most),
    undefined,
  );
  const isShrunk = newest !== undefined && largest !== undefined && newest.records < largest.records * SHRUNK;
  return copies.slice(Math.max(1, keep)).filter((copy) => !(isShrunk && copy === largest));
}
