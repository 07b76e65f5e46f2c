// A volume as Viperblock uses one: it knows a single node, makes three attempts, and fails the guest's I/O after
// them. It reads small ranges of one chunk, and overwrites another.

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { S3Wire, WireReply, WireRequest } from './s3-wire.ts';

/** The AWS SDK for Go waits for a random time of up to this long after each failed attempt. */
const RETRY_PAUSES_MS = [2_000, 4_000];
const BLOCK_BYTES = 4096;
const READ_PAUSE_MS = 100;
const WRITE_PAUSE_MS = 1_000;

/** `mayPass` says whether the SDK repeats a call after this error. */
export async function withThreeAttempts<T>(
  attempt: () => Promise<T>,
  mayPass: (error: unknown) => boolean,
): Promise<T> {
  for (const pauseMs of RETRY_PAUSES_MS) {
    try {
      return await attempt();
    } catch (error) {
      if (!mayPass(error)) throw error;
      await sleep(Math.random() * pauseMs);
    }
  }
  return attempt();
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

export class Volume {
  readonly failures: FailedCall[] = [];
  failedAttempts = 0;
  served = 0;
  readonly #wire: S3Wire;
  readonly #bucket: string;
  readonly #chunk: Buffer;
  #running: Promise<void>[] = [];
  #isStopping = false;

  constructor(wire: S3Wire, bucket: string, chunkBytes: number) {
    this.#wire = wire;
    this.#bucket = bucket;
    this.#chunk = randomBytes(chunkBytes);
  }

  /** Creates the bucket and the chunk that is read. */
  async prepare(): Promise<void> {
    await this.#send({ method: 'PUT', path: `/${this.#bucket}` });
    await this.#write('base');
  }

  start(readers = 1): void {
    this.#isStopping = false;
    this.#running = [
      this.#repeat(() => this.#write('chunk'), WRITE_PAUSE_MS),
      ...Array.from({ length: readers }, () => this.#repeat(() => this.#read(), READ_PAUSE_MS)),
    ];
  }

  /** Lets the calls end that are under way. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
  }

  #write(key: string): Promise<unknown> {
    return this.#send({ method: 'PUT', path: `/${this.#bucket}/${key}`, body: this.#chunk });
  }

  async #read(): Promise<void> {
    const from = (this.served * BLOCK_BYTES) % this.#chunk.length;
    const headers = { range: `bytes=${from}-${from + BLOCK_BYTES - 1}` };
    const { body } = await this.#send({ method: 'GET', path: `/${this.#bucket}/base`, headers });
    if (!body.equals(this.#chunk.subarray(from, from + BLOCK_BYTES))) throw new Error('wrong bytes');
  }

  #send(request: WireRequest): Promise<WireReply> {
    const attempt = async (): Promise<WireReply> => {
      const reply = await this.#wire.send(request);
      if (reply.status >= 300) throw new Refusal(request, reply);
      return reply;
    };
    return withThreeAttempts(attempt, (error) => {
      this.failedAttempts += 1;
      return !(error instanceof Refusal) || (error.status >= 500 && error.status <= 504);
    });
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
