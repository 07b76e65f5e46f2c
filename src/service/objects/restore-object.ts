// Handles RestoreObject. Writes reject the archive storage classes, so no object is archived, and the handler
// returns AWS's error for an object that needs no restore.

import { S3Error } from '../../contracts/s3-errors.ts';
import { authorizeBucket } from '../access/access.ts';
import type { ServiceParts, TypedHandler } from '../handler.ts';
import { requireKey } from './object-headers.ts';
import { readErrorOf } from '../reading/object-reading.ts';
import { versionOf } from '../versioning/version-id.ts';

export function restoreObject(parts: ServiceParts): TypedHandler<'RestoreObject'> {
  return async (request, call) => {
    const { Key: key } = request;
    requireKey(key);
    const version = versionOf(request.VersionId);
    const bucket = await authorizeBucket(parts, call, request, 's3:RestoreObject');
    const found = await parts.objects.head({ bucket, key, ...version, conditions: {}, recordOnly: true });
    if (found.kind !== 'found') throw readErrorOf(found, request);
    throw new S3Error('InvalidObjectState', "Restore is not allowed for the object's current storage class");
  };
}
