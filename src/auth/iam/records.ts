// Declares the records of Spinifex's IAM buckets, limited to the fields that affect access to S3. The samples
// in test/support/spinifex-records.json show what Spinifex 1.29 writes.

import { isRootArn } from '../identity.ts';
import { parsePrincipalArn, type GrantSource, type PolicyRecord, type PrincipalName } from './grants.ts';
import { DENIES_EVERYTHING, recordReader, type Fields, type RecordReader } from './record-fields.ts';

/** The buckets, by what is in them. */
export const IAM_BUCKETS = {
  accessKeys: 'spinifex-iam-access-keys',
  users: 'spinifex-iam-users',
  groups: 'spinifex-iam-groups',
  roles: 'spinifex-iam-roles',
  policies: 'spinifex-iam-policies',
  sessions: 'spinifex-iam-session-credentials',
  accounts: 'spinifex-accounts',
} as const;

export type IamBucket = keyof typeof IAM_BUCKETS;

/** The key that holds a bucket's format version as a decimal number. It is not a record. */
export const VERSION_KEY = '_version';
/** The newest version that is known here. */
export const KNOWN_VERSION = 1;

interface AccessKeyRecord {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly userName: string;
  readonly accountId: string;
  readonly active: boolean;
}

export interface UserRecord extends GrantSource {
  readonly userName: string;
  readonly userId: string;
  readonly arn: string;
  readonly groups: readonly string[];
  /** Rounded down to a whole second. */
  readonly createdMs: number;
}

export interface SpinifexRoleRecord extends GrantSource {
  readonly roleName: string;
  readonly roleId: string;
  readonly arn: string;
}

interface AccountRecord {
  /** `unknown` if the record cannot be read, and `removed` if Spinifex has deleted it. */
  readonly status: 'ACTIVE' | 'SUSPENDED' | 'TERMINATING' | 'unknown' | 'removed';
}

export interface UserSession {
  readonly kind: 'user';
  readonly userName: string;
  /** Only versions after Spinifex 1.17 store it. */
  readonly userId: string | undefined;
  readonly createdMs: number;
}

export interface RoleSession {
  readonly kind: 'role';
  readonly assumedRoleArn: string;
  readonly roleArn: string;
  readonly roleId: string;
}

interface SessionRecord {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly tokenMark: string;
  readonly accountId: string;
  readonly expiresMs: number;
  readonly of: UserSession | RoleSession;
}

export interface Records {
  readonly accessKeys: AccessKeyRecord;
  readonly users: UserRecord;
  readonly groups: GrantSource;
  readonly roles: SpinifexRoleRecord;
  readonly policies: PolicyRecord;
  readonly sessions: SessionRecord;
  readonly accounts: AccountRecord;
}

export const READERS: { readonly [Kind in IamBucket]: RecordReader<Records[Kind]> } = {
  accessKeys: recordReader((fields) => ({
    accessKeyId: fields.text('access_key_id'),
    secretAccessKey: fields.secret('secret_access_key'),
    userName: fields.text('user_name'),
    accountId: fields.account('account_id'),
    active: fields.oneOf('status', ['Active', 'Inactive']) === 'Active',
  })),
  users: recordReader((fields) => ({
    userName: fields.text('user_name'),
    userId: fields.text('user_id'),
    arn: isRootArn(fields.text('arn')) ? fields.text('arn') : arnOf(fields, 'arn', 'user'),
    groups: fields.texts('groups'),
    createdMs: fields.timeMs('created_at'),
    ...grantsOf(fields),
  })),
  groups: recordReader(grantsOf, { attachedPolicies: [], inlinePolicies: [DENIES_EVERYTHING] }),
  roles: recordReader((fields) => ({
    roleName: fields.text('role_name'),
    roleId: fields.text('role_id'),
    arn: arnOf(fields, 'arn', 'role'),
    ...grantsOf(fields),
  })),
  policies: recordReader((fields) => ({ arn: fields.text('arn'), policy: fields.policy('policy_document') })),
  sessions: recordReader((fields) => ({
    accessKeyId: fields.text('access_key_id'),
    secretAccessKey: fields.secret('secret_encrypted'),
    tokenMark: fields.text('session_token_hmac'),
    accountId: fields.account('account_id'),
    expiresMs: fields.timeMs('expires_at'),
    of: principalOfSession(fields),
  })),
  accounts: recordReader<AccountRecord>(
    (fields) => ({ status: fields.oneOf('status', ['ACTIVE', 'SUSPENDED', 'TERMINATING']) }),
    { status: 'unknown' },
  ),
};

function grantsOf(fields: Fields): GrantSource {
  return {
    attachedPolicies: fields.texts('attached_policies'),
    inlinePolicies: fields.policies('inline_policies'),
  };
}

function principalOfSession(fields: Fields): UserSession | RoleSession {
  if (fields.oneOf('principal_type', ['user', 'assumed-role'], 'assumed-role') === 'user') {
    const [userName, userId] = [fields.text('session_name'), fields.optionalText('user_id')];
    return { kind: 'user', userName, userId, createdMs: fields.timeMs('created_at') };
  }
  return {
    kind: 'role',
    assumedRoleArn: arnOf(fields, 'assumed_role_arn', 'session'),
    roleArn: arnOf(fields, 'underlying_role_arn', 'role'),
    roleId: fields.text('role_id'),
  };
}

function arnOf(fields: Fields, field: string, kind: PrincipalName['kind']): string {
  const expected = `the ARN of a ${kind} in printable ASCII`;
  return fields.matching(field, expected, (arn) => parsePrincipalArn(arn)?.kind === kind);
}
