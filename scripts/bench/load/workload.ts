// Prepares the keys of a load, and then sends one request after another on every connection.

import { createHash, randomBytes } from 'node:crypto';
import { GUEST_QUERY, GUEST_USER_AGENT, guestHeaders, guestRange, type GuestMix } from './guest-reads.ts';
import { Histogram } from './histogram.ts';
import { LoadConnection, type Answer } from './connection.ts';
import type { NatsRoute, ObjectRequest } from './nats-route.ts';
import { present } from '../../../src/base/core/assert.ts';
import type { SigningIdentity } from '../../../src/auth/signer.ts';
import { pathOf } from '../../../src/s3/remote-store-client.ts';
import { signedHead } from './signer.ts';
import { UnreadRanges, type RangeOrder } from './unread-ranges.ts';

export type LoadOperation = 'put' | 'get' | 'head' | 'list' | 'mixed' | 'delete';

export interface LoadOptions {
  readonly endpoints: readonly URL[];
  readonly ca: Buffer | undefined;
  readonly identity: SigningIdentity;
  readonly bucket: string;
  /** Enables versioning on the bucket. */
  readonly isVersioned?: boolean;
  /** Sends the measured GETs and PUTs instead of the HTTP connections. */
  readonly natsRoute?: NatsRoute | undefined;
  /** `delete` stores its objects before each run, and ends the run early when it has deleted them all. */
  readonly operation: LoadOperation;
  readonly sizeBytes: number;
  /** Length of ranged reads; 0 reads whole objects. */
  readonly rangeBytes: number;
  /** Default `random`. `once` and `sequential` end a run early when it has read the whole data set. */
  readonly order?: RangeOrder;
  /** Makes `get` send Viperblock's requests. The objects must have the size of its chunks. */
  readonly guest?: GuestMix;
  /** Ends the run early after this many of the guest's requests, including those of the warm-up. */
  readonly guestRequestsMax?: number;
  readonly connections: number;
  readonly durationMs: number;
  readonly warmUpMs: number;
  /** Keys prepared for reading and listing, and rotated through by writing. */
  readonly objects: number;
  /** Makes `put` write each key once, however many `objects` there are. */
  readonly writesNewKeys?: boolean;
  /** Makes `delete` send DeleteObjects with this many keys. The result then counts keys as requests. */
  readonly keysPerRequest?: number;
  /** Names existing empty objects. Randomly chosen even ones are read, and odd ones are overwritten. */
  readonly keyOf?: (number: number) => string;
  /** Measures one whole request on each connection, for requests that outlast the run. */
  readonly isSingleRequest?: boolean;
  /** Share of reads in a mixed run. */
  readonly readShare: number;
  readonly signedPayload: boolean;
  /** Reads each prepared object once, so that the page cache has it even after direct writes. */
  readonly fillsPageCache?: boolean;
  /** Called when the warm-up ends, and when the run ends. */
  readonly onBegin?: () => void;
  readonly onEnd?: () => void;
}

export interface LoadResult {
  /**
   * A request that overlaps the start or the end of the run counts in part, here and in `bytes`. Short runs
   * of slow requests need this precision.
   */
  readonly requests: number;
  readonly errors: ReadonlyMap<string, number>;
  readonly seconds: number;
  readonly bytes: number;
  readonly latency: Histogram;
  /** Requests completed in each second of the run. */
  readonly perSecond: readonly number[];
}

type Query = readonly (readonly [string, string])[];

interface Step {
  readonly head: string;
  readonly body: Buffer | undefined;
  readonly bodyBytes: number;
  /** The same request for the NATS client. */
  readonly request?: ObjectRequest;
}

const HEADS_CACHED_MAX = 100_000;
const VERSIONING = Buffer.from('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');

export async function runLoad(options: LoadOptions): Promise<LoadResult> {
  return (await prepareLoad(options))(options.warmUpMs);
}

/** Runs a prepared load, optionally with other connections, another duration or other callbacks. */
export type Load = (
  warmUpMs: number,
  changes?: Partial<Pick<LoadOptions, 'connections' | 'durationMs' | 'onBegin' | 'onEnd'>>,
) => Promise<LoadResult>;

/** The keys that are written once, and never read, begin with this. */
export const NEW_KEYS = 'load-new-';

const newPrefix = ({ writesNewKeys }: LoadOptions): string =>
  `${writesNewKeys === true ? NEW_KEYS : 'load-'}${randomBytes(3).toString('hex')}/`;

