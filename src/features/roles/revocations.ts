// Revokes one session, or all that a subject or a user holds, together with the keys that they have created.
// The snapshot schedules of a subject or user stop.
//
// Invariant: sessions are revoked before their keys and schedules, and a creation checks its session again
// after it has stored its record. So nothing that is being created survives.

import { isFromSessionOf, subjectHolder, userHolder } from '../../auth/sessions/holders.ts';
import { keyIdOfArn } from '../../auth/access-keys.ts';
import { descendantsOf } from '../../cluster/key-lineage.ts';
import { revokeDescendants } from '../../cluster/key-removal.ts';
import { isFirstKeyOf } from '../../contracts/key-derivation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import {
  parseProviderArn,
  providerName,
  type ProviderRecord,
  type ProviderTable,
  type RevokedSessionTable,
  type RoleTable,
} from '../../contracts/roles.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { NAMED_SCHEDULES_MAX, SESSION_ID, SESSION_ID_PREFIX } from '../../contracts/sessions.ts';
import type { Logger } from '../../base/platform/log.ts';
import { revokedIfOf } from '../snapshots/schedule-rules.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { scheduleTable } from '../snapshots/schedule-table.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

const IS_SESSION_ID = new RegExp(`^${SESSION_ID}$`);

type Request = RequestOf<'AdminRevokeSession'>;
type Reply = ReplyOf<'AdminRevokeSession'>;
type WebIdentity = NonNullable<Request['web_identity']>;

interface Tables extends Pick<MetadataPlane, 'records' | 'room'> {
  readonly roles: Pick<RoleTable, 'list'>;
  readonly providers: Pick<ProviderTable, 'list' | 'catchUp'>;
  readonly revokedSessions: Pick<RevokedSessionTable, 'add' | 'addHolder'>;
  readonly accessKeys: Parameters<typeof revokeDescendants>[0];
}

export class Revocations {
  readonly #tables: Tables;
  readonly #logger: Logger;
  readonly #time: TrustedTime;

  constructor(tables: Tables, logger: Logger, time: TrustedTime) {
    this.#time = time;
    this.#tables = tables;
    this.#logger = logger;
  }

  readonly revoke = async ({ access_key_id: id, web_identity: identity }: Request): Promise<Reply> => {
    if (id !== undefined && identity === undefined) return this.#revokeSession(id);
    if (id === undefined && identity !== undefined) return this.#revokeSubject(identity);
    throw invalidRequest('Send either access_key_id or web_identity.');
  };

  /** After the key `id` was revoked with these records: ends the role sessions of its user. */
  readonly endRoleSessions = async (id: string, revoked: readonly AccessKeyRecord[]): Promise<void> => {
    if (this.#tables.roles.list().length === 0) return;
    const users = revoked.flatMap(({ derived }) => {
      if (derived?.role === undefined) return derived?.user ?? [];
      return derived.creators.includes(id) ? (keyIdOfArn(derived.role.assumedBy) ?? []) : [];
    });
    await this.#endUsers([id, ...users]);
  };

  /**
   * Ends the keys of an IAM user, and all that it has obtained through roles. Every removal of a user calls
   * this before it deletes the user's record, so an interrupted removal can be repeated. Returns the keys.
   * The keys of all `serviceAccounts` end before any role session, because that step can fail.
   */
  readonly endUser = async (
    user: AccessKeyRecord,
    serviceAccounts: readonly AccessKeyRecord[] = [],
  ): Promise<readonly AccessKeyRecord[]> => {
    const users = new Map([user, ...serviceAccounts].map((one) => [one.id, one]));
    const own = await this.#revokeKeys({ user: user.id }, (all) =>
      all.filter((key) => isFirstKeyOf(key, users.get(key.derived?.user ?? ''))),
    );
    const keys = [...own];
    for (const one of users.values()) keys.push(...(await this.endRolesOf(one)));
    return keys;
  };

  /** Ends the role sessions of an IAM user and their keys. Returns those keys. */
  readonly endRolesOf = ({ id }: AccessKeyRecord): Promise<readonly AccessKeyRecord[]> =>
    this.#endHolders(id, [id]);

  /** Revokes the keys that a key or a session has created, directly or not. */
  readonly revokeCreatedBy = (id: string): Promise<readonly AccessKeyRecord[]> =>
    this.#revokeKeys({ creator: id }, (keys) => descendantsOf(keys, id, undefined));

