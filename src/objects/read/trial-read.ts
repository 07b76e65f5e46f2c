// Measures a node that reads avoid, by reading the start of a range from it and dropping the bytes. No
// request waits for a trial.

import type { ByteRange } from '../../base/core/body.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { KIB, MIB } from '../../base/core/limits.ts';
import type { ShardOnDisks } from '../../base/core/shard-key.ts';
import type { BlobReadContext } from '../object-context.ts';
import { ShardSource } from './shard-source.ts';
import { ShardWait } from './shard-wait.ts';

/** A trial takes this long at the last known rate, so trials grow as a node recovers. */
const DURATION_MS = 250;
const BYTES_MIN = 128 * KIB;
const BYTES_MAX = 4 * MIB;

export async function readAsTrial(
  { clock, shards, logger }: BlobReadContext,
  node: NodeId,
  key: ShardOnDisks,
  { start, end }: ByteRange,
): Promise<void> {
  const pace = shards.pace(node, key);
  const expectedBytes = Math.floor((pace.rate.bytesPerMs ?? 0) * DURATION_MS);
  let leftBytes = Math.min(end - start, BYTES_MAX, Math.max(BYTES_MIN, expectedBytes));
  const wait = new ShardWait(clock, pace, leftBytes);
  let source: ShardSource | undefined;
  wait.begin();
  try {
    const outcome = await shards.get(node, key, { start, end: start + leftBytes });
    wait.answered();
    wait.end();
    if (outcome.kind === 'absent') return;
    source = new ShardSource(key.index, outcome.download, wait);
    for (; leftBytes > 0; leftBytes -= source.some(leftBytes).length) await source.refill();
    source.finish();
  } catch (error) {
    wait.end();
    logger.debug('a trial read failed', { node, error });
  } finally {
    source?.cancel();
  }
}