/** Stores the objects that the load reads. */
export async function prepareLoad(options: LoadOptions): Promise<Load> {
  let prefix = newPrefix(options);
  const first = new LoadRun(options, prefix);
  await first.putBucket([], Buffer.alloc(0));
  if (options.isVersioned === true) await first.putBucket([['versioning', '']], VERSIONING);
  const deletes = options.operation === 'delete';
  if (options.operation !== 'put' && !deletes && options.keyOf === undefined) await first.prepare();
  const { order = 'random' } = options;
  if (order !== 'random' && options.operation !== 'get')
    throw new Error(`the order "${order}" applies only to GET`);
  const newRanges = (): UnreadRanges | undefined =>
    order === 'random' ? undefined : new UnreadRanges(options, order);
  let unread = newRanges();
  return async (warmUpMs, changes) => {
    if (deletes || options.writesNewKeys === true) prefix = newPrefix(options);
    if (deletes || unread?.needsNewObjects === true) {
      await new LoadRun(options, prefix).prepare();
      unread = newRanges();
    }
    if (options.isSingleRequest === true)
      return new LoadRun({ ...options, ...changes }, prefix).measureOnce();
    // A fast store would delete all objects during the warm-up.
    return new LoadRun({ ...options, ...changes, warmUpMs: deletes ? 0 : warmUpMs }, prefix).measure(unread);
  };
}

class LoadRun {
  readonly #options: LoadOptions;
  readonly #body: Buffer;
  readonly #payloadHeader: Readonly<Record<string, string>>;
  readonly #prefix: string;
  readonly #heads = new Map<string, string>();
  readonly #errors = new Map<string, number>();
  readonly #latency = new Histogram();
  readonly #perSecond: number[] = [];
  #requests = 0;
  #bytes = 0;
  #next = 0;
  #guestRequests = 0;

