// Stores the access keys that tenants create, and finds a user's keys
// (docs/internals/decisions/0049-user-keys.md).
//
// Invariants:
//   1. A new key copies no permissions. It refers to its user: a key's record, a configured key or a role.
//   2. A secret is returned only if the creator is still valid, and the limits still hold, after the key was
//      stored. So neither a revocation nor a limit loses a race.
//   3. The key of a role expires: after the role's limit, and no later than a key that assumed the role.

import { keyIdOfArn } from '../auth/access-keys.ts';
import { encryptUserSecret, hasConfiguredUser } from '../auth/configured-user.ts';
import { principalArnOf, type ConfiguredCredentials } from '../auth/credentials.ts';
import { mayBeOperatorKey } from '../auth/operator-keys.ts';
import { PolicyProblem } from '../auth/policy/document.ts';
import type { SecretCipher } from '../auth/secret-cipher.ts';
import { personIn } from '../auth/sessions/holders.ts';
import { assumedRecord, roleKeyExpiryMs, type RoleTables } from '../auth/sessions/role-identity.ts';
import { SECRET_REPEAT_MINUTES } from '../contracts/accounts.ts';
import { importedKeyOf } from '../contracts/iam.ts';
import { isFirstKeyOf, type KeyDerivation } from '../contracts/key-derivation.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import { deniedBecause, S3Error } from '../contracts/s3-errors.ts';
import { SESSION_ID_PREFIX, type AssumedRole } from '../contracts/sessions.ts';
import { ACCESS_KEYS_MAX } from '../base/core/limits.ts';
import { isoTimeMs } from '../base/core/time-text.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { AccessKeyTable } from '../metadata/tables/key-tables.ts';
import type { KeyCaller, KeysOfUser, UserKey, UserKeyStore } from '../s3/service/user-key-store.ts';
import {
  ACCESS_KEY_PREFIX,
  descendantsOf,
  lineageAfter,
  newKeyId,
  newSecret,
  type AdminOrigin,
  type Lineage,
} from './key-lineage.ts';
import { deleteKey, removeKeys, withStatus } from './key-removal.ts';
import type { TrustedTime } from '../base/platform/trusted-time.ts';

/** These count only the keys that tenants have created. */
const KEYS_PER_USER_MAX = 10;
const KEYS_PER_ACCOUNT_MAX = 1000;
/** Tenants create no keys once the cluster has this many of any kind, so that operators still can. */
const CLUSTER_KEYS_MAX = ACCESS_KEYS_MAX * 0.9;
/** Each creation removes at most this many records of keys that have ended. */
const PURGED_KEYS_MAX = 64;
/** The age of a new key counts from its creation. */
const NEW_KEY = { finalizedMs: 0 } as const;
const NAMED_KEYS = new RegExp(`(?<=:user/|")${ACCESS_KEY_PREFIX}[A-Z2-7]{16}(?=")`, 'g');

export interface UserKeysParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly keys: AccessKeyTable;
  readonly roleTables: RoleTables;
  readonly configured: ConfiguredCredentials;
  readonly cipher: SecretCipher;
  readonly time: TrustedTime;
}

type RoleKey = Pick<AccessKeyRecord, 'account' | 'created' | 'expires' | 'derived'>;

interface User {
  readonly account: string;
  /** What a key that the caller creates is stored with. */
  readonly derived: KeyDerivation;
  /** The expiry of the key that assumed the caller's role. */
  readonly expires?: string;
  readonly origin?: AdminOrigin;
}

export class UserKeys implements UserKeyStore {
  readonly #parts: UserKeysParts;

  constructor(parts: UserKeysParts) {
    this.#parts = parts;
  }

  keysOf(caller: KeyCaller, other?: AccessKeyRecord): KeysOfUser {
    const own = this.#userOf(caller);
    const user = other === undefined ? own : grantedUser(other, own.derived);
    const { role, userCreated } = user.derived;
    const record = userCreated === undefined ? undefined : this.#parts.keys.get(user.derived.user);
    return {
      account: user.account,
      userName: role?.sessionName ?? (record?.iam === undefined ? user.derived.user : record.name),
      record,
      list: () => this.#list(user),
      create: (confirm) => this.#create(user, confirm),
      setActive: (id, isActive) => this.#setActive(user, id, isActive),
      delete: (id) => this.#delete(user, id),
    };
  }

