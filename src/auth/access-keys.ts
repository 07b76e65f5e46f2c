// Resolves access keys that were created at run time to a credential and an identity. Other modules store and
// change their records.
//
// A key that a tenant created signs under its own ARN, and resolves to the identity of its user: that of the
// user's first key, or of a role (docs/internals/decisions/0049-user-keys.md).
//
// Invariants:
//   1. A key that is no longer valid, cannot be read, or was encrypted for another cluster is treated as
//      unknown.
//   2. A change to a record takes effect as soon as this node sees it. Nothing derived from a record is
//      cached beyond that record.
//   3. A credential depends only on the key's own record, so that a gateway needs no other. Only the identity
//      shows whether the key's user still exists.

import { importedKeyOf, USER_POLICY_NAME, userIdOf } from '../contracts/iam.ts';
import { isFirstKeyOf, type KeyDerivation } from '../contracts/key-derivation.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import type { AssumedRole } from '../contracts/sessions.ts';
import { whenResolved, type MaybePromise } from '../base/core/maybe-promise.ts';
import { getOrCreate } from '../base/core/maps.ts';
import type { Logger } from '../base/platform/log.ts';
import { hasConfiguredUser } from './configured-user.ts';
import {
  principalArnOf,
  type ConfiguredCredentials,
  type Credential,
  type CredentialSource,
} from './credentials.ts';
import { isRootArn, type Identity, type IdentitySource, type ResolvedIdentity } from './identity.ts';
import { parseIdentityPolicy, type Policy } from './policy/document.ts';
import { withoutExplicitDenies } from './policy/inline-sum.ts';
import { parseKeyPolicy } from './policy/key-scope.ts';
import { accountCaller } from './policy/principal.ts';
import type { SecretCipher } from './secret-cipher.ts';
import { isFutureStamp } from '../base/core/time-stamps.ts';
import { isoTimeMs } from '../base/core/time-text.ts';

export interface AccessKeyRecords {
  /** Returns synchronously if the local view shows the key as active. */
  find(id: string): MaybePromise<AccessKeyRecord | undefined>;
  /**
   * The record of a user's first key. Returns synchronously if the local view has it, whatever its status.
   * Undefined only if a current view lacks it.
   */
  findUser(id: string): MaybePromise<AccessKeyRecord | undefined>;
  hasAccount(account: string): boolean;
}

export interface AccessKeysOptions {
  readonly records: AccessKeyRecords;
  readonly configured: ConfiguredCredentials;
  /** Undefined if the key has expired, or the role has ended its sessions of that time. */
  readonly roleIdentity: (
    key: AccessKeyRecord,
    role: AssumedRole,
    heldMs: number,
  ) => MaybePromise<Identity | undefined>;
  readonly cipher: SecretCipher;
  readonly nowMs: () => number;
  readonly logger: Logger;
}

const PRINCIPAL = /^arn:aws:iam::(\d{12}):user\/([^/]+)$/;
/** Replaces an unreadable policy. It allows nothing, because that policy may have contained a Deny. */
const NOTHING: readonly Policy[] = [];

/** The id of the key that signs under this ARN; undefined if the ARN has another form. */
export function keyIdOfArn(principalArn: string | undefined): string | undefined {
  return PRINCIPAL.exec(principalArn ?? '')?.[2];
}

export class AccessKeys implements CredentialSource, IdentitySource {
  readonly #options: AccessKeysOptions;
  readonly #credentials = new WeakMap<AccessKeyRecord, Credential | 'unreadable'>();
  /** The identities of the users that these records, or entries of the configuration, define. */
  readonly #users = new WeakMap<AccessKeyRecord, Identity | 'removed'>();
  /** By the identity of the user. */
  readonly #derived = new WeakMap<Identity, Identity>();

  constructor(options: AccessKeysOptions) {
    this.#options = options;
  }

  /** These keys are permanent, so a request with a session token belongs to another source. */
  find(id: string, sessionToken?: string, heldMs = 0): MaybePromise<Credential | undefined> {
    if (sessionToken !== undefined) return undefined;
    return whenResolved(
      this.#options.records.find(id),
      (record) => record && this.#credential(record, heldMs),
    );
  }

  identityOf(
    account: string,
    principalArn: string | undefined,
    heldMs = 0,
  ): MaybePromise<ResolvedIdentity | undefined> {
    const { records } = this.#options;
    if (principalArn === undefined || isRootArn(principalArn))
      return records.hasAccount(account) ? { caller: accountCaller(account) } : undefined;
    const [, named, id] = PRINCIPAL.exec(principalArn) ?? [];
    if (named !== account || id === undefined) return undefined;
    return whenResolved(records.find(id), (record) =>
      record?.account === account ? this.#identity(record, heldMs) : undefined,
    );
  }

