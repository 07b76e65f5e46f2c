// The users on the Accounts tab: their table, and the forms that add and change one.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { actionLink, ask, note, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { checkbox, field, PLAIN, type Fields } from '../form-parts.ts';
import { countText, dayText, scopeText } from '../format.ts';
import { allPages } from '../s3.ts';
import type { Session } from '../session.ts';
import { noteAccessChange } from './access-notes.ts';
import { stackedTable } from '../table.ts';
import { accountField, bucketsField } from './account-field.ts';
import { showCredentials } from './new-credentials.ts';

type User = ReplyOf<'AdminUsers'>['users'][number];
type Scope = NonNullable<User['scope']>;

/** `accountNames` has the name of each account by its id. */
export async function userTable(
  session: Session,
  accountNames: ReadonlyMap<string, string>,
  reload: () => void,
): Promise<Child> {
  const users = (await allPages((cursor) => session.admin('AdminUsers', cursor))).flatMap(
    (page) => page.users,
  );
  if (users.length === 0) return h('p', { class: 'muted' }, 'No users have been added yet.');
  const rows = users.map((user): readonly Child[] => {
    const { scope, other_policies: others } = user;
    const accountName = accountNames.get(user.account) ?? '';
    const permissions = [
      ...(scope === undefined ? [] : [scopeText(scope)]),
      ...(others === 0 ? [] : [countText(others, 'IAM policy', 'IAM policies')]),
      ...(user.expires === undefined ? [] : [`expires ${dayText(user.expires)}`]),
    ];
    return [
      user.name,
      accountName === '' ? user.account : accountName,
      permissions.join('; ') || 'none',
      h(
        'div',
        {},
        user.access_key_ids.length === 0
          ? 'none'
          : user.access_key_ids.map((id) => h('small', {}, h('code', {}, id))),
      ),
      [
        scope && [
          actionLink('Change', () => openUser(session, user, scope, reload)),
          actionLink('Add key', () =>
            addUser(
              session,
              { name: user.name, account: user.account, ...scope, new_key: true },
              reload,
            ).then((show) => show()),
          ),
        ],
        actionLink('Remove', () => remove(session, user, reload)),
      ],
    ];
  });
  return stackedTable(['User', 'Account', 'Permissions', 'Keys', ''], rows, 'wrapping');
}

export async function openNewUser(session: Session, reload: () => void): Promise<void> {
  const account = await accountField(session);
  const name = h('input', {
    ...PLAIN,
    required: true,
    maxlength: '64',
    pattern: '[\\w+=,.@\\-]+',
    autofocus: true,
  });
  const scope = scopeFields(bucketsField(account), false);
  const fields = [field('Name', name, 'letters, digits and _+=,.@-'), scope.content, account.content];
  openForm('New user', 'Add user', fields, () =>
    addUser(session, { name: name.value, account: account.value(), ...scope.value() }, reload),
  );
}

async function openUser(
  session: Session,
  { name, account }: User,
  before: Scope,
  reload: () => void,
): Promise<void> {
  const scope = scopeFields(bucketsField(await accountField(session), before.buckets), before.read_only);
  openForm(`Change ${name}`, 'Save changes', scope.content, () =>
    addUser(session, { name, account, ...scope.value(), update: true }, reload),
  );
}

function scopeFields(buckets: Fields<string[]>, isReadOnly: boolean): Fields<Scope> {
  const readOnly = checkbox('Read-only', isReadOnly);
  return {
    content: [buckets.content, h('small', {}, 'A bucket that does not exist is created.'), readOnly.content],
    value: () => ({ buckets: buckets.value(), read_only: readOnly.value() }),
  };
}

/** Returns a function that shows the result. */
async function addUser(
  session: Session,
  request: RequestOf<'AdminAddUser'>,
  reload: () => void,
): Promise<() => void> {
  const reply = await session.admin('AdminAddUser', request);
  const { secret_access_key: secret } = reply;
  return () => {
    reload();
    if (request.update === true && !reply.is_new_key)
      noteAccessChange(session, 'The user was updated on every node.');
    else if (secret === undefined)
      note('This user already exists. For another key, choose "Add key".', 'bad');
    else showCredentials(session, `Access key of ${request.name}`, { ...reply, secret_access_key: secret });
    if (reply.created_buckets.length > 0)
      note(
        `Created ${countText(reply.created_buckets.length, 'bucket')}: ${reply.created_buckets.join(', ')}.`,
      );
  };
}

async function remove(session: Session, { account, name }: User, reload: () => void): Promise<void> {
  const text = `Every node refuses the keys of ${name} from now on, and those of its service accounts. Its buckets and objects stay.`;
  if (!(await ask({ title: 'Remove the user?', text, action: 'Remove', isHarmful: true }))) return;
  await session.admin('AdminRemoveUser', { account, name });
  noteAccessChange(session, 'The user was removed.');
  reload();
}