  /**
   * The newest active key that an operator has created for a user from CreateUser, or else a new one. The
   * record of the user stands as the creator of such a key. The secret of a tenant's key is never returned,
   * and that of an operator's key only in its first minutes.
   */
  async keyForOperator(
    record: AccessKeyRecord,
    createsAnother: boolean,
    origin: AdminOrigin = {},
  ): Promise<{ readonly id: string; readonly secret?: string; readonly isNew: boolean }> {
    const { keys, cipher, time } = this.#parts;
    const [newest] = keys
      .ofAccount(record.account)
      .filter((key) => isFirstKeyOf(key, record) && key.status === undefined)
      .filter((key) => key.derived?.creators.at(-1) === record.id)
      .sort((a, b) => (a.created < b.created ? 1 : -1));
    const secret =
      newest === undefined || createsAnother ? undefined : cipher.decrypt(newest.id, newest.secret);
    if (newest !== undefined && secret !== undefined) {
      // A node whose clock was ahead may have dated the key in the future.
      const isRecent = Math.abs(time.latestMs() - isoTimeMs(newest.created)) < SECRET_REPEAT_MINUTES * 60_000;
      return { id: newest.id, isNew: false, ...(isRecent && { secret }) };
    }
    const key = await this.#create({ ...userOfOperator(record), origin }, async () => {
      if ((await keys.current(record.id))?.created !== record.created)
        throw new S3Error('NoSuchEntity', `The user ${record.name} was removed meanwhile.`);
    });
    return { id: key.id, secret: key.secret, isNew: true };
  }

  expiryFor(caller: KeyCaller): string {
    const created = new Date(this.#parts.time.latestMs()).toISOString();
    const expires = this.#expiryOf({ ...this.#userOf(caller), created }, NEW_KEY);
    if (expires === undefined) throw deniedBecause('The session has ended.');
    return expires;
  }

  successorOf(account: string, principalArn: string): string | undefined {
    const { keys, configured } = this.#parts;
    const id = keyIdOfArn(principalArn);
    if (id === undefined || configured.find(id) !== undefined) return undefined;
    const own = keys.get(id);
    if (own !== undefined && own.status === undefined) return undefined;
    const successor = descendantsOf(keys.ofAccount(account), id, own).find(
      (key) => key.status === undefined && !this.hasEnded(key) && !isOfOtherUser(key, id),
    );
    return successor && principalArnOf(account, successor.id);
  }

  refuseAsPrincipals(policy: string): void {
    for (const [id] of policy.matchAll(NAMED_KEYS)) {
      if (this.#parts.keys.get(id)?.derived === undefined) continue;
      throw new PolicyProblem(
        `Invalid principal in policy: ${id} is an access key of a user or role. Name the ARN that GetCallerIdentity returns for it.`,
      );
    }
  }

  /** Whether a key that a tenant created has lost its user, or is of a role and has expired. */
  readonly hasEnded = (record: AccessKeyRecord): boolean =>
    this.#hasEndedBy(record, this.#parts.time.latestMs());

  #hasEndedBy(record: AccessKeyRecord, timeMs: number): boolean {
    const { keys, roleTables } = this.#parts;
    const { account, derived } = record;
    if (derived === undefined) return false;
    if (derived.userSecret !== undefined) return !hasConfiguredUser(record, this.#parts);
    if (derived.role === undefined) return !isFirstKeyOf(record, keys.get(derived.user));
    const role = assumedRecord(roleTables, account, derived.role);
    return (
      typeof role === 'string' || roleKeyExpiryMs(record, role, roleTables.members.finalizedMs) <= timeMs
    );
  }

  /** When the key of a role expires. Undefined for other keys, and if it has no role. */
  readonly roleKeyExpiry = (key: RoleKey): string | undefined =>
    this.#expiryOf(key, this.#parts.roleTables.members);

  /** When a key stops working: by its own expiry, or by that of its user or role. Undefined for never. */
  readonly keyExpiry = (key: AccessKeyRecord): string | undefined => {
    const user = key.derived && this.#parts.keys.get(key.derived.user);
    return [key.expires, isFirstKeyOf(key, user) ? user.expires : undefined, this.roleKeyExpiry(key)]
      .filter((time) => time !== undefined)
      .sort((a, b) => isoTimeMs(a) - isoTimeMs(b))[0];
  };

  #expiryOf(key: RoleKey, members: RoleTables['members']): string | undefined {
    const role = key.derived?.role && assumedRecord(this.#parts.roleTables, key.account, key.derived.role);
    const expiresMs = typeof role === 'object' ? roleKeyExpiryMs(key, role, members.finalizedMs) : Infinity;
    return expiresMs < Infinity ? new Date(expiresMs).toISOString() : undefined;
  }

  #userOf(caller: KeyCaller): User {
    const { account } = caller;
    if ('role' in caller) {
      const person = this.#personOf(caller.sessionId, caller.role);
      if (person !== undefined)
        return { ...person, account, derived: { ...person.derived, issuedMs: caller.issuedMs } };
    } else {
      const derived = this.#derivedFromKey(caller.keyId, account);
      if (derived !== undefined) return { account, derived };
    }
    throw deniedBecause(
      "Only an access key of this store that no session created, or a role session that a user's valid key or a web identity assumed directly, can manage access keys.",
    );
  }

  /** Undefined unless the key is an active one of this store, and of `account` if that is given. */
  #derivedFromKey(id: string, account?: string): KeyDerivation | undefined {
    const { keys, configured, cipher, random } = this.#parts;
    const entry = configured.find(id);
    const record = keys.get(id);
    if (!isOwnedBy(account, entry?.accountId ?? record?.account)) return undefined;
    const first = { user: id, ...lineageAfter(id, undefined) };
    if (entry !== undefined) return { ...first, userSecret: encryptUserSecret(entry, cipher, random) };
    if (record === undefined || record.status !== undefined || this.hasEnded(record)) return undefined;
    if (record.holder !== undefined) return undefined;
    if (record.derived === undefined) return { ...first, userCreated: record.created };
    return { ...record.derived, ...lineageAfter(id, record.derived) };
  }

  /**
   * Callers choose their session names, so a person is the subject of a web identity, or else a session name
   * of the user who assumed the role. That user's key is a creator too, and must still be valid. A chain
   * of roles or sessions has no keys, because they would survive the revocation of its earlier links.
   */
  #personOf(id: string, role: AssumedRole): Omit<User, 'account'> | undefined {
    const { webIdentity, assumedBy, sessionName } = role;
    if (webIdentity !== undefined) {
      const user = personIn(role, ['web', webIdentity.providerId, webIdentity.subject]);
      return { derived: { user, ...lineageAfter(id, undefined), role } };
    }
    if (role.assumedBySession !== undefined) return undefined;
    const source = this.#derivedFromKey(keyIdOfArn(assumedBy) ?? '');
    if (source === undefined || source.role !== undefined) return undefined;
    const { keys, time } = this.#parts;
    const expires = source.userCreated === undefined ? undefined : keys.get(source.user)?.expires;
    const user = personIn(role, ['key', source.user, sessionName]);
    const derived = { user, ...lineageAfter(id, source), role };
    if (expires === undefined) return { derived };
    return isoTimeMs(expires) > time.latestMs() ? { derived, expires } : undefined;
  }

  #isOf({ account, derived }: User, record: AccessKeyRecord): boolean {
    if (record.account !== account || record.status === 'deleted') return false;
    if (record.derived === undefined)
      return record.id === derived.user && record.created === derived.userCreated;
    return record.derived.user === derived.user && !this.hasEnded(record);
  }

  #list(user: User): readonly UserKey[] {
    const stored = this.#parts.keys
      .ofAccount(user.account)
      .filter((record) => this.#isOf(user, record))
      .map((key) => ({
        id: key.id,
        isActive: key.status === undefined,
        created: key.created,
        expires: this.keyExpiry(key),
      }));
    const configured =
      user.derived.userSecret === undefined ? [] : [{ id: user.derived.user, isActive: true }];
    return [...stored, ...configured].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  async #create(user: User, confirm: () => Promise<unknown>): ReturnType<KeysOfUser['create']> {
    const { keys, cipher, time, random, logger } = this.#parts;
    const { account, derived } = user;
    await this.#purgeEnded(account);
    if (keys.count() >= CLUSTER_KEYS_MAX)
      throw new S3Error('LimitExceeded', 'The cluster has too many access keys. Ask its operator.');
    this.#requireRoom(user, keys.ofAccount(account));
    const [id, secret] = [newKeyId(random, derived.root), newSecret(random)];
    const created = new Date(time.latestMs()).toISOString();
    const encrypted = cipher.encrypt(id, secret, random);
    const expires = this.#expiryOf({ ...user, created }, NEW_KEY);
    const expiry = expires !== undefined && { expires };
    const own = { id, account, name: '', secret: encrypted, created };
    if (!(await keys.add({ v: 2, ...own, ...expiry, derived, ...user.origin }))) throw notStored();
    try {
      const all = keys.ofAccount(account);
      const position = all.findIndex((record) => record.id === id);
      if (position < 0) throw notStored();
      this.#requireRoom(user, all.slice(0, position));
      await confirm();
    } catch (error) {
      await deleteKey(keys, id);
      throw error;
    }
    logger.info('a tenant created an access key', { id, account, creator: derived.creators.at(-1) });
    return { id, isActive: true, created, expires, secret };
  }

  /** The keys of a configured user stay, because the file of this node may be the one that is outdated. */
  async #purgeEnded(account: string): Promise<void> {
    const { keys, time } = this.#parts;
    const ended = keys
      .ofAccount(account)
      .filter(
        (key) =>
          key.derived?.userSecret === undefined &&
          this.#hasEndedBy(key, time.earliestMs(isoTimeMs(key.created))),
      );
    await removeKeys(keys, ended.slice(0, PURGED_KEYS_MAX));
  }

  #requireRoom(user: User, others: readonly AccessKeyRecord[]): void {
    const { keys } = this.#parts;
    const created = others.filter(
      ({ id, derived }) => derived !== undefined && importedKeyOf(keys.get(derived.user)) !== id,
    );
    if (created.filter((record) => this.#isOf(user, record)).length >= KEYS_PER_USER_MAX)
      throw new S3Error(
        'LimitExceeded',
        `A user can create ${KEYS_PER_USER_MAX} access keys. Delete one first.`,
      );
    if (created.length >= KEYS_PER_ACCOUNT_MAX)
      throw new S3Error(
        'LimitExceeded',
        `The users of an account can create ${KEYS_PER_ACCOUNT_MAX} access keys. Delete one first.`,
      );
  }

  async #setActive(user: User, id: string, isActive: boolean): Promise<void> {
    const { keys, logger } = this.#parts;
    const { status, awaitsImport } = this.#changeable(user, id);
    if ((status === undefined) === isActive && awaitsImport !== true) return;
    const changed = await keys.change(id, (before) => {
      if (!this.#isOf(user, before)) throw noSuchKey(id);
      if (!isActive) refuseOperatorKey(before);
      return withStatus(before, isActive ? undefined : 'inactive');
    });
    if (changed === undefined) throw noSuchKey(id);
    const fields = { id, account: user.account, isActive, by: user.derived.creators.at(-1) };
    logger.info('a tenant changed the status of an access key', fields);
  }

  async #delete(user: User, id: string): Promise<void> {
    const { keys, logger } = this.#parts;
    refuseOperatorKey(this.#changeable(user, id));
    if ((await deleteKey(keys, id)) === undefined) throw noSuchKey(id);
    logger.info('a tenant deleted an access key', {
      id,
      account: user.account,
      by: user.derived.creators.at(-1),
    });
  }

  #changeable(user: User, id: string): AccessKeyRecord {
    if (id === user.derived.user && user.derived.userSecret !== undefined)
      throw new S3Error(
        'UnmodifiableEntity',
        `${id} is in the configuration file. Ask the operator to change it.`,
      );
    const record = this.#parts.keys.get(id);
    if (record === undefined || !this.#isOf(user, record)) throw noSuchKey(id);
    return record;
  }
}

