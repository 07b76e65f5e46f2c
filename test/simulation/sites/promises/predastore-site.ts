// A Predastore site in simulated time: the real service, object store, lifecycle walk, discard and replication, on
// in-memory metadata and shards.

import { collect } from '../../../../src/base/core/body.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { versionName } from '../../../../src/metadata/subjects.ts';
import { createBucketStore } from '../../../../src/objects/buckets/stored-buckets.ts';
import { BucketWalk } from '../../../../src/objects/maintenance/lifecycle-bucket.ts';
import { discardRecord } from '../../../../src/objects/maintenance/lost/discard-record.ts';
import { declaredHandler } from '../../../../src/s3/gateway/declared-operation.ts';
import { aclWriter } from '../../../../src/s3/gateway/operations/acl.ts';
import { parseXml } from '../../../../src/s3/gateway/xml-parser.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { memoryValues } from '../../../support/replication-bench.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { ServiceBench } from '../../../support/service-bench.ts';
import { operationOf } from '../site.ts';
import { BUCKET as Bucket } from './guide-rule.ts';
import { LostBytes } from './lost-bytes.ts';
import { RecoveryNotes } from './recovery-notes.ts';
import { startReplicationNode } from './replication-node.ts';
import { errorReply } from './wire.ts';

/** The length of a day for lifecycle rules. */
export const DAY_MS = 20_000;
const TABLES = ['held', 'archive', 'heldBuckets'];

export class PredastoreSite {
  name;
  server = 'Predastore';
  hasVersions = true;
  /** The replication feature. Undefined while it is stopped, and at a site that is only a destination. */
  replication;
  recovery;
  losses;
  /** The site notes no discard, and its lifecycle rules ask for no losses. */
  hidesLosses = false;
  #clock;
  #random;
  #bench;
  #buckets;
  #service;
  /** The KV bucket and the position in the lease, which backups omit. */
  #values;
  #position;
  /** What clients were told about a stored record. Asking again after each step would take most of the time. */
  #answers = new WeakMap();
  #listing;

