// The module `lmdb` of a simulated process, for binary keys and values in named tables.

import type * as realLmdb from 'lmdb';
import { PAGE_BYTES } from '../../../content.ts';
import type { OsProcess } from '../os-process.ts';
import { notImplemented } from './errors.ts';
import { Environment, type EnvironmentOptions, type ReadTransaction } from './lmdb-environment.ts';
import type { Row } from './lmdb-file.ts';
import type { WriteTransaction } from './lmdb-transaction.ts';

const KEY_BYTES_MAX = 1978;
/** Unless told otherwise, a range starts at this key, and a reverse one ends there. */
const DEFAULT_BOUND = '\0';
const DONE = Promise.resolve(true);

/** The options that the model understands, each with the only value that it allows, if there is one. */
const BINARY = { encoding: 'binary', keyEncoding: 'binary' };
const ROOT_OPTIONS = {
  required: { ...BINARY, overlappingSync: false, eventTurnBatching: false },
  optional: [
    'path',
    'noSubdir',
    'noSync',
    'readOnly',
    'pageSize',
    'maxDbs',
    'maxReaders',
    'noReadAhead',
  ].concat(['maxFreeSpaceToLoad', 'maxFreeSpaceToRetain']),
};
const TABLE_OPTIONS = { required: BINARY, optional: ['name'] };
const RANGE_OPTIONS = {
  required: {},
  optional: ['start', 'end', 'reverse', 'exclusiveStart', 'inclusiveEnd', 'offset', 'limit', 'transaction'],
};

interface Range {
  readonly start?: Uint8Array;
  readonly end?: Uint8Array;
  readonly reverse?: boolean;
  readonly exclusiveStart?: boolean;
  readonly inclusiveEnd?: boolean;
  readonly offset?: number;
  readonly limit?: number;
  readonly transaction?: ReadTransaction;
}

/** An option that is not listed may only be switched off. */
function requireKnown(given: object, known: { required: object; optional: readonly string[] }): void {
  const [options, required] = [given, known.required] as Record<string, unknown>[];
  for (const name in { ...required, ...options }) {
    const value = options![name];
    if (name in required! ? value === required![name] : known.optional.includes(name) || value === false)
      continue;
    throw notImplemented(`the option ${name} = ${String(value)}`, 'LMDB');
  }
}

function textOf(key: Uint8Array): string {
  return (Buffer.isBuffer(key) ? key : Buffer.from(key)).toString('latin1');
}

function checkedTextOf(key: Uint8Array): string {
  if (key.length === 0) throw new Error('Zero length key is not allowed in LMDB');
  if (key.length > KEY_BYTES_MAX)
    throw new Error(`Key size is larger than the maximum key size (${KEY_BYTES_MAX})`);
  return textOf(key);
}

const boundOf = (key?: Uint8Array): string | undefined => (key?.length ? textOf(key) : undefined);

/** Whether a key lies beyond the range. */
function endTestOf(range: Range): (text: string) => boolean {
  const { reverse = false, inclusiveEnd = false } = range;
  const end = reverse && !('end' in range) ? DEFAULT_BOUND : boundOf(range.end);
  if (end === undefined) return () => false;
  return (text) => (text === end ? !inclusiveEnd : text < end === reverse);
}

/** The writes of the `batch` whose callback is running. */
interface Batching {
  writes: ((transaction: WriteTransaction) => void)[] | undefined;
}

class Table {
  readonly #environment: Environment;
  readonly #batching: Batching;
  readonly #name: string;

  constructor(environment: Environment, batching: Batching, name: string) {
    this.#environment = environment;
    this.#batching = batching;
    this.#name = name;
  }

  get(key: Uint8Array, options?: Pick<Range, 'transaction'>): Buffer | undefined {
    const value = this.#environment.reader(options?.transaction).get(this.#name, checkedTextOf(key));
    return value && Buffer.from(value);
  }

  getBinary(key: Uint8Array, options?: Pick<Range, 'transaction'>): Buffer | undefined {
    return this.get(key, options);
  }

  /** The real result is valid only until the next read. This one is a copy. */
  getBinaryFast(key: Uint8Array, options?: Pick<Range, 'transaction'>): Buffer | undefined {
    return this.get(key, options);
  }

  doesExist(key: Uint8Array): boolean {
    return this.#environment.reader().get(this.#name, checkedTextOf(key)) !== undefined;
  }

