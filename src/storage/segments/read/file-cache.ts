// An LRU cache of files that are open for reading. A file is never evicted while it is being read.

import { messageOf } from '../../../base/core/errors.ts';
import type { Files, OpenFile } from '../../../base/platform/files.ts';
import type { Logger } from '../../../base/platform/log.ts';

interface Entry {
  readonly file: Promise<OpenFile>;
  /** Set once `file` has resolved. */
  opened?: OpenFile;
  users: number;
}

export class FileCache {
  readonly #files: Files;
  readonly #filesMax: number;
  readonly #logger: Logger;
  /** In order of use, the oldest first. */
  readonly #entries = new Map<string, Entry>();
  /** Files that left the cache and are still being closed. */
  readonly #closing = new Set<Promise<void>>();

  /** Keeps at most `filesMax` files open, more only while more are being read. */
  constructor(files: Files, filesMax: number, logger: Logger) {
    this.#files = files;
    this.#filesMax = filesMax;
    this.#logger = logger;
  }

  /** Opens `path`, or shares the open file. Each successful `acquire` needs one `release`. */
  async acquire(path: string): Promise<OpenFile> {
    const known = this.#entries.get(path);
    const entry: Entry = known ?? { file: this.#files.open(path, 'read'), users: 0 };
    this.#entries.delete(path);
    this.#entries.set(path, entry);
    entry.users += 1;
    try {
      const file = await entry.file;
      entry.opened = file;
      if (known === undefined) this.#trim();
      return file;
    } catch (error) {
      entry.users -= 1;
      if (this.#entries.get(path) === entry) this.#entries.delete(path);
      throw error;
    }
  }

  /** Like `acquire`, but returns undefined if the file is not open yet. */
  acquireOpen(path: string): OpenFile | undefined {
    const entry = this.#entries.get(path);
    if (entry?.opened === undefined) return undefined;
    this.#entries.delete(path);
    this.#entries.set(path, entry);
    entry.users += 1;
    return entry.opened;
  }

  release(path: string): void {
    const entry = this.#entries.get(path);
    if (entry !== undefined) entry.users -= 1;
  }

  /** Forgets and closes a file that has no readers left. */
  async drop(path: string): Promise<void> {
    const entry = this.#entries.get(path);
    this.#entries.delete(path);
    if (entry !== undefined) await this.#close(entry);
  }

  /** Closes everything, after the reads that are running. */
  async close(): Promise<void> {
    const paths = [...this.#entries.keys()];
    await Promise.all(paths.map((path) => this.drop(path)));
    await Promise.all(this.#closing);
  }

  /** Evicts files in the background, so the caller neither waits for a close nor sees its failure. */
  #trim(): void {
    for (const [path, entry] of this.#entries) {
      if (this.#entries.size <= this.#filesMax) return;
      if (entry.users > 0) continue;
      this.#entries.delete(path);
      const done = this.#close(entry).finally(() => this.#closing.delete(done));
      this.#closing.add(done);
    }
  }

  /** Never rejects, because a failed close of a read-only file loses nothing. */
  async #close({ file }: Entry): Promise<void> {
    try {
      await (await file).close();
    } catch (error) {
      this.#logger.warn('failed to close a segment file', { reason: messageOf(error) });
    }
  }
}
