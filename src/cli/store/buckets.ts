// `predastore mb` creates a bucket and `rb` deletes one. With --force, `rb` first deletes all its versions.

import type { Input } from '../command-table.ts';
import { parseBucket } from './location.ts';
import { result } from './output.ts';
import { removeVersionsBelow } from './rm.ts';
import { withStore } from './store-command.ts';

export function mb(input: Input<'mb'>): Promise<number> {
  const bucket = parseBucket(input.args[0]);
  return withStore(input, async ({ store, output }) => {
    await store.createBucket({ Bucket: bucket }, { idempotencyKey: 'auto' });
    await result(output, { Bucket: bucket, Created: true }, `${bucket}: made`);
  });
}

export function rb(input: Input<'rb'>): Promise<number> {
  const bucket = parseBucket(input.args[0]);
  return withStore(input, async ({ store, output, flags }) => {
    const removed = flags.force === true ? await removeVersionsBelow(store, { bucket, key: '' }) : 0;
    await store.deleteBucket({ Bucket: bucket }, { idempotencyKey: 'auto' });
    const words = removed === 0 ? '' : `, with ${removed} objects`;
    await result(output, { Bucket: bucket, Removed: true, Objects: removed }, `${bucket}: removed${words}`);
  });
}
