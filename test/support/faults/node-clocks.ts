// The clocks of the s3d processes of a test cluster, which a test can put ahead. NATS servers keep the time of the machine.

import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

interface Offsets {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

export class NodeClocks {
  readonly #directory: string;
  readonly #offsets = new Map<number, Offsets>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** The flags of `node` that make a process use these clocks. */
  processFlags(node: number): readonly string[] {
    const preload = new URL('shifted-clock.js', import.meta.url);
    preload.searchParams.set('file', this.#fileOf(node));
    return ['--import', preload.href];
  }

  nowMs(node: number): number {
    return Date.now() + this.#offsetsOf(node).wallMs;
  }

  /** Sets how far the wall clock is ahead. The node has to be down: otherwise it refuses requests that were signed before. */
  setAhead(node: number, wallMs: number): Promise<void> {
    return this.#write(node, { ...this.#offsetsOf(node), wallMs });
  }

  /** Advances the monotonic clock, so that a running node measures `ms` more for everything that it waits for. */
  elapse(node: number, ms: number): Promise<void> {
    const offsets = this.#offsetsOf(node);
    return this.#write(node, { ...offsets, monotonicMs: offsets.monotonicMs + ms });
  }

  #offsetsOf(node: number): Offsets {
    return this.#offsets.get(node) ?? { wallMs: 0, monotonicMs: 0 };
  }

  #fileOf(node: number): string {
    return join(this.#directory, `clock-${node}.json`);
  }

  async #write(node: number, offsets: Offsets): Promise<void> {
    const file = this.#fileOf(node);
    await writeFile(`${file}.new`, JSON.stringify(offsets));
    await rename(`${file}.new`, file);
    this.#offsets.set(node, offsets);
  }
}
