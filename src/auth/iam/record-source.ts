// Reads records from Spinifex's buckets, and reports the unreadable ones to the log and to `doctor`.

import { LRUCache } from 'lru-cache';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { BucketListener } from './record-cache.ts';
import type { Reading, RecordProblem } from './record-fields.ts';
import { KNOWN_VERSION, READERS, VERSION_KEY, type IamBucket, type Records } from './records.ts';
import type { SecretBox } from './secret-box.ts';

/** For each bucket, `inspect` reads at most this many refused records, and this many of the newest ones. */
const INSPECTED_MAX = 16;

/** A KV bucket that another program writes, as the host finds it on NATS. Methods throw if NATS fails. */
export interface RecordBucket {
  readonly name: string;
  /** Undefined if the key has no value. */
  read(key: string): Promise<Uint8Array | undefined>;
  /** Whether the last change of the key was its deletion. */
  isDeleted(key: string): Promise<boolean>;
  /** When the oldest retained value of the key that `matches` was written. */
  firstWrittenMs(key: string, matches: (value: Uint8Array) => boolean): Promise<number | undefined>;
  /** The keys of the last `count` changes. */
  recentKeys(count: number): Promise<readonly string[]>;
  /** Reports changes until the process ends. */
  watch(listener: BucketListener): void;
}

export interface SourceOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly buckets: Readonly<Record<IamBucket, RecordBucket>>;
  readonly secrets: SecretBox;
}

export interface BucketInspection {
  readonly bucket: string;
  /** How many records were read. */
  readonly records: number;
  readonly unreadable: readonly (RecordProblem & { readonly key: string })[];
  readonly unknownVersion: string | undefined;
}

export class RecordSource<Kind extends IamBucket> {
  readonly bucket: RecordBucket;
  readonly #kind: Kind;
  readonly #options: SourceOptions;
  readonly #refused = new LRUCache<string, true>({ max: INSPECTED_MAX });

  constructor(kind: Kind, options: SourceOptions) {
    this.bucket = options.buckets[kind];
    this.#kind = kind;
    this.#options = options;
  }

  async read(key: string): Promise<Records[Kind] | undefined> {
    const bytes = await this.bucket.read(key);
    if (bytes === undefined) return undefined;
    const { record, problem } = this.#parse(bytes);
    if (problem !== undefined) this.#report(key, problem);
    return record;
  }

  /** When the oldest retained record of the key that `matches` was written. */
  firstWrittenMs(key: string, matches: (record: Records[Kind]) => boolean): Promise<number | undefined> {
    return this.bucket.firstWrittenMs(key, (bytes) => {
      const { record } = this.#parse(bytes);
      return record !== undefined && matches(record);
    });
  }

  /** The format version of the bucket, if this release does not know it. */
  async unknownVersion(): Promise<string | undefined> {
    const bytes = (await this.bucket.read(VERSION_KEY)) ?? new Uint8Array();
    const version = Buffer.from(bytes.subarray(0, 20)).toString('latin1').trim();
    return version === '' || Number(version) === KNOWN_VERSION ? undefined : version;
  }

  /** Reads the refused records again, and the newest ones, which are the first to show a new format. */
  async inspect(): Promise<BucketInspection> {
    const [recent, unknownVersion] = await Promise.all([
      this.bucket.recentKeys(INSPECTED_MAX),
      this.unknownVersion(),
    ]);
    const keys = [...new Set([...this.#refused.keys(), ...recent])].filter((key) => key !== VERSION_KEY);
    const values = await Promise.all(keys.map(async (key) => ({ key, bytes: await this.bucket.read(key) })));
    const found = values.flatMap(({ key, bytes }) => (bytes ? { key, ...this.#parse(bytes) } : []));
    const unreadable = found.flatMap(({ key, problem }) => (problem ? { key, ...problem } : []));
    return { bucket: this.bucket.name, records: found.length, unreadable, unknownVersion };
  }

  #parse(bytes: Uint8Array): Reading<Records[Kind]> {
    return READERS[this.#kind](bytes, this.#options.secrets);
  }

  #report(key: string, problem: RecordProblem): void {
    this.#refused.set(key, true);
    this.#options.logger.error(
      'an IAM record cannot be read: requests that depend on it are denied',
      { bucket: this.bucket.name, key, ...problem },
      ['bucket', 'field'],
    );
  }
}
