// Protects the commit of shards that are stored but not yet named by a record.
//
// The orphan collector deletes such shards after a grace period, and a paused writer can be later than that.
// The collector therefore first marks the write as an orphan in the stream. The writer makes its commit
// conditional on the absence of that mark, and the stream enforces the condition (metadata/log/guards.ts).

import { PredastoreError } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { ViewCondition, WriteWatch } from '../../metadata/records/commits.ts';

export class PendingWrite {
  /** Watches for a second mark, with which the caller can refuse the commit. */
  cancellation: WriteWatch | undefined;
  readonly #metadata: MetadataStore;
  #watch: WriteWatch | undefined;
  /** That of the first write, if keep-parity.ts has begun a second. Either may be committed. */
  #earlier: WriteWatch | undefined;

  constructor(metadata: MetadataStore) {
    this.#metadata = metadata;
  }

  /** The condition for a commit that names the shards. An empty body has none that could be marked. */
  readonly isIntact: ViewCondition = () =>
    this.#watch?.isMarkedOrphan() !== true &&
    this.#earlier?.isMarkedOrphan() !== true &&
    this.cancellation?.isMarkedOrphan() !== true;

  /** Must be called before the first shard is durable. */
  begin(write: WriteId): void {
    this.#earlier = this.#watch;
    this.#watch = this.#metadata.objects.watchWrite(write);
  }

  /** Throws `shards-unavailable` if the shards may have been deleted. */
  requireIntact(): void {
    if (this.isIntact()) return;
    throw new PredastoreError(
      'shards-unavailable',
      'the commit came too late: the caller may have cancelled it, or its shards may have been collected as orphans, or removed with a disk. Nothing was changed; write again',
    );
  }

  end(): void {
    this.#watch?.end();
    this.#earlier?.end();
  }
}

/** Runs `work`, which stores at most one body and commits it. */
export async function withPendingWrite<Result>(
  metadata: MetadataStore,
  work: (write: PendingWrite) => Promise<Result>,
): Promise<Result> {
  const write = new PendingWrite(metadata);
  try {
    return await work(write);
  } finally {
    write.end();
  }
}
