// Handles the admin operations that list, create, name and delete accounts.
//
// An account exists as soon as something belongs to its id. A name only labels that id.

import { ACCOUNT_NAME_RULE, ACCOUNTS_PER_PAGE_MAX, isAccountName } from '../../contracts/accounts.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { counted } from '../../cluster/health/phrases.ts';
import { SINGLE } from '../../metadata/records/record-kind.ts';
import type { RecordTable } from '../../metadata/tables/record-table.ts';
import type { FeatureContext } from '../feature.ts';
import {
  ACCOUNT_NAMES,
  NO_NAMES,
  refuseDeleted,
  withName,
  withoutAccount,
  type AccountNames,
} from './account-names.ts';
import type { ClusterKeys } from '../keys/start-keys.ts';

type Entry = ReplyOf<'AdminCreateAccount'>;
type Node = Pick<FeatureContext, 'config' | 'metadata' | 'identities'> & { readonly keys: ClusterKeys };
type AccountsRuntime = Pick<Runtime, 'clock' | 'random' | 'logger'>;

/** Spinifex counts its accounts up from zero, so a generated id never begins with a zero. */
const FIRST_ID = 100_000_000_000;
const ID_COUNT = 900_000_000_000;
const ID_BYTES = 6;
const ID_TRIES_MAX = 10;

export class Accounts {
  readonly #node: Node;
  readonly #runtime: AccountsRuntime;
  readonly #names: RecordTable<AccountNames>;

  constructor(node: Node, runtime: AccountsRuntime) {
    this.#node = node;
    this.#runtime = runtime;
    this.#names = node.metadata.records(ACCOUNT_NAMES);
  }

  async list(request: RequestOf<'AdminAccounts'>): Promise<ReplyOf<'AdminAccounts'>> {
    const { account: only, named_only: namedOnly = false, after = '' } = request;
    // Other reports show these names, and must work without a quorum.
    await this.#node.metadata.usage.tryCatchUp();
    const rest = [...this.#entries().values()]
      .filter(
        ({ account, name }) =>
          account > after && account === (only ?? account) && (name !== '' || !namedOnly),
      )
      .sort((a, b) => (a.account < b.account ? -1 : 1));
    const accounts = rest.slice(0, ACCOUNTS_PER_PAGE_MAX);
    return { accounts, next: rest.length > accounts.length ? (accounts.at(-1)?.account ?? '') : '' };
  }

  async create({ name, account: asked, rename = false }: RequestOf<'AdminCreateAccount'>): Promise<Entry> {
    const { metadata } = this.#node;
    if (!isAccountName(name)) throw invalidRequest(ACCOUNT_NAME_RULE);
    if (rename && asked === undefined) throw invalidRequest('`rename` needs the account to rename.');
    await metadata.usage.catchUp();
    metadata.room.require('change');
    const created = new Date(this.#runtime.clock.nowMs()).toISOString();
    let account = '';
    await this.#names.change(SINGLE, async (names = NO_NAMES) => {
      account =
        asked ?? names.accounts.find((one) => one.name === name)?.account ?? (await this.#unusedId(names));
      // An operator may have created keys for a deleted id. That account exists again, and can be named.
      if (!this.#entries().has(account)) refuseDeleted(names, account);
      return withName(names, { account, name, created }, rename);
    });
    this.#runtime.logger.info('an account was named', { account, name });
    return this.#entry(account);
  }

  async delete({ account }: RequestOf<'AdminDeleteAccount'>): Promise<Entry> {
    await this.#node.metadata.usage.catchUp();
    const entry = this.#entry(account);
    await this.#names.change(SINGLE, (names = NO_NAMES) => {
      const owned = this.#ownedBy(account);
      if (owned.length > 0)
        throw new S3Error(
          'DeleteConflict',
          `Account ${entry.name || account} still has ${owned.join(', ')}. Remove them first; "predastore account show ${entry.name || account}" lists its buckets and users.`,
        );
      if (!names.accounts.some((one) => one.account === account))
        throw new S3Error('NoSuchEntity', `There is no account ${account}. See "predastore account list".`);
      return withoutAccount(names, account);
    });
    this.#runtime.logger.info('an account was deleted', { account, name: entry.name });
    return entry;
  }

  async #unusedId({ accounts, deleted }: AccountNames): Promise<string> {
    const { metadata, identities } = this.#node;
    for (let tries = 0; tries < ID_TRIES_MAX; tries += 1) {
      const id = String(FIRST_ID + (this.#runtime.random.bytes(ID_BYTES).readUIntBE(0, ID_BYTES) % ID_COUNT));
      if (deleted.includes(id) || accounts.some(({ account }) => account === id)) continue;
      if (this.#ownedBy(id).length > 0 || metadata.usage.quotaOf(id) !== undefined) continue;
      // This also asks Spinifex, and fails if Spinifex cannot answer.
      if ((await identities.identities.identityOf(id, undefined)) === undefined) return id;
    }
    throw new S3Error('ServiceUnavailable', 'No unused account id was found. Try again.');
  }

  /** What prevents the deletion of an account, such as `2 buckets`. */
  #ownedBy(account: string): readonly string[] {
    const { usage, providers, kmsKeys } = this.#node.metadata;
    const { buckets, keys, users, roles } = this.#entry(account);
    const own = (records: readonly { readonly account: string }[]): number =>
      records.filter((record) => record.account === account).length;
    const counts = {
      bucket: buckets,
      'access key': keys,
      user: users,
      role: roles,
      'OIDC provider': own(providers.list()),
      'KMS key': own(kmsKeys.list().filter(({ state }) => state !== 'deleted')),
      'snapshotted bucket': own(usage.deletedBuckets()),
    };
    return Object.entries(counts).flatMap(([noun, count]) => (count === 0 ? [] : counted(count, noun)));
  }

  #entry(account: string): Entry {
    return this.#entries().get(account) ?? emptyEntry(account);
  }

  /** By id, from the view. */
  #entries(): ReadonlyMap<string, Entry> {
    const { config, metadata, keys } = this.#node;
    const entries = new Map<string, Entry>();
    const of = (account: string): Entry => {
      const entry = entries.get(account) ?? emptyEntry(account);
      entries.set(account, entry);
      return entry;
    };
    for (const { account, name, created } of this.#names.get(SINGLE)?.accounts ?? [])
      Object.assign(of(account), { name, created });
    for (const { accountId } of config.credentials) of(accountId).keys += 1;
    for (const { account } of metadata.usage.buckets()) of(account).buckets += 1;
    for (const { account } of metadata.roles.list()) of(account).roles += 1;
    for (const record of metadata.accessKeys.list()) {
      if (record.iam !== undefined) of(record.account).users += 1;
      else if (record.status !== 'deleted' && !keys.userKeys.hasEnded(record)) of(record.account).keys += 1;
    }
    return entries;
  }
}

function emptyEntry(account: string): Entry {
  return { account, name: '', created: '', buckets: 0, keys: 0, users: 0, roles: 0 };
}
