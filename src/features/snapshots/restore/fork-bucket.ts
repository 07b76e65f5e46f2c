// Handles ForkBucket: creates a bucket from a snapshot, and adds one page of the snapshot's objects to it.
//
// The record of the new bucket holds the progress, and it advances only past keys that were committed or
// are lost. So no client can complete a fork that lacks readable objects, and any later call resumes it. The
// continuation token only names the bucket, so that a delayed call does not create a deleted fork again.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ForkRecord } from '../../../contracts/forks.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { RESTORE_COMMITS_AT_ONCE, RESTORE_KEYS_MAX } from '../../../contracts/restore-limits.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { UnreadableError } from '../../../base/core/errors.ts';
import { fitting } from '../../../s3/service/listing/listing.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { SnapshotBucketRecord } from '../../../contracts/snapshot-buckets.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { noSuchBucket, requireAccount, requireBucketName } from '../../../s3/service/access/access.ts';
import { changeBucket, currentBucket } from '../../../s3/service/bucket-settings.ts';
import { defaultSettings } from '../../../s3/service/buckets/operations.ts';
import { requestedKmsKey } from '../../../s3/service/encryption/rules.ts';
import type { SnapshotCaller } from '../caller.ts';
import { noSuchSnapshot } from '../find-snapshot.ts';
import { holdSnapshot } from '../holds.ts';
import { openSource, requireReadable } from '../snapshot-source.ts';
import { keyError, pageToken, positionIn, type KeyError } from './pages.ts';
import { requireForkWrite } from './restore-permissions.ts';
import type { SnapshotService } from '../snapshot-parts.ts';

type Request = Readonly<RequestOf<'ForkBucket'>>;

const UNREADABLE_REMEDY = 'Repeat the fork with that permission, or delete the unfinished bucket.';

interface Fork {
  readonly bucket: BucketRecord;
  readonly progress: ForkRecord;
  readonly source: SnapshotBucketRecord;
}

export async function forkBucket(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: Request,
  call: OperationCall,
): Promise<ReplyOf<'ForkBucket'>> {
  requireBucketName(request.Bucket);
  if (caller.call !== undefined) await requireAccount(parts, caller.call, 's3:CreateBucket', request.Bucket);
  const { snapshot, source } = await openSource(parts, caller, {
    action: 's3:SnapshotFork',
    reference: request.Snapshot,
    bucketName: request.SourceBucket,
    prefix: '',
    listsLive: false,
  });
  const hold = await holdSnapshot(parts, snapshot);
  const before = forkOf(await openBucket(parts, request, source), source);
  const wasComplete = before.progress.state === 'complete';
  const errors = wasComplete
    ? []
    : await copyPage(parts, before, { caller, call, limit: request.MaxKeys ?? RESTORE_KEYS_MAX });
  const current = await parts.buckets.head(request.Bucket);
  if (current?.id !== before.bucket.id) throw noSuchBucket(request.Bucket);
  const { state, objects, bytes, lost } = forkOf(current, source).progress;
  return {
    Snapshot: source.snapshot,
    Objects: objects,
    Bytes: bytes,
    DefaultEncryption: requestedKmsKey(current, {})?.algorithm ?? 'AES256',
    SourceDeleted: source.deleted !== undefined,
    WasComplete: wasComplete,
    ...(errors.length > 0 && { Errors: errors }),
    ...(lost !== undefined && { Lost: lost }),
    Hold: hold,
    ...(state === 'copying' && { ContinuationToken: pageToken(current.id, '') }),
  };
}

/** Returns the bucket of the requested name. Only a call without a token creates it. */
async function openBucket(
  parts: SnapshotService,
  request: Request,
  source: SnapshotBucketRecord,
): Promise<BucketRecord> {
  const { Bucket: name, ContinuationToken: token = '' } = request;
  if (token !== '') {
    const bucket = await currentBucket(parts, name);
    positionIn(token, bucket.id);
    return bucket;
  }
  const existing = await parts.buckets.head(name);
  if (existing !== undefined) return existing;
  const { id: sourceId, account, snapshot } = source;
  const encryption = source.settings?.encryption;
  const outcome = await parts.buckets.create({
    name,
    account,
    region: parts.region,
    settings: { ...defaultSettings(parts), ...(encryption && { encryption }) },
    fork: { state: 'copying', snapshot, sourceId, source: source.name, after: '', objects: 0, bytes: 0 },
  });
  if (outcome.kind === 'too-many') throw new S3Error('TooManyBuckets');
  return outcome.record;
}

