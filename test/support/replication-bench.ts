// The real replication leader on in-memory metadata, in simulated time. The destination is an S3 store that the test
// can break, and the change feed delivers whatever changed in the metadata.

import { collect } from '../../src/base/core/body.ts';
import { encodeObject } from '../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../src/metadata/subjects.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { createMetrics } from '../../src/base/platform/prometheus.ts';
import { claimsOf } from '../../src/features/replication/claims.ts';
import { Controls } from '../../src/features/replication/controls.ts';
import { DestinationWatch } from '../../src/features/replication/destination-watch.ts';
import { OpenUploads } from '../../src/features/replication/open-uploads.ts';
import { Replicator } from '../../src/features/replication/replicator.ts';
import { BandwidthLimit } from '../../src/features/replication/bandwidth-limit.ts';
import { SiteReplicator } from '../../src/features/replication/site-replicator.ts';
import { SavedCounts } from '../../src/features/replication/status/saved-counts.ts';
import { StatusReport } from '../../src/features/replication/status/status-report.ts';
import { UnreplicatedVersions } from '../../src/features/replication/status/unreplicated-versions.ts';
import { TransferGate } from '../../src/features/replication/transfer-gate.ts';
import { VersionReader } from '../../src/features/replication/version-reader.ts';
import { openGate } from './open-gate.ts';
import { TestClock } from './test-clock.ts';
import { someBucket } from './sample-records.ts';
import { ObjectBench } from './object-bench.ts';
import { SeededChance } from './seeded-chance.ts';

const FEED_DELAY_MS = 250;
const ROUND_TRIP_MS = 20;

export function memoryValues() {
  const stored = new Map();
  let sequence = 0;
  return {
    stored,
    read: async (key) => stored.get(key),
    write: async ({ key, value = new Uint8Array(0) }) => {
      sequence += 1;
      stored.set(key, { payload: value, sequence });
      return { kind: 'written', sequence };
    },
  };
}

export class ReplicationBench {
  clock = new TestClock();
  values = memoryValues();
  deletionGate = openGate(this.clock);
  #position = { sequence: 0 };
  #lease = {
    take: async () => this.#position,
    position: async () => this.#position,
    hold: async (position) => Boolean((this.#position = position)),
  };
  /** The record of the last change of history. */
  history;
  controls = new Controls(this.values, this.clock, this.#lease, {
    records: () => ({ get: () => this.history, read: async () => undefined, change: async () => undefined }),
  });
  /** Replace it to reconfigure the site. */
  site = { name: 'far', endpoint: 'https://far.invalid' };
  /** `bucket/key` of every object that the destination stored, in order. */
  received = [];
  /** May throw, or return an answer (by default a refusal), in place of the destination. */
  onRequest = async (_bucket, _request) => undefined;
  /** May throw, or return a body, in place of the local object store. */
  onRead = async (_request) => undefined;
  /** Holds up every listing of versions. */
  onList = async () => undefined;
  /** The source buckets that may not use the site. */
  forbidden = new Set();
  /** The source buckets that replicate to a second site, `other`. */
  elsewhere = new Set();
  #store = new ObjectBench(this.clock);
  #chance = new SeededChance('replication');
  #node;

  addBucket(name, rule = {}) {
    const Rules = [
      { Status: 'Enabled', Filter: {}, Destination: { Bucket: `arn:aws:s3:::${name}` }, ...rule },
    ];
    const record = someBucket(name, {
      versioning: 'Enabled',
      settings: { replication: { Role: '', Rules } },
    });
    const { metadata } = this.#store;
    metadata.revision += 1;
    metadata.heldBuckets.set(name, { record, revision: metadata.revision });
  }

  /** `overrides` changes the stored record, for properties that this bench cannot produce. */
  async put(name, key, overrides = {}) {
    const { metadata } = this.#store;
    this.#store.bucket = metadata.heldBuckets.get(name).record;
    await this.#store.put(key, 'hello');
    const held = metadata.held.get(`id-${name}\0${key}`);
    const record = JSON.parse(JSON.stringify({ ...held.record, ...overrides }));
    metadata.held.set(`id-${name}\0${key}`, { ...held, record });
  }

  /** Lets time pass until `work` has settled. */
  async inTime(work) {
    let isDone = false;
    const ended = work.finally(() => (isDone = true));
    ended.catch(() => undefined);
    await this.clock.advance(0);
    while (!isDone) await this.clock.advance(10);
    return ended;
  }

