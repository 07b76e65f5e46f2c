// The Keys tab of an operator, which manages the access keys that are created at run time.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { App } from '../app.ts';
import { actionLink, ask, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { expiryField, type Fields } from '../form-parts.ts';
import { dayText, indentedJson, scopeText } from '../format.ts';
import { listKeys } from '../s3.ts';
import type { Session } from '../session.ts';
import { noteAccessChange, reportRevocation, signOutWarning } from './access-notes.ts';
import { stackedTable } from '../table.ts';
import { OPERATOR_ACCOUNT } from './account-field.ts';
import { listPage } from '../list-page.ts';
import { ADMINISTRATOR_WARNING, openNewKey } from './new-key-form.ts';

type Key = ReplyOf<'AdminListKeys'>['keys'][number];
type Rights = Pick<RequestOf<'AdminLimitKey'>, 'policy' | 'buckets' | 'read_only'>;

const STATUS_TEXTS = {
  inactive: 'deactivated by its user',
  deleted: "deleted; holds the limits of its user's keys",
  ended: 'ended with its user or role',
};

export function keysView({ session }: App): HTMLElement {
  return listPage({
    title: 'Access keys',
    about:
      'Users and their permissions are on the Accounts tab. Keys in the configuration of the nodes are not shown here.',
    action: 'New key',
    create: (reload) => openNewKey(session, reload),
    list: (reload) => keyTable(session, reload),
  });
}

async function keyTable(session: Session, reload: () => void): Promise<Child> {
  // The reply also has a record for each user, which is no key.
  const keys = (await listKeys(session)).filter((key) => key.is_user !== true);
  if (keys.length === 0) return h('p', { class: 'empty' }, 'No access keys have been created yet.');
  const names = ['Name', 'Key', 'Account', 'Permissions', 'Expires', ''];
  const rows = keys.map((key): readonly Child[] => [
    nameOf(key),
    h('div', {}, h('code', {}, key.access_key_id), key.status && h('small', {}, STATUS_TEXTS[key.status])),
    key.account,
    permissionsOf(key),
    key.expires === '' ? 'never' : dayText(key.expires),
    [
      key.user === undefined ? actionLink('Change', () => openKey(session, key, reload)) : undefined,
      actionLink('Revoke', () => revoke(session, key, reload)),
    ],
  ]);
  return h('div', { class: 'card' }, stackedTable(names, rows));
}

function nameOf({ name, user_name: userName }: Key): Child {
  if (userName !== undefined) return h('div', {}, userName, h('small', {}, 'user'));
  return name === '' ? '–' : name;
}

/** A key of a user, or one that a tenant created, has no limits of its own. */
function permissionsOf({ user, user_name: userName, limited, scope, is_admin: isAdmin }: Key): Child {
  if (isAdmin === true) return h('span', { class: 'state careful' }, 'administrator');
  if (userName !== undefined) return `those of the user ${userName}`;
  if (user !== undefined) return `those of ${user}`;
  if (scope !== undefined) return scopeText(scope);
  return limited ? 'as defined by its policy' : 'all permissions of its account';
}

async function revoke(session: Session, key: Key, reload: () => void): Promise<void> {
  const { access_key_id: id, name, user_name: userName } = key;
  const what = userName === undefined ? name || id : `the key ${id} of the user ${userName}`;
  const text = `Every node refuses ${what} from now on. This cannot be undone. If it has created other keys, you will see which of them end and which keep working.${signOutWarning(session, [id])}`;
  if (!(await ask({ title: 'Revoke the key?', text, action: 'Revoke', isHarmful: true }))) return;
  reportRevocation(
    session,
    'The key was revoked.',
    [id],
    await session.admin('AdminRevokeKey', { access_key_id: id }),
  );
  reload();
}

async function openKey(session: Session, key: Key, reload: () => void): Promise<void> {
  const { access_key_id: id, name, account } = key;
  const limits = new LimitFields(session, await currentOf(session, key));
  const warning = h('p', { class: 'problem' }, ADMINISTRATOR_WARNING);
  const warn = (): void => {
    warning.hidden = account !== OPERATOR_ACCOUNT || limits.rights.policy !== '';
  };
  warn();
  const fields = h('div', { class: 'controls', input: warn }, limits.content, warning);
  openForm(`Change ${name === '' ? id : name}`, 'Save changes', fields, async () => {
    await session.admin('AdminLimitKey', { access_key_id: id, ...limits.rights, ...limits.expiry });
    return () => {
      noteAccessChange(session, 'The key was updated on every node.');
      reload();
    };
  });
}

async function currentOf(session: Session, { access_key_id }: Key): Promise<Key> {
  const [key] = (await session.admin('AdminListKeys', { access_key_id })).keys;
  if (key === undefined) throw new Error('This key was revoked meanwhile.');
  return key;
}

/** The fields for a key's permissions and expiry. A policy that they cannot express is shown as text. */
class LimitFields {
  readonly content: Child;
  readonly #rights: () => Rights;
  readonly #end: Fields<string | undefined>;

  constructor(session: Session, { policy = '', expires, scope }: Key) {
    const known = policy === '' ? { buckets: [], read_only: false } : scope;
    const names = {
      autocomplete: 'off',
      autofocus: true,
      spellcheck: 'false',
      placeholder: 'all',
      'data-errors': 'buckets InvalidRequest',
    };
    const buckets = h('input', { ...names, value: known?.buckets.join(' ') });
    const readOnly = h('input', { type: 'checkbox', checked: known?.read_only });
    const text = h(
      'textarea',
      { rows: '12', spellcheck: 'false', 'data-errors': 'policy InvalidRequest' },
      indentedJson(policy),
    );
    this.#end = expiryField(session, expires);
    this.#rights = () =>
      known === undefined ? { policy: text.value.trim() } : rightsOf(buckets.value, readOnly.checked, policy);
    const simple = [
      h('label', {}, 'Only these buckets', buckets, h('small', {}, 'bucket names, separated by spaces')),
      h('label', { class: 'check' }, readOnly, 'Read-only'),
    ];
    this.content = [known === undefined ? h('label', {}, 'Policy', text) : simple, this.#end.content];
  }

  get rights(): Rights {
    return this.#rights();
  }

  get expiry(): { readonly expires?: string } {
    const expires = this.#end.value();
    return expires === undefined ? {} : { expires };
  }
}

/**
 * The server builds the policy from this choice. A key that has a policy keeps one even if nothing is chosen,
 * because the policy also withholds the admin operations. `predastore key limit --policy none` removes it.
 */
function rightsOf(names: string, readOnly: boolean, policyBefore: string): Rights {
  const buckets = names.split(/[\s,]+/).filter(Boolean);
  const staysUnlimited = policyBefore === '' && buckets.length === 0 && !readOnly;
  return staysUnlimited ? { policy: '' } : { buckets, read_only: readOnly };
}
