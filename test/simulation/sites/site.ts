// A site in simulated time: the real service, object store and replication on in-memory metadata and shards.

import { createBucketStore } from '../../../src/objects/buckets/stored-buckets.ts';
import { destinationOf } from '../../../src/contracts/replica.ts';
import { S3Error } from '../../../src/contracts/s3-errors.ts';
import { collect } from '../../../src/base/core/body.ts';
import { declaredHandler } from '../../../src/s3/gateway/declared-operation.ts';
import { aclWriter } from '../../../src/s3/gateway/operations/acl.ts';
import { parseXml } from '../../../src/s3/gateway/xml-parser.ts';
import { versionName } from '../../../src/metadata/subjects.ts';
import { withRetry } from '../../../src/objects/copy-state.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { Destinations } from '../../../src/features/replication/destination.ts';
import { OpenUploads } from '../../../src/features/replication/open-uploads.ts';
import { BandwidthLimit } from '../../../src/features/replication/bandwidth-limit.ts';
import { SiteReplicator } from '../../../src/features/replication/site-replicator.ts';
import { statesOf } from '../../../src/features/replication/status/version-state.ts';
import { TransferGate } from '../../../src/features/replication/transfer-gate.ts';
import { VersionReader } from '../../../src/features/replication/version-reader.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { ServiceBench } from '../../support/service-bench.ts';

const Bucket = 'film';
const BODY_BYTES_MAX = 10_000;
export const ENABLED = { Status: 'Enabled' };

const sitesWith = (defaultName) => ({
  route: (_bucket, { Destination }) => ({
    kind: 'allowed',
    siteName: destinationOf(Destination.Bucket).site || defaultName,
    bucket: Bucket,
  }),
});

export function ruleTo(site, more = {}) {
  const Destination = { Bucket: `arn:aws:s3:${site}::${Bucket}` };
  return { ...ENABLED, Filter: {}, DeleteMarkerReplication: ENABLED, Destination, ...more };
}

export class Site {
  /** Whether a verification also sends replicas to their origin. */
  isRefill = false;
  /** Stands for the waits for read leases. */
  delays = { wait: () => undefined };
  #clock;
  #random;
  #bench;
  #buckets;
  #service;
  #replicators = [];
  #isPending = false;
  #running = new AbortController();
  #serving = Promise.resolve();
  /** What survives a change of the replicating node. */
  #values = new Map();

  static async create(clock, chance, bucket = {}) {
    const site = new Site(clock, chance);
    await site.ask('CreateBucket', bucket);
    return site;
  }