  getKeys(range: Range = {}): Iterable<Buffer> {
    return { [Symbol.iterator]: () => this.#scan(range, ({ text }) => Buffer.from(text, 'latin1')) };
  }

  getRange(range: Range = {}): Iterable<{ key: Buffer; value: Buffer }> {
    const entryOf = ({ text, value }: Row) => ({
      key: Buffer.from(text, 'latin1'),
      value: Buffer.from(value),
    });
    return { [Symbol.iterator]: () => this.#scan(range, entryOf) };
  }

  prefetch(keys: readonly Uint8Array[]): Promise<void> {
    return keys.length === 0 ? Promise.resolve() : this.#environment.touchDisk();
  }

  put(key: Uint8Array, value: Uint8Array): Promise<boolean> {
    return this.#write(checkedTextOf(key), Buffer.from(value));
  }

  remove(key: Uint8Array): Promise<boolean> {
    return this.#write(checkedTextOf(key), undefined);
  }

  putSync(key: Uint8Array, value: Uint8Array): boolean {
    const environment = this.#environment;
    const put = (): boolean => environment.writing!.set(this.#name, checkedTextOf(key), Buffer.from(value));
    return environment.writing === undefined ? environment.transactSync(put) : put();
  }

  #write(text: string, value: Buffer | undefined): Promise<boolean> {
    const write = (transaction: WriteTransaction): boolean => transaction.set(this.#name, text, value);
    const { writing } = this.#environment;
    if (writing !== undefined) return Promise.resolve(write(writing));
    if (this.#batching.writes === undefined) return this.#environment.enqueue(write);
    this.#batching.writes.push(write);
    return DONE;
  }

  *#scan<T>(range: Range, resultOf: (row: Row) => T): Generator<T> {
    requireKnown(range, RANGE_OPTIONS);
    const start = range.reverse === true || 'start' in range ? boundOf(range.start) : DEFAULT_BOUND;
    const isBeyond = endTestOf(range);
    let { offset = 0, limit = Infinity } = range;
    if (limit <= 0) return;
    for (const row of this.#environment.reader(range.transaction).rows(this.#name, start, range.reverse)) {
      if (range.exclusiveStart === true && row.text === start) continue;
      if ((offset -= 1) >= 0) continue;
      if (isBeyond(row.text)) return;
      yield resultOf(row);
      if ((limit -= 1) <= 0) return;
    }
  }
}

class Root {
  readonly #environment: Environment;
  readonly #batching: Batching = { writes: undefined };
  readonly #isReadOnly: boolean;

  constructor(process: OsProcess, options: EnvironmentOptions & { readonly pageSize?: number }) {
    requireKnown(options, ROOT_OPTIONS);
    if ((options.pageSize ?? PAGE_BYTES) !== PAGE_BYTES) throw notImplemented('other page sizes', 'LMDB');
    this.#environment = new Environment(process, options);
    this.#isReadOnly = options.readOnly === true;
  }

  /** Like the real one, returns undefined for a table that a read-only environment lacks. */
  openDB(options: { readonly name: string }): Table | undefined {
    requireKnown(options, TABLE_OPTIONS);
    const [environment, { name }] = [this.#environment, options];
    const tables = environment.snapshot().tables();
    if (!tables.some(({ text }) => text === name)) {
      if (this.#isReadOnly) return undefined;
      environment.transactSync(() => environment.writing!.changesOf(name));
    }
    return new Table(environment, this.#batching, name);
  }

  /** The writes that precede an exception are committed. */
  batch(work: () => void): Promise<boolean> {
    const batching = this.#batching;
    if (batching.writes !== undefined || this.#environment.writing !== undefined) {
      work();
      return DONE;
    }
    const writes: NonNullable<Batching['writes']> = [];
    const committed = this.#environment.enqueue((transaction) =>
      writes.forEach((write) => write(transaction)),
    );
    batching.writes = writes;
    try {
      work();
    } finally {
      batching.writes = undefined;
    }
    return committed;
  }

  childTransaction<T>(work: () => T): Promise<T> {
    const environment = this.#environment;
    if (environment.writing !== undefined) throw notImplemented('nested child transactions', 'LMDB');
    let outcome: { result: T } | { error: unknown };
    const committed = environment.enqueue((transaction) => {
      try {
        outcome = { result: environment.inChild(transaction, work) };
      } catch (error) {
        outcome = { error };
      }
    });
    return committed.then(() => {
      if ('error' in outcome) throw outcome.error;
      return outcome.result;
    });
  }

  transactionSync<T>(work: () => T): T {
    return this.#environment.transactSync(work);
  }

  useReadTransaction(): ReadTransaction {
    return this.#environment.beginRead();
  }

  /** Reads outside a transaction always see the last commit, so there is nothing to reset. */
  resetReadTxn(): void {
    return undefined;
  }

  getStats(): object {
    const { lastPage, transaction } = this.#environment.snapshot().meta;
    return { pageSize: PAGE_BYTES, lastPageNumber: lastPage, lastTxnId: transaction };
  }

  close(): Promise<void> {
    return this.#environment.close();
  }
}

export function lmdbOf(process: OsProcess): Pick<typeof realLmdb, 'open'> {
  const open = (options: EnvironmentOptions): Root => new Root(process, options);
  return { open } as unknown as Pick<typeof realLmdb, 'open'>;
}
