// The dependencies of the IAM operations.

import type { CredentialSource } from '../../auth/credentials.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { ProviderTable, RevokedSessionTable, RoleTable } from '../../contracts/roles.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { AccessKeyTable } from '../../metadata/tables/key-tables.ts';
import type { KeyUses } from './key-uses.ts';
import type { UserRemoval } from '../keys/user-removal.ts';
import type { RoleAdmin } from '../roles/role-admin.ts';

export interface IamParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly roles: RoleTable;
  /** The rules that also apply to the roles of operators. */
  readonly roleRules: Pick<RoleAdmin, 'newRole' | 'withSettings'>;
  readonly providers: ProviderTable;
  /** Throws an S3Error unless a tenant may register this issuer. */
  readonly checkIssuer: (issuer: string) => void;
  readonly keys: Pick<AccessKeyTable, 'get' | 'ofAccount' | 'count' | 'add' | 'change'>;
  /** The keys of the configuration and those created at run time, but not Spinifex's. */
  readonly ownKeys: CredentialSource;
  readonly keyUses: Pick<KeyUses, 'lastUseOf'>;
  readonly removal: UserRemoval;
  readonly revokedSessions: Pick<RevokedSessionTable, 'count'>;
  /** Those of all accounts, from the view. */
  readonly buckets: () => readonly BucketRecord[];
  /** Throws if the metadata store is full. */
  readonly requireCapacity: () => void;
}

export interface IamSource {
  /** Absent: every IAM operation that manages an account is refused. */
  readonly iam?: IamParts;
}
