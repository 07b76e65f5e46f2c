// Adds one object of a snapshot to an unfinished fork.
//
// Invariant: a delayed commit cannot add an object to a fork that is complete or deleted.
//   - The commit expects the stream to have no message for the key. A fork is complete only when it has every
//     key, so the stream refuses the commit even if a client has deleted the key since. Before the next try,
//     the writer's view has that deletion and therefore the completion, and the condition fails. If
//     truncation has removed the key's messages, it has also removed the writer's guard. A key that
//     the fork has left out as lost is the exception, as long as no client has written it.
//   - DeleteBucket abandons the fork and revokes all guards before it removes anything
//     (buckets/stored-buckets.ts).

import { UnreadableError } from '../../base/core/errors.ts';
import { assert } from '../../base/core/assert.ts';
import { tryCommit } from '../commit/commit-object.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import type { ObjectContext } from '../object-context.ts';
import { addressOf } from '../read/find-record.ts';
import { journalMissing } from '../write/after-write.ts';
import type { ForkKeyOutcome, ForkKeyRequest } from './restorer.ts';
import { sharedRecord } from './shared-record.ts';

export async function forkKey(context: ObjectContext, request: ForkKeyRequest): Promise<ForkKeyOutcome> {
  const { metadata, clock } = context;
  const { bucket, key, snapshot, requestId } = request;
  const address = { snapshot, bucketId: request.source.id, key };
  const isCopying = (): boolean => {
    const viewed = metadata.viewedBucket(bucket.name)?.record;
    return viewed?.id === bucket.id && viewed.fork?.state === 'copying';
  };
  const outcome = await retryWhileRaced<ForkKeyOutcome>(context, {}, async () => {
    const [source, current] = await Promise.all([
      metadata.snapshots.object(address),
      metadata.objects.get(addressOf(request)),
    ]);
    if (!isCopying()) return { kind: 'ended' };
    if (source === 'gone') return { kind: 'no-such-snapshot' };
    if (source === undefined) return { kind: 'discarded' };
    await request.permitRead(source.record);
    if (current !== undefined) return { kind: 'present' };
    metadata.room.require('object');
    const record = sharedRecord(source.record, { nowMs: clock.nowMs(), requestId });
    const condition = (): boolean => isCopying() && metadata.snapshots.isUnchanged(address, source.revision);
    const target = { bucket, key, requestId, conditions: {}, note: { kind: 'copied' }, condition } as const;
    const ending = await tryCommit(context, { ...target, shardsNeeded: 'none' }, record, {
      kind: 'go',
      expected: 'absent',
    }).catch(async (error: unknown) => {
      if (!(error instanceof UnreadableError)) throw error;
      // The fork leaves a lost object out permanently, so its shards must not merely have moved.
      await metadata.snapshots.object(address);
      if (condition()) throw error;
      return { kind: 'raced' } as const;
    });
    if (ending.kind !== 'committed') return { kind: ending.kind === 'raced' ? 'raced' : 'ended' };
    journalMissing(context, request, record.blobs);
    return { kind: 'present' };
  });
  assert(outcome.kind !== 'conflict', 'a commit without preconditions is retried until it is decided');
  return outcome;
}
