// The users on the Accounts tab: their table, and the forms that add and change one.
//
// AdminAddUser creates whatever is missing, and succeeds when it is repeated. So each action first asks the
// store whether the user and its buckets are as the page has shown them.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { actionLink, ask, note, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { checkbox, field, PLAIN, type Fields } from '../form-parts.ts';
import { FieldProblem } from '../form-problems.ts';
import { countText, dayText, scopeText } from '../format.ts';
import { allPages, listAllUsage } from '../s3.ts';
import type { Session } from '../session.ts';
import { noteAccessChange, reportRevocation, signOutWarning } from './access-notes.ts';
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
          actionLink('Change', () => openUser(session, user, reload)),
          actionLink('Add key', () => addKey(session, user, reload)),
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
    'data-errors': 'EntityAlreadyExists',
  });
  const scope = scopeFields(bucketsField(account), false);
  const fields = [field('Name', name, 'letters, digits and _+=,.@-'), scope.content, account.content];
  openForm('New user', 'Add user', fields, async () => {
    const request = { name: name.value, account: account.value(), ...scope.value() };
    const existing = await findUser(session, request);
    // A user without rights and keys is left of an addition that has failed, which this one completes.
    if (existing !== undefined && (existing.scope !== undefined || existing.access_key_ids.length > 0))
      throw new FieldProblem(
        name,
        `The user ${existing.name} exists. For another key, choose "Add key" in its row.`,
      );
    return addUser(session, request, reload);
  });
}

async function openUser(session: Session, user: User, reload: () => void): Promise<void> {
  const { name, account } = user;
  const before = await currentScope(session, user, reload);
  const buckets = bucketsField(await accountField(session), before.buckets);
  const scope = scopeFields(buckets, before.read_only);
  openForm(`Change ${name}`, 'Save changes', scope.content, async () => {
    await currentScope(session, user, reload);
    const gone = await firstMissing(
      session,
      buckets.value().filter((one) => before.buckets.includes(one)),
    );
    if (gone !== undefined)
      throw new FieldProblem(buckets.input, `The bucket ${gone} was deleted. Remove it from this list.`);
    return addUser(session, { name, account, ...scope.value(), update: true }, reload);
  });
}

async function addKey(session: Session, user: User, reload: () => void): Promise<void> {
  const scope = await currentScope(session, user, reload);
  const gone = await firstMissing(session, scope.buckets);
  if (gone !== undefined)
    throw new Error(`The bucket ${gone} was deleted. Change the buckets of ${user.name} first.`);
  const show = await addUser(
    session,
    { name: user.name, account: user.account, ...scope, new_key: true },
    reload,
  );
  show();
}

/** Names of users ignore case. */
async function findUser(
  session: Session,
  { name, account }: Pick<User, 'name' | 'account'>,
): Promise<User | undefined> {
  return (await session.admin('AdminUsers', { name, account })).users[0];
}

/** Throws, and reloads the list, if the store no longer has the user as the list shows it. */
async function currentScope(session: Session, shown: User, reload: () => void): Promise<Scope> {
  const user = await findUser(session, shown);
  if (user?.created === shown.created && user.scope !== undefined) return user.scope;
  reload();
  throw new Error(`The user ${shown.name} was ${user === undefined ? 'removed' : 'changed'} meanwhile.`);
}

async function firstMissing(session: Session, buckets: readonly string[]): Promise<string | undefined> {
  const existing = new Set((await listAllUsage(session)).map(({ bucket }) => bucket));
  return buckets.find((bucket) => !existing.has(bucket));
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
    else if (secret === undefined || !reply.is_new_key)
      note('This user already exists. For another key, choose "Add key".', 'bad');
    else
      showCredentials(session, `Access key of ${reply.user.name}`, { ...reply, secret_access_key: secret });
    if (reply.created_buckets.length > 0)
      note(
        `Created ${countText(reply.created_buckets.length, 'bucket')}: ${reply.created_buckets.join(', ')}.`,
      );
  };
}

async function remove(
  session: Session,
  { account, name, access_key_ids: ids }: User,
  reload: () => void,
): Promise<void> {
  const text = `Every node refuses the keys of ${name} from now on, and those of its service accounts. Its buckets and objects stay.${signOutWarning(session, ids)}`;
  if (!(await ask({ title: 'Remove the user?', text, action: 'Remove', isHarmful: true }))) return;
  reportRevocation(
    session,
    'The user was removed.',
    ids,
    await session.admin('AdminRemoveUser', { account, name }),
  );
  reload();
}