  /** Starts a node that takes the lease at once. */
  async start() {
    const { clock, values, controls } = this;
    const { metadata } = this.#store;
    const random = { fraction: () => this.#chance.fraction() };
    const metrics = createMetrics();
    const list = async (query) => (await this.onList(), metadata.versions.list(query));
    const common = {
      ...{
        clock,
        random,
        logger: silentLogger,
        buckets: {
          list: async () =>
            [...metadata.heldBuckets.keys()].sort().map((name) => metadata.heldBuckets.get(name)),
        },
        sites: this.#sites(),
      },
      ...{ reader: new VersionReader({ list }), objects: this.#objects() },
      newRequestId: () => this.#store.requestId(),
    };
    // An operator adds the site before any rule names it.
    if (this.#node === undefined)
      await new DestinationWatch({ ...common, values, controls }).check(await common.sites.refresh(), []);
    const report = new StatusReport({ ...common, saved: new SavedCounts(values), metrics });
    const replicator = new Replicator({
      ...{ ...common, controls, report, values },
      lease: this.#lease,
      deletionGate: this.deletionGate,
      openFeed: async (listener, signal) => this.#feed(listener, signal),
      newSiteReplicator: (access, signal) => {
        const uploads = new OpenUploads({ values, prefix: 'upload', places: 1, abort: async () => {} });
        const transfers = {
          uploads,
          gate: new TransferGate(clock),
          bandwidth: new BandwidthLimit({}, clock),
        };
        const rest = {
          metadata,
          onResult: report.count.bind(report, 'far'),
        };
        return new SiteReplicator({ ...common, ...access, ...transfers, ...rest }, signal);
      },
    });
    const versions = new UnreplicatedVersions({ ...common, term: () => replicator.term });
    this.#node = { replicator, report, versions, metrics };
    replicator.start();
    return clock.advance(0);
  }

  stop() {
    return this.inTime(this.#node.replicator.stop());
  }

  status() {
    return this.inTime(this.#node.report.answer(this.#node.replicator.term));
  }

  list(query = {}) {
    return this.inTime(this.#node.versions.list(query));
  }

  retry(request = {}) {
    return this.inTime(this.#node.versions.retry(request));
  }

  /** The keys whose current version lifecycle rules must leave alone. */
  async claimedKeys(name) {
    const { held, heldBuckets } = this.#store.metadata;
    const doubts = { of: async () => new Set(), answers: 0 };
    const parts = { sites: this.#sites(), controls: this.controls, doubts, clock: this.clock };
    const isClaimed = await claimsOf(parts)(heldBuckets.get(name).record);
    return [...held].flatMap(([place, { record }]) => {
      const [bucketId, key] = place.split('\0');
      return bucketId === `id-${name}` && isClaimed(key, record) ? key : [];
    });
  }

  async metrics() {
    const lines = (await this.#node.metrics.render({ withTenants: true })).split('\n');
    return lines.filter((line) => line.startsWith('predastore_replication_'));
  }

  #objects() {
    const { objects } = this.#store;
    return {
      head: (request) => objects.head(request),
      revise: (request) => objects.revise(request),
      get: async (request) => {
        const body = await this.onRead(request);
        return body === undefined ? objects.get(request) : { kind: 'found', body };
      },
    };
  }

  #sites() {
    const send = async (bucket, request) => {
      await this.clock.sleep(ROUND_TRIP_MS);
      if (bucket === '') return { kind: 'done', headers: {}, text: '<ListAllMyBucketsResult/>' };
      const refusal = await this.onRequest(bucket, request);
      if (refusal !== undefined) return { kind: 'refused', ...refusal };
      if (request.method === 'HEAD') return { kind: 'refused', status: 404, reason: '404' };
      if (request.method === 'PUT') {
        await collect(request.body.bytes, 100);
        this.received.push(`${bucket}/${request.key}`);
      }
      return { kind: 'done', headers: { 'x-amz-version-id': `v${this.received.length}` }, text: '' };
    };
    const bucket = (name) => ({ siteName: 'far', send: (request) => send(name, request) });
    let sites = [];
    const other = this.elsewhere.size === 0 ? [] : [{ config: { name: 'other', endpoint: '' }, bucket }];
    return {
      refresh: async () =>
        (sites = sites[0]?.config === this.site ? sites : [{ config: this.site, bucket }, ...other]),
      route: ({ name }) =>
        this.forbidden.has(name)
          ? { kind: 'refused', cause: 'site-access', siteName: 'far', reason: 'not for this account' }
          : { kind: 'allowed', siteName: this.elsewhere.has(name) ? 'other' : 'far', bucket: name },
    };
  }

  #feed(listener, signal) {
    const { metadata } = this.#store;
    let applied = metadata.revision;
    const deliver = async () => {
      const [from, to] = [applied, metadata.revision];
      applied = to;
      const changed = from === to ? [] : [...metadata.held, ...metadata.archive];
      const messages = changed
        .filter(([, { revision }]) => revision > from)
        .map(([name, { record, revision }]) => {
          const [bucketId, key] = name.split('\0');
          return { subject: objectSubject(bucketId, key), payload: encodeObject(record), sequence: revision };
        });
      await listener.apply(messages);
      return to;
    };
    const run = async () => {
      while (!signal.aborted) await this.clock.sleep(FEED_DELAY_MS, signal).then(deliver);
    };
    return { ended: run(), catchUp: deliver };
  }
}
