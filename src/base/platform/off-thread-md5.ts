// Computes the MD5 of large bodies on threads of the native core, several bodies at once on each. On the
// JavaScript thread, MD5 took a third of the CPU time of a write.

import { availableParallelism } from 'node:os';
import { present } from '../core/assert.ts';
import { TransientMap } from '../core/transient.ts';
import { nativeCore, type Md5, type Md5Thread, type NativeCore } from '../native/addon.ts';
import { afterTurn, systemClock } from './clock.ts';
import { BatchDelay } from './batch-delay.ts';
import { cpuUtilization } from './process-usage.ts';

const DIGEST_BYTES = 16;
/** One thread hashes eight bodies at once, at several GiB per second in all. */
const CORES_PER_THREAD = 4;
const THREADS_MAX = 8;

/** The hashing threads of this process. They start with the first large body. */
class Threads {
  readonly #core: NativeCore;
  readonly #handle: Md5Thread;
  readonly #waiting = new TransientMap<number, () => void>();
  #tickets = 0;
  readonly #delay = new BatchDelay(systemClock, cpuUtilization);
  /**
   * Updates are submitted in a batch. Otherwise a thread would hash each body alone before the next
   * arrives.
   */
  readonly #gathered: (readonly [Md5, number, readonly Uint8Array[]])[] = [];

  constructor(core: NativeCore) {
    this.#core = core;
    const onHashed = (ticket: number): void => {
      const done = present(this.#waiting.get(ticket), 'the waiter of a hash');
      this.#waiting.delete(ticket);
      done();
    };
    const threads = Math.min(THREADS_MAX, Math.ceil(availableParallelism() / CORES_PER_THREAD));
    this.#handle = core.md5Start(onHashed, threads);
  }

  update(hash: Md5, parts: readonly Uint8Array[]): Promise<void> {
    this.#tickets = (this.#tickets % 2 ** 30) + 1;
    const ticket = this.#tickets;
    return new Promise((resolve) => {
      this.#waiting.set(ticket, resolve);
      if (this.#gathered.length === 0) this.#handOverSoon();
      this.#gathered.push([hash, ticket, parts]);
    });
  }

  #handOverSoon(): void {
    const waitMs = this.#delay.waitMs();
    if (waitMs === 0) afterTurn(() => this.#handOver());
    else systemClock.after(waitMs, () => this.#handOver());
  }

  #handOver(): void {
    this.#delay.begin(new Set(this.#gathered.map(([hash]) => hash)).size);
    for (const job of this.#gathered.splice(0)) this.#core.md5Update(this.#handle, ...job);
  }
}

let threads: Threads | undefined;

export class OffThreadMd5 {
  readonly #core: NativeCore;
  readonly #hash: Md5;
  /** Resolves when all bytes so far are in the hash. */
  #latest: Promise<void> = Promise.resolve();

  private constructor(core: NativeCore) {
    this.#core = core;
    this.#hash = core.md5New();
  }

  /** Returns undefined if the native core is not loaded. */
  static begin(core = nativeCore): OffThreadMd5 | undefined {
    return core === null ? undefined : new OffThreadMd5(core);
  }

  /** The caller must not change the bytes until this resolves. */
  update(...parts: readonly Uint8Array[]): Promise<void> {
    threads ??= new Threads(this.#core);
    this.#latest = threads.update(this.#hash, parts);
    return this.#latest;
  }

  /** Call once. */
  async finish(): Promise<Buffer> {
    await this.#latest;
    const digest = Buffer.alloc(DIGEST_BYTES);
    this.#core.md5Finish(this.#hash, digest);
    return digest;
  }
}
