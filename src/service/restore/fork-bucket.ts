// Handles ForkBucket: creates a bucket from a snapshot, and adds one page of the snapshot's objects to it.
//
// The record of the new bucket holds the progress, and it advances only past keys that were committed. So no
// client can complete a fork that lacks objects, and any later call resumes it. The continuation token only
// names the bucket, so that a delayed call does not create a deleted fork again.

import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { ForkRecord } from '../../contracts/forks.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { RESTORE_COMMITS_AT_ONCE, RESTORE_KEYS_MAX } from '../../contracts/restore-limits.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { SnapshotBucketRecord } from '../../contracts/snapshot-buckets.ts';
import { inParallel } from '../../platform/parallel.ts';
import {
  isAllowedOnKey,
  noSuchBucket,
  requireAccount,
  requireBucketName,
  requireKmsKey,
} from '../access/access.ts';
import { changeBucket, currentBucket } from '../bucket-settings.ts';
import { defaultSettings } from '../buckets/operations.ts';
import { requestedKmsKey } from '../encryption/rules.ts';
import type { ServiceParts } from '../handler.ts';
import type { SnapshotCaller } from '../snapshots/caller.ts';
import { findSnapshot, findSource, noSuchSnapshot } from '../snapshots/find-snapshot.ts';
import { pageToken, positionIn, requireActions, restorerOf } from './pages.ts';
import { requireForkWrite } from './restore-permissions.ts';

type Request = Readonly<RequestOf<'ForkBucket'>>;

interface Fork {
  readonly bucket: BucketRecord;
  readonly progress: ForkRecord;
  readonly source: SnapshotBucketRecord;
}

export async function forkBucket(
  parts: ServiceParts,
  caller: SnapshotCaller,
  request: Request,
  call: OperationCall,
): Promise<ReplyOf<'ForkBucket'>> {
  requireBucketName(request.Bucket);
  if (caller.call !== undefined) await requireAccount(parts, caller.call, 's3:CreateBucket', request.Bucket);
  const snapshot = await findSnapshot(parts, caller, request.Snapshot);
  const { bucket: live, isDeleted } = findSource(parts, caller, snapshot, request.SourceBucket);
  const source: SnapshotBucketRecord = { ...live, snapshot: snapshot.number };
  await requireActions(caller, source, ['s3:SnapshotFork', 's3:ListBucket'], '');
  const before = forkOf(await openBucket(parts, request, source), source);
  const wasComplete = before.progress.state === 'complete';
  if (!wasComplete)
    await copyPage(parts, before, { caller, call, limit: request.MaxKeys ?? RESTORE_KEYS_MAX });
  const current = await parts.buckets.head(request.Bucket);
  if (current?.id !== before.bucket.id) throw noSuchBucket(request.Bucket);
  const { state, objects, bytes } = forkOf(current, source).progress;
  return {
    Snapshot: snapshot.number,
    Objects: objects,
    Bytes: bytes,
    DefaultEncryption: requestedKmsKey(current, {})?.algorithm ?? 'AES256',
    SourceDeleted: isDeleted,
    WasComplete: wasComplete,
    ...(state === 'copying' && { ContinuationToken: pageToken(current.id, '') }),
  };
}

/** Returns the bucket of the requested name. Only a call without a token creates it. */
async function openBucket(
  parts: ServiceParts,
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

async function copyPage(
  parts: ServiceParts,
  { bucket, progress, source }: Fork,
  {
    caller,
    call,
    limit,
  }: { readonly caller: SnapshotCaller; readonly call: OperationCall; readonly limit: number },
): Promise<void> {
  const { snapshot } = source;
  const listed = await parts.objects.list({
    bucket: source,
    prefix: '',
    delimiter: '',
    after: progress.after,
    limit,
  });
  if (listed.kind !== 'page') throw noSuchSnapshot(String(snapshot));
  const { page } = listed;
  const objects = page.entries.flatMap((entry) => (entry.kind === 'object' ? [entry.object] : []));
  let copied = 0;
  const copy = async ([index, { key }]: [number, { readonly key: string }]): Promise<void> => {
    call.signal.throwIfAborted();
    const permitRead = async (record: ObjectRecord): Promise<void> => {
      await requireReadable(parts, caller, { source, key, record });
      if (caller.call !== undefined) await requireForkWrite(parts, caller.call, { bucket, key }, record);
    };
    const requestId = `${call.context.requestId}-${index}`;
    const { kind } = await restorerOf(parts).forkKey({
      bucket,
      key,
      source,
      snapshot,
      permitRead,
      requestId,
    });
    if (kind === 'no-such-snapshot') throw noSuchSnapshot(String(snapshot));
    if (kind === 'present') copied += 1;
  };
  await inParallel(objects.entries(), copy, RESTORE_COMMITS_AT_ONCE);
  if (copied < objects.length) return;
  const fork: ForkRecord = {
    ...progress,
    state: page.truncated ? 'copying' : 'complete',
    after: page.truncated ? (objects.at(-1)?.key ?? progress.after) : '',
    objects: progress.objects + objects.length,
    bytes: objects.reduce((sum, { record }) => sum + record.size, progress.bytes),
  };
  // The change is refused if another call has advanced, completed or abandoned the fork.
  await changeBucket(parts, bucket, (current) =>
    current.fork?.state === 'copying' && current.fork.after === progress.after
      ? { ...current, fork }
      : undefined,
  );
}

/** The rules of the source do not apply in the fork, so the caller must be able to read all that it gets. */
async function requireReadable(
  parts: ServiceParts,
  { call }: SnapshotCaller,
  {
    source,
    key,
    record,
  }: { readonly source: SnapshotBucketRecord; readonly key: string; readonly record: ObjectRecord },
): Promise<void> {
  if (call === undefined) return;
  const hasTags = Object.keys(record.tags ?? {}).length > 0;
  for (const action of hasTags ? ['s3:GetObject', 's3:GetObjectTagging'] : ['s3:GetObject']) {
    if (await isAllowedOnKey(parts, call, source, { action, Key: key })) continue;
    throw new S3Error(
      'AccessDenied',
      `A fork needs ${action} on every object of the snapshot, and it is denied for ${JSON.stringify(key)}. Repeat the fork with that permission, or delete the unfinished bucket.`,
    );
  }
  const object = { bucketName: source.name, key };
  if (record.kms !== undefined)
    await requireKmsKey(parts, call, { action: 'kms:Decrypt', use: record.kms, object });
}
