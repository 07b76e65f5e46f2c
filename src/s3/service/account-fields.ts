// Formats an account for replies, as its id and display name.

import type { AclRecord, BucketRecord } from '../../contracts/records.ts';
import { accessOf } from './access/access.ts';
import type { ServiceParts } from './handler.ts';

export interface AccountFields {
  ID: string;
  DisplayName: string;
}

type Accounts = Pick<ServiceParts, 'accounts'>;

export function describeAccount({ accounts }: Accounts, id: string): AccountFields {
  return { ID: id, DisplayName: accounts.displayNameOf(id) };
}

/** The owner of an object or upload: its writer if ACLs are enabled, else the bucket's owner. */
export function describeOwner(
  parts: Accounts,
  bucket: BucketRecord,
  { acl }: { readonly acl?: AclRecord },
): AccountFields {
  const isOwn = acl === undefined || !accessOf(parts, bucket).aclsEnabled;
  return describeAccount(parts, isOwn ? bucket.account : acl.owner);
}
