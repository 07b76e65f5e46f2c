// `predastore bucket add` creates a bucket and `bucket remove` deletes one, with --force after its versions.

import { counted } from '../../../base/core/amounts.ts';
import { S3Error, isS3Error } from '../../../contracts/s3-errors.ts';
import type { BUCKET_ADD, BUCKET_REMOVE } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { parseBucket, refuseLeadingSlash } from './location.ts';
import { result } from './output.ts';
import { removeVersionsBelow } from './rm.ts';
import { withStore, type Session } from './store-command.ts';

export function addBucket(input: Input<typeof BUCKET_ADD>): Promise<number> {
  const bucket = parseBucket(input.args[0]);
  return withStore(input, async ({ store, output }) => {
    // In us-east-1, CreateBucket gives the owner of an existing bucket the same reply as for a new one.
    const Created = await isMissing(store, bucket);
    await store.createBucket({ Bucket: bucket }, { idempotencyKey: 'auto' });
    const known = Created === true ? 'created' : 'exists already';
    const words = Created === undefined ? 'exists now; this key may not ask whether it did before' : known;
    await result(output, { Bucket: bucket, Created }, `${bucket}: ${words}`);
  });
}

/** Undefined if the node refuses to say. CreateBucket then reports any problem of the bucket itself. */
function isMissing(store: Session['store'], bucket: string): Promise<boolean | undefined> {
  return store.headBucket({ Bucket: bucket }).then(
    () => false,
    (error: unknown) => {
      if (!isS3Error(error) || error.status >= 500) throw error;
      return error.code === 'NoSuchBucket' || undefined;
    },
  );
}

/** An unfinished fork cannot be listed. DeleteBucket removes its objects, one page in each call. */
function unlessUnfinishedFork(error: unknown): undefined {
  if (isS3Error(error) && error.code === 'ForkIncomplete') return undefined;
  throw error;
}

export function removeBucket(input: Input<typeof BUCKET_REMOVE>): Promise<number> {
  refuseLeadingSlash(input.args[0]);
  const bucket = parseBucket(input.args[0]);
  return withStore(input, async (session) => {
    const { store, output, flags } = session;
    if (session.isDryRun) return previewRemoval(session, bucket);
    const emptying =
      flags.force === true ? removeVersionsBelow(session, { bucket, key: '' }) : Promise.resolve(0);
    const removed = (await emptying.catch(unlessUnfinishedFork)) ?? 0;
    const remove = (): Promise<object> => store.deleteBucket({ Bucket: bucket }, { idempotencyKey: 'auto' });
    while ((await remove().catch(unlessUnfinishedFork)) === undefined);
    const document = { Bucket: bucket, Removed: true, Objects: removed };
    await result(output, document, `${bucket}: removed${withObjects(removed)}`);
  });
}

async function previewRemoval(session: Session, bucket: string): Promise<void> {
  const listing =
    session.flags.force === true
      ? removeVersionsBelow(session, { bucket, key: '' })
      : requireEmpty(session, bucket);
  const count = await listing.catch(unlessUnfinishedFork);
  const words =
    count === undefined ? ', an unfinished fork whose objects cannot be listed' : withObjects(count);
  const document = { Bucket: bucket, Objects: count, DryRun: true };
  await result(session.output, document, `would remove the bucket ${bucket}${words}`);
}

async function requireEmpty({ store }: Session, bucket: string): Promise<0> {
  const { Versions = [], DeleteMarkers = [] } = await store.listObjectVersions({
    Bucket: bucket,
    MaxKeys: 1,
  });
  if (Versions.length + DeleteMarkers.length === 0) return 0;
  throw new S3Error('BucketNotEmpty', `${bucket} would not be removed, because it is not empty`);
}

function withObjects(count: number): string {
  return count === 0 ? '' : `, with ${counted(count, 'object')}`;
}
