// Looks up access keys and their owners.
//
// `CredentialSource` is the lookup interface. This module implements it for the `[[auth]]` entries of the
// configuration; access-keys.ts and iam/iam-identities.ts supply the other keys. sigv4.ts verifies
// signatures, and authorize.ts checks permissions.

import { ACCOUNT_ID_PATTERN } from '../base/core/ids.ts';
import { type ConfiguredGrant, policyOfGrants } from './configured-policy.ts';
import {
  type AccountDirectory,
  type Identity,
  type IdentitySource,
  isRootArn,
  type ResolvedIdentity,
} from './identity.ts';
import { accountCaller } from './policy/principal.ts';
import { invalidConfig } from '../base/core/errors.ts';

/** An access key, and the identity of the requests that it signs. */
export interface Credential {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Twelve digits. */
  readonly accountId: string;
  readonly principalArn: string;
  /** What ListBuckets shows as the owner's name. */
  readonly displayName: string;
  /** Set for a session that the cluster issued. The node derives the session's permissions from it. */
  readonly sessionToken?: string;
}

type CallerFields = Pick<Credential, 'accountId' | 'principalArn' | 'sessionToken'>;

/** What the context of a call says about the holder of a credential. */
export function callerFieldsOf({ accountId, principalArn, sessionToken }: Credential): CallerFields {
  return sessionToken === undefined ? { accountId, principalArn } : { accountId, principalArn, sessionToken };
}

/** One `[[auth]]` entry. */
export interface CredentialEntry {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly accountId: string;
  readonly displayName?: string | undefined;
  /** An address by which ACLs may name the account. */
  readonly email?: string | undefined;
  /** What the key may do. Absent: whatever the account may do. */
  readonly policy?: readonly ConfiguredGrant[] | undefined;
}

/** Finds the owner of an access key; `undefined`: unknown. A failure of the source itself is thrown. */
export interface CredentialSource {
  /** A key or session that has expired within the last `heldMs` is still found (`RequestOrigin`). */
  find(
    accessKeyId: string,
    sessionToken?: string,
    heldMs?: number,
  ): Credential | undefined | Promise<Credential | undefined>;
}

/** The ids that `Credential=<key>/<date>/…` can carry unambiguously. */
const ACCESS_KEY_ID_PATTERN = /^[A-Za-z0-9._@+-]{3,128}$/;

/** The credentials of the configuration file; they never change while the process runs. */
export class ConfiguredCredentials implements CredentialSource, IdentitySource, AccountDirectory {
  readonly #byAccessKey = new Map<string, Credential>();
  readonly #identities = new Map<string, Identity>();
  readonly #accounts = new Map<string, Identity>();
  readonly #displayNames = new Map<string, string>();
  readonly #emails = new Map<string, string>();

  constructor(entries: readonly CredentialEntry[]) {
    for (const entry of entries) {
      const credential = credentialOf(entry);
      if (this.#byAccessKey.has(credential.accessKeyId)) {
        throw invalidConfig(`access key ${credential.accessKeyId} is given twice`);
      }
      this.#byAccessKey.set(credential.accessKeyId, credential);
      this.#identities.set(credential.principalArn, identityOf(credential, entry));
      const { accountId } = credential;
      this.#accounts.set(accountId, { caller: accountCaller(accountId) });
      if (!this.#displayNames.has(accountId)) this.#displayNames.set(accountId, credential.displayName);
      if (entry.email !== undefined) this.#emails.set(entry.email.toLowerCase(), accountId);
    }
  }

  /** Configured keys are permanent, so a request with a session token belongs to another source. */
  find(accessKeyId: string, sessionToken?: string): Credential | undefined {
    return sessionToken === undefined ? this.#byAccessKey.get(accessKeyId) : undefined;
  }

  identityOf(accountId: string, principalArn: string | undefined): Identity | undefined {
    if (principalArn === undefined || isRootArn(principalArn)) return this.#accounts.get(accountId);
    return this.#identities.get(principalArn);
  }

  principalOf(accessKeyId: string): string | undefined {
    return this.#byAccessKey.get(accessKeyId)?.principalArn;
  }

  accountOf(name: string): string | undefined {
    if (this.#accounts.has(name)) return name;
    return this.#byAccessKey.get(name)?.accountId ?? this.#emails.get(name.toLowerCase());
  }

  displayNameOf(accountId: string): string {
    return this.#displayNames.get(accountId) ?? accountId;
  }
}

/**
 * The principal of a configured access key. The key id makes it unique, because each key has its own policy.
 */
export function principalArnOf(accountId: string, accessKeyId: string): string {
  return `arn:aws:iam::${accountId}:user/${accessKeyId}`;
}

function credentialOf(entry: CredentialEntry): Credential {
  if (!ACCESS_KEY_ID_PATTERN.test(entry.accessKeyId)) {
    throw invalidConfig(`access key id ${JSON.stringify(entry.accessKeyId)} is malformed`);
  }
  if (!ACCOUNT_ID_PATTERN.test(entry.accountId)) {
    throw invalidConfig(`account of ${entry.accessKeyId} must be twelve digits`);
  }
  if (entry.secretAccessKey === '') {
    throw invalidConfig(`secret of ${entry.accessKeyId} is empty`);
  }
  return {
    accessKeyId: entry.accessKeyId,
    secretAccessKey: entry.secretAccessKey,
    accountId: entry.accountId,
    principalArn: principalArnOf(entry.accountId, entry.accessKeyId),
    displayName: entry.displayName ?? entry.accountId,
  };
}

function identityOf({ accountId, principalArn, accessKeyId }: Credential, entry: CredentialEntry): Identity {
  const { policy } = entry;
  // A key without a policy list acts as its account; its own ARN still tells it apart in bucket policies and
  // logs.
  return {
    caller: { accountId, arns: [principalArn], actsAsAccount: policy === undefined },
    userName: accessKeyId,
    userId: accessKeyId,
    ...(policy === undefined ? {} : { policies: [policyOfGrants(policy)] }),
  };
}

/** Asks several sources, one after the other. */
export class IdentityChain implements CredentialSource, IdentitySource {
  readonly #sources: readonly (CredentialSource & IdentitySource)[];

  constructor(sources: readonly (CredentialSource & IdentitySource)[]) {
    this.#sources = sources;
  }

  find(accessKeyId: string, sessionToken?: string, heldMs?: number): ReturnType<CredentialSource['find']> {
    return firstOf<Credential>(this.#sources, (source) => source.find(accessKeyId, sessionToken, heldMs));
  }

  identityOf(
    accountId: string,
    principalArn: string | undefined,
    heldMs?: number,
  ): ReturnType<IdentitySource['identityOf']> {
    return firstOf<ResolvedIdentity>(this.#sources, (source) =>
      source.identityOf(accountId, principalArn, heldMs),
    );
  }
}

/** Returns the first answer. It stays synchronous as long as the sources do. */
function firstOf<Answer extends object | string>(
  sources: readonly (CredentialSource & IdentitySource)[],
  ask: (source: CredentialSource & IdentitySource) => Answer | undefined | Promise<Answer | undefined>,
): Answer | undefined | Promise<Answer | undefined> {
  for (const [index, source] of sources.entries()) {
    const answer = ask(source);
    if (answer instanceof Promise) {
      const rest = sources.slice(index + 1);
      return answer.then((found) => found ?? firstOf(rest, ask));
    }
    if (answer !== undefined) return answer;
  }
  return undefined;
}
