// Defines two condition keys that give the tags the meaning that they have at Ceph RGW
// (docs/reference/iam.md).
//
// Only the policies of identities and sessions support them, and not as variables. They do not have Ceph's
// names, because a stored Allow with one of those grants nothing and must not begin to.

import { levelOfAction } from './actions.ts';
import type { RequestValue, RequestValues } from './pattern.ts';

export const RESOURCE_TAG_PREFIX = 'predastore:resourcetag/';
export const PRINCIPAL_TAG_KEYS_KEY = 'predastore:principaltagkeys';
export const BUCKET_TAG_PREFIX = 's3:buckettag/';
export const EXISTING_TAG_PREFIX = 's3:existingobjecttag/';

/** The actions on an object that is not stored yet. */
const UPLOAD_ACTION = /^s3:(putobject|abortmultipartupload|listmultipartuploadparts|replicateobject)$/;

export function isTagKeyOfIdentities(key: string): boolean {
  return (
    key === PRINCIPAL_TAG_KEYS_KEY || (key.startsWith(RESOURCE_TAG_PREFIX) && key !== RESOURCE_TAG_PREFIX)
  );
}

/** The tag of the stored object for an action on it, and the tag of the bucket for every other action. */
export function resourceTagValue(key: string, action: string, values: RequestValues): RequestValue {
  // An upload also needs the actions that set the tags, the ACL and the lock of its new object.
  const isUpload =
    UPLOAD_ACTION.test(action) ||
    (action.startsWith('s3:put') && values('s3:objectcreationoperation') !== undefined);
  const prefix = levelOfAction(action) === 'object' && !isUpload ? EXISTING_TAG_PREFIX : BUCKET_TAG_PREFIX;
  return values(prefix + key.slice(RESOURCE_TAG_PREFIX.length));
}
