// Deletes shards from memory, and gives a context the product's probe for them. It stands in for the notices with
// which nodes announce their losses.

import { shardKeyText } from '../../src/base/core/shard-key.ts';
import { recordFaultOf } from '../../src/objects/maintenance/lost/find-unreadable.ts';

export class ShardLosses {
  readonly probes;
  readonly #lacking = new Set<number>();

  constructor(context) {
    const { shards } = context;
    const members = new Set(shards.stored.keys());
    this.probes = { shards, members, damaged: new Set(), secretFault: async () => undefined };
    context.recordProbe = {
      faultOf: (record) => recordFaultOf(this.probes, record),
      mayLackShards: (node) => this.#lacking.has(node),
    };
  }

  /** Deletes the first `count` shards of the record's first blob. */
  lose({ blobs: [{ write, nodes }] }, count = nodes.length, { isNoticed = true } = {}): void {
    for (const [index, node] of nodes.slice(0, count).entries()) {
      this.probes.shards.stored.get(node).delete(shardKeyText({ writeId: write, index }));
      if (isNoticed) this.#lacking.add(node);
    }
  }
}
