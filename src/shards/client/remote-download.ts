// Streams a byte range of a shard from a remote node, at the speed of its reader.
//
// Invariants:
//   D1. The reader gets exactly the range or an error. The end of the stream is verified before the last
//       chunk is returned.
//   D2. Only one chunk is buffered here. The flow control of the stream holds back the rest.
//   D3. The stream is released as soon as the download completes, fails or is cancelled.

import { PredastoreError } from '../../core/errors.ts';
import type { Exchange } from '../exchange.ts';
import { NO_MORE_BYTES, pulledBytes } from '../pulled-bytes.ts';
import type { RemoteOperation } from './remote-operation.ts';
import type { ShardDownload } from '../shard-client.ts';

export class RemoteDownload implements ShardDownload {
  readonly lengthBytes: number;
  readonly bytes: AsyncIterable<Uint8Array>;
  readonly #operation: RemoteOperation;
  readonly #exchange: Exchange;
  #remaining: number;
  #failure: PredastoreError | undefined;

  constructor(
    operation: RemoteOperation,
    exchange: Exchange,
    size: { readonly shardBytes: number; readonly rangeBytes: number },
  ) {
    this.#operation = operation;
    this.#exchange = exchange;
    this.lengthBytes = size.shardBytes;
    this.#remaining = size.rangeBytes;
    this.bytes = pulledBytes({ next: () => this.#next(), cancel: () => this.cancel() });
  }

  cancel(): void {
    if (this.#operation.ended) return;
    this.#failure = this.#operation.fail(new PredastoreError('cancelled', 'the download was cancelled'));
  }

  async #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#exchange.giveBack();
    if (this.#remaining === 0) return NO_MORE_BYTES;
    try {
      const value = await this.#exchange.portion(this.#remaining);
      this.#remaining -= value.length;
      if (this.#remaining === 0) await this.complete();
      return { done: false, value };
    } catch (error) {
      this.#failure ??= this.#operation.fail(error);
      throw this.#failure;
    }
  }

  /** Checks the end of the stream and lets go of it. */
  async complete(): Promise<void> {
    await this.#exchange.expectEnd();
    this.#operation.succeed('ok');
  }
}