  constructor(name, clock, chance) {
    const random = { fraction: () => chance.fraction(), bytes: (length) => chance.bytes(length) };
    this.name = name;
    this.#clock = clock;
    this.#random = random;
    this.recovery = new RecoveryNotes(clock, random);
    this.#bench = new ObjectBench(clock);
    this.#bench.context.random = random;
    const { objects, multipart, metadata } = this.#bench;
    reportCommits(metadata);
    this.losses = new LostBytes(this.#bench);
    this.#buckets = createBucketStore({ metadata, clock, random });
    this.#service = new ServiceBench({
      objects,
      multipart,
      buckets: this.#buckets,
      sessions: this.recovery,
      losses: this.losses.reports,
      nowMs: () => clock.nowMs(),
    });
    this.reinstall();
  }

  get #bucket() {
    return this.#bench.metadata.viewedBucket(Bucket)?.record;
  }

  /** A request of a client. */
  async ask(operation, parameters = {}, body = undefined) {
    return (await this.#service.ask(operation, { Bucket, ...parameters }, { body })).result;
  }

  /** Bypasses the service, whose bench has no catalog of sites. */
  setRules(replication) {
    return this.#buckets.revise(this.#bucket, (bucket) => ({
      ...bucket,
      settings: { ...bucket.settings, replication },
    }));
  }

  /** Starts a node that gets the lease after `delayMs`. */
  startReplication(to, delayMs = 0) {
    const lease = {
      take: async (signal) => {
        await this.#clock.sleep(delayMs, signal);
        return signal.aborted ? undefined : this.#position;
      },
      position: async () => this.#position,
      hold: async (position) => Boolean((this.#position = position)),
    };
    const parts = { bench: this.#bench, values: this.#values, clock: this.#clock, random: this.#random };
    this.replication = startReplicationNode({
      hidesLosses: this.hidesLosses,
      ...parts,
      lease,
      to,
      deletionGate: this.recovery.gate,
    });
  }

  async stopReplication() {
    await this.replication?.stop();
    this.replication = undefined;
  }

  /** What replication has stored in its KV bucket under `key`. */
  storedValue(key) {
    return this.#values.stored.get(key)?.payload.toString();
  }

  backUp() {
    return { tables: TABLES.map((table) => [...this.#bench.metadata[table]]), notes: [...this.losses.notes] };
  }

  /** Replication must be stopped. */
  reinstall() {
    this.erase();
    this.recovery.clear();
    this.losses.notes.clear();
    this.#values = memoryValues();
    this.#position = { sequence: 0 };
  }

  /** The recovery is provisional afterwards. Replication must be stopped. */
  restore(backup) {
    const { metadata } = this.#bench;
    this.reinstall();
    this.losses.notes = new Map(backup.notes);
    for (const [index, entries] of backup.tables.entries())
      for (const [name, entry] of entries) metadata[TABLES[index]].set(name, entry);
    return this.recovery.mark(metadata.revision);
  }

  /** Removes the bucket with all its versions. */
  erase() {
    const { metadata } = this.#bench;
    metadata.revision += 1;
    for (const table of TABLES) for (const name of metadata[table].keys()) metadata[table].delete(name);
  }

  /** One scan of the lifecycle rules. */
  expire() {
    const { objects, metadata } = this.#bench;
    const parts = {
      objects,
      current: (name) => metadata.viewedBucket(name),
      targets: () => [],
      calendar: { dayMs: DAY_MS, roundsToMidnight: false },
      scheduler: unlimitedScheduler(this.#clock),
      admit: () => this.recovery.gate.admit('expiry'),
      stopping: new AbortController().signal,
      requestId: () => `lifecycle-${this.#random.bytes(8).toString('hex')}`,
      examined: () => {},
      ended: () => {},
    };
    return new BucketWalk(parts, this.#bucket).run(undefined, async () => true);
  }

  lose({ key, id }, fault) {
    this.losses.strike(this.#stored(key, id).entry.record, fault);
  }

  isUnreadable({ key, id }) {
    const { record } = this.#stored(key, id).entry ?? {};
    return record !== undefined && this.losses.faultOf(record) !== undefined;
  }

  /** As `predastore lost discard` for one version. The same note names `otherIds`. */
  async discard({ key, id }, otherIds = []) {
    if (!this.hidesLosses)
      await this.losses.noteDiscard(this.#bucket.id, this.#stored(key, id).entry.record, otherIds);
    const blobs = { catchUp: async () => {}, lastRetained: () => undefined };
    const metadata = Object.assign(Object.create(this.#bench.metadata), { blobs });
    const holder = { bucketId: this.#bucket.id, key, snapshots: [], ...this.#stored(key, id).entry };
    const parts = { metadata, random: this.#random, condition: () => true };
    return discardRecord(parts, { ...holder, kind: this.#stored(key, id).kind }, this.#bucket);
  }

  #stored(key, id) {
    const { held, archive } = this.#bench.metadata;
    const name = `${this.#bucket.id}\0${key}`;
    const current = held.get(name);
    return current !== undefined && versionName(current.record) === id
      ? { kind: 'object', entry: current }
      : { kind: 'version', entry: archive.get(`${name}\0${id}`) };
  }

  /** Every version and delete marker as S3 clients see it, the current ones first. */
  async look() {
    const { revision } = this.#bench.metadata;
    if (this.#listing?.revision !== revision) this.#listing = { revision, versions: await this.#list() };
    return this.#listing.versions;
  }

  async #list() {
    if (this.#bucket === undefined) return [];
    const { Versions = [], DeleteMarkers = [] } = await this.ask('ListObjectVersions');
    const listed = [...Versions, ...DeleteMarkers].sort((a, b) => Number(b.IsLatest) - Number(a.IsLatest));
    const seen = [];
    for (const { Key: key, VersionId: id, ETag: etag } of listed) {
      const isMarker = etag === undefined;
      seen.push({ key, id, etag, isMarker, ...(!isMarker && (await this.#properties(key, id))) });
    }
    return seen;
  }

  async #properties(Key, VersionId) {
    const { entry } = this.#stored(Key, VersionId);
    const known = this.#answers.get(entry);
    if (known?.bucket === this.#bucket) return known.properties;
    const head = await this.ask('HeadObject', { Key, VersionId });
    const { TagSet } = await this.ask('GetObjectTagging', { Key, VersionId });
    const { Grants } = await this.ask('GetObjectAcl', { Key, VersionId });
    const { ObjectLockMode: mode, ObjectLockRetainUntilDate: until } = head;
    const properties = {
      tags: TagSet[0]?.Value ?? 'none',
      acl: Grants.some(({ Grantee }) => Grantee.Type === 'Group') ? 'public-read' : 'private',
      hold: head.ObjectLockLegalHoldStatus ?? 'OFF',
      retention: mode === undefined ? 'none' : `${mode} ${Date.parse(until)}`,
    };
    this.#answers.set(entry, { bucket: this.#bucket, properties });
    return properties;
  }

  async read({ key: Key, id: VersionId }) {
    if (this.isUnreadable({ key: Key, id: VersionId })) return undefined;
    const { body } = await this.#service.ask('GetObject', { Bucket, Key, VersionId });
    return (await collect(body.bytes, 1_000)).toString();
  }

  /** Serves a request of another site, with the gateway's mapping between HTTP and operations. */
  async answer({ method, bucket, key, query, headers, text }) {
    const name =
      method === 'DELETE' && 'tagging' in query ? 'DeleteObjectTagging' : operationOf(method, query);
    if (name === undefined) return errorReply(501, 'NotImplemented');
    const extra = {};
    const call = async (operation, parameters) => {
      const reply = await (operation === 'PutObject'
        ? this.#service.ask(
            operation,
            { ...parameters, ContentMD5: headers['content-md5'] ?? null },
            { body: text },
          )
        : this.#service.ask(operation, parameters));
      Object.assign(extra, reply.headers);
      return reply;
    };
    const xml = async (_name, root) => (text === '' ? undefined : parseXml(text, root));
    try {
      const request = { bucket, key, headers, query: new Map(Object.entries(query)), call, xml };
      const reply = await (name === 'PutObjectAcl' ? aclWriter : declaredHandler)(name)(request);
      return {
        status: reply.status,
        headers: lowerCased(extra, reply.headers),
        text: String(reply.xml ?? ''),
      };
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      return errorReply(error.status, error.code, lowerCased(extra, error.headers));
    }
  }
}

/** Makes the tables call `metadata.onCommit` with each name that is written or removed. */
function reportCommits(metadata) {
  for (const table of TABLES)
    for (const method of ['set', 'delete'])
      metadata[table][method] = (name, entry) => {
        metadata.onCommit?.(name, entry);
        return Map.prototype[method].call(metadata[table], name, entry);
      };
}

function lowerCased(...headers) {
  const entries = Object.entries(Object.assign({}, ...headers));
  return Object.fromEntries(entries.map(([name, value]) => [name.toLowerCase(), value]));
}
