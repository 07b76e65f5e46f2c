// A read-only S3 client for the source of an import. `predastore du --own` uses it too.
//
// Sources deviate from AWS in ways that client libraries reject: ETags that are not digests, impossible
// dates, and listings with a million keys in one response. This client therefore streams responses as they
// arrive, and leaves their validation to copier.ts.

import { Agent as PlainAgent, request as plainRequest, type IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { NO_PAYLOAD, pathOf, signedHttpHeaders } from '../../../auth/sign-http.ts';
import { readResponseText } from '../../../core/body.ts';
import { PredastoreError, messageOf } from '../../../core/errors.ts';
import { percentEncoded } from '../../../core/text.ts';
import { operations, type ReplyOf, type RequestOf } from '../../../contracts/operations.ts';
import { readElement } from '../../../gateway/document-codec.ts';
import { parseXml } from '../../../gateway/xml-parser.ts';
import { systemClock } from '../../../platform/clock.ts';
import { ListedEntries, type ListedEntry } from './listed-entries.ts';

export interface SourceOptions {
  /** `https://10.0.0.1:8443` */
  readonly endpoint: URL;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  /** Authorities of its certificate, as PEM. */
  readonly authorities: string;
  /** Connections at once. */
  readonly connectionsMax: number;
}

/** A refusal of the source, with the code that it gave. */
export class SourceError extends PredastoreError {
  readonly status: number;
  /** `NoSuchKey`, `AccessDenied`, …; the status where it said nothing. */
  readonly reason: string;

  constructor(status: number, reason: string, message: string) {
    super(status >= 500 || status === 429 ? 'peer-unreachable' : 'peer-rejected', message);
    this.status = status;
    this.reason = reason;
  }
}

/** Without a byte for so long a connection is taken for dead. */
const SILENCE_LIMIT_MS = 60_000;
const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;
const OWNER_HEADER = 'x-predastore-owner-account-id';

type Query = Readonly<Record<string, string>>;

export class S3Source {
  readonly #options: SourceOptions;
  readonly #agent: Agent | PlainAgent;

  constructor(options: SourceOptions) {
    this.#options = options;
    const sockets = { keepAlive: true, maxSockets: options.connectionsMax };
    const isPlain = options.endpoint.protocol === 'http:';
    this.#agent = isPlain ? new PlainAgent(sockets) : new Agent({ ...sockets, ca: options.authorities });
  }

  /** Names of the caller's buckets, or, for a key that may, of another account's. */
  async buckets(owner?: string): Promise<readonly string[]> {
    const answer = await this.#get('/', {}, owner === undefined ? {} : { [OWNER_HEADER]: owner });
    const root = parseXml(await readResponseText(answer, DOCUMENT_BYTES_MAX), 'ListAllMyBucketsResult');
    const buckets = root.child('Buckets')?.children('Bucket') ?? [];
    return buckets.map((bucket) => bucket.child('Name')?.text ?? '').filter((name) => name !== '');
  }

  /** How much is in the caller's buckets: another Predastore tells it. */
  async usage(question: RequestOf<'ListBucketUsage'>): Promise<ReplyOf<'ListBucketUsage'>> {
    const { BucketName: bucket, ContinuationToken: token } = question;
    const only = { ...(bucket && { bucket }), ...(token && { 'continuation-token': token }) };
    const answer = await this.#get('/', { usage: '', ...only });
    const { reply, replyDocument = '' } = operations.ListBucketUsage;
    const root = parseXml(await readResponseText(answer, DOCUMENT_BYTES_MAX), replyDocument);
    // It was written by the very shape that this type is inferred from.
    return readElement(root, reply) as ReplyOf<'ListBucketUsage'>;
  }

  /**
   * Everything in a bucket, in the order of the source, never more than a page or a piece of one in memory.
   */
  async *objects(bucket: string): AsyncGenerator<ListedEntry> {
    for (let token: string | undefined = undefined; ;) {
      const query = { 'list-type': '2', ...(token && { 'continuation-token': token }) };
      const answer = await this.#get(pathOf(bucket), query);
      const page: ListedEntries = new ListedEntries(answer.headers.date);
      for await (const piece of answer) yield* page.take(piece as Buffer);
      const next: string | undefined = page.next();
      if (next === undefined) return;
      if (next === token) throw new SourceError(502, 'EndlessListing', `the listing of ${bucket} never ends`);
      token = next;
    }
  }

  /** An object as it comes: headers, and a body that must be read or destroyed. */
  object(bucket: string, key: string): Promise<IncomingMessage> {
    return this.#get(pathOf(bucket, key), {}, { 'x-amz-checksum-mode': 'ENABLED' });
  }

  async tags(bucket: string, key: string): Promise<ReadonlyMap<string, string>> {
    const answer = await this.#get(pathOf(bucket, key), { tagging: '' });
    const tags =
      parseXml(await readResponseText(answer, DOCUMENT_BYTES_MAX), 'Tagging')
        .child('TagSet')
        ?.children('Tag') ?? [];
    return new Map(tags.map((tag) => [tag.child('Key')?.text ?? '', tag.child('Value')?.text ?? '']));
  }

  close(): void {
    this.#agent.destroy();
  }

  async #get(path: string, query: Query, more: Query = {}): Promise<IncomingMessage> {
    const { endpoint } = this.#options;
    const text = Object.entries(query)
      .map(([name, value]) => `${percentEncoded(name)}=${percentEncoded(value)}`)
      .join('&');
    const wanted = { method: 'GET', path, query: text, headers: { host: endpoint.host, ...more } };
    const headers = signedHttpHeaders(wanted, NO_PAYLOAD, this.#options, systemClock.nowMs());
    const answer = await this.#send(text === '' ? path : `${path}?${text}`, headers);
    if (answer.statusCode === 200) return answer;
    throw await refusalOf(answer, `${endpoint.host}${path}`);
  }

  #send(path: string, headers: Query): Promise<IncomingMessage> {
    const { protocol, hostname, port } = this.#options.endpoint;
    const send = protocol === 'http:' ? plainRequest : request;
    // The path goes out as it was signed: keys with `..` or `//` in them are names, not ways.
    const options = { host: hostname.replace(/^\[|\]$/g, ''), port, path, headers, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const sent = send({ ...options, timeout: SILENCE_LIMIT_MS }, resolve);
      const silent = `no answer for ${SILENCE_LIMIT_MS / 1000} s`;
      sent.once('timeout', () => sent.destroy(new PredastoreError('peer-stalled', silent)));
      sent.once('error', (error) => {
        const where = `${hostname}:${port === '' ? protocol.slice(0, -1) : port}`;
        reject(new PredastoreError('peer-unreachable', `${where}: ${messageOf(error)}`, error));
      });
      sent.end();
    });
  }
}

async function refusalOf(answer: IncomingMessage, what: string): Promise<SourceError> {
  const status = answer.statusCode ?? 0;
  const text = await readResponseText(answer, DOCUMENT_BYTES_MAX);
  const reason = /<Code>([\w.]+)<\/Code>/.exec(text)?.[1] ?? String(status);
  const words = /<Message>([^<]*)<\/Message>/.exec(text)?.[1] ?? '';
  return new SourceError(status, reason, `${what} is refused: ${reason}${words && ` (${words})`}`);
}
