// Authorizes a setting that sends the keys of a bucket elsewhere: a replication rule or a webhook target. Its
// receiver learns what a listing shows, so the caller that installs it must be allowed that listing.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { deniedBecause } from '../../../contracts/s3-errors.ts';
import type { ServiceParts } from '../handler.ts';
import { isAllowedOnKey } from './access.ts';

/** `sender` names the setting in the error message. */
export async function requireListing(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { sender, prefix }: { readonly sender: string; readonly prefix: string },
): Promise<void> {
  if (await isAllowedOnKey(parts, call, bucket, { action: 's3:ListBucket', Prefix: prefix })) return;
  throw deniedBecause(
    `${sender} sends the keys that start with ${JSON.stringify(prefix)}, so the caller needs s3:ListBucket for that prefix. Narrow the filter, or use a key that can list them.`,
  );
}
