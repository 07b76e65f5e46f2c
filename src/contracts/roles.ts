// The roles, OIDC providers and session revocations that are stored in the metadata, their ARNs, and the
// limits on them.

import { iamIdentityFields, iamProviderFields } from './iam.ts';
import { count, fields, list, mapOf, text, type TypeOf } from './stored-fields.ts';

/** Of one cluster. Every node keeps these records in memory. */
export const ROLES_MAX = 5_000;
export const PROVIDERS_MAX = 100;
/** With these two, a page of roles fits into one message. */
export const ROLES_PER_PAGE_MAX = 100;
export const ROLE_WARNINGS_MAX = 5;

export const ROLE_NAME = '[A-Za-z0-9_+=,.@-]{1,64}';
/** AWS's limits for the longest session of a role. The lower one is also the default. */
export const ROLE_SESSION_SECONDS = { min: 3_600, max: 43_200 } as const;
/** The limits of `maxKeySeconds`, and its value for a role that sets none. */
export const ROLE_KEY_SECONDS = { min: 3_600, max: 365 * 86_400, default: 30 * 86_400 } as const;
/** No session of any kind lasts longer. Revocations are removed on that assumption. */
export const SESSION_SECONDS_MAX = 129_600;

const ROLE_ARN = new RegExp(`^arn:aws:iam::(\\d{12}):role/(${ROLE_NAME})$`);
const PROVIDER_ARN = /^arn:aws:iam::(\d{12}):oidc-provider\/([!-~]{1,255})$/;

export const roleFields = fields(
  {
    /** Random, so that the sessions of a deleted role never belong to a new role of the same name. */
    id: text,
    account: text,
    name: text,
    description: text,
    created: text,
    /** Who may assume the role, as JSON. */
    trustPolicy: text,
    /**
     * For the ARN of each key and role in the trust policy, its `principalId` when the policy was set. The
     * policy does not admit a later key or role with the same ARN.
     */
    trustedIds: mapOf(text),
    /** What its sessions may do, as JSON. It is never empty. */
    policy: text,
    maxSessionSeconds: count,
    /** A session is valid only while the role has the generation in which it was issued. */
    generation: count,
  },
  {
    /** How long an access key lasts that a session creates. */
    maxKeySeconds: count,
    /** Set if the tenant manages the role. */
    iam: iamIdentityFields,
  },
);
export type RoleRecord = TypeOf<typeof roleFields> & { readonly v: 1 };

export const providerFields = fields(
  {
    /** Random. */
    id: text,
    account: text,
    /** Exactly as in the `iss` claim of its tokens. */
    issuer: text,
    audiences: list(text),
    created: text,
  },
  {
    /** Set if the tenant manages the provider. */
    iam: iamProviderFields,
    /** CA certificates in PEM format. */
    ca: text,
    /** Where its JWKS is, if discovery is not to be used. */
    jwksUrl: text,
    /** A static JWKS, as JSON. */
    keys: text,
    console: fields(
      {
        name: text,
        clientId: text,
        scopes: list(text),
        groupsClaim: text,
        roles: list(fields({ group: text, role: text }, {})),
      },
      /** Encrypted with `SecretCipher`. */
      { clientSecret: text },
    ),
  },
);
export type ProviderRecord = TypeOf<typeof providerFields> & { readonly v: 1 };

/** The note of a revocation, or of the revocation clock (metadata/tables/revoked-sessions.ts). */
export interface RevocationRecord {
  readonly v: 1;
  readonly hour: number;
  /** For a subject: the time of the revocation. Tokens that its provider issued until then are refused. */
  readonly atMs?: number;
}

/** Identifies a role by its name, or a provider by its `providerName`. */
export interface NameInAccount {
  readonly account: string;
  readonly name: string;
}

/** `get` and `list` answer from the local view, without a barrier. */
interface AccountTable<Stored> {
  /** Returns the same object until the record changes. */
  get(account: string, name: string): Stored | undefined;
  /** Ordered by account and name. */
  list(): readonly Stored[];
  /** Resolves when `get` and `list` have every change that was acknowledged before the call. */
  catchUp(): Promise<unknown>;
  /**
   * Creates, replaces or removes a record by compare-and-set; `changed` may be called more than once, and may
   * throw to refuse. The change is in the view when this resolves.
   */
  change(
    account: string,
    name: string,
    changed: (before: Stored | undefined) => Stored | undefined,
  ): Promise<void>;
}

export interface RoleTable extends AccountTable<RoleRecord> {
  /**
   * Tells the key or role that has an ARN now from earlier ones with that ARN. For an assumed role it is that
   * of the role. Undefined if the view has no such record, as for a key of the configuration file.
   */
  principalId(arn: string): string | undefined;
}

/** The name of a provider is `providerName(issuer)`. */
export type ProviderTable = AccountTable<ProviderRecord>;

/** `has`, `revisionOf`, `epoch` and `revision` answer from the local view, without a barrier. */
export interface RevokedSessionTable {
  /** Whether the session with this access key id was revoked singly, or the holder with this name. */
  has(id: string): boolean;
  /** Of a revocation that the table has. It changes whenever the revocation is repeated. */
  revisionOf(id: string): number;
  /** `atMs` of a revocation; Infinity if the revocation cannot be read. */
  timeOf(id: string): number | undefined;
  /**
   * A session is valid only in the epoch in which it was issued. A restore of the metadata may have lost
   * revocations, so it begins a new epoch. The value is a short text, and empty before the first restore.
   */
  epoch(): string;
  /** The revocation clock, for a new session. */
  hour(): number;
  /** Whether the revocation of a session from that hour may have been removed. */
  hasForgotten(hour: number): boolean;
  /** How many revocations the view has. */
  count(): number;
  /** No limit refuses it. The revocation is in the view when this resolves. */
  add(id: string): Promise<'added' | 'present'>;
  /**
   * Like `add`, but also writes a revocation that is present. A subject
   * has `atMs`, the time of its revocation.
   */
  addHolder(id: string, atMs?: number): Promise<void>;
}

export function roleArn({ account, name }: NameInAccount): string {
  return `arn:aws:iam::${account}:role/${name}`;
}

/** Undefined for anything but the ARN of a role without a path. */
export function parseRoleArn(arn: string): NameInAccount | undefined {
  const [, account, name] = ROLE_ARN.exec(arn) ?? [];
  return account === undefined || name === undefined ? undefined : { account, name };
}

/** The issuer without its scheme and last slash. ARNs and condition keys may keep that slash. */
export function providerName(issuer: string): string {
  return issuer.replace(/^https?:\/\//, '').replace(/\/$/, '');
}

/** As at AWS, it keeps the last slash of an issuer such as Auth0's. */
export function providerArn({ account, issuer }: Pick<ProviderRecord, 'account' | 'issuer'>): string {
  return `arn:aws:iam::${account}:oidc-provider/${issuer.replace(/^https?:\/\//, '')}`;
}

export function parseProviderArn(arn: string): NameInAccount | undefined {
  const [, account, name] = PROVIDER_ARN.exec(arn) ?? [];
  return account === undefined || name === undefined ? undefined : { account, name: name.replace(/\/$/, '') };
}
