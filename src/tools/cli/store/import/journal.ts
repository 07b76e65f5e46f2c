// Records on disk what an import has copied, so that an interrupted import resumes and a later one copies
// only changes. It is also how an import tells its own copies from what others wrote here.
//
// Invariants:
//   1. An entry says what an earlier run has read, and never that the source still has it.
//   2. Losing some or all entries loses no data: the import then compares the objects again, and reports
//      those that differ or exist only here, instead of replacing or deleting them.
//   3. An entry says what this cluster holds only as long as that has not gone back (`predatesRecovery`).

import { createHash } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { open, type Database, type RootDatabase } from 'lmdb';
import { openWithLockInMemory } from '../../../../base/platform/lmdb-lock.ts';
import { NULL_VERSION } from '../../../../base/core/ids.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { pathExists } from '../../../../base/platform/if-exists.ts';
import { settled } from '../../../../base/platform/task.ts';
import type { MethodOutput } from '../../../../net/client/index.ts';
import { uniquePartOf } from './version-ids.ts';

interface Entry {
  /** The id of this cluster's history when the entry was written. Absent if it had never gone back. */
  readonly history?: string | undefined;
}

/** An object that was copied from the source. */
export interface Copied extends Entry {
  readonly sizeBytes: number;
  /** The ETag in the source's listing. */
  readonly etag: string;
  readonly modifiedMs?: number | undefined;
  /** The MD5 of the bytes that were sent, in hex. */
  readonly md5: string;
  /**
   * The ETag in this store, without quotes. Absent in journals of earlier versions, which assumed the MD5.
   */
  readonly localEtag?: string;
  /** A digest of its type, metadata, tags, encryption and lock, in hex. */
  readonly properties: string;
  /** The copy lacks the checksum of its original. Every run lists that. */
  readonly dropsChecksum?: boolean | undefined;
}

/** A version or delete marker that was copied. `etag` and `timeMs` are those in the source's listing. */
export interface CopiedVersion extends Entry {
  /** The id here. */
  readonly id: string;
  readonly etag: string;
  readonly timeMs: number;
  readonly localEtag: string;
  readonly dropsChecksum?: boolean | undefined;
}

interface Listed {
  /** The last run in which the source listed it. */
  readonly listedPass: number;
}

/** A copy whose original the source no longer lists. */
export interface Vanished {
  readonly key: string;
  readonly versionId: string | undefined;
  readonly localEtag: string;
  /** Where the journal has it. */
  readonly row: readonly ['objects' | 'versions', string];
}

/** Digests of a bucket setting on both sides, after the import wrote it. */
interface CopiedSetting extends Entry {
  readonly source: string;
  readonly here: string;
  /** False if this cluster refused it. */
  readonly isComplete: boolean;
  /** What `here` was after earlier writes, the newest first. A recovery may bring these back. */
  readonly earlier?: readonly string[];
}

interface Upload {
  readonly Bucket: string;
  readonly Key: string;
  readonly UploadId: string;
}

/** `gone`: the source listed the entry, but did not find it afterwards. */
type Failure = 'reported' | 'gone';

export type LifecycleRules = MethodOutput<'GetBucketLifecycleConfiguration'>['Rules'];

/** The counter of earlier releases, from which `RUN` continues. */
const PASS = 'pass';
const RUN = 'run';
/** Copying waits for the journal's disk only after this many entries. */
const UNWRITTEN_MAX = 1000;
/** Each transaction syncs the disk, which a node on this machine may need too. */
const WRITTEN_EVERY_MS = 1000;

export class Journal {
  readonly #root: RootDatabase;
  readonly #objects: Database<Copied & Listed, string>;
  readonly #versions: Database<CopiedVersion & Listed, string>;
  readonly #settings: Database<CopiedSetting, string>;
  readonly #paused: Database<LifecycleRules, string>;
  readonly #uploads: Database<Upload, string>;
  /** The entries that this run could not copy. */
  readonly #failed: Database<Failure, string>;
  /** The state in which a run last listed each difference. */
  readonly #listed: Database<string, string>;
  /** The buckets that were imported. */
  readonly #buckets: Database<true, string>;
  readonly #about: Database<number, string>;
  /** Incremented by every import. */
  readonly #run: number;
  #hasFailures = false;
  #history: string | undefined;
  readonly #unwritten: (() => Promise<unknown>)[] = [];
  #writing: Promise<unknown> = Promise.resolve();
  #timer: ReturnType<typeof systemClock.after> | undefined;

  readonly directory: string;

  private constructor(root: RootDatabase, directory: string) {
    const table = <T>(name: string): Database<T, string> => root.openDB({ name, encoding: 'json' });
    this.directory = directory;
    this.#root = root;
    this.#objects = table('objects');
    this.#versions = table('versions');
    this.#settings = table('settings');
    this.#paused = table('paused');
    this.#uploads = table('uploads');
    this.#failed = table('failed');
    this.#listed = table('listed');
    this.#buckets = table('buckets');
    this.#about = table('about');
    this.#run = Math.max(this.#about.get(RUN) ?? 0, this.#about.get(PASS) ?? 0) + 1;
  }

