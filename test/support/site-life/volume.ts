// Uses a bucket as Viperblock does for one volume: it writes chunks of 4 MiB once, adds a map head that names
// the live ones, reads small ranges, and deletes the chunks and heads that the newest head has replaced.
// It finds that head with a listing, as Viperblock does outside the bucket `predastore`.
//
// It knows only the first machine, and makes three attempts. A call that fails is a fault, unless the store is
// full or an event has declared an outage.

import * as s3 from '@aws-sdk/client-s3';
import { headKeyOf } from '../faults/map-head-workload.ts';
import { chunkKeyOf, withThreeAttempts } from '../faults/volume.ts';
import { SEED_BYTES, verifiableBytes } from '../verifiable-bytes.ts';
import { Application, mayPass, statusOf } from './application.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;
const BLOCK_BYTES = 4096;
const CHUNKS = 32;
const WRITE_PROBABILITY = 0.05;
const VOLUME = 'vol-1';

interface Chunk {
  readonly key: string;
  readonly content: Buffer;
}

export class Volume extends Application {
  readonly bucket = 'volume';
  protected readonly pauseMs = 200;
  readonly #live: Chunk[] = [];
  /** The key of the last acknowledged head, and those whose outcome is unknown. */
  #heads: string[] = [];
  #written = 0;
  #outages = { begun: 0, ended: 0 };

  /** The node of the volume is stopped during `work`, or the cluster cannot serve. */
  async duringOutage<T>(work: () => Promise<T>): Promise<T> {
    this.#outages.begun += 1;
    return work().finally(() => (this.#outages.ended += 1));
  }

  async prepare(): Promise<void> {
    await this.#send(new s3.CreateBucketCommand({ Bucket: this.bucket }));
    for (let place = 0; place < CHUNKS; place += 1) await this.#write(place);
  }

  protected async step(): Promise<void> {
    if (this.chance.chance(WRITE_PROBABILITY)) {
      await this.#checkHead();
      await this.#write(this.chance.integer(0, CHUNKS - 1));
      await this.#collectGarbage();
      return;
    }
    const bytes = BLOCK_BYTES * this.chance.pick([1, 1, 1, 16, 256]);
    const offset = BLOCK_BYTES * this.chance.integer(0, (CHUNK_BYTES - bytes) / BLOCK_BYTES);
    await this.#checkRange(this.chance.pick(this.#live), offset, bytes);
  }

  protected async readEverything(): Promise<void> {
    await this.#checkHead();
    for (const chunk of this.#live) await this.#checkRange(chunk, 0, CHUNK_BYTES);
  }

  async #send(command) {
    const { ended } = this.#outages;
    try {
      return await withThreeAttempts(() => this.gateways.sendOnce(command, 0), mayPass);
    } catch (error) {
      if (this.#outages.begun === ended && mayPass(error)) this.noteWrong(`a call has failed: ${error}`);
      throw error;
    }
  }

  async #write(place: number): Promise<void> {
    const key = chunkKeyOf((this.#written += 1));
    const content = verifiableBytes(CHUNK_BYTES, this.chance.bytes(SEED_BYTES));
    await this.#send(new s3.PutObjectCommand({ Bucket: this.bucket, Key: key, Body: content }));
    this.#live[place] = { key, content };
    const Body = this.#live.map((chunk) => chunk.key).join('\n');
    const Key = headKeyOf(VOLUME, this.#written);
    this.#heads.push(Key);
    await this.#send(new s3.PutObjectCommand({ Bucket: this.bucket, Key, Body }));
    this.#heads = [Key];
  }

  async #collectGarbage(): Promise<void> {
    const listing = new s3.ListObjectsV2Command({ Bucket: this.bucket, Prefix: `${VOLUME}/` });
    const { Contents = [] } = await this.#send(listing);
    const stored = new Set<string>(Contents.map(({ Key }) => Key));
    for (const key of [...this.#live.map((chunk) => chunk.key), ...this.#heads])
      if (!stored.delete(key)) this.noteWrong(`the listing lacks ${key}`);
    for (const Key of stored) await this.#send(new s3.DeleteObjectCommand({ Bucket: this.bucket, Key }));
  }

  async #checkHead(): Promise<void> {
    const { Contents = [] } = await this.#send(
      new s3.ListObjectsV2Command({ Bucket: this.bucket, Prefix: `${VOLUME}/map/head.` }),
    );
    const newest = Contents.at(-1)?.Key;
    if (this.#heads.includes(newest)) await this.#read(newest);
    else this.noteWrong(`the newest head is ${newest}`);
  }

  async #checkRange({ key, content }: Chunk, offset: number, bytes: number): Promise<void> {
    const found = await this.#read(key, `bytes=${offset}-${offset + bytes - 1}`);
    if (!found.equals(content.subarray(offset, offset + bytes))) this.noteWrong(`${key} has other bytes`);
  }

  async #read(Key: string, Range?: string): Promise<Buffer> {
    try {
      return (await this.#send(new s3.GetObjectCommand({ Bucket: this.bucket, Key, Range }))).bytes;
    } catch (error) {
      if (statusOf(error) === 404) this.noteWrong(`${Key} is gone`);
      throw error;
    }
  }
}
