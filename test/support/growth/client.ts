// A client that writes, overwrites, copies, deletes and verifies objects with the AWS SDK's default retries.
//
// Each worker owns its keys, so it knows what every read must return. After a failed write both the old and
// the new body are accepted until the next acknowledged write.

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import type { SeededChance } from '../seeded-chance.ts';
import { verifiableBytes } from '../verifiable-bytes.ts';

const MIB = 1024 * 1024;
const WORKERS = 2;
const KEYS_PER_WORKER = 30;
const PAUSE_MS = 40;
const ABSENT = 'absent';

const digestOf = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex');

export class VerifyingClient {
  /** Reads that returned something other than the last acknowledged write. */
  readonly wrong: string[] = [];
  /** Requests that failed after the SDK's retries. */
  readonly failed: string[] = [];
  acknowledged = 0;
  /** The gateways in use with their running requests, as a load balancer would keep them. */
  readonly #gateways = new Map<S3Client, Set<Promise<unknown>>>();
  readonly #expected = new Map<string, string[]>();
  /** Objects that are written once. Their bytes and attributes must never change. */
  readonly #archive = [];
  readonly #chance: SeededChance;
  #latenciesMs: number[] = [];
  #isStopping = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(chance: SeededChance) {
    this.#chance = chance;
  }

  addGateway(s3: S3Client): void {
    if (!this.#gateways.has(s3)) this.#gateways.set(s3, new Set());
  }

  async removeGateway(s3: S3Client): Promise<void> {
    const running = this.#gateways.get(s3) ?? new Set<Promise<unknown>>();
    this.#gateways.delete(s3);
    await Promise.allSettled(running);
  }

  /** Stores about `mib` MiB: old versions, an SSE-KMS object, a multipart object with its copy, and chunks. */
  async fill(mib: number): Promise<void> {
    for (const Bucket of ['live', 'archive'])
      await this.#send((s3) => s3.send(new CreateBucketCommand({ Bucket })));
    const versioning = { Bucket: 'archive', VersioningConfiguration: { Status: 'Enabled' } } as const;
    await this.#send((s3) => s3.send(new PutBucketVersioningCommand(versioning)));
    for (const bytes of [100, 20_000, 300_000]) await this.#keep('versions', bytes);
    await this.#keep('kms', 700_000, { ServerSideEncryption: 'aws:kms' });
    const digest = await this.#keep('multipart', 11 * MIB);
    const copy = { Bucket: 'archive', Key: 'copy', CopySource: 'archive/multipart' };
    const { VersionId } = await this.#send((s3) => s3.send(new CopyObjectCommand(copy)));
    await this.#remember({ Bucket: 'archive', Key: 'copy', VersionId }, digest);
    for (let chunk = 0; chunk < mib; chunk += 1) await this.#keep(`chunks/${chunk}`, MIB);
  }

  start(): void {
    this.#running = Promise.all(Array.from({ length: WORKERS }, (_, worker) => this.#work(worker)));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  /** The latencies of the workers' requests since the last call. */
  takeLatencies(): { requests: number; p50: number; p99: number; max: number } {
    const sorted = this.#latenciesMs.sort((a, b) => a - b);
    this.#latenciesMs = [];
    const at = (rank: number) => Math.round(sorted[Math.ceil(sorted.length * rank) - 1] ?? 0);
    return { requests: sorted.length, p50: at(0.5), p99: at(0.99), max: at(1) };
  }

  /** Reads every object of `fill`, and after `stop` also those of the workers. A failed read counts as wrong. */
  async verifyAll(): Promise<void> {
    for (const { where, state } of this.#archive) {
      const found = await this.#read(where).catch((error) => `${error}`);
      if (JSON.stringify(found) !== JSON.stringify(state))
        this.wrong.push(`${where.Key}: ${JSON.stringify(found)} instead of ${JSON.stringify(state)}`);
    }
    if (!this.#isStopping) return;
    for (const key of this.#expected.keys())
      await this.#verify(key).catch((error) => this.wrong.push(`${key}: ${error}`));
  }

  async #keep(Key: string, bytes: number, more = {}): Promise<string> {
    const params = { Bucket: 'archive', Key, Body: verifiableBytes(bytes), ...more };
    const { VersionId } = await this.#send((client) => new Upload({ client, params }).done());
    await this.#remember({ Bucket: 'archive', Key, VersionId }, digestOf(params.Body));
    return digestOf(params.Body);
  }

  async #remember(where, digest: string): Promise<void> {
    this.#archive.push({ where, state: { ...(await this.#read(where)), digest } });
  }

  #read(where) {
    return this.#send(async (s3) => {
      const { Body, ETag, LastModified, VersionId } = await s3.send(new GetObjectCommand(where));
      return { digest: digestOf(await Body.transformToByteArray()), ETag, LastModified, VersionId };
    });
  }

  async #work(worker: number): Promise<void> {
    const chance = this.#chance.fork(`worker ${worker}`);
    while (!this.#isStopping) {
      await sleep(PAUSE_MS);
      if (this.#gateways.size === 0) continue;
      const key = `${worker}/${chance.integer(1, KEYS_PER_WORKER)}`;
      const isWrite = chance.chance(0.4);
      const startedMs = performance.now();
      try {
        await (isWrite ? this.#write(key, chance) : this.#verify(key));
      } catch (error) {
        this.failed.push(`${new Date().toISOString()} ${isWrite ? 'write' : 'read'} of ${key}: ${error}`);
      }
      this.#latenciesMs.push(performance.now() - startedMs);
    }
  }

  async #write(Key: string, chance: SeededChance): Promise<void> {
    const Body = chance.chance(0.1) ? undefined : verifiableBytes(chance.pick([100, 4096, 70_000, 300_000]));
    const state = Body === undefined ? ABSENT : digestOf(Body);
    const where = { Bucket: 'live', Key };
    this.#expected.set(Key, [...(this.#expected.get(Key) ?? [ABSENT]), state]);
    const command = Body ? new PutObjectCommand({ ...where, Body }) : new DeleteObjectCommand(where);
    await this.#send((s3) => s3.send(command));
    this.#expected.set(Key, [state]);
    this.acknowledged += 1;
  }

  async #verify(Key: string): Promise<void> {
    const { digest } = await this.#read({ Bucket: 'live', Key }).catch((error) => {
      if (error.name === 'NoSuchBucket') this.wrong.push(`${Key}: the bucket is gone`);
      if (error.name !== 'NoSuchKey') throw error;
      return { digest: ABSENT };
    });
    const expected = this.#expected.get(Key) ?? [ABSENT];
    if (!expected.includes(digest)) this.wrong.push(`${Key}: ${digest} instead of ${expected.join(' or ')}`);
  }

  #send<T>(request: (s3: S3Client) => Promise<T>): Promise<T> {
    const [s3, running] = this.#chance.pick([...this.#gateways]);
    const sent = request(s3).finally(() => running.delete(sent));
    running.add(sent);
    return sent;
  }
}
