// Authorizes a rename as the requests that would have the same effect: the caller reads the object with its
// tags and ACL, uploads all of that under the new name, and deletes the old one. A rename therefore gives no
// access that the caller lacks without it.

import { isPublicAcl } from '../../auth/acl.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import { accessDenied } from '../../s3/service/access/access-denied.ts';
import { accessOf, refusalOnKey, requireKmsKey, type KeyRequest } from '../../s3/service/access/access.ts';
import { putFieldsOf } from '../../s3/service/access/put-fields.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';

type Step = KeyRequest & { readonly action: `s3:${string}`; readonly IfNoneMatch?: string | undefined };

export interface Rename {
  readonly bucket: BucketRecord;
  readonly sourceKey: string;
  readonly request: Readonly<RequestOf<'RenameObject'>>;
}

/** Policies may test the tags of the object, so every try checks the source again. */
export async function requireRenameAllowed(
  parts: ServiceParts,
  call: OperationCall,
  rename: Rename,
  { acl: storedAcl, ...record }: ObjectRecord,
): Promise<void> {
  const { bucket, sourceKey, request } = rename;
  const { aclsEnabled, block } = accessOf(parts, bucket);
  const acl = aclsEnabled ? storedAcl : undefined;
  for (const step of stepsOf(rename, { ...record, ...(acl && { acl }) })) {
    const operation = step.action.slice('s3:'.length);
    const refusal = await refusalOnKey(parts, { ...call, operation }, bucket, step);
    if (refusal !== undefined) throw accessDenied(refusal);
  }
  if (acl !== undefined && block.BlockPublicAcls && isPublicAcl(acl))
    throw new S3Error('AccessDenied', 'The bucket blocks public ACLs. Make the object private first.');
  const { kms: use } = record;
  if (use === undefined) return;
  const at = (key: string) => ({ use, object: { bucketName: bucket.name, key } });
  await requireKmsKey(parts, call, { action: 'kms:Decrypt', ...at(sourceKey) });
  await requireKmsKey(parts, call, { action: 'kms:GenerateDataKey', ...at(request.Key) });
}

function stepsOf({ bucket, sourceKey, request }: Rename, record: ObjectRecord): readonly Step[] {
  const { Key, DestinationIfMatch: IfMatch, DestinationIfNoneMatch: IfNoneMatch } = request;
  const steps: Step[] = [
    { action: 's3:GetObject', Key: sourceKey },
    { action: 's3:DeleteObject', Key: sourceKey, IfMatch: request.SourceIfMatch },
    { ...putFieldsOf(record, bucket), action: 's3:PutObject', Key, IfMatch, IfNoneMatch },
  ];
  if (Object.keys(record.tags ?? {}).length > 0)
    steps.push({ action: 's3:GetObjectTagging', Key: sourceKey });
  if (record.acl !== undefined) steps.push({ action: 's3:GetObjectAcl', Key: sourceKey });
  // Such a precondition reveals when the object at the new name was written.
  if ((request.DestinationIfModifiedSince ?? request.DestinationIfUnmodifiedSince) !== undefined)
    steps.push({ action: 's3:GetObject', Key });
  return steps;
}
