// Asks a node for shards where a deletion or a statement of loss depends on the answer.
//
// A `stat` answers "no" for the shards of a disk that is failed, unmounted or hung, so that repair rebuilds
// them. A `get` answers "absent" only if the node could read the index of every disk, and fails otherwise. A
// `get` of no bytes therefore separates a shard that does not exist from one that cannot be reached.

import { isPredastoreError } from '../../base/core/errors.ts';
import { parseWriteId, type NodeId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { ShardClient } from './shard-client.ts';

/**
 * `absent`: the node has read the index of each of its disks, and none has the shard. `unknown`: the node
 * did not answer, or one of its disks is unavailable. The bytes of a `stored` shard have not been verified.
 */
export type ShardPresence = 'stored' | 'damaged' | 'absent' | 'unknown';

type Shards = Pick<ShardClient, 'get' | 'stat'>;

/** No write has this id. */
export const UNUSED_SHARD: ShardKey = { writeId: parseWriteId('0'.repeat(32)), index: 0 };

export async function presenceOf(shards: Shards, node: NodeId, key: ShardKey): Promise<ShardPresence> {
  try {
    const outcome = await shards.get(node, key, { start: 0, end: 0 });
    if (outcome.kind === 'absent') return 'absent';
    outcome.download.cancel();
    return 'stored';
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    return error.code === 'shard-corrupt' ? 'damaged' : 'unknown';
  }
}

/**
 * Like `presenceOf`, for many shards. The disks are checked before and after one `stat`, so a disk that both
 * fails and returns between the two checks is missed. Confirm with `presenceOf` before giving up a particular
 * shard.
 */
export async function presencesOf(
  shards: Shards,
  node: NodeId,
  keys: readonly ShardKey[],
): Promise<readonly ShardPresence[]> {
  const readsAllDisks = async (): Promise<boolean> =>
    (await presenceOf(shards, node, UNUSED_SHARD)) === 'absent';
  try {
    const wasComplete = await readsAllDisks();
    const held = await shards.stat(node, keys);
    const missing = wasComplete && (await readsAllDisks()) ? 'absent' : 'unknown';
    return held.map((isHeld) => (isHeld ? 'stored' : missing));
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    if (error.code !== 'shard-corrupt') return keys.map(() => 'unknown');
    // One damaged row fails the whole `stat`.
    const presences: ShardPresence[] = [];
    for (const key of keys) presences.push(await presenceOf(shards, node, key));
    return presences;
  }
}
