// Keeps a node's timeline across restarts, in the file `trusted-time` of its data directory.
//
// Below cluster version 5 the file was empty, and its modification time was the proven time. An outdated file
// is safe, because it only makes deletions late.

import { open, readdir, readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../base/core/errors.ts';
import { PRIVATE_MODE, syncDirectory } from '../../base/platform/atomic-file.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Logger } from '../../base/platform/log.ts';
import { count, fields, list } from '../../contracts/stored-fields.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { parseRecord, recordText } from '../../storage/disks/disk-records.ts';
import { storedDisks } from '../../storage/disks/stored-disks.ts';
import { readDescription } from '../disks/history/disk-description.ts';
import type { SavedTimeline } from './timeline.ts';

const gap = fields({ endMs: count, lengthMs: count, plausibleMs: count }, {});
const SAVED = fields({ provenMs: count, gaps: list(gap) }, {});

export class TimeFile {
  readonly #directory: DataDirectory;
  readonly #path: string;
  readonly #logger: Logger;

  constructor(directory: DataDirectory, logger: Logger) {
    this.#directory = directory;
    this.#path = join(directory.path, 'trusted-time');
    this.#logger = logger;
  }

  /** Undefined if the node has never run. Call it before the node opens its metadata and its disks. */
  async read(): Promise<SavedTimeline | undefined> {
    const content = await ifExists(readFile(this.#path, 'utf8'));
    if (content !== undefined && content !== '') {
      const saved = parseRecord(SAVED, content);
      if (typeof saved !== 'string') return saved;
      this.#logger.warn('the file with the trusted time is damaged; using its modification time', {
        reason: saved,
      });
    }
    const provenMs = content === undefined ? await this.#lastRanMs() : (await stat(this.#path)).mtimeMs;
    return provenMs === undefined ? undefined : { provenMs, gaps: [] };
  }

  /** Atomic and durable. Calls must not overlap. */
  async write(saved: SavedTimeline): Promise<void> {
    const temporary = `${this.#path}.new`;
    const file = await open(temporary, 'w', PRIVATE_MODE);
    try {
      await file.writeFile(recordText(saved));
      await file.utimes(new Date(saved.provenMs), new Date(saved.provenMs));
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, this.#path);
    await syncDirectory(this.#directory.path);
  }

  /** For a node that has run an earlier release, or has lost its data directory. */
  async #lastRanMs(): Promise<number | undefined> {
    const timesMs: number[] = [];
    try {
      for (const { path, problem } of await storedDisks(this.#directory)) {
        const description = problem === undefined ? await readDescription(path) : undefined;
        if (description !== undefined) timesMs.push(description.writtenMs);
      }
    } catch (error) {
      this.#logger.warn('a disk does not say when this node last ran', { reason: messageOf(error) });
    }
    if (timesMs.length > 0) return Math.max(...timesMs);
    const { view } = this.#directory;
    for (const name of (await ifExists(readdir(view))) ?? [])
      timesMs.push((await stat(join(view, name))).mtimeMs);
    return timesMs.length > 0 ? Math.max(...timesMs) : undefined;
  }
}
