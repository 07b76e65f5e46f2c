// Compiles the access settings in a bucket record once: policy, Block Public Access, ownership and ACL.
//
// Invariants:
//   1. A stored policy that can no longer be parsed denies everything except repairing the policy.
//   2. ACLs apply only if the ownership setting enables them. They are disabled by default, as on AWS since
//      2023.

import type { AclRecord } from '../contracts/acl-record.ts';
import {
  OWNERSHIP_DEFAULT,
  type ObjectOwnership,
  type PublicAccessBlock,
} from '../contracts/bucket-settings.ts';
import { parseBucketPolicy, type Policy } from './policy/document.ts';
import type { PrincipalAliases } from './policy/principal.ts';
import { isPublicPolicy } from './policy/public-policy.ts';

/** The stored settings of a bucket that affect access. */
export interface BucketAccessSettings {
  /** The text of the policy as it was put. */
  readonly policy?: string | undefined;
  readonly publicAccessBlock?: PublicAccessBlock | undefined;
  readonly ownership?: ObjectOwnership | 'Deleted' | undefined;
  readonly acl?: AclRecord | undefined;
}

export interface BucketAccess {
  /** Absent: there is none. `unreadable`: it cannot be parsed. */
  readonly policy: Policy | 'unreadable' | undefined;
  readonly policyIsPublic: boolean;
  readonly block: PublicAccessBlock;
  readonly ownership: ObjectOwnership;
  readonly aclsEnabled: boolean;
  /** If it is absent, only the owner has access. */
  readonly acl: AclRecord | undefined;
  /** None of these settings was ever set. */
  readonly plain: boolean;
}

const NO_BLOCK: PublicAccessBlock = {
  BlockPublicAcls: false,
  IgnorePublicAcls: false,
  BlockPublicPolicy: false,
  RestrictPublicBuckets: false,
};
const PLAIN: BucketAccess = {
  policy: undefined,
  policyIsPublic: false,
  block: NO_BLOCK,
  ownership: OWNERSHIP_DEFAULT,
  aclsEnabled: false,
  acl: undefined,
  plain: true,
};

/** A bucket whose ownership controls were deleted has the legacy behaviour: writers own their objects. */
function ownershipOf(stored: ObjectOwnership | 'Deleted' | undefined): ObjectOwnership {
  return stored === 'Deleted' ? 'ObjectWriter' : (stored ?? OWNERSHIP_DEFAULT);
}

export function compileBucketAccess(
  bucket: string,
  settings: BucketAccessSettings,
  aliases?: PrincipalAliases,
): BucketAccess {
  const { policy: text, publicAccessBlock: block = NO_BLOCK, acl } = settings;
  if (
    text === undefined &&
    settings.ownership === undefined &&
    settings.publicAccessBlock === undefined &&
    !acl
  ) {
    return PLAIN;
  }
  const ownership = ownershipOf(settings.ownership);
  const policy = text === undefined ? undefined : readPolicy(text, bucket, aliases);
  return {
    policy,
    policyIsPublic: policy !== undefined && (policy === 'unreadable' || isPublicPolicy(policy)),
    block,
    ownership,
    aclsEnabled: ownership !== 'BucketOwnerEnforced',
    acl,
    plain: false,
  };
}

function readPolicy(
  text: string,
  bucket: string,
  aliases: PrincipalAliases | undefined,
): Policy | 'unreadable' {
  try {
    return parseBucketPolicy(text, aliases === undefined ? { bucket } : { bucket, aliases });
  } catch {
    // Any parse error makes the policy deny everything. An operator can still read its text with
    // GetBucketPolicy.
    return 'unreadable';
  }
}