  /** A key from a session may have assumed further roles, so this repeats until it finds no key. */
  async #endHolders(user: string, ids: readonly string[]): Promise<readonly AccessKeyRecord[]> {
    if (this.#tables.roles.list().length > 0) await this.#endUsers(ids);
    const keys = await this.#revokeKeys({ user }, (all) =>
      all.filter((key) => ids.some((id) => isFromSessionOf(id, key))),
    );
    if (keys.length === 0) return keys;
    const next = keys.flatMap(({ id, derived }) =>
      derived?.role === undefined ? id : (keyIdOfArn(derived.role.assumedBy) ?? []),
    );
    return [...keys, ...(await this.#endHolders(user, [...new Set(next)]))];
  }

  /** Returns the schedules that it has stopped. */
  async #endUsers(ids: readonly string[]): Promise<readonly string[]> {
    const holders = [...new Set(ids)].map(userHolder);
    for (const holder of holders) await this.#tables.revokedSessions.addHolder(holder);
    return this.#stopSchedules(holders);
  }

  /** They are kept, so that their owner sees them fail, and a replacement continues their retention. */
  async #stopSchedules(holders: readonly string[]): Promise<readonly string[]> {
    const schedules = scheduleTable(this.#tables);
    const found = schedules.viewedAll().filter((one) => revokedIfOf(holders, one) !== one);
    for (const { account, name } of found) {
      await schedules.change(account, name, (before) => revokedIfOf(holders, before));
      this.#logger.info('a snapshot schedule was revoked with its creator', { account, schedule: name });
    }
    return found.map(({ account, name }) => `${account}/${name}`);
  }

  async #revokeSession(id: string): Promise<Reply> {
    // The message omits the text, which may be a secret that was pasted by mistake.
    if (!IS_SESSION_ID.test(id)) {
      throw invalidRequest(
        `The access key id of a session has 20 characters and begins with ${SESSION_ID_PREFIX}. To revoke a long-lived key and its sessions, use predastore key remove.`,
      );
    }
    const outcome = await this.#tables.revokedSessions.add(id);
    this.#logger.info('a session was revoked', { id });
    await this.revokeCreatedBy(id);
    return { already_revoked: outcome === 'present' };
  }

  async #revokeSubject(identity: WebIdentity): Promise<Reply> {
    const { providers, revokedSessions } = this.#tables;
    const { provider, subject } = identity;
    await providers.catchUp();
    const ids = this.#providersOf(identity).map(({ id }) => id);
    const holders = ids.map((id) => subjectHolder(id, subject));
    const endSessions = async (): Promise<void> => {
      for (const holder of holders) await revokedSessions.addHolder(holder, this.#time.latestMs());
    };
    const isOfSubject = ({ derived, holder }: AccessKeyRecord): boolean => {
      if (holder !== undefined) return holders.includes(holder);
      const creator = derived?.role?.webIdentity;
      return creator?.subject === subject && ids.includes(creator.providerId);
    };
    await endSessions();
    const keys = await this.#revokeKeys({ subject }, (all) => all.filter(isOfSubject));
    // One of its keys may have assumed a role in the meantime.
    await endSessions();
    const users = keys.filter(({ derived }) => derived === undefined).map(({ id }) => id);
    const stopped = [...(await this.#stopSchedules(holders)), ...(await this.#endUsers(users))];
    this.#logger.info('the sessions of a subject were revoked', { provider, subject });
    return {
      already_revoked: false,
      revoked_keys: keys.length,
      stopped_schedules: stopped.slice(0, NAMED_SCHEDULES_MAX),
    };
  }

  #providersOf({ provider, account }: WebIdentity): readonly ProviderRecord[] {
    const { account: ofArn, name } = parseProviderArn(provider) ?? { name: providerName(provider) };
    const accounts = [account, ofArn].filter((one) => one !== undefined);
    const found = this.#tables.providers
      .list()
      .filter((one) => providerName(one.issuer) === name && accounts.every((id) => id === one.account));
    if (found.length > 0) return found;
    const where = account === undefined ? '' : ` in account ${account}`;
    throw invalidRequest(`There is no provider ${provider}${where}. predastore oidc list shows them.`);
  }

  async #revokeKeys(
    fields: Readonly<Record<string, string>>,
    select: (keys: readonly AccessKeyRecord[]) => readonly AccessKeyRecord[],
  ): Promise<readonly AccessKeyRecord[]> {
    const { accessKeys } = this.#tables;
    const revoked = await revokeDescendants(accessKeys, () => select(accessKeys.list()));
    for (const { id, account } of revoked)
      this.#logger.info('an access key was revoked with its creator', { id, account, ...fields });
    return revoked;
  }
}
