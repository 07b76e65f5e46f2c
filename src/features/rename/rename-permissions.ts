// Authorizes a rename as the requests that would have the same effect: the caller reads the object with its
// tags and ACL, uploads all of that under the new name, and deletes the old one. A rename therefore gives no
// access that the caller lacks without it.

import type { RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import { accessOf, isAllowedOnKey } from '../../s3/service/access/access.ts';
import { requireKmsKey } from '../../s3/service/access/kms-access.ts';
import { namesEtag } from '../../s3/service/access/required-actions.ts';
import { requireRewriteAllowed, type Step } from '../../s3/service/access/rewrite-permissions.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { RenamedRecords } from './rename-object.ts';

export interface Rename {
  readonly bucket: BucketRecord;
  readonly sourceKey: string;
  readonly request: Readonly<RequestOf<'RenameObject'>>;
}

/** Policies may test the tags of the object, so every try checks the records that it has read. */
export async function requireRenameAllowed(
  parts: ServiceParts,
  call: OperationCall,
  rename: Rename,
  { source: record, target }: RenamedRecords,
): Promise<void> {
  const { bucket, sourceKey, request } = rename;
  const { Key, DestinationIfMatch: IfMatch, DestinationIfNoneMatch: IfNoneMatch } = request;
  const upload = { Key, IfMatch, IfNoneMatch };
  const steps = furtherSteps(parts, rename, record);
  await requireRewriteAllowed(parts, call, { bucket, record, sourceKey, upload, steps, target });
  const { kms: use } = record;
  if (use === undefined) return;
  const at = (key: string) => ({ use, object: { bucketName: bucket.name, key } });
  await requireKmsKey(parts, call, { action: 'kms:Decrypt', ...at(sourceKey) });
  await requireKmsKey(parts, call, { action: 'kms:GenerateDataKey', ...at(Key) });
}

/** Whether a read or a listing would show the caller that this key exists. */
export async function mayKnowOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  key: string,
): Promise<boolean> {
  return (
    (await isAllowedOnKey(parts, { ...call, operation: 'GetObject' }, bucket, {
      action: 's3:GetObject',
      Key: key,
    })) || isAllowedOnKey(parts, call, bucket, { action: 's3:ListBucket', Prefix: key })
  );
}

function furtherSteps(
  parts: ServiceParts,
  { bucket, sourceKey, request }: Rename,
  record: ObjectRecord,
): readonly Step[] {
  const steps: Step[] = [{ action: 's3:DeleteObject', Key: sourceKey, IfMatch: request.SourceIfMatch }];
  if (Object.keys(record.tags ?? {}).length > 0)
    steps.push({ action: 's3:GetObjectTagging', Key: sourceKey });
  if (record.acl !== undefined && accessOf(parts, bucket).aclsEnabled)
    steps.push({ action: 's3:GetObjectAcl', Key: sourceKey });
  // Such a precondition reveals the time or the ETag of the object at the new name.
  const time = request.DestinationIfModifiedSince ?? request.DestinationIfUnmodifiedSince;
  if (time !== undefined || namesEtag(request.DestinationIfMatch))
    steps.push({ action: 's3:GetObject', Key: request.Key });
  return steps;
}
