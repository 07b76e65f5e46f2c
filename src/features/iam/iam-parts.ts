// The dependencies of the IAM operations.

import type { CredentialSource } from '../../auth/credentials.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import type { NameInAccount, ProviderTable, RoleRecord, RoleTable } from '../../contracts/roles.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { KeyUses } from './key-uses.ts';

/** The records of access keys and of users (metadata/tables/key-tables.ts). */
interface KeyRecords {
  get(id: string): AccessKeyRecord | undefined;
  ofAccount(account: string): readonly AccessKeyRecord[];
  count(): number;
  add(record: AccessKeyRecord): Promise<boolean>;
  change(
    id: string,
    changed: (before: AccessKeyRecord) => AccessKeyRecord | undefined,
  ): Promise<AccessKeyRecord | undefined>;
}

/** The rules that also apply to the roles of operators (roles/role-admin.ts). */
interface RoleRules {
  /** A record without policies, which is not stored yet. */
  newRole(name: NameInAccount): RoleRecord;
  /** Throws an S3Error for settings that it refuses. */
  withSettings(before: RoleRecord, settings: RequestOf<'AdminSetRole'>): RoleRecord;
}

export interface IamParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly roles: RoleTable;
  readonly roleRules: RoleRules;
  readonly providers: ProviderTable;
  /** Throws an S3Error unless a tenant may register this issuer. */
  readonly checkIssuer: (issuer: string) => void;
  readonly keys: KeyRecords;
  /** The keys of the configuration and those created at run time, but not Spinifex's. */
  readonly ownKeys: CredentialSource;
  readonly keyUses: Pick<KeyUses, 'lastUseOf'>;
  readonly isFinalized: () => boolean;
  /** Throws if the metadata store is full. */
  readonly requireCapacity: () => void;
}

export interface IamSource {
  /** Absent: every IAM operation that manages an account is refused. */
  readonly iam?: IamParts;
}