function isOwnedBy(account: string | undefined, owner: string | undefined): boolean {
  return account === undefined || account === owner;
}

/** A user from CreateUser. Its keys descend from their creator, so `key remove` of that key ends them. */
function grantedUser({ id, account, created }: AccessKeyRecord, { root, creators, omitted }: Lineage): User {
  const grantedBy = creators.at(-1) ?? root;
  return { account, derived: { user: id, userCreated: created, root, creators, omitted, grantedBy } };
}

/** For a key that an operator gives to a user from CreateUser. The user's record stands as its creator. */
export function userOfOperator(record: AccessKeyRecord): Pick<User, 'account' | 'derived'> {
  return grantedUser(record, lineageAfter(record.id, undefined));
}

/** Whether the key has other permissions than `creator`, which assumed a role or named another user. */
function isOfOtherUser({ derived }: AccessKeyRecord, creator: string): boolean {
  const creators = derived?.creators ?? [];
  const position = creators.indexOf(creator);
  if (derived?.grantedBy !== undefined && position <= creators.indexOf(derived.grantedBy)) return true;
  return creators.slice(position + 1).some((id) => id.startsWith(SESSION_ID_PREFIX));
}

/** A created key never has the admin API, so a rotation of this key could lock the operator out. */
function refuseOperatorKey(record: AccessKeyRecord): void {
  if (!mayBeOperatorKey(record)) return;
  throw new S3Error(
    'UnmodifiableEntity',
    `${record.id} has the admin API, which keys from CreateAccessKey lack. Replace it with predastore key add --admin and key remove.`,
  );
}

function notStored(): S3Error {
  return new S3Error('ServiceUnavailable', 'The access key could not be stored. Try again.');
}

function noSuchKey(id: string): S3Error {
  return new S3Error('NoSuchEntity', `The Access Key with id ${id} cannot be found.`);
}
