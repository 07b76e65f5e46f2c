// Authorizes an operation that writes a stored object again, such as a rename or an append, as the requests
// that would have the same effect: the caller reads the object, and uploads it with its tags, ACL, storage
// class and encryption.

import { isPublicAcl } from '../../../auth/acl.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { deniedBecause } from '../../../contracts/s3-errors.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ServiceParts } from '../handler.ts';
import { accessDenied } from './access-denied.ts';
import { accessOf, refusalOnKey, type KeyRequest } from './access.ts';
import { refusalOfUpload } from './put-fields.ts';

/** One of the equivalent requests. */
export type Step = KeyRequest & { readonly action: `s3:${string}` };

interface Rewrite {
  readonly bucket: BucketRecord;
  readonly record: ObjectRecord;
  readonly sourceKey: string;
  /** The key that is written, and the preconditions that policies can test. */
  readonly upload: Pick<KeyRequest, 'Key' | 'IfMatch'> & { readonly IfNoneMatch: string | undefined };
  /** What else the operation does. */
  readonly steps?: readonly Step[];
  /** The object that the operation has found at the written key, if that is not the source's. */
  readonly target?: ObjectRecord | undefined;
}

/** Throws AccessDenied unless every step is allowed. */
export async function requireRewriteAllowed(
  parts: ServiceParts,
  call: OperationCall,
  { bucket, record: source, sourceKey, upload, steps = [], target }: Rewrite,
): Promise<void> {
  const { acl: storedAcl, ...record } = source;
  const { aclsEnabled, block } = accessOf(parts, bucket);
  const acl = aclsEnabled ? storedAcl : undefined;
  const refusalOf = (step: Step): ReturnType<typeof refusalOnKey> =>
    refusalOnKey(parts, { ...call, operation: step.action.slice('s3:'.length) }, bucket, {
      ...step,
      stored: step.Key === sourceKey ? source : target,
    });
  let refusal = await refusalOf({ action: 's3:GetObject', Key: sourceKey });
  refusal ??= await refusalOfUpload(
    parts,
    call,
    { bucket, record: { ...record, ...(acl && { acl }) } },
    upload,
  );
  for (const step of steps) refusal ??= await refusalOf(step);
  if (refusal !== undefined) throw accessDenied(refusal);
  if (acl !== undefined && block.BlockPublicAcls && isPublicAcl(acl))
    throw deniedBecause('The bucket blocks public ACLs. Make the object private first.');
}
