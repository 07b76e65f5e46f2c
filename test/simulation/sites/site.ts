// One of two sites without real time: the real rooms of objects over memory, the real copying, and a cable that does what the world wants.

import { bodyOf, collect } from '../../../src/core/body.ts';
import { PredastoreError } from '../../../src/core/errors.ts';
import { OpenUploads } from '../../../src/replication/open-uploads.ts';
import { SiteLine } from '../../../src/replication/site-line.ts';
import { SitePace } from '../../../src/replication/site-pace.ts';
import { TransferGate } from '../../../src/replication/transfer-gate.ts';
import { versionName } from '../../../src/metadata/subjects.ts';
import { silentLogger } from '../../../src/platform/log.ts';
import { ObjectBench } from '../../support/object-bench.ts';

const BODY_BYTES_MAX = 10_000;
const ENABLED = { Status: 'Enabled' };
const RULE = {
  ...ENABLED,
  Filter: {},
  DeleteMarkerReplication: ENABLED,
  SourceSelectionCriteria: { ReplicaModifications: ENABLED },
  Destination: { Bucket: 'arn:aws:s3:::photos' },
};
const REFUSED = { kind: 'refused', reason: 'No' };

/** What goes over it may be lost on the way there, or its answer on the way back. */
export class Cable {
  isUp = true;
  #chance;
  #clock;

  constructor(clock, chance) {
    this.#clock = clock;
    this.#chance = chance;
  }

  async carry(deliver) {
    await this.#clock.sleep(this.#chance.integer(100, 2_000));
    if (!this.isUp || this.#chance.chance(0.05)) throw new PredastoreError('peer-unreachable', 'cut');
    const answer = await deliver();
    await this.#clock.sleep(this.#chance.integer(100, 2_000));
    if (!this.isUp || this.#chance.chance(0.05)) throw new PredastoreError('peer-unreachable', 'cut');
    return answer;
  }
}

export class Site {
  #clock;
  #random;
  #line;
  #running = new AbortController();
  #serving = Promise.resolve();

  constructor(clock, random) {
    this.#clock = clock;
    this.#random = random;
    this.bench = new ObjectBench(clock);
    const record = {
      ...this.bench.bucket,
      versioning: 'Enabled',
      settings: { replication: { Role: '', Rules: [RULE] } },
    };
    this.bucket = record;
    this.bench.metadata.heldBuckets.set(record.name, { record, revision: 1 });
  }

  /** The copying begins, on whichever node; it knows nothing of what the one before was at. */
  start(other, cable) {
    const values = { read: async () => undefined, write: async () => ({ kind: 'written', sequence: 1 }) };
    const { objects, metadata } = this.bench;
    const place = { siteName: 'other', send: (request) => cable.carry(() => other.answer(request)) };
    this.#line = new SiteLine({
      objects,
      metadata,
      site: { config: { name: 'other' }, bucket: () => place },
      isDefault: true,
      bucketOf: async () => this.bucket,
      uploads: new OpenUploads({ values, prefix: 'u', places: 1, abort: async () => {} }),
      gate: new TransferGate(this.#clock),
      pace: new SitePace({}, this.#clock),
      report: { count: () => {}, trouble: () => {} },
      newRequestId: () => this.bench.requestId(),
      clock: this.#clock,
      random: this.#random,
      log: silentLogger,
    });
    this.#running = new AbortController();
    this.#serving = this.#line.serve(this.#running.signal);
  }

  /** What is under way arrives or not; nobody here hears of it. */
  kill() {
    this.#running.abort();
    return this.#serving;
  }

  /** As the replicator finds what is owed. */
  async look() {
    for (const version of await this.versions())
      if (this.#line.wanted(this.bucket, version, false).length > 0)
        this.#line.backlog.add({ bucketId: this.bucket.id, key: version.key });
  }

  async versions() {
    const query = { bucketId: this.bucket.id, prefix: '', keyMarker: '', versionMarker: '', limit: 100_000 };
    const { entries } = await this.bench.metadata.versions.list(query);
    return entries.map(({ version }) => version);
  }

  put(key, text) {
    return this.bench.put(key, text);
  }

  remove(key) {
    const removal = { bucket: this.bucket, key, conditions: {}, requestId: this.bench.requestId() };
    return this.bench.objects.remove(removal);
  }

  async tag(key, value) {
    const change = (properties) => ({ ...properties, tags: { value } });
    return this.bench.objects.revise({ bucket: this.bucket, key, change, requestId: this.bench.requestId() });
  }

  /** What the gateway and the service make of a request of the other site. */
  async answer({ method, key, query = {}, headers = {}, body }) {
    const { objects } = this.bench;
    const { 'x-predastore-replica-version': versionId, 'x-predastore-replica-modified': modified } = headers;
    const request = { bucket: this.bucket, key, conditions: {}, requestId: this.bench.requestId() };
    if (method === 'HEAD') {
      const found = await objects.head({ ...request, versionId: query.versionId });
      if (found.kind === 'delete-marker') return { ...REFUSED, status: 405 };
      return found.kind === 'found' ? done(found.record) : { ...REFUSED, status: 404 };
    }
    if (query.tagging !== undefined) {
      const [, value] = /<Value>(.*)<\/Value>/.exec((await collect(body.bytes, BODY_BYTES_MAX)).toString());
      const change = (properties) => ({ ...properties, tags: { value } });
      await objects.revise({ ...request, versionId: query.versionId, changedAt: modified, change });
      return done({});
    }
    const replica = { versionId, modified };
    if (method === 'DELETE')
      return done({ versionId: (await objects.remove({ ...request, replica })).versionId });
    const value = new URLSearchParams(headers['x-amz-tagging']).get('value');
    const properties = value === null ? {} : { tags: { value } };
    const bytes = await collect(body.bytes, BODY_BYTES_MAX);
    const put = { ...request, headers: {}, meta: {}, properties, replica };
    return done((await objects.put(put, bodyOf(bytes), this.bench.signal)).record);
  }

  /** Everything that clients of either site can tell apart. */
  async sight() {
    return (await this.versions()).map(({ key, isLatest, record }) => {
      const { etag, modified, tags, deleteMarker } = record;
      return { key, isLatest, version: versionName(record), etag, modified, tags, deleteMarker };
    });
  }
}

function done({ versionId, etag }) {
  return { kind: 'done', headers: { 'x-amz-version-id': versionId, etag: `"${etag}"` }, text: '' };
}
