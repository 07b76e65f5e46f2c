// Stores the names of accounts, and the ids of deleted ones.
//
// Invariant: all names are in one record, so one compare-and-set keeps both the names and the ids unique.

import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { fields, list, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';

/** With both limits the record stays below 300 KiB. */
const NAMES_MAX = 1000;
const DELETED_IDS_MAX = 10_000;

const namedAccountFields = fields({ account: text, name: text, created: text }, {});
const namesFields = fields({ accounts: list(namedAccountFields), deleted: list(text) }, {});

type NamedAccount = TypeOf<typeof namedAccountFields>;
export type AccountNames = TypeOf<typeof namesFields> & { readonly v: 1 };

export const ACCOUNT_NAMES = recordKind({
  what: 'account names',
  prefix: 'accounts',
  fields: namesFields,
  inBackups: true,
  onDamage: 'keep-last',
  triesMax: 20,
});

export const NO_NAMES: AccountNames = { v: 1, accounts: [], deleted: [] };

/** Returns `names` itself if the account already has that name. */
export function withName(names: AccountNames, entry: NamedAccount, renames: boolean): AccountNames {
  const { account, name } = entry;
  const holder = names.accounts.find((one) => one.name === name);
  if (holder?.account === account) return names;
  if (holder !== undefined)
    throw new S3Error(
      'EntityAlreadyExists',
      `Account ${holder.account} has the name ${name}. Choose another name.`,
    );
  const before = names.accounts.find((one) => one.account === account);
  if (before !== undefined && !renames)
    throw new S3Error(
      'EntityAlreadyExists',
      `Account ${account} has the name ${before.name}. To change it, run: predastore account rename ${before.name} ${name}`,
    );
  if (before === undefined && names.accounts.length >= NAMES_MAX)
    throw new S3Error('LimitExceeded', `A cluster can name ${NAMES_MAX} accounts. Delete one first.`);
  const others = names.accounts.filter((one) => one !== before);
  return { ...names, accounts: [...others, { ...entry, created: before?.created ?? entry.created }] };
}

export function withoutAccount(names: AccountNames, account: string): AccountNames {
  return {
    ...names,
    accounts: names.accounts.filter((one) => one.account !== account),
    deleted: [...names.deleted.filter((id) => id !== account), account].slice(-DELETED_IDS_MAX),
  };
}

/** A policy may still name a deleted account, and would admit its successor. */
export function refuseDeleted({ deleted }: AccountNames, account: string): void {
  if (deleted.includes(account))
    throw invalidRequest(
      `Account ${account} was deleted, and its id is not used again. Create a new account.`,
    );
}
