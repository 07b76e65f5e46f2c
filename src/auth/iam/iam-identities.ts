// Resolves access keys and sessions that Spinifex manages to a principal, and the principal to its policies.
// The host supplies the NATS KV buckets, and authorize.ts makes the decisions.
//
// Invariants:
//   1. A record that is missing, malformed, inactive or of another account grants nothing. The request is
//      denied, never answered with a 5xx.
//   2. A failure to read the source is thrown; it neither allows nor denies.
//   3. Sessions are read for every request. Other records are cached only while their bucket is watched.
//   4. A policy, group or account that cannot be read denies everything, because it may have restricted
//      access.

import { LRUCache } from 'lru-cache';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { Credential, CredentialSource } from '../credentials.ts';
import type { Identity, IdentitySource, ResolvedIdentity } from '../identity.ts';
import { accountOfArn, isRootArn } from '../identity.ts';
import { accountCaller, type Caller } from '../policy/principal.ts';
import { GrantReader, parsePrincipalArn, recordKey, type GrantSource } from './grants.ts';
import { RecordCache, cacheRead } from './record-cache.ts';
import { RecordSource, type BucketInspection, type SourceOptions } from './record-source.ts';
import {
  KNOWN_VERSION,
  type IamBucket,
  type Records,
  type SpinifexRoleRecord,
  type RoleSession,
  type UserRecord,
  type UserSession,
} from './records.ts';

/** Spinifex writes keys of users as AKIA… and those of sessions as ASIA…, in buckets of their own. */
const USER_KEY = /^AKIA[A-Z0-9]{8,124}$/;
const SESSION_KEY = /^ASIA[A-Z0-9]{8,124}$/;
/** Spinifex never closes these, and the guests' disks must not depend on their records. */
const PLATFORM_ACCOUNTS: ReadonlySet<string> = new Set(['000000000000', '000000000001']);
const IDENTITIES_MAX = 10_000;
/** The precision of a user's `created_at`. */
const CREATED_PRECISION_MS = 1000;

export class IamIdentities implements CredentialSource, IdentitySource {
  readonly #options: SourceOptions;
  readonly #sources: { readonly [Kind in IamBucket]: RecordSource<Kind> };
  readonly #accessKeys;
  readonly #users;
  readonly #groups;
  readonly #roles;
  readonly #policies;
  readonly #accounts;
  readonly #grants: GrantReader;
  readonly #resolved = new LRUCache<string, Promise<ResolvedIdentity | undefined>>({ max: IDENTITIES_MAX });

