// Samples the writes that no record references, and asks the other nodes whether they still store shards of
// them. This gives the orphan collector evidence that does not depend on the metadata.
//
// Many unreferenced shards have two possible causes. After a long downtime, a node copies a peer's view and
// never learns which objects were replaced; the other nodes have then deleted their shards of those writes.
// If the metadata is wrong, they still have them.

import type { WriteId } from '../core/ids.ts';
import { SHARD_KEYS_PER_REQUEST_MAX, SHARDS_MAX } from '../core/limits.ts';
import type { MaintenanceContext } from './maintenance-context.ts';

/** At least half as many are asked about. */
const SAMPLE_MAX = 512;
/** Each with every index that a code may have. */
const WRITES_AT_ONCE = SHARD_KEYS_PER_REQUEST_MAX / SHARDS_MAX;

export class UnreferencedWrites {
  count = 0;
  /** Spread evenly over all of them. */
  #sample: WriteId[] = [];
  #stride = 1;

  add(write: WriteId): void {
    if (this.count % this.#stride === 0) this.#sample.push(write);
    this.count += 1;
    if (this.#sample.length < SAMPLE_MAX) return;
    this.#sample = this.#sample.filter((_write, at) => at % 2 === 0);
    this.#stride *= 2;
  }

  /** About how many of them may be of living objects. Rejects when a node does not answer. */
  async keptElsewhere({ self, ring, objects }: MaintenanceContext): Promise<number> {
    const others = [...ring.members.keys()].filter((node) => node !== self);
    if (others.length === 0) return this.count;
    let kept = 0;
    for (let at = 0; at < this.#sample.length; at += WRITES_AT_ONCE) {
      const writes = this.#sample.slice(at, at + WRITES_AT_ONCE);
      const keys = writes.flatMap((writeId) =>
        Array.from({ length: SHARDS_MAX }, (_, index) => ({ writeId, index })),
      );
      const answers = await Promise.all(others.map((node) => objects.shards.stat(node, keys)));
      for (let first = 0; first < keys.length; first += SHARDS_MAX) {
        const shards = answers.flatMap((held) => held.slice(first, first + SHARDS_MAX)).filter(Boolean);
        // The smallest object has M shards beside ours, and fewer nodes than that were away together with
        // this one.
        if (shards.length >= objects.coding.m) kept += 1;
      }
    }
    return Math.ceil((this.count * kept) / this.#sample.length);
  }
}
