// A volume as Viperblock 1.29 uses one. It reads small ranges of one chunk. Each drain writes another chunk and a
// head, looks that head up, and deletes those of the previous drain.
//
// A call has three attempts, and fails the guest's I/O after them. Within one attempt, a 502, a 504 or a network
// error takes a read or a chunk to the next gate. Other writes go to the gate that has served last.

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { headKeyOf, lookupOf } from './map-head-workload.ts';
import type { S3Wire, WireReply, WireRequest } from './s3-wire.ts';

/** The AWS SDK for Go waits for a random time of up to this long after each failed attempt. */
const RETRY_PAUSES_MS = [2_000, 4_000];
/** An encrypted block, and what precedes the first one of a chunk. */
const BLOCK_BYTES = 4112;
const CHUNK_HEAD_BYTES = 10;
const VOLUME = 'vol-1';
const READ_PAUSE_MS = 100;
const WRITE_PAUSE_MS = 1_000;

/** `mayPass` says whether the SDK repeats a call after this error. */
export async function withThreeAttempts<T>(
  attempt: (number: number) => Promise<T>,
  mayPass: (error: unknown) => boolean,
): Promise<T> {
  for (const [index, pauseMs] of RETRY_PAUSES_MS.entries()) {
    try {
      return await attempt(index + 1);
    } catch (error) {
      if (!mayPass(error)) throw error;
      await sleep(Math.random() * pauseMs);
    }
  }
  return attempt(RETRY_PAUSES_MS.length + 1);
}

export interface FailedCall {
  /** By `performance.now()`. */
  readonly beganMs: number;
  readonly endedMs: number;
  readonly reason: string;
  /** The call was a write, and its answer was 507. */
  readonly lackedRoom: boolean;
}

class Refusal extends Error {
  readonly status: number;
  readonly lackedRoom: boolean;

  constructor({ method }: WireRequest, { status, body }: WireReply) {
    super(`${status} ${body.toString()}`);
    this.status = status;
    this.lackedRoom = method === 'PUT' && status === 507;
  }
}

export const chunkKeyOf = (number: number): string =>
  `${VOLUME}/chunks/chunk.${String(number).padStart(8, '0')}.bin`;

export class Volume {
  readonly failures: FailedCall[] = [];
  failedAttempts = 0;
  served = 0;
  /** The requests that a gate other than the first has served. */
  servedElsewhere = 0;
  readonly #gates: readonly S3Wire[];
  readonly #bucket: string;
  readonly #chunk: Buffer;
  #running: Promise<void>[] = [];
  #isStopping = false;
  #drains = 0;
  #lastGate: S3Wire;

  constructor(gates: readonly S3Wire[], bucket: string, chunkBytes: number) {
    this.#gates = gates;
    this.#lastGate = gates[0];
    this.#bucket = bucket;
    this.#chunk = randomBytes(chunkBytes);
  }

  /** Creates the bucket and the chunk that is read. */
  async prepare(): Promise<void> {
    await this.#send({ method: 'PUT', path: `/${this.#bucket}` });
    await this.#write(chunkKeyOf(0), this.#chunk);
  }

  start(readers = 1): void {
    this.#isStopping = false;
    this.#running = [
      this.#repeat(() => this.#drain(), WRITE_PAUSE_MS),
      ...Array.from({ length: readers }, () => this.#repeat(() => this.#read(), READ_PAUSE_MS)),
    ];
  }

  /** Lets the calls end that are under way. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
  }

  #write(key: string, body: Buffer): Promise<unknown> {
    return this.#send({ method: 'PUT', path: `/${this.#bucket}/${key}`, body });
  }

  async #drain(): Promise<void> {
    const number = (this.#drains += 1);
    await this.#write(chunkKeyOf(number), this.#chunk);
    await this.#write(headKeyOf(VOLUME, number), Buffer.from('head'));
    const { body } = await this.#send(lookupOf(this.#bucket, VOLUME));
    if (!body.includes(headKeyOf(VOLUME, number))) throw new Error('an outdated head');
    for (const key of number > 1 ? [headKeyOf(VOLUME, number - 1), chunkKeyOf(number - 1)] : [])
      await this.#send({ method: 'DELETE', path: `/${this.#bucket}/${key}` });
  }

  async #read(): Promise<void> {
    const blocks = Math.floor((this.#chunk.length - CHUNK_HEAD_BYTES) / BLOCK_BYTES);
    const from = CHUNK_HEAD_BYTES + (this.served % blocks) * BLOCK_BYTES;
    const headers = { range: `bytes=${from}-${from + BLOCK_BYTES - 1}` };
    const { body } = await this.#send({ method: 'GET', path: `/${this.#bucket}/${chunkKeyOf(0)}`, headers });
    if (!body.equals(this.#chunk.subarray(from, from + BLOCK_BYTES))) throw new Error('wrong bytes');
  }

  #send(request: WireRequest): Promise<WireReply> {
    const isMovable =
      request.method === 'GET' || (request.method === 'PUT' && request.path.includes('/chunks/'));
    const attempt = async (number: number): Promise<WireReply> => {
      const headers = { ...request.headers, 'amz-sdk-request': `attempt=${number}; max=3` };
      const reply = await this.#sendTo(isMovable ? this.#gates : [this.#lastGate], {
        ...request,
        headers,
      });
      if (reply.status >= 300) throw new Refusal(request, reply);
      return reply;
    };
    return withThreeAttempts(attempt, (error) => {
      this.failedAttempts += 1;
      return !(error instanceof Refusal) || (error.status >= 500 && error.status <= 504);
    });
  }

  async #sendTo([gate, ...others]: readonly S3Wire[], request: WireRequest): Promise<WireReply> {
    // The outcome at the next gate replaces a network error.
    const reply = await gate
      .send(request)
      .catch((error) => (others.length > 0 ? undefined : Promise.reject(error)));
    const hasFailed = reply === undefined || reply.status === 502 || reply.status === 504;
    if (hasFailed && others.length > 0) return this.#sendTo(others, request);
    if (reply.status >= 300) return reply;
    this.#lastGate = gate;
    if (gate !== this.#gates[0]) this.servedElsewhere += 1;
    return reply;
  }

  async #repeat(call: () => Promise<unknown>, pauseMs: number): Promise<void> {
    while (!this.#isStopping) {
      const beganMs = performance.now();
      try {
        await call();
        this.served += 1;
      } catch (error) {
        const lackedRoom = error instanceof Refusal && error.lackedRoom;
        this.failures.push({ beganMs, endedMs: performance.now(), reason: String(error), lackedRoom });
      }
      await sleep(pauseMs);
    }
  }
}
