// A model of an S3 store that assigns its own version ids and orders versions by arrival (MinIO), or keeps only the
// latest object of a key (Garage).

import { createHash } from 'node:crypto';
import { collect } from '../../../src/base/core/body.ts';
import { operationOf } from './site.ts';

const md5 = (data, encoding) => createHash('md5').update(data, encoding).digest('hex');
const done = (headers = {}, text = '') => ({ kind: 'done', headers, text });
const refused = (status, reason, headers = {}) => ({ kind: 'refused', status, reason, headers });

export class OtherStore {
  #clock;
  #hasVersions;
  /** By key, newest first. */
  #versions = new Map();
  /** The only part of each open upload. */
  #uploads = new Map();
  #ids = 0;

  constructor(clock, { hasVersions }) {
    this.#clock = clock;
    this.#hasVersions = hasVersions;
  }

  /** `text` is absent for a delete marker. `sourceTime` is for tests: the store itself does not use it. */
  versionsOf(key) {
    return this.#versions.get(key) ?? [];
  }

  async answer({ method, key, query = {}, headers = {}, body }) {
    const text = body && (await collect(body.bytes, 10_000)).toString();
    if (Date.parse(headers['x-amz-object-lock-retain-until-date']) <= this.#clock.nowMs())
      return refused(400, 'InvalidRequest');
    const sourceTime = headers['x-predastore-replica-modified'];
    switch (operationOf(method, query)) {
      case 'GetBucketVersioning':
        return done({}, this.#hasVersions ? '<Status>Enabled</Status>' : '');
      case 'PutObjectTagging':
      case 'PutObjectRetention':
        return done();
      case 'HeadObject':
        return this.#head(key, query.versionId);
      case 'PutObject':
        return this.#add(key, { text, etag: md5(text), sourceTime });
      case 'DeleteObject':
        return this.#add(key, { sourceTime });
      default:
        return this.#upload(operationOf(method, query), { key, id: query.uploadId, text, sourceTime });
    }
  }

  #upload(operation, { key, id, text, sourceTime }) {
    if (operation === 'CreateMultipartUpload') {
      const made = String((this.#ids += 1));
      this.#uploads.set(made, '');
      return done(
        {},
        `<InitiateMultipartUploadResult><UploadId>${made}</UploadId></InitiateMultipartUploadResult>`,
      );
    }
    const part = this.#uploads.get(id);
    if (part === undefined) return refused(404, 'NoSuchUpload');
    if (operation === 'ListParts') return done({}, '<ListPartsResult></ListPartsResult>');
    if (operation === 'UploadPart') {
      this.#uploads.set(id, text);
      return done({ etag: `"${md5(text)}"` });
    }
    this.#uploads.delete(id);
    if (operation === 'AbortMultipartUpload') return done();
    return this.#add(key, { text: part, etag: `${md5(md5(part), 'hex')}-1`, sourceTime });
  }

  #add(key, content) {
    const version = { ...content, id: `other-${(this.#ids += 1)}`, arrivedMs: this.#clock.nowMs() };
    this.#versions.set(key, [version, ...(this.#hasVersions ? this.versionsOf(key) : [])]);
    return done(this.#headersOf(version));
  }

  #head(key, id) {
    const versions = this.versionsOf(key);
    const version =
      id === undefined || !this.#hasVersions ? versions[0] : versions.find((it) => it.id === id);
    if (version === undefined) return refused(404, '404');
    if (version.text !== undefined) return done(this.#headersOf(version));
    if (!this.#hasVersions) return refused(404, '404');
    return refused(id === undefined ? 404 : 405, '', this.#headersOf(version));
  }

  #headersOf({ id, etag, arrivedMs }) {
    return {
      ...(this.#hasVersions && { 'x-amz-version-id': id }),
      ...(etag !== undefined && { etag: `"${etag}"` }),
      'last-modified': new Date(arrivedMs).toUTCString(),
    };
  }
}
