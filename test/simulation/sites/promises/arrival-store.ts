// A model of another kind of S3 store, with its HTTP replies. It assigns its own version ids and orders versions by
// arrival (MinIO), or keeps only the latest object of a key (Garage).

import { createHash } from 'node:crypto';
import { BUCKET } from './guide-rule.ts';
import { errorReply } from './wire.ts';

const textIn = (xml, name) => new RegExp(`<${name}>([^<]*)<`).exec(xml)?.[1];
const retentionOf = (mode, until) => (mode === undefined ? 'none' : `${mode} ${Date.parse(until)}`);
const lockOf = ({ retention }) =>
  retention !== 'none' && {
    'x-amz-object-lock-retain-until-date': new Date(Number(retention.split(' ')[1])).toISOString(),
  };
const document = (root, content) => ({
  status: 200,
  headers: { 'content-type': 'application/xml' },
  text: `<?xml version="1.0" encoding="UTF-8"?>\n<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${content}</${root}>`,
});

export class ArrivalStore {
  name = 'other';
  server = 'Other';
  ordersByArrival = true;
  hasVersions;
  /** Called after each new version. */
  afterWrite = () => {};
  /** The subresources, such as `acl`, whose changes it answers with 501. */
  unimplemented;
  #clock;
  /** Undefined while there is no bucket. */
  #createdMs;
  /** Newest first. Without versioning, a marker stands for a deleted key. */
  #versions = [];
  #ids = 0;

  constructor(clock, { hasVersions, unimplemented }) {
    this.unimplemented = unimplemented;
    this.#clock = clock;
    this.hasVersions = hasVersions;
  }

  createBucket() {
    this.#createdMs = this.#clock.nowMs();
  }

  erase() {
    this.#createdMs = undefined;
    this.#versions = [];
  }

  /** As `PredastoreSite.look`. A marker has the id that it has at its source, to tell who made it. */
  look() {
    return this.#versions.map((version) => ({ ...version, id: version.sourceId }));
  }

  read({ text }) {
    return text;
  }

  answer(request) {
    const { method, bucket, key, query, headers, text = '' } = request;
    if (!bucket) return this.#listBuckets();
    if (this.#createdMs === undefined) return errorReply(404, 'NoSuchBucket');
    if (!key) return this.#answerForBucket(request);
    const until = headers['x-amz-object-lock-retain-until-date'] ?? textIn(text, 'RetainUntilDate');
    if (Date.parse(until) <= this.#clock.nowMs()) return errorReply(400, 'InvalidRequest');
    const isWrite = method !== 'HEAD' && Object.keys(query).length === 0;
    return isWrite ? this.#add(request) : this.#answerForVersion(request);
  }

  #answerForBucket({ method, query }) {
    if ('versioning' in query)
      return document('VersioningConfiguration', this.hasVersions ? '<Status>Enabled</Status>' : '');
    return method === 'HEAD' ? { status: 200 } : errorReply(501, 'NotImplemented');
  }

  #listBuckets() {
    const created = this.#createdMs === undefined ? undefined : new Date(this.#createdMs).toISOString();
    const bucket =
      created && `<Bucket><Name>${BUCKET}</Name><CreationDate>${created}</CreationDate></Bucket>`;
    return document('ListAllMyBucketsResult', `<Buckets>${bucket ?? ''}</Buckets>`);
  }

  #add({ method, key, headers, text }) {
    const isMarker = method === 'DELETE';
    this.#ids += 1;
    const version = {
      key,
      isMarker,
      text,
      etag: isMarker ? undefined : `"${createHash('md5').update(text).digest('hex')}"`,
      ownId: `other-${this.#ids}`,
      sourceId: headers['x-predastore-replica-version'],
      arrivedMs: this.#clock.nowMs(),
      tags: new URLSearchParams(headers['x-amz-tagging']).get('tag') ?? 'none',
      acl: headers['x-amz-acl'] ?? 'private',
      hold: headers['x-amz-object-lock-legal-hold'] ?? 'OFF',
      retention: retentionOf(
        headers['x-amz-object-lock-mode'],
        headers['x-amz-object-lock-retain-until-date'],
      ),
    };
    this.#versions = [version, ...this.#versions.filter((old) => this.hasVersions || old.key !== key)];
    this.afterWrite();
    return { status: isMarker ? 204 : 200, headers: this.#headersOf(version) };
  }

  #answerForVersion(request) {
    const { method, key, query } = request;
    const id = this.hasVersions ? query.versionId : undefined;
    const version = this.#versions.find((it) => it.key === key && (id ?? it.ownId) === it.ownId);
    if (version === undefined) return errorReply(404, id === undefined ? 'NoSuchKey' : 'NoSuchVersion');
    const common = this.#headersOf(version);
    if (version.isMarker)
      return id === undefined
        ? errorReply(404, 'NoSuchKey', common)
        : errorReply(405, 'MethodNotAllowed', common);
    if (method === 'HEAD')
      return {
        status: 200,
        headers: {
          ...common,
          ...lockOf(version),
          'last-modified': new Date(version.arrivedMs).toUTCString(),
        },
      };
    return method === 'GET' ? errorReply(501, 'NotImplemented') : this.#change(version, request);
  }

  #change(version, { method, query, headers, text = '' }) {
    if (this.unimplemented.some((name) => name in query)) return errorReply(501, 'NotImplemented');
    if ('tagging' in query) version.tags = textIn(text, 'Value') ?? 'none';
    else if ('acl' in query) version.acl = headers['x-amz-acl'];
    else if ('legal-hold' in query) version.hold = textIn(text, 'Status');
    else if ('retention' in query)
      version.retention = retentionOf(textIn(text, 'Mode'), textIn(text, 'RetainUntilDate'));
    else return errorReply(501, 'NotImplemented');
    return { status: method === 'DELETE' ? 204 : 200 };
  }

  #headersOf({ ownId, etag, isMarker }) {
    return {
      ...(this.hasVersions && { 'x-amz-version-id': ownId }),
      ...(this.hasVersions && isMarker && { 'x-amz-delete-marker': 'true' }),
      ...(etag !== undefined && { etag }),
    };
  }
}
