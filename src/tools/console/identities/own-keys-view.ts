// The Keys tab of a tenant, which manages the user's own access keys through the IAM API.

import type { App } from '../app.ts';
import { actionLink, ask, note } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { dayText } from '../format.ts';
import { Rights } from '../rights.ts';
import type { Session } from '../session.ts';
import { stackedTable } from '../table.ts';
import { elements, textIn, type Xml } from '../xml.ts';
import { listPage } from '../list-page.ts';
import { signOutWarning } from './access-notes.ts';
import { showCredentials } from './new-credentials.ts';

export function ownKeysView({ session }: App): HTMLElement {
  const rights = new Rights(session);
  return listPage({
    title: 'Your access keys',
    about:
      session.role === undefined
        ? 'A new key has the same permissions and expiry as the key that you signed in with.'
        : `A new key has the permissions of the role ${session.role.name}. It outlasts this session, expires, and cannot create keys.`,
    action: 'New key',
    create: (reload) => create(session, reload),
    offer: (control) => rights.offer(control, 'iam:CreateAccessKey'),
    list: (reload) => keyTable(session, rights, reload),
  });
}

async function keyTable(session: Session, rights: Rights, reload: () => void): Promise<Child> {
  // The keys of a user fit into one page.
  const reply = await session.iam('ListAccessKeys');
  const keys = elements(reply, 'ListAccessKeysResult/AccessKeyMetadata/member');
  if (keys.length === 0) return h('p', { class: 'empty' }, 'You have no access keys yet.');
  const rows = keys.map((key) => rowOf(session, rights, key, reload));
  return h('div', { class: 'card' }, stackedTable(['Key', 'Status', 'Created', ''], rows));
}

function rowOf(session: Session, rights: Rights, key: Xml, reload: () => void): readonly Child[] {
  const id = textIn(key, 'AccessKeyId');
  const created = textIn(key, 'CreateDate');
  const expires = textIn(key, 'Expiration');
  const isActive = textIn(key, 'Status') === 'Active';
  const isInUse = id === session.keys.accessKeyId;
  const confirm = (action: string, effect: string): Promise<boolean> => {
    const text = `Every node refuses ${id} ${effect}.${signOutWarning(session, [id])}`;
    return ask({ title: `${action} the key?`, text, action, isHarmful: true });
  };
  const toggle = async (): Promise<void> => {
    if (isActive && !(await confirm('Deactivate', 'until it is activated again'))) return;
    await session.iam('UpdateAccessKey', { AccessKeyId: id, Status: isActive ? 'Inactive' : 'Active' });
    note(isActive ? 'The key was deactivated.' : 'The key was activated.');
    reload();
  };
  const remove = async (): Promise<void> => {
    if (!(await confirm('Delete', 'from now on. This cannot be undone'))) return;
    await session.iam('DeleteAccessKey', { AccessKeyId: id });
    note('The key was deleted.');
    reload();
  };
  const actions = [
    rights.offer(actionLink(isActive ? 'Deactivate' : 'Activate', toggle), 'iam:UpdateAccessKey'),
    rights.offer(actionLink('Delete', remove), 'iam:DeleteAccessKey'),
  ];
  return [
    [h('code', {}, id), isInUse ? h('small', {}, ' (in use here)') : undefined],
    h('span', { class: `state ${isActive ? 'good' : 'careful'}` }, isActive ? 'active' : 'inactive'),
    [
      created === '' ? 'in the configuration file' : dayText(created),
      expires === '' ? undefined : h('small', {}, ` (expires ${dayText(expires)})`),
    ],
    created === '' ? undefined : actions,
  ];
}

async function create(session: Session, reload: () => void): Promise<void> {
  const reply = await session.iam('CreateAccessKey');
  const member = (name: string): string => textIn(reply, `CreateAccessKeyResult/AccessKey/${name}`);
  const key = { access_key_id: member('AccessKeyId'), secret_access_key: member('SecretAccessKey') };
  showCredentials(session, 'New access key', key);
  reload();
}
