// Handles Watch, the long poll of the change feed.
//
// A poll is authorized twice: before it waits, and after it has collected its changes. Policies and access
// keys come from the same stream as the changes, so the second check sees every revocation that precedes one
// of them.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { WATCH_CHANGES_MAX } from '../../../contracts/operations/shared.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { ChangePage } from '../../watch/change-feed.ts';
import { authorizeBucket } from '../access/access.ts';
import { accessKeyIdOf } from '../access/current-view.ts';
import { requirePayer } from '../access/guards.ts';
import { resultHandlers, type OperationTable, type ServiceParts } from '../handler.ts';
import { listedChecksumsOf } from '../objects/checksums.ts';
import { storageClassOf } from '../objects/object-headers.ts';
import { quoted } from '../reading/object-reading.ts';

type Change = ReplyOf<'Watch'>['Changes'][number];

export function watchOperations(parts: ServiceParts): Pick<OperationTable, 'Watch'> {
  return resultHandlers({ Watch: (request, call) => watch(parts, request, call) });
}

async function watch(
  parts: ServiceParts,
  request: Readonly<RequestOf<'Watch'>>,
  call: OperationCall,
): Promise<ReplyOf<'Watch'>> {
  const { Prefix = '', WaitMs = 0, MaxChanges = WATCH_CHANGES_MAX, IncludeVersions = false } = request;
  const action = IncludeVersions ? 's3:ListBucketVersions' : 's3:ListBucket';
  const bucket = await authorizeBucket(parts, call, request, action);
  call.admission?.yieldSlot();
  const page = await parts.changeFeed.poll({
    bucket,
    // Listings compare UTF-8 bytes, so half of a surrogate pair must not match a whole one.
    prefix: Buffer.from(Prefix).toString(),
    includesVersions: IncludeVersions,
    limit: MaxChanges,
    since: request.Since,
    waitMs: WaitMs,
    account: call.context.accountId ?? '',
    accessKeyId: accessKeyIdOf(call),
    signal: call.signal,
  });
  await requirePayer(parts, call);
  if ((await authorizeBucket(parts, call, request, action)).id !== bucket.id)
    throw new S3Error('PositionExpired', 'The bucket was deleted and created again. List it again.');
  return { Position: page.position, IsTruncated: page.isTruncated, Changes: page.changes.map(changeOf) };
}

function changeOf({ change, position }: ChangePage['changes'][number]): Change {
  const { type, key, record, versionId, isLatest, latestVersionId } = change;
  const fields: Change = { Type: type, Key: key, Position: position };
  if (versionId !== undefined) fields.VersionId = versionId;
  if (isLatest !== undefined) fields.IsLatest = isLatest;
  if (latestVersionId !== undefined) fields.LatestVersionId = latestVersionId;
  if (record === undefined) return fields;
  fields.LastModified = record.modified;
  if (type === 'delete-marker') return fields;
  fields.ETag = quoted(record.etag);
  fields.Size = record.size;
  fields.StorageClass = storageClassOf(record);
  return Object.assign(fields, listedChecksumsOf(record));
}
