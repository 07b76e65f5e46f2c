// Nodes in one process for tests of re-encoding: real metadata planes on a real NATS server, the real object
// and multipart stores, and shards in memory.

import type { BucketRecord } from '../../src/contracts/records.ts';
import { bodyOf, collect } from '../../src/base/core/body.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import { shardKeyText } from '../../src/base/core/shard-key.ts';
import { BodyTurns } from '../../src/objects/body-turns.ts';
import { ReplicationClaims } from '../../src/objects/removal.ts';
import { KeyLocks } from '../../src/base/platform/key-locks.ts';
import { createMultipartStore } from '../../src/objects/multipart/stored-uploads.ts';
import { createObjectStore } from '../../src/objects/stored-objects.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { Reencoder } from '../../src/cluster/reencoding/reencoder.ts';
import { groupsOf, ReencodingPass } from '../../src/cluster/reencoding/reencoding-pass.ts';
import { isOnTarget } from '../../src/storage/placement/blob-layout.ts';
import { createErasureCode } from '../../src/storage/shards/erasure/reed-solomon.ts';
import { ringWith, rulesWith } from './placement.ts';
import { MemoryShards } from './memory-shards.ts';
import { MetadataPlanes } from './metadata-planes.ts';
import { someBucket } from './sample-records.ts';
import { startNats } from './nats-server.ts';
import { unlimitedScheduler } from './scheduler.ts';
import { surveyOf } from './survey.ts';
import { openGate, timeOf } from './open-gate.ts';

export const NARROW = { k: 2, m: 1 };
export const WIDE = { k: 4, m: 2 };
export const NEVER = new AbortController().signal;
const SHARD_NODES = [1, 2, 3, 4, 5, 6, 7].map(nodeId);
const UNLIMITED = 1e12;

export class ReencodingBench {
  readonly shards = new MemoryShards(SHARD_NODES.length);
  readonly ring = ringWith(SHARD_NODES);
  readonly #planes = new MetadataPlanes();
  readonly #reencoders = [];
  /** That of each re-encoder. */
  readonly surveys = [];
  /** The nodes that have a view, and so can re-encode. */
  readonly nodes = [];
  /** Those of them that do not answer. */
  readonly silent = new Set<number>();
  /** The kinds of disk that the nodes report as full. */
  readonly fullKinds = new Set<string>();
  nats;
  code = NARROW;
  job;
  kmsSecrets = { secretOf: () => ({ bytes: Buffer.alloc(32, 9) }) };
  plain: BucketRecord = someBucket('plain');
  versioned: BucketRecord = someBucket('versioned', { versioning: 'Enabled' });
  #requests = 0;

  static async start(nodes = 1): Promise<ReencodingBench> {
    const bench = new ReencodingBench();
    bench.nats = await startNats();
    for (let id = 1; id <= nodes; id += 1) await bench.#addNode(id);
    for (const bucket of [bench.plain, bench.versioned]) await bench.plane.buckets.put(bucket, 'absent');
    await Promise.all(bench.nodes.map(({ plane }) => plane.blobs.catchUp()));
    return bench;
  }