  #identity(record: AccessKeyRecord, heldMs: number): MaybePromise<ResolvedIdentity | undefined> {
    if (record.status !== undefined) return 'suspended';
    if (this.#credential(record, heldMs) === undefined) return undefined;
    if (record.derived === undefined) return this.#user(record);
    return whenResolved(this.#userOf(record, record.derived, heldMs), (user) => {
      if (user === undefined) return 'suspended';
      const identity = this.#derived.get(user) ?? { ...user, neverOperator: true };
      this.#derived.set(user, identity);
      return identity;
    });
  }

  #userOf(
    record: AccessKeyRecord,
    derived: KeyDerivation,
    heldMs: number,
  ): MaybePromise<Identity | undefined> {
    const { records, roleIdentity } = this.#options;
    if (derived.role !== undefined) return roleIdentity(record, derived.role, heldMs);
    if (derived.userCreated === undefined) return this.#user(record);
    return whenResolved(records.findUser(derived.user), (first) =>
      isFirstKeyOf(record, first) && !this.#hasExpired(first, heldMs) ? this.#user(first) : undefined,
    );
  }

  #user(record: AccessKeyRecord): Identity | undefined {
    const user = getOrCreate(this.#users, record, () => this.#readUser(record) ?? 'removed');
    return user === 'removed' ? undefined : user;
  }

  #readUser(record: AccessKeyRecord): Identity | undefined {
    const { id, account, policy, expires, derived } = record;
    if (derived !== undefined) {
      if (!hasConfiguredUser(record, this.#options)) return undefined;
      return this.#options.configured.identityOf(account, principalArnOf(account, derived.user));
    }
    const [userName, userId] = record.iam === undefined ? [id, id] : [record.name, userIdOf(record)];
    const arns = [principalArnOf(account, userName)];
    const caller = { accountId: account, arns, actsAsAccount: policy === undefined };
    const expiry = expires !== undefined && { keyExpiresMs: isoTimeMs(expires) };
    const ofIam = record.iam && {
      tags: record.iam.tags,
      isFromUserAdd: record.iam.policies.some(({ name }) => name === USER_POLICY_NAME),
    };
    const user = { caller, userName, userId, userRecordId: id, ...expiry, ...ofIam };
    if (policy === undefined) return user;
    if (record.iam === undefined) return { ...user, policies: this.#policies(id, policy, parseKeyPolicy) };
    if (importedKeyOf(record) === undefined) return { ...user, policies: this.#policies(id, policy) };
    return withMinioRules(user, this.#policies(id, withoutExplicitDenies(policy, record.iam.policies)));
  }

  #hasExpired({ created, expires, holder, derived }: AccessKeyRecord, heldMs: number): boolean {
    if (expires === undefined) return false;
    const nowMs = this.#options.nowMs();
    if (isoTimeMs(expires) <= nowMs - heldMs) return true;
    // A key that a session created while the clock was ahead would outlast the limit of its role.
    return (holder ?? derived?.role) !== undefined && isFutureStamp(isoTimeMs(created), nowMs);
  }

  #credential(record: AccessKeyRecord, heldMs: number): Credential | undefined {
    if (record.status !== undefined || this.#hasExpired(record, heldMs)) return undefined;
    let credential = this.#credentials.get(record);
    if (credential === undefined) {
      credential = this.#readCredential(record);
      this.#credentials.set(record, credential);
    }
    return credential === 'unreadable' ? undefined : credential;
  }

  #readCredential({ id, account, secret }: AccessKeyRecord): Credential | 'unreadable' {
    const { cipher, logger } = this.#options;
    const secretAccessKey = cipher.decrypt(id, secret);
    if (secretAccessKey === undefined) {
      logger.error('access key rejected: its secret is corrupt or was encrypted for another cluster', { id });
      return 'unreadable';
    }
    const principalArn = principalArnOf(account, id);
    return { accessKeyId: id, secretAccessKey, accountId: account, principalArn, displayName: account };
  }

  #policies(id: string, text: string, parse = parseIdentityPolicy): readonly Policy[] {
    try {
      return [parse(text)];
    } catch (error) {
      this.#options.logger.error('the policy of an access key cannot be read: all its requests are denied', {
        id,
        error,
      });
      return NOTHING;
    }
  }
}

/** MinIO applies bucket policies to anonymous requests only, so the user's own policy is a boundary. */
function withMinioRules(user: Identity, policies: readonly Policy[]): Identity {
  return { ...user, policies: policies.map((one) => ({ ...one, boundary: 'identity' })), isFromMinio: true };
}

/**
 * The last source of a chain. It refuses the principal of a key with this prefix that no other source knows.
 * A gateway whose view lags still accepts the signature of a revoked key, and a bucket policy may still name
 * its principal.
 */
export function revokedKeys(idPrefix: string): CredentialSource & IdentitySource {
  return {
    find: () => undefined,
    identityOf: (_account, principalArn) =>
      keyIdOfArn(principalArn)?.startsWith(idPrefix) === true ? 'suspended' : undefined,
  };
}
