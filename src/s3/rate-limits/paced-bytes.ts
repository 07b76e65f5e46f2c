// A body that pays for each slice before it delivers it.

import type { OutgoingBody } from '../../base/core/body.ts';

/** Small enough that every wait is short, however large the chunks of the source are. */
export const SLICE_BYTES = 64 * 1024;

const NOTHING = new Uint8Array(0);

/** Not a generator: one that was never started would not pass `return` on, and its source would stay open. */
export class PacedBytes implements AsyncIterableIterator<Uint8Array> {
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #pay: (bytes: number) => Promise<void> | undefined;
  #unpaidBytes: number;
  #creditBytes = 0;
  #rest: Uint8Array = NOTHING;

  /** `pay` returns a promise if the slice has to wait. What it throws, `next` throws. */
  constructor(
    body: Pick<OutgoingBody, 'bytes' | 'lengthBytes'>,
    pay: (bytes: number) => Promise<void> | undefined,
  ) {
    this.#source = body.bytes[Symbol.asyncIterator]();
    this.#unpaidBytes = body.lengthBytes;
    this.#pay = pay;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#creditBytes === 0 && this.#unpaidBytes > 0) {
      this.#creditBytes = Math.min(SLICE_BYTES, this.#unpaidBytes);
      this.#unpaidBytes -= this.#creditBytes;
      try {
        await this.#pay(this.#creditBytes);
      } catch (error) {
        // A `for await` loop does not close an iterator that has thrown.
        await this.return();
        throw error;
      }
    }
    if (this.#rest.length === 0) {
      const step = await this.#source.next();
      if (step.done === true) return step;
      this.#rest = step.value;
    }
    // Bytes beyond the declared length are passed on, so that the reader refuses the body.
    const value = this.#creditBytes === 0 ? this.#rest : this.#rest.subarray(0, this.#creditBytes);
    this.#rest = this.#rest.subarray(value.length);
    this.#creditBytes = Math.max(0, this.#creditBytes - value.length);
    return { done: false, value };
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    this.#rest = NOTHING;
    this.#unpaidBytes = 0;
    await this.#source.return?.();
    return { done: true, value: undefined };
  }
}
