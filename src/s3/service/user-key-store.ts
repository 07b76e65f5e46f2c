// Declares what the service needs from the store of the keys that tenants manage (cluster/user-keys.ts).

import type { AccessKeyRecord } from '../../contracts/records.ts';
import type { AssumedRole } from '../../contracts/sessions.ts';

/** What signed a request: a long-lived key, or the session of a role. */
export type KeyCaller = { readonly account: string } & (
  | { readonly keyId: string }
  | { readonly sessionId: string; readonly issuedMs: number; readonly role: AssumedRole }
);

export interface UserKey {
  readonly id: string;
  readonly isActive: boolean;
  /** Absent for a key of the configuration file. */
  readonly created?: string;
  /** Set for the key of a role. */
  readonly expires?: string | undefined;
}

/** The keys of one user. A key of another user is `NoSuchEntity`. */
export interface KeysOfUser {
  readonly account: string;
  readonly userName: string;
  /** The record that holds the user's policy. Undefined for a role and for a configured key. */
  readonly record: AccessKeyRecord | undefined;
  /** By id, from the view. */
  list(): readonly UserKey[];
  /** `confirm` runs after the key is stored. If it throws, the key is removed again. */
  create(
    confirm: () => Promise<unknown>,
  ): Promise<UserKey & { readonly created: string; readonly secret: string }>;
  setActive(id: string, isActive: boolean): Promise<void>;
  delete(id: string): Promise<void>;
}

export interface UserKeyStore {
  /**
   * The keys of the caller's user, or of `other`, a user from CreateUser that the caller may manage. Throws
   * `AccessDenied` for a caller that cannot have keys here.
   */
  keysOf(caller: KeyCaller, other?: AccessKeyRecord): KeysOfUser;
  /** When a key that the session of a role creates now expires. Throws like `keysOf`. */
  expiryFor(caller: KeyCaller): string;
  /** For the ARN of a key that no longer works: that of a key which replaced it in a rotation, if any. */
  successorOf(account: string, principalArn: string): string | undefined;
  /** Throws `PolicyProblem` if a policy names a key that a tenant created: only its user is a principal. */
  refuseAsPrincipals(policy: string): void;
}
