// Gives one worker access to the shards, on the main thread: it lends those of this node, and reads the ones
// that the worker cannot.
//
// Invariant: every loan is released, also when its worker ends.

import type { NodeId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import { BorrowedBufferBody } from '../../base/core/body.ts';
import type { BlobReadContext } from '../../objects/object-context.ts';
import { describeLoan, type LentShard } from '../../storage/borrowed-shards.ts';
import type { ShardLoan, ShardStore } from '../../storage/segments/shard-store.ts';
import type { OfferedDownloads } from './downloads.ts';
import type { MainMethods, Peer } from './protocol.ts';

type Subscribe = (listener: (node: NodeId) => void) => () => void;

/** What a storage node has for the reads of its workers. */
export interface ShardSources extends Pick<BlobReadContext, 'shards' | 'damage'> {
  readonly store: Pick<ShardStore, 'lend'>;
  readonly nodeKeyFile: string;
  readonly peers: () => readonly Peer[];
  /** See `ShardClientOptions` for these two. */
  readonly onReturn: Subscribe;
  readonly onShutdownNotice: Subscribe;
}

export class ShardLender {
  readonly #sources: () => ShardSources;
  readonly #downloads: OfferedDownloads;
  readonly #loans = new Map<number, ShardLoan>();
  #lastId = 0;

  constructor(sources: () => ShardSources, downloads: OfferedDownloads) {
    this.#sources = sources;
    this.#downloads = downloads;
  }

  lend(key: ShardKey): LentShard | undefined {
    const loan = this.#sources().store.lend?.(key);
    if (loan === undefined) return undefined;
    this.#lastId += 1;
    this.#loans.set(this.#lastId, loan);
    return describeLoan(this.#lastId, loan);
  }

  takeBack(id: number, latencyMs: number): void {
    this.#loans.get(id)?.release(latencyMs);
    this.#loans.delete(id);
  }

  readonly get: MainMethods['getShard'] = async ({ node, key, range }) => {
    const outcome = await this.#sources().shards.get(node, key, range);
    if (outcome.kind === 'absent') return undefined;
    const { bytes, lengthBytes: shardBytes } = outcome.download;
    const body = new BorrowedBufferBody(range.end - range.start, bytes);
    return { shardBytes, ...(await this.#downloads.relay(body)) };
  };

  /** Call it when the worker has ended. */
  close(): void {
    for (const id of this.#loans.keys()) this.takeBack(id, 0);
  }
}
