// Declares how a node reports the speed of its metadata and of its shard transfers.

import { counter, flag, integer, list, object, text } from './shape.ts';

export const metadataPace = object(
  {
    sync_ms: counter('The time of a sync on its metadata disk, rounded up.').optional(),
    peer_sync_ms: counter('The sync time that most other metadata members achieve.').optional(),
    slow_disk: flag('Its metadata disk stays far slower than theirs; absent if it does not.').optional(),
    replica_lag_ms: counter(
      'How far its replica is behind the leader; absent unless that is why it does not count.',
    ).optional(),
  },
  'The speed of its metadata. A figure is absent without a recent measurement.',
);

export const shardPeers = list(
  65_535,
  object({
    node: integer([1, 65_535], 'The other node.'),
    send_bytes_per_second: counter('The rate to it during large writes.').optional(),
    send_waiting_percent: integer(100, 'The part of their time in which they waited for it.').optional(),
    receive_bytes_per_second: counter('The rate from it during large reads.').optional(),
    too_slow: text(512, 'Why it counts as failed for its speed; absent if it does not.').optional(),
  }),
  'The nodes with which it has exchanged large shards recently, or that are too slow; absent if there are none.',
);
