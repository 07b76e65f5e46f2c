// The operations that an import reads from its source.
//
// Sources deviate from AWS: ETags that are not digests, impossible dates, and listings with a million keys in
// one response. Responses are therefore streamed as they arrive, and copier.ts validates them.

import { Agent as HttpAgent, type IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import type { SigningIdentity } from '../../../../auth/signer.ts';
import { PredastoreError } from '../../../../base/core/errors.ts';
import { parseXml } from '../../../../s3/gateway/xml-parser.ts';
import type { XmlElement } from '../../../../s3/gateway/xml.ts';
import { readText } from '../../../../net/outbound/http.ts';
import { errorIn, pathOf, S3Client, type S3Request } from '../../../../s3/remote-store-client.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { ListedEntries, type ListedEntry } from './listed-entries.ts';

export interface SourceOptions extends SigningIdentity {
  /** `https://10.0.0.1:8443` */
  readonly endpoint: URL;
  /** The CA certificates of the source, as PEM. */
  readonly authorities: string;
  /** The maximum number of concurrent connections. */
  readonly connectionsMax: number;
}

/** An error response of the source. */
export class SourceError extends PredastoreError {
  readonly status: number;

  constructor(status: number, message: string) {
    super(status >= 500 || status === 429 ? 'peer-unreachable' : 'peer-rejected', message);
    this.status = status;
  }
}

const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;
const OWNER_HEADER = 'x-predastore-owner-account-id';

type GetRequest = Omit<S3Request, 'method'>;

export class S3Source {
  readonly #client: S3Client;
  readonly #agent: HttpAgent;

  constructor({ endpoint, authorities: ca, connectionsMax, ...identity }: SourceOptions) {
    this.#client = new S3Client(endpoint, identity, systemClock);
    const sockets = { keepAlive: true, maxSockets: connectionsMax };
    this.#agent = endpoint.protocol === 'http:' ? new HttpAgent(sockets) : new Agent({ ...sockets, ca });
  }

  /** Names of the caller's buckets, or, for a key that may, of another account's. */
  async buckets(owner?: string): Promise<readonly string[]> {
    const headers = owner === undefined ? {} : { [OWNER_HEADER]: owner };
    const root = await this.#getDocument({ headers }, 'ListAllMyBucketsResult');
    const buckets = root.child('Buckets')?.children('Bucket') ?? [];
    return buckets.map((bucket) => bucket.child('Name')?.text ?? '').filter((name) => name !== '');
  }

  /** Yields all objects of a bucket in the source's order, holding at most one page in memory. */
  async *objects(bucket: string): AsyncGenerator<ListedEntry> {
    for (let token: string | undefined = undefined; ;) {
      const query = { 'list-type': '2', ...(token && { 'continuation-token': token }) };
      const answer = await this.#get({ bucket, query });
      const page: ListedEntries = new ListedEntries(answer.headers.date);
      for await (const piece of answer) yield* page.take(piece as Buffer);
      const next: string | undefined = page.next();
      if (next === undefined) return;
      if (next === token) throw new SourceError(502, `the listing of ${bucket} never ends`);
      token = next;
    }
  }

  /** Returns the response for an object. Its body must be read or destroyed. */
  object(bucket: string, key: string): Promise<IncomingMessage> {
    return this.#get({ bucket, key, headers: { 'x-amz-checksum-mode': 'ENABLED' } });
  }

  async tags(bucket: string, key: string): Promise<ReadonlyMap<string, string>> {
    const root = await this.#getDocument({ bucket, key, query: { tagging: '' } }, 'Tagging');
    const tags = root.child('TagSet')?.children('Tag') ?? [];
    return new Map(tags.map((tag) => [tag.child('Key')?.text ?? '', tag.child('Value')?.text ?? '']));
  }

  close(): void {
    this.#agent.destroy();
  }

  async #getDocument(request: GetRequest, rootName: string): Promise<XmlElement> {
    const { text } = await readText(this.#client.endpoint, await this.#get(request), DOCUMENT_BYTES_MAX);
    return parseXml(text, rootName);
  }

  async #get(request: GetRequest): Promise<IncomingMessage> {
    const { endpoint } = this.#client;
    const response = await this.#client.send({ method: 'GET', ...request }, this.#agent);
    if (response.statusCode === 200) return response;
    const failed = await readText(endpoint, response, DOCUMENT_BYTES_MAX);
    const { code = failed.status, message = '' } = errorIn(failed) ?? {};
    const reason = `${code}${message && ` (${message})`}`;
    throw new SourceError(failed.status, `${endpoint.host}${pathOf(request)} is refused: ${reason}`);
  }
}
