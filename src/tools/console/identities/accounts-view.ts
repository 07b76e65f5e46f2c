// The Accounts tab, where operators create, name and delete accounts, and manage the users in them.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { addressOf, type App } from '../app.ts';
import { actionLink, ask, note, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { field, PLAIN } from '../form-parts.ts';
import { FieldProblem } from '../form-problems.ts';
import { countText } from '../format.ts';
import { listPage } from '../list-page.ts';
import { listAccounts } from '../s3.ts';
import type { Session } from '../session.ts';
import { stackedTable } from '../table.ts';
import { OPERATOR_ACCOUNT } from './account-field.ts';
import { openNewUser, userTable } from './users.ts';

type Account = ReplyOf<'AdminAccounts'>['accounts'][number];

export function accountsView({ session }: App): HTMLElement {
  return listPage({
    title: 'Accounts',
    about: 'An account owns buckets and keys. A user in it gives one application a key for its buckets.',
    action: 'New user',
    create: (reload) => openNewUser(session, reload),
    otherAction: { label: 'New account', create: (reload) => openNaming(session, undefined, reload) },
    list: async (reload) => {
      const accounts = await listAccounts(session);
      const names = new Map(accounts.map(({ account, name }) => [account, name]));
      return [
        h('div', { class: 'card' }, accountTable(session, accounts, reload)),
        h('section', { class: 'card' }, h('h2', {}, 'Users'), await userTable(session, names, reload)),
      ];
    },
  });
}

function accountTable(session: Session, accounts: readonly Account[], reload: () => void): Child {
  const rows = accounts.map((one): readonly Child[] => [
    h(
      'div',
      {},
      one.name === '' ? one.account : [one.name, h('small', {}, one.account)],
      one.account === OPERATOR_ACCOUNT ? h('small', {}, 'the operators of the cluster') : undefined,
    ),
    one.buckets === 0
      ? '0'
      : h(
          'a',
          { href: addressOf('buckets', one.account), 'aria-label': countText(one.buckets, 'bucket') },
          one.buckets.toLocaleString(),
        ),
    ...[one.users, one.keys, one.roles].map((count) => count.toLocaleString()),
    one.name === ''
      ? actionLink('Set name', () => openNaming(session, one, reload))
      : [
          actionLink('Rename', () => openNaming(session, one, reload)),
          actionLink('Delete', () => remove(session, one, reload)),
        ],
  ]);
  return stackedTable(['Account', 'Buckets', 'Users', 'Keys', 'Roles', ''], rows, 'wrapping');
}

/** Names the given account, or else a new one. */
function openNaming(session: Session, existing: Account | undefined, reload: () => void): void {
  const rule = { required: true, maxlength: '63', pattern: '[a-z][a-z0-9\\-]*' };
  const name = h('input', {
    ...PLAIN,
    ...rule,
    value: existing?.name,
    autofocus: true,
    'data-errors': 'EntityAlreadyExists InvalidRequest',
  });
  const fields = field('Name', name, 'a lowercase letter, then lowercase letters, digits and hyphens');
  const [title, action] =
    existing === undefined
      ? ['New account', 'Create account']
      : [`Name of account ${existing.account}`, 'Save name'];
  openForm(title, action, fields, async () => {
    // The store answers a repeated creation with the account that has the name.
    if (existing === undefined && (await listAccounts(session)).some((one) => one.name === name.value))
      throw new FieldProblem(name, 'An account with this name exists.');
    const target = existing && { account: existing.account, rename: true };
    await session.admin('AdminCreateAccount', { name: name.value, ...target });
    return reload;
  });
}

async function remove(session: Session, { account, name }: Account, reload: () => void): Promise<void> {
  const text = `${name} can be deleted only if it has no buckets, users, keys or roles. Its id is never assigned again.`;
  if (!(await ask({ title: 'Delete the account?', text, action: 'Delete', isHarmful: true }))) return;
  await session.admin('AdminDeleteAccount', { account });
  note('The account was deleted.');
  reload();
}
