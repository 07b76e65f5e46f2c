// `predastore account` lists, creates, names and deletes accounts.

import { OPERATOR_ACCOUNT } from '../../../auth/operator-keys.ts';
import { bytesText } from '../../../base/core/amounts.ts';
import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import { ACCOUNT_NAME_RULE, isAccountName } from '../../../contracts/accounts.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { ACCOUNT } from '../declarations/account.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, notFound, report } from '../command.ts';
import { tableLines } from '../table.ts';
import { accountIds, listAccounts } from './account-names.ts';
import { changeSetting } from './change-setting.ts';
import { allPages, withCalls, type NodeCalls } from './node-calls.ts';
import { limitsOf } from './usage.ts';
import { accessText, listUsers } from './user.ts';

type Account = ReplyOf<'AdminCreateAccount'>;
type Outcome = readonly [document: unknown, lines: readonly string[]];
type Action = (calls: NodeCalls, input: Input<typeof ACCOUNT>) => Promise<Outcome>;

export function account(input: Input<typeof ACCOUNT>): Promise<number> {
  return withCalls(input, async (calls) => {
    report(input.flags, ...(await ACTIONS[input.subcommand](calls, input)));
    return EXIT.ok;
  });
}

const ACTIONS: Readonly<Record<Input<typeof ACCOUNT>['subcommand'], Action>> = {
  list: async (calls) => {
    const accounts = await listAccounts(calls, {});
    const rows = accounts.map(({ account: id, name, buckets, users, keys, roles }) => [
      ...[name || '-', id, ...[buckets, users, keys, roles].map(String)],
      id === OPERATOR_ACCOUNT ? 'administrators' : '',
    ]);
    return [{ accounts }, tableLines([['NAME', 'ID', 'BUCKETS', 'USERS', 'KEYS', 'ROLES'], ...rows])];
  },
  add: async (calls, { args: [name = ''], flags: { id } }) => {
    if (id !== undefined && !isId(id)) throw misuse(`--id takes twelve digits, not "${id}"`);
    const request = { name: checkedName(name), ...(id !== undefined && { account: id }) };
    const created = await calls.askAny('AdminCreateAccount', request);
    const next = `To give an application a key: predastore user add NAME --bucket BUCKET --account ${name}`;
    return [created, [`Account ${name} has the id ${created.account}.`, next]];
  },
  show: async (calls, { args: [wanted = ''] }) => show(calls, await find(calls, wanted)),
  rename: async (calls, input) => {
    const [wanted = '', name = ''] = input.args;
    checkedName(name);
    const { account: id, name: earlier } = await find(calls, wanted);
    const renamed = await changeSetting(input, {
      read: () => Promise.resolve(earlier || undefined),
      write: () => calls.askAny('AdminCreateAccount', { name, account: id, rename: true }),
      compare: (before) => ({
        subject: `the account ${id}`,
        before: { 'the name': before },
        after: { 'the name': name },
        command: ['account', 'rename', id, before],
      }),
    });
    return [renamed, [`Account ${renamed.account} is now named ${name}.`]];
  },
  remove: async (calls, { args: [wanted = ''] }) => {
    const deleted = await calls.askAny('AdminDeleteAccount', {
      account: (await find(calls, wanted)).account,
    });
    return [
      deleted,
      [`Deleted account ${deleted.name}. Its id ${deleted.account} will not be assigned again.`],
    ];
  },
};

async function show(calls: NodeCalls, found: Account): Promise<Outcome> {
  const { account: id, name, keys, roles } = found;
  const pages = await allPages((cursor) => calls.askAny('AdminUsage', { account: id, ...cursor }));
  const buckets = pages.flatMap((page) => page.buckets);
  const quota = pages.at(-1)?.accounts.find((one) => one.account === id);
  const users = await listUsers(calls, { account: id });
  const rows = [
    ['Name', name || 'none'],
    ['Id', id === OPERATOR_ACCOUNT ? `${id} (administrators)` : id],
    ['Quota', (quota && limitsOf(quota)) ?? 'none'],
    ['Keys', `${keys}${keys === 0 ? '' : ` (predastore key list --account ${name || id})`}`],
    ['Roles', `${roles}${roles === 0 ? '' : ` (predastore role list --account ${name || id})`}`],
    ...buckets.map((one) => [
      'Bucket',
      `${one.bucket}: ${counted(one.objects, 'object')}, ${bytesText(one.bytes)}`,
    ]),
    ...users.map((one) => ['User', `${one.name}: ${accessText(one)}`]),
  ];
  return [{ ...found, ...quota, bucket_usage: buckets, user_list: users }, tableLines(rows)];
}

async function find(calls: NodeCalls, wanted: string): Promise<Account> {
  const id = isId(wanted) ? wanted : (await accountIds(calls))(checkedName(wanted));
  const [found] = await listAccounts(calls, { account: id });
  if (found === undefined) throw notFound(`there is no account ${id}. See predastore account list.`);
  return found;
}

function isId(text: string): boolean {
  return ACCOUNT_ID_PATTERN.test(text);
}

function checkedName(name: string): string {
  if (!isAccountName(name))
    throw misuse(`${JSON.stringify(name)} is not an account name. ${ACCOUNT_NAME_RULE}`);
  return name;
}
