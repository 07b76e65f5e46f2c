// `predastore bucket add` creates a bucket and `bucket remove` deletes one, with --force after its versions.

import { isS3Error } from '../../../contracts/s3-errors.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { BUCKET_ADD, BUCKET_REMOVE } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { parseBucket } from './location.ts';
import { result } from './output.ts';
import { removeVersionsBelow } from './rm.ts';
import { withStore } from './store-command.ts';

export function addBucket(input: Input<typeof BUCKET_ADD>): Promise<number> {
  const bucket = parseBucket(input.args[0]);
  return withStore(input, async ({ store, output }) => {
    await store.createBucket({ Bucket: bucket }, { idempotencyKey: 'auto' });
    await result(output, { Bucket: bucket, Created: true }, `${bucket}: created`);
  });
}

/** An unfinished fork cannot be listed. DeleteBucket removes its objects, one page in each call. */
function unlessUnfinishedFork(error: unknown): undefined {
  if (isS3Error(error) && error.code === 'ForkIncomplete') return undefined;
  throw error;
}

export function removeBucket(input: Input<typeof BUCKET_REMOVE>): Promise<number> {
  const bucket = parseBucket(input.args[0]);
  return withStore(input, async ({ store, output, flags }) => {
    const emptying =
      flags.force === true ? removeVersionsBelow(store, { bucket, key: '' }) : Promise.resolve(0);
    const removed = (await emptying.catch(unlessUnfinishedFork)) ?? 0;
    const remove = (): Promise<object> => store.deleteBucket({ Bucket: bucket }, { idempotencyKey: 'auto' });
    while ((await remove().catch(unlessUnfinishedFork)) === undefined);
    const words = removed === 0 ? '' : `, with ${counted(removed, 'object')}`;
    await result(output, { Bucket: bucket, Removed: true, Objects: removed }, `${bucket}: removed${words}`);
  });
}
