// An S3 server with the habits of the Go Predastore: entity tags that come from the name, never from the content; HEAD and GET with a
// time of the year 1; a listing in one page, with the time of the question; buckets of the configuration in no listing.
//
// `isPlain` takes the habits away: tags are digests and times are kept, as elsewhere.

import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

interface Stored {
  readonly body: Buffer;
  readonly headers: Record<string, string>;
  readonly tags: Record<string, string>;
  readonly modified: number;
  /** The content of a `Grantee` element, in addition to the owner. */
  readonly grantee?: string;
}

const OWNER = 'x-predastore-owner-account-id';
const escape = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
const digest = (algorithm: string, data: string | Buffer): string =>
  createHash(algorithm).update(data).digest('hex');

export class GoLikeStore {
  /** Bucket → key → { body, modified, headers, tags }. */
  readonly buckets = new Map<string, Map<string, Stored>>();
  /** Bucket → account; those without one are of the configuration. */
  readonly owners = new Map<string, string>();
  /** `GET /bucket/key`, one for each body that was sent. */
  reads: string[] = [];
  isPlain = false;
  /** The status of a request for the ACL of an object. Without one, the store sends the object. */
  aclStatus: number | undefined;
  aclRequests = 0;
  /** Keys that a listing has without their size. */
  readonly unsized = new Set<string>();
  /** Keys whose connection breaks in the middle, so many times. */
  readonly breaks = new Map<string, number>();
  readonly #server: Server = createServer((request, response) => this.#answer(request, response));

  static async start(): Promise<GoLikeStore> {
    const store = new GoLikeStore();
    await new Promise<void>((resolve) => store.#server.listen(0, '127.0.0.1', resolve));
    return store;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  put(bucket: string, key: string, body: string | Buffer, more: Partial<Stored> = {}): void {
    const objects = this.buckets.get(bucket) ?? new Map<string, Stored>();
    this.buckets.set(bucket, objects);
    const modified = Date.now() - 3_600_000;
    objects.set(key, { headers: {}, tags: {}, modified, ...more, body: Buffer.from(body) });
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const [path = '', query = ''] = (request.url ?? '').split('?');
    const [, bucket = '', ...rest] = path.split('/');
    const key = decodeURIComponent(rest.join('/'));
    const isSigned = request.headers.authorization?.startsWith('AWS4-HMAC-SHA256 Credential=AKIA') === true;
    if (!isSigned) this.#refuse(response, 403, 'AccessDenied');
    else if (bucket === '') this.#listBuckets(response, String(request.headers[OWNER] ?? '000000000000'));
    else this.#answerIn(response, { bucket, key, query });
  }

  #answerIn(
    response: ServerResponse,
    { bucket, key, query }: Record<'bucket' | 'key' | 'query', string>,
  ): void {
    const objects = this.buckets.get(bucket);
    const object = objects?.get(key);
    if (objects === undefined) this.#refuse(response, 404, 'NoSuchBucket');
    else if (key === '') this.#list(response, objects);
    else if (object === undefined) this.#refuse(response, 404, 'NoSuchKey');
    else if (query === 'tagging=') this.#tags(response, object);
    else if (query === 'acl=') this.#acl(response, { key, bucket, ...object });
    else {
      this.reads.push(`${bucket}/${key}`);
      this.#send(response, { key, bucket, ...object });
    }
  }

  #listBuckets(response: ServerResponse, account: string): void {
    const names = [...this.owners].filter(([, owner]) => owner === account).map(([name]) => name);
    const list = names.map((name) => `<Bucket><Name>${name}</Name></Bucket>`).join('');
    response.end(`<ListAllMyBucketsResult><Buckets>${list}</Buckets></ListAllMyBucketsResult>`);
  }

  #list(response: ServerResponse, objects: ReadonlyMap<string, Stored>): void {
    const entries = [...objects].map(([key, object]) => {
      const time = new Date(this.isPlain ? object.modified : Date.now()).toISOString();
      const tag = this.isPlain ? `<ETag>"${digest('md5', object.body)}"</ETag>` : '';
      const [name, size] = [escape(key), this.unsized.has(key) ? '?' : object.body.length];
      return `<Contents><Key>${name}</Key><LastModified>${time}</LastModified>${tag}<Size>${size}</Size></Contents>`;
    });
    response.end(
      `<?xml version="1.0"?><ListBucketResult><IsTruncated>false</IsTruncated>${entries.join('')}</ListBucketResult>`,
    );
  }

  #acl(response: ServerResponse, object: Stored & { bucket: string; key: string }): void {
    this.aclRequests += 1;
    if (this.aclStatus === undefined) return void response.writeHead(200, { ETag: 'a' }).end(object.body);
    if (this.aclStatus !== 200) return this.#refuse(response, this.aclStatus, 'Refused');
    const grants = ['<ID>me</ID>', ...(object.grantee === undefined ? [] : [object.grantee])].map(
      (grantee) => `<Grant><Grantee>${grantee}</Grantee><Permission>READ</Permission></Grant>`,
    );
    const list = `<AccessControlList>${grants.join('')}</AccessControlList>`;
    response.end(`<AccessControlPolicy><Owner><ID>me</ID></Owner>${list}</AccessControlPolicy>`);
  }

  #tags(response: ServerResponse, { tags }: Stored): void {
    const set = Object.entries(tags).map(
      ([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`,
    );
    response.end(`<Tagging><TagSet>${set.join('')}</TagSet></Tagging>`);
  }

  #send(response: ServerResponse, object: Stored & { bucket: string; key: string }): void {
    const { bucket, key, body, headers, tags, modified } = object;
    const count = Object.keys(tags).length;
    response.writeHead(200, {
      'Content-Length': body.length,
      'Content-Type': 'application/octet-stream',
      'Last-Modified': this.isPlain ? new Date(modified).toUTCString() : 'Mon, 01 Jan 0001 00:00:00 GMT',
      ETag: this.isPlain ? `"${digest('md5', body)}"` : digest('sha256', `${bucket}/${key}`).slice(0, 32),
      ...headers,
      ...(count > 0 && { 'x-amz-tagging-count': count }),
    });
    const breaks = this.breaks.get(key) ?? 0;
    if (breaks === 0) return void response.end(body);
    this.breaks.set(key, breaks - 1);
    response.write(body.subarray(0, body.length / 2), () => response.destroy());
  }

  #refuse(response: ServerResponse, status: number, code: string): void {
    response.writeHead(status).end(`<Error><Code>${code}</Code><Message>no</Message></Error>`);
  }
}
