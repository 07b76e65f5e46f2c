// Records on disk which objects an import has copied, so that an interrupted import resumes and a later one
// copies only changes.
//
// Losing some or all entries only costs time: the import then compares the objects again.

import { mkdir } from 'node:fs/promises';
import { open, type Database, type RootDatabase } from 'lmdb';

/** An object that was copied from the source. */
export interface Copied {
  readonly sizeBytes: number;
  /** The ETag in the source's listing. */
  readonly etag: string;
  readonly modifiedMs?: number;
  /** The MD5 of the bytes that were sent, in hex. */
  readonly md5: string;
  /**
   * The ETag in this store, without quotes. Absent in journals of earlier versions, which assumed the MD5.
   */
  readonly localEtag?: string;
  /** A digest of its type, metadata, tags, encryption and lock, in hex. */
  readonly properties: string;
}

/** The journal entry of a copied object. */
interface Entry extends Copied {
  /** The last pass in which the copy matched the source, and the last one in which the source listed it. */
  readonly copiedPass: number;
  readonly listedPass: number;
}

const PASS = 'pass';
const DONE = 'done';

export class Journal {
  readonly #root: RootDatabase;
  readonly #objects: Database<Entry, string>;
  readonly #about: Database<number, string>;
  /** Incremented by every import that completes. */
  readonly pass: number;

  readonly directory: string;

  private constructor(root: RootDatabase, directory: string) {
    this.directory = directory;
    this.#root = root;
    this.#objects = root.openDB<Entry, string>({ name: 'objects', encoding: 'json' });
    this.#about = root.openDB<number, string>({ name: 'about', encoding: 'json' });
    const last = this.#about.get(PASS) ?? 0;
    this.pass = this.#about.get(DONE) === last ? last + 1 : last;
  }

  static async open(directory: string): Promise<Journal> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const root = open({ path: directory, maxDbs: 2, noSubdir: false });
    const journal = new Journal(root, directory);
    await journal.#about.put(PASS, journal.pass);
    return journal;
  }

  get(bucket: string, key: string): Entry | undefined {
    return this.#objects.get(nameOf(bucket, key));
  }

  /** Whether the current pass has handled the object, possibly before an interruption. */
  isDone({ copiedPass }: Entry): boolean {
    return copiedPass === this.pass;
  }

  /** Records a copied object. Entries are written in batches in the background. */
  async note(bucket: string, key: string, copied: Copied): Promise<void> {
    const entry: Entry = { ...copied, copiedPass: this.pass, listedPass: this.pass };
    await this.#objects.put(nameOf(bucket, key), entry);
  }

  /** Records that the source still lists the object, although this pass could not copy it. */
  async keep(bucket: string, key: string): Promise<void> {
    const name = nameOf(bucket, key);
    const known = this.#objects.get(name);
    if (known !== undefined) await this.#objects.put(name, { ...known, listedPass: this.pass });
  }

  /** Yields the objects that were copied earlier and that the source no longer lists. */
  *vanished(bucket: string): Generator<{ readonly key: string; readonly etag: string }> {
    const start = nameOf(bucket, '');
    // `0` is the character after `/`.
    for (const { key, value } of this.#objects.getRange({ start, end: `${bucket}0` })) {
      if (value.listedPass !== this.pass) yield { key: key.slice(start.length), etag: localEtagOf(value) };
    }
  }

  forget(bucket: string, key: string): Promise<unknown> {
    return this.#objects.remove(nameOf(bucket, key));
  }

  /** Call it when the pass has finished every bucket. */
  async complete(): Promise<void> {
    await this.#about.put(DONE, this.pass);
  }

  async close(): Promise<void> {
    await this.#root.flushed;
    await this.#root.close();
  }
}

export function localEtagOf({ localEtag, md5 }: Copied): string {
  return localEtag ?? md5;
}

function nameOf(bucket: string, key: string): string {
  return `${bucket}/${key}`;
}
