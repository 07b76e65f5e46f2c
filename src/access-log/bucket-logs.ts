// Access logs that buckets ask for (PutBucketLogging): lines in the format of AWS, stored as objects of another bucket.
//
// Source of the format: https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html
//
// Best effort, as at AWS: lines are gathered for minutes, and those of a process that dies are lost. A target that does not take them is told to
// the operator's log. Accesses to the logs themselves are logged only where their bucket asks for it.

import type { LoggingSettings } from '../contracts/bucket-settings.ts';
import type { BucketRecord } from '../contracts/records.ts';
import { messageOf } from '../core/errors.ts';
import type { AccessRecord } from '../gateway/access-record.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import type { Random } from '../platform/random.ts';

const DELIVERY_MS = 5 * 60 * 1000;
/** What is gathered for one target before it is delivered early. */
const GATHERED_BYTES_MAX = 4 * 1024 * 1024;
const TARGETS_MAX = 10_000;
const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const UNIQUE_BYTES = 8;

export interface BucketLogsOptions {
  /** As the local view has it. */
  readonly bucketOf: (name: string) => BucketRecord | undefined;
  readonly store: (bucket: BucketRecord, key: string, text: string) => Promise<void>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly deliveryMs?: number;
}

interface Gathered {
  readonly source: BucketRecord;
  readonly logging: LoggingSettings;
  readonly lines: string[];
  bytes: number;
}

export class BucketLogs {
  readonly #options: BucketLogsOptions;
  readonly #gathered = new Map<string, Gathered>();
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;

  constructor(options: BucketLogsOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  add(record: AccessRecord): void {
    const source = record.bucket === '' ? undefined : this.#options.bucketOf(record.bucket);
    const logging = source?.settings?.logging;
    if (source === undefined || logging === undefined) return;
    const name = `${source.id} ${logging.TargetBucket} ${logging.TargetPrefix}`;
    let gathered = this.#gathered.get(name);
    if (gathered === undefined) {
      if (this.#gathered.size >= TARGETS_MAX) return;
      gathered = { source, logging, lines: [], bytes: 0 };
      this.#gathered.set(name, gathered);
    }
    const line = lineOf(record, source);
    gathered.lines.push(line);
    gathered.bytes += line.length;
    if (gathered.bytes < GATHERED_BYTES_MAX) return;
    this.#gathered.delete(name);
    void this.#deliver(gathered);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, deliveryMs = DELIVERY_MS } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await clock.sleep(deliveryMs, signal);
      const gathered = [...this.#gathered.values()];
      this.#gathered.clear();
      await Promise.all(gathered.map((one) => this.#deliver(one)));
    }
  }

  /** Never rejects. */
  async #deliver({ source, logging, lines }: Gathered): Promise<void> {
    const { bucketOf, store, clock, random, logger } = this.#options;
    const target = bucketOf(logging.TargetBucket);
    try {
      if (target?.account !== source.account) throw new Error('there is no such bucket of the same account');
      const key = keyOf(
        logging,
        source,
        new Date(clock.nowMs()),
        random.bytes(UNIQUE_BYTES).toString('hex').toUpperCase(),
      );
      await store(target, key, lines.join(''));
    } catch (error) {
      const fields = { bucket: source.name, target: logging.TargetBucket, lines: lines.length };
      logger.warn('an access log was not delivered', { ...fields, reason: messageOf(error) });
    }
  }
}

function keyOf(
  { TargetPrefix: prefix, TargetObjectKeyFormat: format }: LoggingSettings,
  { account, region, name }: BucketRecord,
  at: Date,
  unique: string,
): string {
  const [day = '', time = ''] = at.toISOString().slice(0, 19).split('T');
  const file = `${day}-${time.replaceAll(':', '-')}-${unique}`;
  if (format?.PartitionedPrefix === undefined) return prefix + file;
  return `${prefix}${account}/${region}/${name}/${day.replaceAll('-', '/')}/${file}`;
}

/** Fields that nobody here can tell are `-`, as AWS writes what it does not know. */
function lineOf(record: AccessRecord, { account: owner, name }: BucketRecord): string {
  const { requestId, remote, principal, status, error, sentBytes, elapsedMs, method, target, host } = record;
  const fields = [
    owner,
    name,
    `[${timeOf(new Date(record.endedMs))}]`,
    remote,
    principal,
    requestId,
    `REST.${method}.${record.key === '' ? 'BUCKET' : 'OBJECT'}`,
    // Twice encoded, as at AWS: a key may hold blanks and quotes.
    encodeURIComponent(encodeURIComponent(record.key)).replaceAll('%252F', '/'),
    quoted(`${method} ${target} HTTP/1.1`),
    String(status),
    error,
    sentBytes === 0 ? '' : String(sentBytes),
    '',
    String(Math.round(elapsedMs)),
    '',
    quoted(record.referer),
    quoted(record.userAgent),
    '',
    '',
    principal === '' ? '' : 'SigV4',
    '',
    principal === '' ? '' : 'AuthHeader',
    host,
    '',
    '',
    '',
  ];
  return `${fields.map((field) => (field === '' ? '-' : field)).join(' ')}\n`;
}

/** `06/Feb/2019:00:00:38 +0000` */
function timeOf(at: Date): string {
  const two = (number: number): string => String(number).padStart(2, '0');
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds()].map(two).join(':');
  return `${two(at.getUTCDate())}/${MONTHS[at.getUTCMonth()] ?? ''}/${at.getUTCFullYear()}:${time} +0000`;
}

/** Headers hold no line breaks; a quote would end the field. */
function quoted(text: string): string {
  return `"${text === '' ? '-' : text.replaceAll('"', '%22')}"`;
}