  constructor(options: SourceOptions) {
    this.#options = options;
    this.#sources = {
      accessKeys: new RecordSource('accessKeys', options),
      users: new RecordSource('users', options),
      groups: new RecordSource('groups', options),
      roles: new RecordSource('roles', options),
      policies: new RecordSource('policies', options),
      sessions: new RecordSource('sessions', options),
      accounts: new RecordSource('accounts', options),
    };
    this.#accessKeys = new RecordCache(this.#sources.accessKeys);
    this.#users = new RecordCache(this.#sources.users);
    this.#groups = new RecordCache(this.#sources.groups);
    this.#roles = new RecordCache(this.#sources.roles);
    this.#policies = new RecordCache(this.#sources.policies);
    this.#accounts = new RecordCache({
      bucket: this.#sources.accounts.bucket,
      read: (accountId) => this.#readAccount(accountId),
    });
    this.#grants = new GrantReader(this.#policies, options.logger);
  }

  /** Starts caching the records whose changes can be watched. */
  start(): void {
    for (const cache of this.#caches()) cache.follow(() => this.#resolved.clear());
  }

  /** Warns operators of unknown record versions, in which a field may have another meaning. */
  async warnOfVersions(): Promise<void> {
    for (const source of Object.values(this.#sources)) {
      const version = await source.unknownVersion();
      if (version === undefined) continue;
      const fields = { bucket: source.bucket.name, version, known: KNOWN_VERSION };
      this.#options.logger.warn('an IAM bucket has an unknown format version', fields);
    }
  }

  /** Looks for records that cannot be read. */
  inspect(): Promise<readonly BucketInspection[]> {
    return Promise.all(Object.values(this.#sources).map((source) => source.inspect()));
  }

  async find(accessKeyId: string, sessionToken?: string, heldMs = 0): Promise<Credential | undefined> {
    if (SESSION_KEY.test(accessKeyId)) return this.#ofSession(accessKeyId, sessionToken, heldMs);
    if (sessionToken !== undefined || !USER_KEY.test(accessKeyId)) return undefined;
    return this.#ofAccessKey(accessKeyId);
  }

  identityOf(accountId: string, principalArn: string | undefined): Promise<ResolvedIdentity | undefined> {
    const name = principalArn ?? accountId;
    const known = this.#resolved.get(name);
    if (known !== undefined) return known;
    const resolving = this.#resolve(accountId, principalArn);
    if (this.#caches().every((cache) => cache.live)) cacheRead(this.#resolved, name, resolving);
    return resolving;
  }

  /**
   * A source to put before the store's own keys, which suspends those of an account that is not active. Only
   * the keys of the platform's accounts work without Spinifex's NATS system.
   */
  readonly closedAccounts: CredentialSource & IdentitySource = {
    find: () => undefined,
    identityOf: (accountId) => {
      if (PLATFORM_ACCOUNTS.has(accountId)) return undefined;
      return this.#accounts.get(accountId).then((account) => (isClosed(account) ? 'suspended' : undefined));
    },
  };

  /** Whether Spinifex is removing the account. Deletions depend on this, so it is never cached. */
  async isTerminating(accountId: string): Promise<boolean> {
    return (await this.#sources.accounts.read(accountId))?.status === 'TERMINATING';
  }

  /** Whether Spinifex has a record of the account, even one that cannot be read. */
  async hasAccount(accountId: string): Promise<boolean> {
    return (await this.#sources.accounts.bucket.read(accountId)) !== undefined;
  }

  /** A removed account must differ from one that Spinifex never had, in which the store's own keys work. */
  async #readAccount(accountId: string): Promise<Records['accounts'] | undefined> {
    const source = this.#sources.accounts;
    const account = await source.read(accountId);
    return account ?? ((await source.bucket.isDeleted(accountId)) ? { status: 'removed' } : undefined);
  }

  #caches(): readonly Pick<RecordCache<unknown>, 'live' | 'follow'>[] {
    return [this.#accessKeys, this.#users, this.#groups, this.#roles, this.#policies, this.#accounts];
  }

  // --- Resolving keys to principals

  async #ofAccessKey(accessKeyId: string): Promise<Credential | undefined> {
    const key = await this.#accessKeys.get(accessKeyId);
    if (key?.accessKeyId !== accessKeyId || !key.active) return undefined;
    const user = await this.#userOf(key.accountId, key.userName);
    return user && credentialOf(key, user.arn);
  }

  async #ofSession(
    accessKeyId: string,
    token: string | undefined,
    heldMs: number,
  ): Promise<Credential | undefined> {
    const session = await this.#sources.sessions.read(accessKeyId);
    if (session?.accessKeyId !== accessKeyId || token === undefined) return undefined;
    if (!this.#options.secrets.marks(token, session.tokenMark)) throw new S3Error('InvalidToken');
    if (session.expiresMs <= this.#options.clock.nowMs() - heldMs) throw new S3Error('ExpiredToken');
    const { accountId, of } = session;
    const arn = await (of.kind === 'role'
      ? this.#assumedRoleOf(accountId, of)
      : this.#userArnOf(accountId, of));
    return arn === undefined ? undefined : credentialOf(session, arn);
  }

  async #userArnOf(accountId: string, session: UserSession): Promise<string | undefined> {
    const user = await this.#userOf(accountId, session.userName);
    if (user !== undefined) return (await this.#isUserOf(accountId, user, session)) ? user.arn : undefined;
    // Spinifex's root user has no policies. Its console would sign the user out on InvalidAccessKeyId.
    const other = await this.#users.get(recordKey(accountId, session.userName));
    if (other !== undefined && isRootArn(other.arn)) throw new S3Error('AccessDenied');
    return undefined;
  }

  /** False if the session's user was deleted and `user` took over its name. */
  async #isUserOf(accountId: string, user: UserRecord, session: UserSession): Promise<boolean> {
    if (session.userId !== undefined) return session.userId === user.userId;
    if (session.createdMs < user.createdMs) return false;
    if (session.createdMs >= user.createdMs + CREATED_PRECISION_MS) return true;
    // Both were created within the same second. The history of the bucket has the exact time.
    const key = recordKey(accountId, user.userName);
    const writtenMs = await this.#sources.users.firstWrittenMs(key, ({ userId }) => userId === user.userId);
    return writtenMs !== undefined && writtenMs <= session.createdMs;
  }

  async #assumedRoleOf(accountId: string, session: RoleSession): Promise<string | undefined> {
    const { roleId, roleArn, assumedRoleArn } = session;
    const named = parsePrincipalArn(roleArn);
    const assumed = parsePrincipalArn(assumedRoleArn);
    if (named?.kind !== 'role' || assumed?.kind !== 'session') return undefined;
    const isOurs = named.accountId === accountId && assumed.accountId === accountId;
    if (!isOurs || assumed.roleName !== named.name) return undefined;
    const role = await this.#roleOf(accountId, named.name);
    return role?.arn === roleArn && role.roleId === roleId ? assumedRoleArn : undefined;
  }

  // --- What a principal may do

  async #resolve(accountId: string, arn: string | undefined): Promise<ResolvedIdentity | undefined> {
    const account = await this.#accounts.get(accountId);
    if (isClosed(account)) return 'suspended';
    if (arn === undefined || isRootArn(arn)) {
      return account === undefined ? undefined : { caller: accountCaller(accountId) };
    }
    const identity =
      accountOfArn(arn) === accountId ? await this.#resolvePrincipal(accountId, arn) : undefined;
    if (identity === undefined) return undefined;
    return account === undefined ? 'suspended' : { ...identity, neverOperator: true };
  }

  async #resolvePrincipal(accountId: string, arn: string): Promise<Identity | undefined> {
    const name = parsePrincipalArn(arn);
    switch (name?.kind) {
      case 'user': {
        const user = await this.#userOf(accountId, name.name);
        return user?.arn === arn ? this.#ofUser(accountId, user) : undefined;
      }
      case 'role': {
        const role = await this.#roleOf(accountId, name.name);
        return role?.arn === arn ? this.#ofRole(accountId, role, undefined) : undefined;
      }
      case 'session': {
        const role = await this.#roleOf(accountId, name.roleName);
        const session = { arn, name: name.sessionName };
        return role === undefined ? undefined : this.#ofRole(accountId, role, session);
      }
      case undefined:
        return undefined;
    }
  }

  async #ofUser(accountId: string, user: UserRecord): Promise<Identity> {
    const groups = await Promise.all(user.groups.map((name) => this.#groups.get(recordKey(accountId, name))));
    const sources: GrantSource[] = [user];
    for (const group of groups) if (group !== undefined) sources.push(group);
    const { userName, userId, arn } = user;
    return {
      caller: callerOf(accountId, [arn]),
      policies: await this.#grants.policiesOf(accountId, sources),
      userName,
      userId,
    };
  }

  async #ofRole(
    accountId: string,
    role: SpinifexRoleRecord,
    session: { readonly arn: string; readonly name: string } | undefined,
  ): Promise<Identity> {
    const arns = session === undefined ? [role.arn] : [session.arn, role.arn];
    const userId = session === undefined ? role.roleId : `${role.roleId}:${session.name}`;
    return {
      caller: callerOf(accountId, arns),
      policies: await this.#grants.policiesOf(accountId, [role]),
      userId,
    };
  }

  async #userOf(accountId: string, name: string): Promise<UserRecord | undefined> {
    const user = await this.#users.get(recordKey(accountId, name));
    const named = user === undefined ? undefined : parsePrincipalArn(user.arn);
    const fits = named?.kind === 'user' && named.accountId === accountId && named.name === name;
    return fits && user?.userName === name ? user : undefined;
  }

  async #roleOf(accountId: string, name: string): Promise<SpinifexRoleRecord | undefined> {
    const role = await this.#roles.get(recordKey(accountId, name));
    const named = role === undefined ? undefined : parsePrincipalArn(role.arn);
    const fits = named?.kind === 'role' && named.accountId === accountId && named.name === name;
    return fits && role?.roleName === name ? role : undefined;
  }
}

function isClosed(account: Records['accounts'] | undefined): boolean {
  return account !== undefined && account.status !== 'ACTIVE';
}

function credentialOf(
  {
    accessKeyId,
    secretAccessKey,
    accountId,
  }: Pick<Credential, 'accessKeyId' | 'secretAccessKey' | 'accountId'>,
  principalArn: string,
): Credential {
  return { accessKeyId, secretAccessKey, accountId, principalArn, displayName: accountId };
}

function callerOf(accountId: string, arns: readonly string[]): Caller {
  return { accountId, arns, actsAsAccount: false, ofSpinifex: true };
}
