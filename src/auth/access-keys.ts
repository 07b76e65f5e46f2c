// Resolves access keys that were created at run time to a credential and an identity. Other modules store and
// change their records.
//
// Invariants:
//   1. A key that is no longer valid, cannot be read, or was encrypted for another cluster is treated as
//      unknown.
//   2. A change to a record takes effect as soon as this node sees it. Nothing derived from a record is
//      cached beyond that record.

import type { AccessKeyRecord } from '../contracts/records.ts';
import type { Logger } from '../platform/log.ts';
import { principalArnOf, type Credential, type CredentialSource } from './credentials.ts';
import { isRootArn, type Identity, type IdentitySource } from './identity.ts';
import { parseIdentityPolicy, type Policy } from './policy/document.ts';
import { accountCaller } from './policy/principal.ts';
import type { SecretCipher } from './secret-cipher.ts';

/** Where records come from. */
export interface AccessKeyRecords {
  /** At once where it is known here. */
  find(id: string): AccessKeyRecord | undefined | Promise<AccessKeyRecord | undefined>;
  hasAccount(account: string): boolean;
}

export interface AccessKeysOptions {
  readonly records: AccessKeyRecords;
  readonly cipher: SecretCipher;
  readonly nowMs: () => number;
  readonly log: Logger;
}

const PRINCIPAL = /^arn:aws:iam::(\d{12}):user\/([^/]+)$/;
/** Of a policy that cannot be read: it may have been a refusal. */
const NOTHING: readonly Policy[] = [];

interface Known {
  readonly credential: Credential;
  readonly identity: Identity;
}

export class AccessKeys implements CredentialSource, IdentitySource {
  readonly #options: AccessKeysOptions;
  readonly #known = new WeakMap<AccessKeyRecord, Known | 'unreadable'>();

  constructor(options: AccessKeysOptions) {
    this.#options = options;
  }

  /** These keys are permanent: one that comes with a session token is not ours. */
  find(id: string, sessionToken?: string): Credential | undefined | Promise<Credential | undefined> {
    if (sessionToken !== undefined) return undefined;
    return whenThere(this.#options.records.find(id), (record) => this.#valid(record)?.credential);
  }

  identityOf(
    account: string,
    principalArn: string | undefined,
  ): Identity | undefined | Promise<Identity | undefined> {
    const { records } = this.#options;
    if (principalArn === undefined || isRootArn(principalArn))
      return records.hasAccount(account) ? { caller: accountCaller(account) } : undefined;
    const [, named, id] = PRINCIPAL.exec(principalArn) ?? [];
    if (named !== account || id === undefined) return undefined;
    return whenThere(records.find(id), (record) =>
      record.account === account ? this.#valid(record)?.identity : undefined,
    );
  }

  #valid(record: AccessKeyRecord): Known | undefined {
    const { expires } = record;
    if (expires !== undefined && Date.parse(expires) <= this.#options.nowMs()) return undefined;
    let known = this.#known.get(record);
    if (known === undefined) {
      known = this.#read(record);
      this.#known.set(record, known);
    }
    return known === 'unreadable' ? undefined : known;
  }

  #read(record: AccessKeyRecord): Known | 'unreadable' {
    const { id, account, policy } = record;
    const secretAccessKey = this.#options.cipher.decrypt(id, record.secret);
    if (secretAccessKey === undefined) {
      this.#options.log.error(
        'access key rejected: its secret is corrupt or was encrypted for another cluster',
        {
          id,
        },
      );
      return 'unreadable';
    }
    const principalArn = principalArnOf(account, id);
    const caller = { accountId: account, arns: [principalArn], actsAsAccount: policy === undefined };
    const user = { caller, userName: id, userId: id };
    return {
      credential: {
        accessKeyId: id,
        secretAccessKey,
        accountId: account,
        principalArn,
        displayName: account,
      },
      identity: policy === undefined ? user : { ...user, policies: this.#policies(id, policy) },
    };
  }

  #policies(id: string, text: string): readonly Policy[] {
    try {
      return [parseIdentityPolicy(text)];
    } catch (error) {
      this.#options.log.error('the policy of an access key cannot be read: all its requests are denied', {
        id,
        error,
      });
      return NOTHING;
    }
  }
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
      PRINCIPAL.exec(principalArn ?? '')?.[2]?.startsWith(idPrefix) === true ? 'suspended' : undefined,
  };
}

/** Without a turn of the event loop where the record is here. */
function whenThere<T>(
  record: AccessKeyRecord | undefined | Promise<AccessKeyRecord | undefined>,
  read: (record: AccessKeyRecord) => T | undefined,
): T | undefined | Promise<T | undefined> {
  if (record instanceof Promise) return record.then((found) => found && read(found));
  return record && read(record);
}
