// Adapts a pull-based source of shard data to an async iterable.

/** The result of a source that has ended. */
export const NO_MORE_BYTES: IteratorResult<Uint8Array, undefined> = { done: true, value: undefined };

export interface ByteSource {
  next(): Promise<IteratorResult<Uint8Array, undefined>>;
  /** Called when the reader stops early. */
  cancel(): void;
}

/** For one reader. Written out instead of an async generator, which would add promises to every portion. */
export function pulledBytes(source: ByteSource): AsyncIterable<Uint8Array> {
  const iterator: AsyncIterator<Uint8Array, undefined> = {
    next: () => source.next(),
    return: () => {
      source.cancel();
      return Promise.resolve(NO_MORE_BYTES);
    },
  };
  return { [Symbol.asyncIterator]: () => iterator };
}
