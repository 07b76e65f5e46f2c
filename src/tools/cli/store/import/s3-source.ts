// The operations that an import reads from its source.
//
// Sources deviate from AWS: ETags that are not digests, impossible dates, and listings with a million keys in
// one response. Responses are therefore streamed as they arrive, and source-object.ts validates them.

import { Agent as HttpAgent, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import type { SigningIdentity } from '../../../../auth/signer.ts';
import { PredastoreError } from '../../../../base/core/errors.ts';
import { parseXml } from '../../../../s3/gateway/xml-parser.ts';
import type { XmlElement } from '../../../../s3/gateway/xml.ts';
import { readText, unreachable } from '../../../../net/outbound/http.ts';
import { errorIn, pathOf, RemoteStoreClient, type S3Request } from '../../../../s3/remote-store-client.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { retrying, SourceError, SourceUnreachableError } from './failures.ts';
import {
  compareKeys,
  ListedEntries,
  OBJECT_LISTING,
  VERSION_LISTING,
  type ListedEntry,
  type Query,
} from './listed-entries.ts';

export interface SourceOptions extends SigningIdentity {
  /** `https://10.0.0.1:8443` */
  readonly endpoint: URL;
  /** The CA certificates of the source, as PEM. */
  readonly authorities: string;
}

const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;
const OWNER_HEADER = 'x-predastore-owner-account-id';
/** More than a usual page, so that its connection is not left idle while large objects are copied. */
const READ_AHEAD_ENTRIES = 2000;
/** How stores answer for a setting or a subresource that is not set, or that they do not have. */
const ABSENT_STATUSES = [204, 400, 404, 405, 501];
const CHECKSUM_MODE = { 'x-amz-checksum-mode': 'ENABLED' };

type ReadRequest = Omit<S3Request, 'method'>;
type Version = Pick<ListedEntry, 'key' | 'versionId'>;

export class S3Source {
  readonly #client: RemoteStoreClient;
  readonly #agent: HttpAgent;
  #isMinio = false;

  constructor({ endpoint, authorities: ca, ...identity }: SourceOptions) {
    this.#client = new RemoteStoreClient(endpoint, identity, systemClock);
    // The number of workers limits the connections. Each needs a second one for the tags of an open object.
    const sockets = { keepAlive: true };
    this.#agent = endpoint.protocol === 'http:' ? new HttpAgent(sockets) : new Agent({ ...sockets, ca });
  }

  get isMinio(): boolean {
    return this.#isMinio;
  }

  /** Names of the caller's buckets, or, for a key that may, of another account's. */
  async buckets(owner?: string): Promise<readonly string[]> {
    const headers = owner === undefined ? {} : { [OWNER_HEADER]: owner };
    const root = await retrying(() => this.#getDocument({ headers }, 'ListAllMyBucketsResult'));
    const buckets = root.child('Buckets')?.children('Bucket') ?? [];
    return buckets.map((bucket) => bucket.child('Name')?.text ?? '').filter((name) => name !== '');
  }

  /** Throws unless the source answers, and lets the key list the bucket. */
  async requireBucket(bucket: string): Promise<void> {
    const query = { ...OBJECT_LISTING.query, 'max-keys': '1' };
    const answer = await retrying(() => this.#send('GET', { bucket, query }));
    this.#isMinio = answer.headers['server'] === 'MinIO';
    answer.destroy();
  }

  /** The document of a bucket setting such as `cors`. Undefined if the source has none. */
  setting(bucket: string, name: string): Promise<string | undefined> {
    return retrying(async () => {
      const answer = await this.#send('GET', { bucket, query: { [name]: '' } }).catch(absentAtSource);
      if (answer === undefined) return undefined;
      let text = '';
      for await (const piece of this.#piecesOf<string>(answer.setEncoding('utf8'))) {
        text += piece;
        // A store that does not know the query lists the bucket.
        if (text.includes(`<${OBJECT_LISTING.root}`)) return undefined;
        if (text.length > DOCUMENT_BYTES_MAX) throw new PredastoreError('peer-rejected', 'it is too large');
      }
      return text.trim() === '' ? undefined : text;
    });
  }

  /** Yields all objects of a bucket in the source's order. */
  async *objects(bucket: string): AsyncGenerator<ListedEntry> {
    for await (const entries of this.#list(bucket, OBJECT_LISTING)) yield* entries;
  }

  /** Yields all versions and delete markers by key, the newest first. */
  async *versions(bucket: string): AsyncGenerator<ListedEntry> {
    for await (const entries of this.#list(bucket, VERSION_LISTING)) yield* interleaved(entries);
  }

  /** Returns the response for an object. Its body must be read or destroyed. */
  object(bucket: string, version: Version): Promise<IncomingMessage> {
    return this.#send('GET', { ...requestFor(bucket, version), headers: CHECKSUM_MODE });
  }

  /** The headers of an object, or of one of its parts. */
  async head(bucket: string, version: Version, partNumber?: number): Promise<IncomingHttpHeaders> {
    const query = partNumber === undefined ? {} : { partNumber: String(partNumber) };
    return (await this.#send('HEAD', requestFor(bucket, version, query))).resume().headers;
  }

  async tags(bucket: string, version: Version): Promise<ReadonlyMap<string, string>> {
    const root = await this.#getDocument(requestFor(bucket, version, { tagging: '' }), 'Tagging');
    const tags = root.child('TagSet')?.children('Tag') ?? [];
    return new Map(tags.map((tag) => [tag.child('Key')?.text ?? '', tag.child('Value')?.text ?? '']));
  }

  /** Undefined if the source ignores the query and sends the object, as its ETag shows. */
  async acl(bucket: string, version: Version): Promise<XmlElement | undefined> {
    const answer = await this.#send('GET', requestFor(bucket, version, { acl: '' }));
    if (answer.headers.etag === undefined) return this.#documentIn(answer, 'AccessControlPolicy');
    answer.destroy();
    return undefined;
  }

  /** Throws if the key may not read locks. The source would then omit them from its headers, silently. */
  async requireLocksVisible(bucket: string, version: Version): Promise<void> {
    for (const name of ['retention', 'legal-hold']) {
      const request = requestFor(bucket, version, { [name]: '' });
      (await retrying(() => this.#send('GET', request)).catch(absentAtSource))?.resume();
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  async *#list(bucket: string, kind: typeof OBJECT_LISTING): AsyncGenerator<ListedEntry[]> {
    for (let { query } = kind; ;) {
      const request = { bucket, query };
      const answer = await retrying(() => this.#send('GET', request));
      const page = new ListedEntries(kind, answer.headers.date);
      let entries: ListedEntry[] = [];
      for await (const piece of this.#piecesOf<Buffer>(answer)) {
        entries.push(...page.take(piece));
        if (entries.length < READ_AHEAD_ENTRIES) continue;
        yield entries;
        entries = [];
      }
      const next = page.next();
      yield entries;
      if (next === undefined) return;
      if (JSON.stringify(next) === JSON.stringify(query))
        throw new PredastoreError('peer-protocol', `the listing of ${bucket} never ends`);
      query = next;
    }
  }

  async *#piecesOf<T>(answer: IncomingMessage): AsyncGenerator<T> {
    try {
      yield* answer as AsyncIterable<T>;
    } catch (error) {
      throw unreachable(this.#client.endpoint, error);
    }
  }

  async #getDocument(request: ReadRequest, rootName: string): Promise<XmlElement> {
    return this.#documentIn(await this.#send('GET', request), rootName);
  }

  async #documentIn(answer: IncomingMessage, rootName: string): Promise<XmlElement> {
    return parseXml((await readText(this.#client.endpoint, answer, DOCUMENT_BYTES_MAX)).text, rootName);
  }

  async #send(method: 'GET' | 'HEAD', request: ReadRequest): Promise<IncomingMessage> {
    const { endpoint } = this.#client;
    const response = await this.#client.send({ method, ...request }, this.#agent).catch((error: unknown) => {
      throw new SourceUnreachableError(error);
    });
    if (response.statusCode === 200 || (method === 'HEAD' && response.statusCode === 206)) return response;
    const failed = await readText(endpoint, response, DOCUMENT_BYTES_MAX);
    const { code = String(failed.status), message = '' } = errorIn(failed) ?? {};
    const reason = `${code}${message && ` (${message})`}`;
    throw new SourceError(failed.status, code, `${endpoint.host}${pathOf(request)} is refused: ${reason}`);
  }
}

/** For `catch`: the source does not have what was asked for, or does not support the request. */
export function absentAtSource(error: unknown): undefined {
  if (error instanceof SourceError && ABSENT_STATUSES.includes(error.status)) return undefined;
  throw error;
}

function requestFor(bucket: string, { key, versionId }: Version, query: Query = {}): ReadRequest {
  return { bucket, key, query: versionId === undefined ? query : { versionId, ...query } };
}

/** Some stores list the versions and the delete markers of a page separately. */
function interleaved(page: ListedEntry[]): readonly ListedEntry[] {
  const changes = page.filter((entry, at) => at > 0 && entry.isMarker !== page[at - 1]?.isMarker).length;
  const byKey = (one: ListedEntry, other: ListedEntry): number =>
    compareKeys(one.key, other.key) || Number(other.isLatest) - Number(one.isLatest);
  if (changes !== 1) return page;
  return page.sort((one, other) => byKey(one, other) || other.timeMs - one.timeMs);
}