/** Throws unless the bucket is a fork of this source that is not being deleted. */
function forkOf(bucket: BucketRecord, source: SnapshotBucketRecord): Fork {
  const { fork: progress, name } = bucket;
  const fields = { BucketName: name };
  if (bucket.account !== source.account) throw new S3Error('BucketAlreadyExists', undefined, { fields });
  if (progress?.sourceId !== source.id || progress.snapshot !== source.snapshot) {
    const message =
      'You already have a bucket of this name, and it is not a fork of this snapshot. Choose another name.';
    throw new S3Error('BucketAlreadyOwnedByYou', message, { fields });
  }
  if (progress.state !== 'abandoned') return { bucket, progress, source };
  throw new S3Error(
    'InvalidBucketState',
    'This fork is being deleted. Finish deleting it, then fork again.',
    { fields },
  );
}

/** Returns the keys that it has left out as lost. An object that is only unavailable fails the call. */
async function copyPage(
  parts: SnapshotService,
  { bucket, progress, source }: Fork,
  {
    caller,
    call,
    limit,
  }: { readonly caller: SnapshotCaller; readonly call: OperationCall; readonly limit: number },
): Promise<KeyError[]> {
  const { snapshot } = source;
  const listed = await parts.objects.list({
    bucket: source,
    prefix: '',
    delimiter: '',
    after: progress.after,
    limit,
  });
  if (listed.kind !== 'page') throw noSuchSnapshot(String(snapshot));
  const all = listed.page.entries.flatMap((entry) => (entry.kind === 'object' ? [entry.object] : []));
  const { entries: objects, truncated } = fitting(
    { entries: all, truncated: listed.page.truncated },
    ({ key }) => key,
  );
  const errors = new Map<string, KeyError>();
  let copied = 0;
  const copy = async ([index, { key }]: [number, { readonly key: string }]): Promise<void> => {
    call.signal.throwIfAborted();
    const permitRead = async (record: ObjectRecord): Promise<void> => {
      if (caller.call === undefined) return;
      await requireReadable(parts, caller.call, { source, key, remedy: UNREADABLE_REMEDY }, record);
      await requireForkWrite(parts, caller.call, { bucket, key }, record);
    };
    const requestId = `${call.context.requestId}-${index}`;
    try {
      const { kind } = await parts.restorer.forkKey({ bucket, key, source, snapshot, permitRead, requestId });
      if (kind === 'no-such-snapshot') throw noSuchSnapshot(String(snapshot));
      if (kind === 'present') copied += 1;
    } catch (error) {
      if (!(error instanceof UnreadableError) || error.state !== 'lost') throw error;
      errors.set(key, keyError(key, s3ErrorOf(error)));
    }
  };
  await inParallel(objects.entries(), copy, RESTORE_COMMITS_AT_ONCE);
  if (copied + errors.size < objects.length) return [];
  const added = objects.filter(({ key }) => !errors.has(key));
  const fork: ForkRecord = {
    ...progress,
    state: truncated ? 'copying' : 'complete',
    after: truncated ? (objects.at(-1)?.key ?? progress.after) : '',
    objects: progress.objects + added.length,
    bytes: added.reduce((sum, { record }) => sum + record.size, progress.bytes),
    ...(errors.size > 0 && { lost: (progress.lost ?? 0) + errors.size }),
  };
  // The change is refused if another call has advanced, completed or abandoned the fork.
  await changeBucket(parts, bucket, (current) =>
    current.fork?.state === 'copying' && current.fork.after === progress.after
      ? { ...current, fork }
      : undefined,
  );
  return objects.flatMap(({ key }) => errors.get(key) ?? []);
}
