// The objects of the disk space benchmark, and the loads that add, overwrite, read and delete them. An object
// leaves the list while a request uses it, so each read has exactly one correct answer.

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { objectOf, type BenchObject, type VerifyingClient } from './verifying-client.ts';

const RETRY_MS = 1_000;
const PROBE_INTERVAL_MS = 1_000;
/** Small objects that the probe can delete on a full disk without making room. */
const SPARE_OBJECTS = 200;
const SPARE_BYTES = 100;
/** One overwrite in this many deletes the object first. */
const DELETION_PERIOD = 10;

export class DataSet {
  liveBytes = 0;
  uploadedBytes = 0;
  /** The longest time from the first refusal of an upload until it succeeded or was given up. */
  refusedMsMax = 0;
  readonly #client: VerifyingClient;
  readonly #writers: number;
  readonly #nextSize: () => number;
  readonly #objects: BenchObject[] = [];
  readonly #spares: BenchObject[] = [];
  #keys = 0;

  constructor(client: VerifyingClient, writers: number, nextSize: () => number) {
    this.#client = client;
    this.#writers = writers;
    this.#nextSize = nextSize;
  }

  /** Adds objects. Returns false if one of them was refused for `patienceMs`. */
  growTo(bytes: number, patienceMs: number): Promise<boolean> {
    let plannedBytes = this.liveBytes;
    return this.#repeat(
      () => plannedBytes < bytes,
      () => {
        const object = objectOf(String(this.#keys++), this.#nextSize());
        plannedBytes += object.body.length;
        return this.#store(object, patienceMs);
      },
    );
  }

  /** Deletes random objects. */
  async shrinkTo(bytes: number): Promise<void> {
    await this.#repeat(
      () => this.liveBytes > bytes,
      async () => {
        const object = this.#take();
        if (object !== undefined) await this.#client.delete(object);
        return object !== undefined;
      },
    );
  }

  /** Overwrites random objects, spread over at least `durationMs`. Returns false like `growTo`. */
  overwrite(bytes: number, patienceMs: number, durationMs: number): Promise<boolean> {
    const beginMs = performance.now();
    let plannedBytes = 0;
    return this.#repeat(
      () => plannedBytes < bytes,
      async () => {
        const old = this.#take();
        if (old === undefined) throw new Error('the disks hold too few objects: choose smaller objects');
        const waitMs = beginMs + (durationMs * plannedBytes) / bytes - performance.now();
        plannedBytes += old.body.length;
        if (waitMs > 0) await sleep(waitMs);
        if (randomInt(DELETION_PERIOD) === 0) await this.#client.delete(old);
        return this.#store(objectOf(old.key, old.body.length), patienceMs);
      },
    );
  }

  async verifyAll(): Promise<void> {
    for (const object of this.#objects) await this.#client.verify(object);
  }

  async storeSpares(): Promise<void> {
    while (this.#spares.length < SPARE_OBJECTS) {
      const spare = objectOf(String(this.#keys++), SPARE_BYTES);
      if ((await this.#client.put(spare)) !== 200) return;
      this.#spares.push(spare);
    }
  }

  /** Reads a random object and deletes a spare one every second, also while uploads are refused. */
  async probe(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const object = this.#pick();
      if (object !== undefined) {
        await this.#client.verify(object);
        this.#objects.push(object);
      }
      const spare = this.#spares.shift();
      if (spare !== undefined) await this.#client.delete(spare);
      await this.storeSpares();
      await sleep(PROBE_INTERVAL_MS);
    }
  }

  #pick(): BenchObject | undefined {
    return this.#objects.splice(randomInt(Math.max(1, this.#objects.length)), 1)[0];
  }

  /** Picks an object that is about to be deleted or replaced. */
  #take(): BenchObject | undefined {
    const object = this.#pick();
    this.liveBytes -= object?.body.length ?? 0;
    return object;
  }

  async #store(object: BenchObject, patienceMs: number): Promise<boolean> {
    let refusedAtMs: number | undefined;
    while ((await this.#client.put(object)) !== 200) {
      refusedAtMs ??= performance.now();
      await sleep(RETRY_MS);
      const refusedMs = performance.now() - refusedAtMs;
      this.refusedMsMax = Math.max(this.refusedMsMax, refusedMs);
      if (refusedMs >= patienceMs) return false;
    }
    this.#objects.push(object);
    this.liveBytes += object.body.length;
    this.uploadedBytes += object.body.length;
    return true;
  }

  /** Runs steps in all writers. Stops early, and returns false, once a step has returned false. */
  async #repeat(hasWork: () => boolean, step: () => Promise<boolean>): Promise<boolean> {
    let isGood = true;
    const writer = async (): Promise<void> => {
      while (isGood && hasWork()) if (!(await step())) isGood = false;
    };
    await Promise.all(Array.from({ length: this.#writers }, writer));
    return isGood;
  }
}
