// The operations that an import reads from its source.
//
// Sources deviate from AWS: ETags that are not digests, impossible dates, and listings with a million keys in
// one response. Responses are therefore streamed as they arrive, and source-object.ts validates them.

import { Agent as HttpAgent, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import type { SigningIdentity } from '../../../../auth/signer.ts';
import { PredastoreError } from '../../../../base/core/errors.ts';
import { given, headerValue } from '../../../../s3/gateway/header-text.ts';
import { parseXml } from '../../../../s3/gateway/xml-parser.ts';
import type { XmlElement } from '../../../../s3/gateway/xml.ts';
import { readText, sendHttp, unreachable } from '../../../../net/outbound/http.ts';
import { errorIn, pathOf, RemoteStoreClient, type S3Request } from '../../../../s3/remote-store-client.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { retrying, SourceError, SourceUnreachableError, stopIfFatal } from './failures.ts';
import {
  compareKeys,
  ListedEntries,
  OBJECT_LISTING,
  URL_ENCODED,
  VERSION_LISTING,
  type ListedEntry,
  type Query,
  type UnreadableEntry,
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
/** The owner of every object at MinIO. It identifies MinIO behind a proxy, which replaces `Server`. */
const MINIO_OWNER = '<ID>02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4</ID>';
/** Enough for the first entry of a listing. */
const FIRST_ENTRY_CHARS = 16 * 1024;
const PREFLIGHT_TIMEOUT_MS = 30_000;

export type OnUnreadable = (entry: UnreadableEntry) => Promise<void>;
export type Current = Pick<ListedEntry, 'isMarker' | 'etag' | 'versionId'>;
type ReadRequest = Omit<S3Request, 'method'>;
type Version = Pick<ListedEntry, 'key' | 'versionId'>;

export class S3Source {
  readonly #client: RemoteStoreClient;
  readonly #agent: HttpAgent;
  readonly #identity: SigningIdentity;
  #isMinio = false;

  constructor({ endpoint, authorities: ca, ...identity }: SourceOptions) {
    this.#client = new RemoteStoreClient(endpoint, identity, systemClock);
    this.#identity = identity;
    // The number of workers limits the connections. Each needs a second one for the tags of an open object.
    const sockets = { keepAlive: true };
    this.#agent = endpoint.protocol === 'http:' ? new HttpAgent(sockets) : new Agent({ ...sockets, ca });
  }

  get isMinio(): boolean {
    return this.#isMinio;
  }

  /** The region for which requests are signed. */
  get region(): string {
    return this.#identity.region;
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
    await retrying(async () => {
      const answer = await this.#send('GET', firstKeyOf(bucket));
      let text = '';
      for await (const piece of this.#piecesOf<string>(answer.setEncoding('utf8'))) {
        text += piece;
        if (text.length > FIRST_ENTRY_CHARS) break;
      }
      this.#isMinio ||= answer.headers['server'] === 'MinIO' || text.includes(MINIO_OWNER);
    });
  }

  /** Whether the source lists a bucket for a signature with that region. */
  async acceptsRegion(bucket: string, region: string): Promise<boolean> {
    const { endpoint } = this.#client;
    const client = new RemoteStoreClient(endpoint, { ...this.#identity, region }, systemClock);
    const answer = await client.send({ method: 'GET', ...firstKeyOf(bucket) }, this.#agent);
    return verdictIn(answer, answer.statusCode === 200);
  }

  /** Whether the source's answer to a browser's preflight allows that origin to read objects. */
  async allowsOrigin(bucket: string, origin: string): Promise<boolean> {
    const answer = await sendHttp(this.#client.endpoint, {
      agent: this.#agent,
      method: 'OPTIONS',
      path: pathOf({ bucket, key: 'key' }),
      headers: { origin, 'access-control-request-method': 'GET' },
      timeout: PREFLIGHT_TIMEOUT_MS,
    });
    const { statusCode = 0, headers } = answer;
    // Garage sends the header with its refusals too.
    const isAllowed =
      statusCode < 300 && [origin, '*'].includes(headers['access-control-allow-origin'] ?? '');
    return verdictIn(answer, isAllowed);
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
  async *objects(bucket: string, onUnreadable: OnUnreadable): AsyncGenerator<ListedEntry> {
    for await (const entries of this.#list(bucket, OBJECT_LISTING))
      yield* await readable(entries, onUnreadable);
  }

  /** Yields all versions and delete markers by key, the newest first. */
  async *versions(bucket: string, onUnreadable: OnUnreadable, prefix?: string): AsyncGenerator<ListedEntry> {
    const query = { ...VERSION_LISTING.query, ...given({ prefix }) };
    for await (const entries of this.#list(bucket, { ...VERSION_LISTING, query }))
      yield* interleaved(await readable(entries, onUnreadable));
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

  /** The current version of a key, whether or not a listing shows it. A delete marker has no ETag. */
  current(bucket: string, key: string): Promise<Current | undefined> {
    return retrying(async () => {
      const answer = await this.#request('HEAD', { bucket, key });
      const { statusCode, headers } = answer;
      const isMarker = headers['x-amz-delete-marker'] === 'true';
      if (statusCode !== 200 && statusCode !== 404) throw await this.#refusalIn(answer, { bucket, key });
      answer.resume();
      if (statusCode === 404 && !isMarker) return undefined;
      const etag = (headers.etag ?? '').replaceAll('"', '');
      return { isMarker, etag, versionId: headerValue(headers, 'x-amz-version-id') };
    });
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
    for (const name of ['retention', 'legal-hold'])
      await this.#probe(bucket, version, name).catch(absentAtSource);
  }

  /**
   * Whether the key may read tags. If not, the source may omit their count from its headers, silently.
   * Undefined if the object is gone.
   */
  async showsTags(bucket: string, version: Version): Promise<boolean | undefined> {
    try {
      await this.#probe(bucket, version, 'tagging');
    } catch (error) {
      stopIfFatal(error);
      if (error instanceof SourceError && error.status === 403) return false;
      if (error instanceof SourceError && error.status === 404) return undefined;
      absentAtSource(error);
    }
    return true;
  }

  /** Throws unless the source sends a subresource. A store that does not know it may send the object. */
  async #probe(bucket: string, version: Version, name: string): Promise<void> {
    const request = requestFor(bucket, version, { [name]: '' });
    (await retrying(() => this.#send('GET', request))).destroy();
  }

  close(): void {
    this.#agent.destroy();
  }

  async *#list(
    bucket: string,
    kind: typeof OBJECT_LISTING,
  ): AsyncGenerator<(ListedEntry | UnreadableEntry)[]> {
    for (let query = { ...kind.query, ...URL_ENCODED }; ;) {
      const request = { bucket, query };
      const answer = await retrying(() => this.#send('GET', request));
      const page = new ListedEntries(kind, query, answer.headers.date);
      let entries: (ListedEntry | UnreadableEntry)[] = [];
      for await (const piece of this.#piecesOf<Buffer>(answer)) {
        entries.push(...page.take(piece));
        if (page.isUndecided) break;
        if (entries.length < READ_AHEAD_ENTRIES) continue;
        yield entries;
        entries = [];
      }
      if (page.isUndecided) {
        query = Object.fromEntries(Object.entries(query).filter(([name]) => !(name in URL_ENCODED)));
        continue;
      }
      const { rest, next } = page.end();
      yield [...entries, ...rest];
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
    const response = await this.#request(method, request);
    if (response.statusCode === 200 || (method === 'HEAD' && response.statusCode === 206)) return response;
    throw await this.#refusalIn(response, request);
  }

  #request(method: 'GET' | 'HEAD', request: ReadRequest): Promise<IncomingMessage> {
    return this.#client.send({ method, ...request }, this.#agent).catch((error: unknown) => {
      throw new SourceUnreachableError(error);
    });
  }

  async #refusalIn(response: IncomingMessage, request: ReadRequest): Promise<SourceError> {
    const { endpoint } = this.#client;
    const failed = await readText(endpoint, response, DOCUMENT_BYTES_MAX);
    const { code = String(failed.status), message = '' } = errorIn(failed) ?? {};
    const reason = `${code}${message && ` (${message})`}`;
    return new SourceError(failed.status, code, `${endpoint.host}${pathOf(request)} is refused: ${reason}`);
  }
}

function firstKeyOf(bucket: string): ReadRequest {
  return {
    bucket,
    query: { ...OBJECT_LISTING.query, ...URL_ENCODED, 'max-keys': '1', 'fetch-owner': 'true' },
  };
}

/** Closes the answer to a probe. Throws if the source was too busy to decide. */
function verdictIn(answer: IncomingMessage, verdict: boolean): boolean {
  const status = answer.destroy().statusCode ?? 0;
  const error = new SourceError(status, String(status), `the source answers with ${status}`);
  if (error.retryable) throw error;
  return verdict;
}

async function readable(
  entries: readonly (ListedEntry | UnreadableEntry)[],
  onUnreadable: OnUnreadable,
): Promise<ListedEntry[]> {
  const found: ListedEntry[] = [];
  for (const entry of entries) {
    if ('problem' in entry) await onUnreadable(entry);
    else found.push(entry);
  }
  return found;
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
