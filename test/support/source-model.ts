// A model of the source of an import, which answers as the Go version does, or as MinIO does.
//
// Early releases of the Go version list no ETags and the current time, and list buckets by account. MinIO has
// real ETags and times, versions, policies and lifecycle rules. A version with `isServed` or `isWithheld`, and
// a key with a control character, get the answers of the Go version 1.29.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';

export const SYSTEM_ACCOUNT = '000000000000';

const md5 = (text) => createHash('md5').update(text).digest('hex');
const element = (name, content) => `<${name}>${content}</${name}>`;
/** The version that a request without an id gets. */
const servedOf = (versions = []) =>
  versions.find(({ isServed }) => isServed) ?? (versions[0]?.isWithheld ? undefined : versions[0]);
const refusal = (status, code) => ({ status, body: element('Error', element('Code', code)) });

export class SourceModel {
  /** By name: `{ account, isVersioned, settings, objects }`. Each key has its versions, the newest first. */
  buckets = new Map();
  /** Called for each request, with the key if it reads an object, the query and the headers. It may return a status and a code. */
  onRequest = () => undefined;
  #writes = 0;
  #server = createServer((request, response) => {
    const { status = 200, headers, body = '' } = this.#answer(request);
    const server = this.isMinio && { Server: 'MinIO' };
    response
      .writeHead(status, { ...server, ...headers, 'Content-Length': Buffer.byteLength(body) })
      .end(body);
  });

  /** With `ageMs` of a few seconds, the times in a listing are too recent for the import to rely on. */
  constructor(isMinio, ageMs) {
    this.isMinio = isMinio;
    this.startMs = Date.now() - ageMs;
  }

  async start() {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    this.url = `http://127.0.0.1:${this.#server.address().port}`;
    return this;
  }

  stop() {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  /** Without a body, it deletes the object. */
  write(name, key, body, type) {
    const { isVersioned, objects } = this.buckets.get(name);
    this.#writes += 1;
    const version = { id: `v${this.#writes}`, timeMs: this.startMs + this.#writes, body, type };
    if (isVersioned) objects.set(key, [version, ...(objects.get(key) ?? [])]);
    else if (body === undefined) objects.delete(key);
    else objects.set(key, [version]);
  }

  #answer({ url, headers }) {
    const { pathname, searchParams: query } = new URL(url, this.url);
    const [, name, ...path] = pathname.split('/');
    const key = decodeURIComponent(path.join('/'));
    const failure = this.onRequest(query.has('acl') || query.has('tagging') ? '' : key, query, headers);
    if (failure !== undefined) return refusal(...failure);
    if (name === '') return this.#listBuckets(headers['x-predastore-owner-account-id'] ?? SYSTEM_ACCOUNT);
    const bucket = this.buckets.get(name);
    if (bucket === undefined) return refusal(404, 'NoSuchBucket');
    if (key !== '') return this.#object(bucket, key, query.get('versionId'));
    return this.#listingOrSetting(bucket, query);
  }

  #listingOrSetting(bucket, query) {
    if (!this.isMinio || query.has('list-type') || query.has('versions'))
      return this.#list(bucket, query.has('versions'));
    if (query.has('versioning'))
      return {
        body: element('VersioningConfiguration', bucket.isVersioned ? '<Status>Enabled</Status>' : ''),
      };
    const body = bucket.settings[[...query.keys()][0]];
    return body === undefined ? refusal(404, 'NoSuchConfiguration') : { body };
  }

  #listBuckets(account) {
    const owned = [...this.buckets].filter(([, bucket]) => this.isMinio || bucket.account === account);
    const names = owned.map(([name]) => element('Bucket', element('Name', name)));
    return { body: element('ListAllMyBucketsResult', element('Buckets', names.join(''))) };
  }

  #list({ objects }, withVersions) {
    const entries = [...objects.keys()].sort().flatMap((key) =>
      objects.get(key).flatMap((version, at) => {
        const { id, timeMs, body, etag = body && md5(body) } = version;
        const fields = Object.entries({
          Key: withVersions ? key.replace('\u0001', '\uFFFD') : encodeURIComponent(key),
          LastModified: new Date(this.isMinio ? timeMs : Date.now()).toISOString(),
          ...(body !== undefined && { Size: body.length, ETag: this.isMinio ? etag : '' }),
          ...(withVersions && { VersionId: id, IsLatest: at === 0 }),
        });
        const text = fields.map(([field, value]) => element(field, value)).join('');
        if (withVersions) return element(body === undefined ? 'DeleteMarker' : 'Version', text);
        return version === servedOf(objects.get(key)) && body !== undefined ? element('Contents', text) : [];
      }),
    );
    if (withVersions) return { body: element('ListVersionsResult', entries.join('')) };
    return { body: element('ListBucketResult', element('EncodingType', 'url') + entries.join('')) };
  }

  #object({ objects }, key, versionId) {
    const versions = objects.get(key);
    const found = versionId === null ? servedOf(versions) : versions?.find(({ id }) => id === versionId);
    const { id, body, type, timeMs, etag = body && md5(body) } = found ?? {};
    if (body === undefined) return refusal(404, 'NoSuchKey');
    const headers = this.isMinio
      ? {
          ETag: `"${etag}"`,
          'x-amz-version-id': id,
          'Last-Modified': new Date(timeMs).toUTCString(),
          'Content-Type': type,
        }
      : { ETag: md5(key), 'Last-Modified': 'Mon, 01 Jan 0001 00:00:00 GMT' };
    return { headers, body };
  }
}