  constructor(clock, chance) {
    const random = { fraction: () => chance.fraction(), bytes: (length) => chance.bytes(length) };
    this.#clock = clock;
    this.#random = random;
    this.#bench = new ObjectBench(clock);
    this.#bench.context.random = random;
    const { objects, multipart, metadata } = this.#bench;
    this.#buckets = createBucketStore({ metadata, clock, random });
    this.#service = new ServiceBench({
      objects,
      multipart,
      buckets: this.#buckets,
      nowMs: () => clock.nowMs(),
    });
  }

  get bucket() {
    return this.#bench.metadata.viewedBucket(Bucket).record;
  }

  /** A request of a client. */
  async ask(operation, parameters = {}, body = undefined) {
    return (await this.#service.ask(operation, { Bucket, ...parameters }, { body })).result;
  }

  put(Key, text, more = {}) {
    return this.ask('PutObject', { Key, ...more }, text);
  }

  async putInParts(Key, text, more = {}) {
    const { UploadId } = await this.ask('CreateMultipartUpload', { Key, ...more });
    await this.ask(
      'UploadPart',
      { Key, UploadId, PartNumber: 1, ChecksumAlgorithm: more.ChecksumAlgorithm ?? null },
      text,
    );
    return this.ask('CompleteMultipartUpload', { Key, UploadId });
  }

  /** Bypasses the service, which refuses some states that earlier releases stored. */
  setVersioning(versioning) {
    return this.#buckets.revise(this.bucket, (bucket) => ({ ...bucket, versioning }));
  }

  setRules(Rules) {
    const replication = { Role: '', Rules };
    return this.#buckets.revise(this.bucket, (bucket) => ({
      ...bucket,
      settings: { ...bucket.settings, replication },
    }));
  }

  /** Changes the stored properties of every version, with no regard to replication. */
  async rewrite(change) {
    const { bucket } = this;
    for (const { key, record } of await this.versions()) {
      const version = { bucket, key, versionId: versionName(record) };
      await this.#bench.objects.revise({ ...version, change, requestId: this.#bench.requestId() });
    }
  }

  /** As `predastore replication retry`. */
  retry() {
    return this.rewrite((properties) => withRetry(properties, this.bucket.settings.replication.Rules));
  }

  /** Starts replication as on a node that takes over. `destinations`: for each site's name, what sends it a request. */
  start(destinations) {
    this.#running = new AbortController();
    this.#replicators = Object.entries(destinations).map(([name, send]) => this.#replicatorFor(name, send));
    this.#serving = Promise.all(this.#replicators.map((replicator) => replicator.run()));
  }

  #replicatorFor(name, send) {
    const clock = this.#clock;
    const { objects, metadata } = this.#bench;
    const values = {
      read: async (key) => this.#values.get(key),
      write: async ({ key, value }) => {
        this.#values.set(key, { payload: value, sequence: 1 });
        return { kind: 'written', sequence: 1 };
      },
    };
    const site = { config: { name }, bucket: () => ({ siteName: name, send }) };
    return new SiteReplicator(
      {
        sites: sitesWith(name),
        reader: new VersionReader(metadata.versions),
        pendingOnly: () => ({}),
        isRefill: () => this.isRefill,
        isRecovered: () => false,
        isLossCheck: () => false,
        objects,
        metadata,
        delays: this.delays,
        site,
        isDefault: true,
        bucketOf: () => this.bucket,
        destinations: new Destinations({ site, clock, onDescribed: async () => {} }),
        uploads: new OpenUploads({ values, prefix: name, places: 4, abort: async () => {} }),
        gate: new TransferGate(clock),
        bandwidth: new BandwidthLimit({}, clock),
        onResult: () => {},
        newRequestId: () => this.#bench.requestId(),
        clock,
        random: this.#random,
        logger: silentLogger,
      },
      this.#running.signal,
    );
  }

  stop() {
    this.#running.abort();
    return this.#serving;
  }

  /** Queues what is pending, as the change feed does. With `verify` it starts a verification. */
  async scan({ verify = false } = {}) {
    const versions = await this.versions();
    for (const replicator of this.#replicators) {
      if (verify) replicator.scan(this.bucket, true);
      for (const version of versions) replicator.notify(this.bucket, version);
    }
    const states = versions.flatMap((version) => statesOf(sitesWith(''), this.bucket, version));
    this.#isPending = states.some(({ state }) => state === 'pending');
  }

  /** As of the last scan. */
  get isIdle() {
    return !this.#isPending && !this.#replicators.some(({ isVerifying }) => isVerifying);
  }

  /** By key, then newest first. */
  async versions() {
    const query = { bucketId: this.bucket.id, prefix: '', keyMarker: '', versionMarker: '', limit: 100_000 };
    const { entries } = await this.#bench.metadata.versions.list(query);
    return entries.map(({ version }) => version);
  }

  /** Serves a request of another site, with the gateway's mapping between HTTP and operations. */
  async answer({ method, key, query = {}, headers = {}, body }) {
    const text = body && (await collect(body.bytes, BODY_BYTES_MAX)).toString();
    const name = operationOf(method, query);
    const extra = { server: 'Predastore' };
    const digests = {
      ContentMD5: headers['content-md5'] ?? null,
      ChecksumCRC64NVME: headers['x-amz-checksum-crc64nvme'] ?? null,
    };
    const call = async (operation, parameters) => {
      const asked = name === 'PutObject' || name === 'UploadPart' ? { body: text } : {};
      const reply = await this.#service.ask(operation, { ...parameters, ...(asked.body && digests) }, asked);
      Object.assign(extra, reply.headers);
      return reply;
    };
    const xml = async (_name, root) => (text === '' ? undefined : parseXml(text, root));
    try {
      const request = { bucket: Bucket, key, headers, query: new Map(Object.entries(query)), call, xml };
      const reply = await (name === 'PutObjectAcl' ? aclWriter : declaredHandler)(name)(request);
      return {
        kind: 'done',
        headers: lowerCased({ ...extra, ...reply.headers }),
        text: String(reply.xml ?? ''),
      };
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      const { status, code: reason } = error;
      return { kind: 'refused', status, reason, headers: lowerCased({ ...extra, ...error.headers }) };
    }
  }
}

const OPERATIONS = {
  'GET versioning': 'GetBucketVersioning',
  'PUT tagging': 'PutObjectTagging',
  'PUT acl': 'PutObjectAcl',
  'PUT legal-hold': 'PutObjectLegalHold',
  'PUT retention': 'PutObjectRetention',
  'POST uploads': 'CreateMultipartUpload',
  'PUT partNumber': 'UploadPart',
  'GET uploadId': 'ListParts',
  'POST uploadId': 'CompleteMultipartUpload',
  'DELETE uploadId': 'AbortMultipartUpload',
  'HEAD versionId': 'HeadObject',
  HEAD: 'HeadObject',
  PUT: 'PutObject',
  DELETE: 'DeleteObject',
};

export function operationOf(method, query = {}) {
  return OPERATIONS[[method, ...Object.keys(query).slice(0, 1)].join(' ')];
}

function lowerCased(headers) {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
}
