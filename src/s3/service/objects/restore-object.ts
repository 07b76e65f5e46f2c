// Handles RestoreObject. Writes reject the archive storage classes, so no object is archived, and the handler
// returns AWS's error for an object that needs no restore.

import { S3Error } from '../../../contracts/s3-errors.ts';
import type { ServiceParts, TypedHandler } from '../handler.ts';
import { findVersion } from './object-version.ts';

export function restoreObject(parts: ServiceParts): TypedHandler<'RestoreObject'> {
  return async (request, call) => {
    await findVersion(parts, call, { request, action: 's3:RestoreObject' });
    throw new S3Error('InvalidObjectState', "Restore is not allowed for the object's current storage class");
  };
}
