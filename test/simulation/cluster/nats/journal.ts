// An append-only file of JSON records with checksums, in which a simulated server keeps one Raft log.

import type * as NodeFs from 'node:fs';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';

export type FileSystem = typeof NodeFs;

/** JSON escapes control characters, so no record contains these bytes. */
const MARK = Buffer.from('\u0001\u0002\u0003\u0004', 'latin1');
/** The mark and three hexadecimal numbers: the checksum, the length, and how much of the file was synced. */
const HEAD_BYTES = 28;

export interface JournalContent<Item> {
  readonly records: Item[];
  /** The length of the part that holds them. */
  readonly intactBytes: number;
  /** A later record shows that the first unreadable one had been synced, so no power cut explains it. */
  readonly isDamaged: boolean;
}

export interface JournalOptions {
  readonly fs: FileSystem;
  readonly path: string;
  /** The directory that contains the store. The directories below it are synced when the file is created. */
  readonly root: string;
  readonly syncsAlways: boolean;
  /** Called at most once. The journal does nothing afterwards. */
  readonly onError: (error: NodeJS.ErrnoException) => void;
}

/** Throws anything that is not an error of the file system, because that is a bug of the model. */
export function fileErrorOf(error: unknown): NodeJS.ErrnoException {
  if (/^E[A-Z]+$/.test((error as NodeJS.ErrnoException).code ?? '')) return error as NodeJS.ErrnoException;
  throw error;
}

function frameAt(bytes: Buffer, at: number): { body: Buffer; syncedBytes: number } | undefined {
  const numberAt = (offset: number): number => Number(`0x${bytes.toString('latin1', offset, offset + 8)}`);
  const end = at + HEAD_BYTES + numberAt(at + 12);
  if (!(end <= bytes.length) || crc32(bytes.subarray(at + 12, end)) !== numberAt(at + 4)) return undefined;
  return { body: bytes.subarray(at + HEAD_BYTES, end), syncedBytes: numberAt(at + 20) };
}

export function parseJournal<Item>(bytes: Buffer): JournalContent<Item> {
  const records: Item[] = [];
  let intactBytes = 0;
  for (let frame = frameAt(bytes, 0); frame !== undefined; frame = frameAt(bytes, intactBytes)) {
    records.push(JSON.parse(frame.body.toString('latin1')) as Item);
    intactBytes += HEAD_BYTES + frame.body.length;
  }
  let isDamaged = false;
  for (let at = bytes.indexOf(MARK, intactBytes); at >= 0; at = bytes.indexOf(MARK, at + 1))
    isDamaged ||= (frameAt(bytes, at)?.syncedBytes ?? 0) > intactBytes;
  return { records, intactBytes, isDamaged };
}

function encode(records: readonly object[], syncedBytes: number): Buffer {
  const hex = (value: number): string => value.toString(16).padStart(8, '0');
  return Buffer.concat(
    records.flatMap((record) => {
      const body = JSON.stringify(record);
      const checked = Buffer.from(hex(body.length) + hex(syncedBytes) + body, 'latin1');
      return [MARK, Buffer.from(hex(crc32(checked))), checked];
    }),
  );
}

export function syncDirectory(fs: FileSystem, path: string): void {
  const descriptor = fs.openSync(path, 'r');
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

export class Journal<Item extends object> {
  bytes = 0;
  readonly #options: JournalOptions;
  #descriptor: number | undefined;
  #syncedBytes = 0;
  #hasUnsynced = false;
  /** Who waits for the fsync that is running, if one is, and who waits for the next one. */
  #syncing: (() => void)[] | undefined;
  readonly #waiting: (() => void)[] = [];
  /** Descriptors to close when the running fsync ends. */
  readonly #released: number[] = [];

  constructor(options: JournalOptions) {
    this.#options = options;
  }

  /** Creates the file or reads it, and cuts off what is unreadable. Throws the errors of the file system. */
  open(): JournalContent<Item> {
    const { fs, path, root } = this.#options;
    const isNew = !fs.existsSync(path);
    if (isNew) fs.mkdirSync(dirname(path), { recursive: true });
    const bytes = isNew ? Buffer.alloc(0) : fs.readFileSync(path);
    const content = parseJournal<Item>(bytes);
    this.#descriptor = fs.openSync(path, 'a');
    this.bytes = this.#syncedBytes = content.intactBytes;
    if (this.bytes < bytes.length) fs.ftruncateSync(this.#descriptor, this.bytes);
    // A killed process may have left its last records, or the file's name, in the page cache.
    fs.fsyncSync(this.#descriptor);
    for (let below = path; below.length > root.length; below = dirname(below))
      syncDirectory(fs, dirname(below));
    return content;
  }

  append(records: readonly Item[]): void {
    this.#attempt((descriptor) => {
      this.bytes += this.#write(descriptor, records);
      this.#hasUnsynced = true;
    });
  }

  /** Replaces the whole file, atomically and durably. */
  replace(records: readonly Item[]): void {
    const { fs, path } = this.#options;
    this.#attempt((old) => {
      this.#descriptor = fs.openSync(`${path}.tmp`, 'w');
      this.#release(old);
      this.#syncedBytes = 0;
      this.bytes = this.#syncedBytes = this.#write(this.#descriptor, records);
      fs.fsyncSync(this.#descriptor);
      fs.renameSync(`${path}.tmp`, path);
      syncDirectory(fs, dirname(path));
    });
  }

  /** Calls `action` when everything that was appended so far counts as stored, and never after an error. */
  whenSynced(action: () => void): void {
    if (this.#descriptor === undefined) return;
    if (!this.#options.syncsAlways) return action();
    if (this.#hasUnsynced || this.#waiting.length > 0) {
      this.#waiting.push(action);
      this.sync();
    } else this.afterRunningSync(action);
  }

  afterRunningSync(action: () => void): void {
    if (this.#syncing === undefined) action();
    else this.#syncing.push(action);
  }

  sync(): void {
    const descriptor = this.#descriptor;
    if (this.#syncing !== undefined || descriptor === undefined || !this.#hasUnsynced) return;
    const [actions, bytes] = [this.#waiting.splice(0), this.bytes];
    this.#syncing = actions;
    this.#hasUnsynced = false;
    this.#options.fs.fsync(descriptor, (error) => {
      if (error !== null) this.#fail(error);
      if (descriptor === this.#descriptor) this.#syncedBytes = bytes;
      this.#syncing = undefined;
      for (const old of this.#released.splice(0)) this.#options.fs.closeSync(old);
      if (this.#waiting.length > 0) this.sync();
      for (const action of actions) if (this.#descriptor !== undefined) action();
    });
  }

  close(): void {
    if (this.#descriptor !== undefined) this.#release(this.#descriptor);
    this.#descriptor = undefined;
  }

  #release(descriptor: number): void {
    if (this.#syncing === undefined) this.#options.fs.closeSync(descriptor);
    else this.#released.push(descriptor);
  }

  #write(descriptor: number, records: readonly Item[]): number {
    const bytes = encode(records, this.#syncedBytes);
    for (let at = 0; at < bytes.length;)
      at += this.#options.fs.writeSync(descriptor, bytes, at, bytes.length - at);
    return bytes.length;
  }

  #attempt(work: (descriptor: number) => void): void {
    if (this.#descriptor === undefined) return;
    try {
      work(this.#descriptor);
    } catch (error) {
      this.#fail(fileErrorOf(error));
    }
  }

  #fail(error: NodeJS.ErrnoException): void {
    if (this.#descriptor === undefined) return;
    this.close();
    this.#options.onError(error);
  }
}
