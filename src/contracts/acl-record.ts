// Defines the stored form of an access control list (ACL). A released field never changes its meaning.

export type AclPermission = 'FULL_CONTROL' | 'READ' | 'WRITE' | 'READ_ACP' | 'WRITE_ACP';

export interface AclGrant {
  /**
   * An account (its id is the canonical user id), or one of the groups `AllUsers`, `AuthenticatedUsers`,
   * `LogDelivery`.
   */
  readonly to: string;
  readonly may: AclPermission;
}

/** The owner of a bucket or an object, and the permissions granted to others. */
export interface AclRecord {
  /** The account that owns it. */
  readonly owner: string;
  readonly grants: readonly AclGrant[];
}