  async #addNode(id: number): Promise<void> {
    const { plane, bus } = await this.#planes.open(this.nats.urls, id);
    const erasure = () => rulesWith(this.code).erasure;
    const context = {
      self: nodeId(id),
      rules: {
        get erasure() {
          return erasure();
        },
      },
      ring: this.ring,
      turns: new KeyLocks(),
      kmsSecrets: { secretOf: (use) => this.kmsSecrets.secretOf(use) },
      bodyTurns: new BodyTurns(systemClock),
      replicationClaims: new ReplicationClaims(),
      time: timeOf(systemClock),
      erasureCode: createErasureCode,
      shards: this.shards,
      metadata: plane,
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
    };
    const stores = { objects: createObjectStore(context), multipart: createMultipartStore(context) };
    this.nodes.push({ plane, bus, context, ...stores });
  }

  get plane() {
    return this.nodes[0].plane;
  }

  get objects() {
    return this.nodes[0].objects;
  }

  get multipart() {
    return this.nodes[0].multipart;
  }

  /** What every request has. */
  request(key: string, more = {}) {
    this.#requests += 1;
    const requestId = `request-${this.#requests}`;
    return { bucket: this.plain, key, conditions: {}, headers: {}, meta: {}, requestId, ...more };
  }

  put(key: string, body: Uint8Array, more = {}) {
    return this.objects.put(this.request(key, more), bodyOf(body), NEVER);
  }

  copy(from: string, to: string, more = {}) {
    return this.multipart.copy(this.request(to, { source: this.request(from), ...more }), NEVER);
  }

  /** Opens an upload with these parts, and returns the fields that name it in a request. */
  async upload(key: string, parts: readonly Uint8Array[], more = {}) {
    const { uploadId } = await this.multipart.create(this.request(key, { account: '111122223333', ...more }));
    for (const [at, part] of parts.entries()) {
      const request = this.request(key, { uploadId, number: at + 1, ...more });
      await this.multipart.uploadPart(request, bodyOf(part), NEVER);
    }
    return { uploadId, parts: [], ...more };
  }

  async read(key: string, more = {}): Promise<Buffer> {
    const outcome = await this.objects.get(this.request(key, more));
    if (outcome.kind !== 'found') throw new Error(outcome.kind);
    return collect(outcome.body.bytes, UNLIMITED);
  }

  async record(key: string, more = {}) {
    return (await this.objects.head(this.request(key, { recordOnly: true, ...more }))).record;
  }

  /** Every blob of every record. */
  async blobs() {
    await this.plane.blobs.catchUp();
    return [...this.plane.blobs.records()].flat().flatMap(({ blobs }) => blobs);
  }

  async codes(): Promise<string[]> {
    return [...new Set((await this.blobs()).map(({ k, m }) => `${k}+${m}`))].sort();
  }

  /** One pass of one node that has all the work. Returns the errors of the blobs that failed. */
  async pass(code = WIDE, { node = this.nodes[0], shards = this.shards, ...plan } = {}): Promise<unknown[]> {
    const failures: unknown[] = [];
    await node.plane.blobs.catchUp();
    await new ReencodingPass(
      { objects: { ...node.context, shards }, metadata: node.plane, scheduler: unlimitedScheduler() },
      {
        layoutOf: () => code,
        workers: [node.context.self],
        work: () => ({ kind: 're-encoding' }),
        mustWait: () => false,
        signal: NEVER,
        stopping: NEVER,
        onReencoded: () => undefined,
        onFailure: (_write, error) => failures.push(error),
        ...plan,
      },
    ).run(groupsOf(node.plane.blobs.records(), (blob) => !isOnTarget(blob, code)));
    return failures;
  }

  /** A shard client that awaits `before` ahead of every call of one method. */
  intercept(method: string, before: (...args) => Promise<unknown>) {
    return new Proxy(this.shards, {
      get: (shards, name) =>
        name === method
          ? (...args) => before(...args).then(() => shards[name](...args))
          : shards[name].bind(shards),
    });
  }

  /** Deletes the shards of the blobs in the reclaim queue, as every node does after the grace period. */
  async reclaim(): Promise<void> {
    await this.plane.blobs.catchUp();
    const entries = await this.plane.reclaimable(0, 100_000);
    for (const { blob } of entries) this.deleteShards(blob.write);
    await this.plane.reclaimed(entries.map(({ id }) => id));
  }

  deleteShards(writeId): void {
    for (const stored of this.shards.stored.values())
      for (let index = 0; index < SHARD_NODES.length; index += 1)
        stored.delete(shardKeyText({ writeId, index }));
  }

  /** The writes that have a shard. */
  storedWrites(): string[] {
    const keys = [...this.shards.stored.values()].flatMap((stored) => [...stored.keys()]);
    return [...new Set(keys.map((key) => key.slice(0, 32)))].sort();
  }

  setCode(code, more = {}): void {
    this.code = code;
    const rules = { ...rulesWith(code), isCodeSet: true };
    this.job = { rules, isPaused: false, bytesPerSecond: UNLIMITED, ...more };
    for (const reencoder of this.#reencoders) reencoder.wake();
  }

  /** Each node claims enough disks for any code, because the other shard nodes have no status. */
  observe = () => {
    const disks = ['ssd', 'hdd'].flatMap((kind) => {
      const space = { capacity_bytes: 100, used_bytes: 0, free_bytes: this.fullKinds.has(kind) ? 1 : 100 };
      return SHARD_NODES.map(() => ({ kind, state: 'active', ...space }));
    });
    const classes = disks.map(({ kind, ...space }) => ({ disk_kind: kind, ...space }));
    const ids = this.nodes.map(({ context }) => context.self);
    const many = { disks: SHARD_NODES.length, capacityBytes: 1, since: 1 };
    const status = { ready: true, disks, storage_classes: classes };
    return Promise.resolve({
      ring: ringWith(ids.map((id) => ({ id, disks: many.disks, kinds: { ssd: many, hdd: many } }))),
      reports: new Map(ids.map((id) => [id, this.silent.has(id) ? undefined : status])),
      watermark: { full: 0.05, nearFull: 0.15 },
    });
  };

  startReencoder({ context, plane } = this.nodes[0], more = {}): Reencoder {
    const parts = { metadata: plane, ring: context.ring, scheduler: unlimitedScheduler(), ...more };
    const survey = surveyOf({ rules: this.job?.rules, ...parts });
    this.surveys.push(survey);
    const reencoder = new Reencoder({
      gate: openGate(),
      objects: context,
      metadata: plane,
      job: () => this.job,
      observe: this.observe,
      survey,
      scheduler: unlimitedScheduler(),
      clock: systemClock,
      metrics: noMetrics,
      ...more,
    });
    this.#reencoders.push(reencoder);
    return reencoder;
  }

  async close(): Promise<void> {
    await Promise.all(this.#reencoders.map((reencoder) => reencoder.stop()));
    await Promise.all(this.surveys.map((survey) => survey.stop()));
    await this.#planes.closeAll();
    await this.nats.stop();
  }
}
