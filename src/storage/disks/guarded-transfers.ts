// Wraps the writers and readers of a disk, so that their callers get an error when the disk hangs or fails
// instead of waiting for it.

import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';
import type { CommitReceipt } from '../../base/core/shard-requests.ts';
import type { ShardReader, ShardWriter } from '../segments/shard-store.ts';
import type { Disk } from './disk.ts';

export class GuardedWriter implements ShardWriter {
  readonly disk: Disk;
  readonly #writer: ShardWriter;
  readonly #logger: Logger;
  #onEnd: (() => void) | undefined;
  /** The last call of the inner writer. It may still be running after its guard has rejected. */
  #current: Promise<unknown> | undefined;

  /** `onEnd` is called once, after the commit or the abort. */
  constructor(disk: Disk, writer: ShardWriter, logger: Logger, onEnd: () => void) {
    this.disk = disk;
    this.#writer = writer;
    this.#logger = logger;
    this.#onEnd = onEnd;
  }

  write(chunk: Uint8Array): Promise<void> {
    return this.disk.transfer(() => (this.#current = this.#writer.write(chunk)));
  }

  async commit(record: Uint8Array): Promise<CommitReceipt> {
    const receipt = await this.disk.use(() => (this.#current = this.#writer.commit(record)));
    this.#end();
    return receipt;
  }

  async abort(): Promise<void> {
    if (this.#onEnd === undefined) return;
    const aborting = Promise.allSettled([this.#current]).then(() => this.#writer.abort());
    supervise(aborting, this.#logger, 'releasing an extent');
    await Promise.allSettled([this.disk.transfer(() => aborting)]);
    this.#end();
  }

  #end(): void {
    this.#onEnd?.();
    this.#onEnd = undefined;
  }
}

export function guardedReader(disk: Disk, reader: ShardReader, logger: Logger): ShardReader {
  const iterate = (): AsyncIterator<Uint8Array> => {
    const chunks = reader.bytes()[Symbol.asyncIterator]();
    let hasBegun = false;
    const end = async (): Promise<IteratorResult<Uint8Array>> => {
      if (!hasBegun) reader.close();
      const ending = chunks.return?.() ?? Promise.resolve();
      supervise(ending, logger, 'ending a read');
      await Promise.allSettled([disk.transfer<unknown>(() => ending)]);
      return { done: true, value: undefined };
    };
    const next = (): Promise<IteratorResult<Uint8Array>> => {
      hasBegun = true;
      return chunks.next();
    };
    // A loop does not end an iterator that has thrown, but the inner one is still open after a hang.
    const fail = async (error: unknown): Promise<never> => {
      await end();
      throw error;
    };
    return { next: () => disk.transfer(next).catch(fail), return: end };
  };
  return {
    stat: reader.stat,
    bytes: () => ({ [Symbol.asyncIterator]: iterate }),
    close: () => reader.close(),
  };
}