  static async open(directory: string): Promise<Journal> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const root = openWithLockInMemory({ path: directory, noSubdir: false }, (location) =>
      open({ ...location, maxDbs: 9 }),
    );
    const journal = new Journal(root, directory);
    await journal.#about.put(RUN, journal.#run);
    await journal.#failed.clearAsync();
    return journal;
  }

  /** Opens a copy in the empty directory `scratch`. An import may have the original open meanwhile. */
  static async openCopy(directory: string, scratch: string): Promise<Journal> {
    if (pathExists(join(directory, 'data.mdb'))) {
      const environment = { path: directory, noSubdir: false, readOnly: true };
      const [original, copy] = openWithLockInMemory(
        environment,
        (location) =>
          [
            open({ ...location, maxDbs: 9, readOnly: true }),
            location.noSubdir ? join(scratch, 'data.mdb') : scratch,
          ] as const,
      );
      await original.backup(copy, false).finally(() => original.close());
    }
    return Journal.open(scratch);
  }

  /** Names the current history of this cluster. Undefined if it has never gone back, or does not say. */
  follow(history: string | undefined): void {
    this.#history = history;
  }

  /** Whether this cluster has gone back since the entry was written, and may hold an earlier copy. */
  predatesRecovery(entry: Entry | undefined): boolean {
    return entry !== undefined && this.#history !== undefined && entry.history !== this.#history;
  }

  /** After a recovery, the object here may be an earlier copy that has only the same bytes. */
  get(bucket: string, key: string): Copied | undefined {
    const copied = this.#objects.get(nameOf(bucket, key));
    return copied && this.predatesRecovery(copied)
      ? { ...copied, modifiedMs: undefined, properties: '' }
      : copied;
  }

  /** Records a copied object. Entries are written in batches in the background. */
  async note(bucket: string, key: string, copied: Copied): Promise<void> {
    const entry = { ...copied, listedPass: this.#run, history: this.#history };
    await this.#inBackground(() => this.#objects.put(nameOf(bucket, key), entry));
  }

  /** `name`: the id of the version here, or `null`. */
  version(bucket: string, key: string, name: string): CopiedVersion | undefined {
    return this.#versions.get(versionNameOf(bucket, key, name));
  }

  async noteVersion(bucket: string, key: string, name: string, copied: CopiedVersion): Promise<void> {
    // The `null` version is the object that was copied while the bucket had no versions.
    const entry = { ...copied, listedPass: this.#run, history: this.#history };
    await this.#inBackground(() =>
      Promise.all([
        name === NULL_VERSION ? this.#objects.remove(nameOf(bucket, key)) : undefined,
        this.#versions.put(versionNameOf(bucket, key, name), entry),
      ]),
    );
  }

  /** Records that the source still lists an object or a version, although this run could not copy it. */
  async noteFailed(bucket: string, key: string, name: string | undefined, failure: Failure): Promise<void> {
    this.#hasFailures = true;
    await this.#failed.put(failureNameOf(bucket, key, name), failure);
  }

  failureOf(bucket: string, key: string, name: string | undefined): Failure | undefined {
    return this.#hasFailures ? this.#failed.get(failureNameOf(bucket, key, name)) : undefined;
  }

  /** A failure without a version covers all versions of its key. */
  hasFailed(bucket: string, key: string, name: string | undefined): boolean {
    return (this.failureOf(bucket, key, name) ?? this.failureOf(bucket, key, undefined)) !== undefined;
  }

  listedState(name: string): string | undefined {
    return this.#listed.get(digestOf(name));
  }

  noteListed(name: string, state: string): Promise<void> {
    return this.#inBackground(() => this.#listed.put(digestOf(name), state));
  }

  noteBucket(bucket: string): Promise<void> {
    return this.#inBackground(() => this.#buckets.put(nameOf(bucket, ''), true));
  }

  /** The buckets that earlier runs imported. Earlier releases noted only their contents. */
  buckets(): readonly string[] {
    const names = new Set<string>();
    for (const table of [this.#buckets, this.#objects, this.#versions, this.#settings]) {
      let [row] = table.getKeys({ limit: 1 });
      while (row !== undefined) {
        const bucket = row.slice(0, row.indexOf('/'));
        names.add(bucket);
        [row] = table.getKeys({ start: rangeOf(bucket).end, limit: 1 });
      }
    }
    return [...names];
  }

  /** Yields what was copied earlier and what the source did not list in this run. */
  *vanished(bucket: string, withVersions: boolean): Generator<Vanished> {
    const start = nameOf(bucket, '').length;
    for (const { key: row, value } of this.#objects.getRange(rangeOf(bucket))) {
      const [key, versionId] = [unescaped(row.slice(start)), withVersions ? NULL_VERSION : undefined];
      if (value.listedPass !== this.#run && !this.hasFailed(bucket, key, versionId))
        yield { key, versionId, localEtag: localEtagOf(value), row: ['objects', row] };
    }
    if (!withVersions) return;
    for (const { key: row, value } of this.#versions.getRange(rangeOf(bucket))) {
      const key = unescaped(row.slice(start, row.lastIndexOf('/')));
      const versionId = row.endsWith(`/${NULL_VERSION}`) ? NULL_VERSION : value.id;
      if (value.listedPass !== this.#run && !this.hasFailed(bucket, key, versionId))
        yield { key, versionId, localEtag: value.localEtag, row: ['versions', row] };
    }
  }

  /** Whether the source listed a version of the key in this run. */
  hasListedVersion(bucket: string, key: string): boolean {
    const name = nameOf(bucket, key);
    for (const { key: row, value } of this.#versions.getRange(rangeOf(name)))
      if (value.listedPass === this.#run && row.lastIndexOf('/') === name.length) return true;
    return false;
  }

  forget({ row: [table, row] }: Vanished): Promise<unknown> {
    return (table === 'objects' ? this.#objects : this.#versions).remove(row);
  }

  setting(bucket: string, name: string): CopiedSetting | undefined {
    return this.#settings.get(nameOf(bucket, name));
  }

  noteSetting(bucket: string, name: string, copied: CopiedSetting | undefined): Promise<unknown> {
    const row = nameOf(bucket, name);
    return copied === undefined
      ? this.#settings.remove(row)
      : this.#settings.put(row, { ...copied, history: this.#history });
  }

  /** Call it for a new bucket, which lacks the settings that earlier runs wrote. */
  async forgetSettings(bucket: string): Promise<void> {
    await Promise.all([...this.#settings.getKeys(rangeOf(bucket))].map((row) => this.#settings.remove(row)));
  }

  /** The lifecycle rules of a bucket here, as they were before an import disabled them. */
  paused(bucket: string): LifecycleRules | undefined {
    return this.#paused.get(bucket);
  }

  async notePaused(bucket: string, rules: LifecycleRules | undefined): Promise<void> {
    await (rules === undefined ? this.#paused.remove(bucket) : this.#paused.put(bucket, rules));
    await this.#root.flushed;
  }

  /** The multipart uploads that an interrupted import left open. */
  uploads(bucket: string): readonly Upload[] {
    return [...this.#uploads.getRange(rangeOf(bucket))].map(({ value }) => value);
  }

  noteUpload(upload: Upload): Promise<unknown> {
    return this.#uploads.put(nameOf(upload.Bucket, upload.UploadId), upload);
  }

  forgetUpload({ Bucket, UploadId }: Upload): Promise<unknown> {
    return this.#uploads.remove(nameOf(Bucket, UploadId));
  }

  /** Waits until the noted copies can be read. Throws if one could not be written. */
  async written(): Promise<void> {
    this.#write();
    await this.#writing;
  }

  async #inBackground(write: () => Promise<unknown>): Promise<void> {
    if (this.#unwritten.push(write) >= UNWRITTEN_MAX) await this.written();
    else this.#timer ??= systemClock.after(WRITTEN_EVERY_MS, () => this.#write());
  }

  /** LMDB puts the writes of one turn of the event loop into one transaction. */
  #write(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const writes = this.#unwritten.splice(0).map(async (write) => write());
    this.#writing = Promise.all([this.#writing, ...writes]).then(() => undefined);
    settled(this.#writing, '`written` reports it');
  }

  async close(): Promise<void> {
    this.#write();
    await this.#root.flushed;
    await this.#root.close();
  }
}

export function localEtagOf({ localEtag, md5 }: Copied): string {
  return localEtag ?? md5;
}

// LMDB's encoding of long keys does not keep U+0000 to U+0004. U+0005 introduces the escape.
// eslint-disable-next-line no-control-regex -- control characters are what has to be found
const [NEEDS_ESCAPE, ESCAPE] = [/[\u0000-\u0005]/g, /\u0005(\d)/g];

function nameOf(bucket: string, key: string): string {
  return `${bucket}/${key.replace(NEEDS_ESCAPE, (character) => `\u0005${character.charCodeAt(0)}`)}`;
}

function unescaped(key: string): string {
  return key.replace(ESCAPE, (_, code: string) => String.fromCharCode(Number(code)));
}

function versionNameOf(bucket: string, key: string, name: string): string {
  return `${nameOf(bucket, key)}/${name === NULL_VERSION ? name : uniquePartOf(name).toString('base64url')}`;
}

function failureNameOf(bucket: string, key: string, name: string | undefined): string {
  return digestOf(name === undefined ? nameOf(bucket, key) : versionNameOf(bucket, key, name));
}

/** For a name that may be too long for LMDB. */
function digestOf(name: string): string {
  return createHash('sha256').update(name).digest('base64url');
}

/** `0` is the character after `/`. */
function rangeOf(name: string): { readonly start: string; readonly end: string } {
  return { start: `${name}/`, end: `${name}0` };
}