  constructor(options: LoadOptions, prefix: string) {
    this.#prefix = prefix;
    this.#options = options;
    this.#body = randomBytes(options.sizeBytes);
    this.#payloadHeader = options.signedPayload
      ? { 'x-amz-content-sha256': createHash('sha256').update(this.#body).digest('hex') }
      : {};
  }

  async putBucket(query: Query, body: Buffer): Promise<void> {
    const connection = this.#connect(0);
    const answer = await connection.request(
      `${await this.#head('PUT', '', query)}Content-Length: ${body.length}\r\n\r\n`,
      body,
    );
    connection.close();
    if (answer.status !== 200 && answer.status !== 409)
      throw new Error(`bucket: ${answer.status} ${answer.errorText}`);
  }

  async prepare(): Promise<void> {
    await useAll(await this.#openConnections(), async (connection) => {
      while (this.#next < this.#options.objects) {
        const number = this.#next++;
        const step = await this.#put(number);
        const answer = await connection.request(step.head, step.body);
        if (answer.status !== 200) throw new Error(`prepare: ${answer.status} ${answer.errorText}`);
        if (this.#options.fillsPageCache === true)
          await connection.request(
            `${await this.#head('GET', `${this.#prefix}${number}`, [])}\r\n`,
            undefined,
          );
      }
    });
  }

  async measure(unread?: UnreadRanges): Promise<LoadResult> {
    // Each of these requests is sent once, so the run would otherwise include the time to sign it.
    if (this.#options.operation === 'delete' && this.#options.keysPerRequest === undefined)
      for (let number = 0; number < this.#options.objects; number += 1) await this.#delete(number);
    const connections = await this.#openConnections();
    const begin = performance.now() + this.#options.warmUpMs;
    let end = begin + this.#options.durationMs;
    setTimeout(() => this.#options.onBegin?.(), this.#options.warmUpMs);
    let hasEnded = false;
    const finish = (): void => {
      if (!hasEnded) this.#options.onEnd?.();
      hasEnded = true;
    };
    const timer = setTimeout(finish, end - performance.now());
    await useAll(connections, async (connection, number) => {
      for (let now = performance.now(); now < end; now = performance.now()) {
        const step = await (unread ? this.#getUnread(unread, number, now < begin) : this.#choose());
        if (step === undefined) {
          end = now;
          finish();
          break;
        }
        const answer = await this.#send(connection, step);
        this.#record({ answer, step, sentMs: now, begin, end });
      }
    });
    clearTimeout(timer);
    finish();
    return this.#resultAfter(end - begin);
  }

  async measureOnce(): Promise<LoadResult> {
    const connections = await this.#openConnections();
    this.#options.onBegin?.();
    const begin = performance.now();
    await useAll(connections, async (connection) => {
      const step = present(await this.#choose(), 'a request');
      this.#record({ answer: await this.#send(connection, step), step, sentMs: begin, begin, end: Infinity });
    });
    const end = performance.now();
    this.#options.onEnd?.();
    return this.#resultAfter(end - begin);
  }

  #resultAfter(durationMs: number): LoadResult {
    return {
      requests: this.#requests,
      errors: this.#errors,
      seconds: durationMs / 1000,
      bytes: this.#bytes,
      latency: this.#latency,
      perSecond: this.#perSecond,
    };
  }

  #send(connection: LoadConnection, { head, body, request }: Step): Promise<Answer> {
    const { natsRoute, operation, keysPerRequest } = this.#options;
    if (keysPerRequest !== undefined) return sendDeleteObjects(connection, head, body);
    if (natsRoute === undefined) return connection.request(head, body);
    if (request === undefined) throw new Error(`this load of "${operation}" cannot use NATS`);
    return natsRoute.send(request, body);
  }

  #record(sample: {
    readonly answer: Answer;
    readonly step: Step;
    readonly sentMs: number;
    readonly begin: number;
    readonly end: number;
  }): void {
    const { answer, step, sentMs, begin, end } = sample;
    const now = performance.now();
    if (!hasSucceeded(step, answer)) {
      const code = /<Code>([^<]+)/.exec(answer.errorText)?.[1] ?? '';
      const what = `${answer.status} ${code}`.trim();
      this.#errors.set(what, (this.#errors.get(what) ?? 0) + 1);
      return;
    }
    const share = Math.max(0, Math.min(now, end) - Math.max(sentMs, begin)) / (now - sentMs);
    this.#requests += share * (this.#options.keysPerRequest ?? 1);
    this.#bytes += share * step.bodyBytes;
    if (now < begin || now >= end) return;
    this.#latency.record((now - sentMs) * 1000);
    const second = Math.floor((now - begin) / 1000);
    this.#perSecond[second] = (this.#perSecond[second] ?? 0) + 1;
  }

  #choose(): Promise<Step> | undefined {
    const {
      operation,
      objects,
      readShare,
      keyOf,
      writesNewKeys,
      guest,
      guestRequestsMax = Infinity,
    } = this.#options;
    if (guest !== undefined)
      return this.#guestRequests++ < guestRequestsMax ? this.#getAsGuest(guest) : undefined;
    if (keyOf !== undefined) return this.#anywhere(keyOf);
    if (operation === 'list') return this.#list();
    if (operation === 'delete') return this.#deleteNext();
    if (writesNewKeys === true) return this.#put(this.#next++);
    if (operation === 'put') return this.#put(this.#next++ % objects);
    if (operation === 'mixed' && Math.random() >= readShare) return this.#put(this.#next++ % objects);
    return this.#get(Math.floor(Math.random() * objects));
  }

  async #anywhere(keyOf: (number: number) => string): Promise<Step> {
    const { operation, objects } = this.#options;
    const number = 2 * Math.floor((Math.random() * objects) / 2);
    if (operation === 'put') {
      const head = `${await this.#head('PUT', keyOf(number + 1), [], this.#payloadHeader)}Content-Length: ${this.#body.length}\r\n\r\n`;
      return { head, body: this.#body, bodyBytes: this.#body.length };
    }
    const head =
      operation === 'list'
        ? this.#head('GET', '', [
            ['list-type', '2'],
            ['start-after', keyOf(number)],
          ])
        : this.#head(operation.toUpperCase(), keyOf(number), []);
    return { head: `${await head}\r\n`, body: undefined, bodyBytes: 0 };
  }

  async #put(number: number): Promise<Step> {
    const key = `${this.#prefix}${number}`;
    const head = await this.#cached(`put${number}`, async () => {
      return `${await this.#head('PUT', key, [], this.#payloadHeader)}Content-Length: ${this.#body.length}\r\n\r\n`;
    });
    const request = { Bucket: this.#options.bucket, Key: key };
    return { head, body: this.#body, bodyBytes: this.#body.length, request };
  }

  #deleteNext(): Promise<Step> | undefined {
    const { objects, keysPerRequest } = this.#options;
    if (this.#next + (keysPerRequest ?? 1) > objects) return undefined;
    if (keysPerRequest === undefined) return this.#delete(this.#next++);
    return this.#deleteObjects(Array.from({ length: keysPerRequest }, () => this.#next++));
  }

  async #deleteObjects(numbers: readonly number[]): Promise<Step> {
    const objects = numbers.map((number) => `<Object><Key>${this.#prefix}${number}</Key></Object>`);
    const body = Buffer.from(`<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`);
    const md5 = createHash('md5').update(body).digest('base64');
    const head = await this.#head('POST', '', [['delete', '']]);
    return {
      head: `${head}Content-MD5: ${md5}\r\nContent-Length: ${body.length}\r\n\r\n`,
      body,
      bodyBytes: 0,
    };
  }

  async #delete(number: number): Promise<Step> {
    const head = await this.#cached(`delete${number}`, () =>
      this.#head('DELETE', `${this.#prefix}${number}`, []),
    );
    return { head: `${head}\r\n`, body: undefined, bodyBytes: 0 };
  }

  #getUnread(unread: UnreadRanges, connection: number, isWarmUp: boolean): Promise<Step> | undefined {
    if (isWarmUp && unread.warmUpObjects > 0)
      return this.#get(Math.floor(Math.random() * unread.warmUpObjects));
    const position = unread.next(connection);
    return position && this.#get(position.object, position.start);
  }

  async #get(number: number, at?: number): Promise<Step> {
    const { bucket, rangeBytes, sizeBytes } = this.#options;
    const request = { Bucket: bucket, Key: `${this.#prefix}${number}` };
    const head = await this.#cached(`get${number}`, () => this.#head('GET', request.Key, []));
    if (rangeBytes === 0) return { head: `${head}\r\n`, body: undefined, bodyBytes: sizeBytes, request };
    const start = at ?? Math.floor(Math.random() * Math.max(1, sizeBytes - rangeBytes));
    const range = `bytes=${start}-${start + rangeBytes - 1}`;
    return {
      head: `${head}Range: ${range}\r\n\r\n`,
      body: undefined,
      bodyBytes: rangeBytes,
      request: { ...request, Range: range },
    };
  }

  async #getAsGuest(mix: GuestMix): Promise<Step> {
    const key = `${this.#prefix}${Math.floor(Math.random() * this.#options.objects)}`;
    const range = guestRange(mix);
    const head = await this.#head('GET', key, GUEST_QUERY, guestHeaders(range));
    return { head: `${head}${GUEST_USER_AGENT}\r\n`, body: undefined, bodyBytes: range.end - range.start };
  }

  async #list(): Promise<Step> {
    const query = [
      ['list-type', '2'],
      ['max-keys', '1000'],
      ['prefix', this.#prefix],
    ] as const;
    const head = await this.#cached('list', async () => `${await this.#head('GET', '', query)}\r\n`);
    return { head, body: undefined, bodyBytes: 0 };
  }

  async #cached(id: string, make: () => Promise<string>): Promise<string> {
    const known = this.#heads.get(id);
    if (known !== undefined) return known;
    const head = await make();
    if (this.#heads.size < HEADS_CACHED_MAX) this.#heads.set(id, head);
    return head;
  }

  #head(
    method: string,
    key: string,
    query: Query,
    more: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const { bucket, identity, endpoints } = this.#options;
    const path = pathOf(key === '' ? { bucket } : { bucket, key });
    const headers = { host: endpoints[0]?.host ?? '', 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...more };
    return signedHead(identity, { method, path, query: Object.fromEntries(query), headers });
  }

  #connect(number: number): LoadConnection {
    const { endpoints, ca } = this.#options;
    const endpoint = endpoints[number % endpoints.length];
    if (endpoint === undefined) throw new Error('no endpoint');
    return new LoadConnection(endpoint, ca);
  }

  async #openConnections(): Promise<LoadConnection[]> {
    const connections = Array.from({ length: this.#options.connections }, (_, number) =>
      this.#connect(number),
    );
    await Promise.all(connections.map((connection) => connection.open()));
    return connections;
  }
}

function hasSucceeded(step: Step, { status, errorText, bodyBytes }: Answer): boolean {
  const isComplete = step.body !== undefined || step.bodyBytes <= bodyBytes;
  return status >= 200 && status < 300 && errorText === '' && isComplete;
}

/** DeleteObjects reports the keys that failed in a reply with the status 200. */
async function sendDeleteObjects(connection: LoadConnection, head: string, body?: Buffer): Promise<Answer> {
  let reply = '';
  const answer = await connection.request(head, body, (piece) => (reply += piece.toString('latin1')));
  return reply.includes('<Error>') ? { ...answer, errorText: reply } : answer;
}

/** Runs `work` on all connections at once, and then closes them. */
async function useAll(
  connections: readonly LoadConnection[],
  work: (connection: LoadConnection, number: number) => Promise<void>,
): Promise<void> {
  await Promise.all(connections.map(work));
  for (const connection of connections) connection.close();
}
