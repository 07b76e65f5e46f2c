// The client that fills small disks (space.ts). It has a bucket of its own, and no two of its requests race
// for a key, so it needs no history.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { Answer } from './caller.ts';
import { ACCOUNTS, type World } from './world.ts';

const [account] = ACCOUNTS;
const WRITERS = 3;
/** The cluster counts as full after so many refusals in a row. */
const REFUSALS = 9;
/** As many as an SDK makes. */
const ATTEMPTS = 3;
const RETRY_MS = 3_000;

export class Filler {
  /** The mean size of the large objects. */
  #objectBytes = 0;
  /** While a fault lasts, a request may fail for so long. Otherwise only writes may fail, and only with 507. */
  patienceMs = 0;
  readonly #world: World;
  readonly #bucket = 'filler';
  /** The size of each stored object, which identifies its content. */
  readonly #sizes = new Map<string, number>();
  #smallShare = 0;

  constructor(world: World) {
    this.#world = world;
  }

  async begin(objectBytes: number): Promise<void> {
    this.#objectBytes = objectBytes;
    this.#smallShare = this.#world.chance.pick([0, 0.3]);
    await this.#require(() => this.#world.ask('CreateBucket', { Bucket: this.#bucket }, { account }));
  }

  /** Stores new objects until the cluster is full. Returns their bytes. */
  async fill(): Promise<number> {
    let [storedBytes, refusals] = [0, 0];
    const write = async (): Promise<void> => {
      while (refusals < REFUSALS) {
        const bytes = await this.#put(this.#world.newName('object'));
        storedBytes += bytes;
        refusals = bytes === 0 ? refusals + 1 : 0;
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
    return storedBytes;
  }

  /** Writes until it has stored `wantedBytes` or a write fails. Returns the bytes that it has stored. */
  async write(wantedBytes: number, keys: 'new' | 'existing'): Promise<number> {
    const world = this.#world;
    let storedBytes = 0;
    while (storedBytes < wantedBytes) {
      const key = keys === 'new' ? world.newName('object') : world.chance.pick([...this.#sizes.keys()]);
      const bytes = await this.#put(key);
      if (bytes === 0) break;
      storedBytes += bytes;
    }
    return storedBytes;
  }

  /** Deletes a scattered share of the bytes, and returns their number. */
  async delete(share: number): Promise<number> {
    let deletedBytes = 0;
    for (const [Key, size] of this.#sample(share)) {
      await this.#require(() => this.#world.ask('DeleteObject', { Bucket: this.#bucket, Key }, { account }));
      this.#sizes.delete(Key);
      deletedBytes += size;
    }
    return deletedBytes;
  }

  /** Reads a share of the bytes, and compares them. */
  async read(share: number): Promise<void> {
    const world = this.#world;
    for (const [Key, size] of this.#sample(share)) {
      const answer = await this.#require(() =>
        world.ask('GetObject', { Bucket: this.#bucket, Key }, { account }),
      );
      if (answer.bytes?.equals(world.contents.bytesOf(size)) !== true)
        world.report(answer, `${Key} has wrong bytes`);
    }
  }

  #sample(share: number): (readonly [key: string, size: number])[] {
    let leftBytes = share * [...this.#sizes.values()].reduce((sum, size) => sum + size, 0);
    return this.#world.chance.shuffled([...this.#sizes]).filter(([, size]) => (leftBytes -= size) + size > 0);
  }

  /** Returns the size of the object, or 0 if the write has failed. */
  async #put(Key: string): Promise<number> {
    const world = this.#world;
    const { chance } = world;
    const factor = chance.chance(this.#smallShare) ? chance.fraction() / 4 : 0.5 + chance.fraction();
    const body = world.contents.create(Math.ceil(factor * this.#objectBytes));
    const send = () => world.ask('PutObject', { Bucket: this.#bucket, Key }, { account, body });
    let answer = await send();
    for (let sent = 1; sent < ATTEMPTS && answer.error?.status === 503; sent += 1) answer = await send();
    if (answer.reply !== undefined) this.#sizes.set(Key, body.length);
    else if (answer.error?.status !== 507 && this.patienceMs === 0) throw failureOf(answer);
    return answer.reply === undefined ? 0 : body.length;
  }

  async #require(send: () => Promise<Answer>): Promise<Answer> {
    const endMs = performance.now() + this.patienceMs;
    for (;;) {
      const answer = await send();
      if (answer.reply !== undefined && answer.error === undefined) return answer;
      if (performance.now() >= endMs) throw failureOf(answer);
      await systemClock.sleep(RETRY_MS);
    }
  }
}

function failureOf({ by, error }: Answer): Error {
  return new Error(`${by} fails on full disks: ${error?.code} ${error?.message}`);
}
