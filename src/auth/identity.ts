// The types that describe an identity and its permissions within its account.
//
// Authentication is done elsewhere: by the request's signature, or on NATS by its envelope.

import type { IamTag } from '../contracts/iam.ts';
import type { AssumedRole, SessionClaims } from '../contracts/sessions.ts';
import type { Caller } from './policy/principal.ts';
import type { Policy } from './policy/document.ts';

/** A principal of an account, resolved. */
export interface Identity {
  readonly caller: Caller;
  /**
   * If they are absent, the identity may do whatever its account may. If the list is empty, it grants
   * nothing.
   */
  readonly policies?: readonly Policy[];
  /** Set for a user, not for a session. */
  readonly userName?: string;
  readonly userId?: string;
  /** For a key that was created at run time: the id of the record that holds its user's policy. */
  readonly userRecordId?: string;
  /** The tags of its user or role. A session tag with the same key takes precedence. */
  readonly tags?: readonly IamTag[];
  /** Set if the caller acts as one of the cluster's roles. */
  readonly assumedRole?: AssumedRole;
  /** Set if the caller used a session that the cluster issued. */
  readonly session?: SessionClaims;
  /** When its access key expires, or that of its session. */
  readonly keyExpiresMs?: number;
  /** For the key of a role: when the session that created the key was issued. */
  readonly keyIssuedMs?: number;
  /** It cannot use the admin API, whatever its account and its policies are. */
  readonly neverOperator?: true;
  /**
   * A user that was imported from MinIO, whose rules it keeps: only its own policies grant it anything, it
   * may list the buckets that it can use, and it is told that a key which it may read does not exist.
   */
  readonly isFromMinio?: true;
  /** A user with the policy of `predastore user add`. It may list the buckets that it can use. */
  readonly isFromUserAdd?: boolean;
  /** The identity that signed the request, if it acts here as another account. */
  readonly signer?: Identity;
}

/** `suspended`: its account may do nothing now. */
export type ResolvedIdentity = Identity | 'suspended';

/** Resolves a principal to its identity, synchronously if possible. It throws if the source itself fails. */
export interface IdentitySource {
  /** Without an ARN: the account itself. `undefined`: not a principal of this source. */
  identityOf(
    accountId: string,
    principalArn: string | undefined,
    heldMs?: number,
  ): ResolvedIdentity | undefined | Promise<ResolvedIdentity | undefined>;
}

/** Resolves the names that policies and ACLs use for principals and accounts. */
export interface AccountDirectory {
  /** The principal that an access key of the configuration stands for. */
  principalOf(accessKeyId: string): string | undefined;
  /**
   * The account of a canonical user id, a configured access key or an email address; undefined if it is
   * unknown.
   */
  accountOf(name: string): string | undefined;
  /** What to show of an account in addition to its id. */
  displayNameOf(accountId: string): string;
}

const ACCOUNT_OF_ARN = /^arn:aws[a-z-]*:(?:iam|sts)::(\d{12}):/;
const ROOT_ARN = /^arn:aws[a-z-]*:iam::\d{12}:root$/;

/** The account that a principal's ARN names. */
export function accountOfArn(arn: string): string | undefined {
  return ACCOUNT_OF_ARN.exec(arn)?.[1];
}

/** When the caller's credential ends. Undefined for a permanent key. */
export function expiryOf({ session, keyExpiresMs }: Identity): number | undefined {
  return session === undefined ? keyExpiresMs : Math.min(session.expiresMs, keyExpiresMs ?? Infinity);
}

export function isRootArn(arn: string): boolean {
  return ROOT_ARN.test(arn);
}
