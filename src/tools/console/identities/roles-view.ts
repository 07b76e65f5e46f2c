// The Roles tab, where operators list and delete roles and revoke sessions.

import type { App } from '../app.ts';
import { ask, attempt, note, openForm } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { countText, nameText } from '../format.ts';
import type { Session } from '../session.ts';
import { stackedTable } from '../table.ts';
import { field, requiredInput } from './form-parts.ts';
import { listPage } from './list-page.ts';
import { HOUR_S, openNewRole, openRole, type Role } from './role-form.ts';

export function rolesView({ session }: App): HTMLElement {
  const page = listPage({
    title: 'Roles',
    about: 'A role gives short-lived credentials to the keys, users and workloads that it trusts.',
    action: 'New role',
    create: (reload) => openNewRole(session, reload),
    list: (reload) => roleTable(session, reload),
  });
  page.append(button('Revoke one session', () => revokeSession(session)));
  return page;
}

async function listRoles(session: Session): Promise<readonly Role[]> {
  let page = await session.admin('AdminListRoles', {});
  const roles = [...page.roles];
  while (page.next !== '') {
    page = await session.admin('AdminListRoles', { after: page.next });
    roles.push(...page.roles);
  }
  return roles;
}

async function roleTable(session: Session, reload: () => void): Promise<Child> {
  const roles = await listRoles(session);
  if (roles.length === 0) return h('p', { class: 'empty' }, 'No roles have been created yet.');
  const link = (label: string, work: () => Promise<void>): Child =>
    button(label, () => attempt(work), { class: 'link' });
  const rows = roles.map((role): readonly Child[] => [
    h(
      'div',
      {},
      role.name,
      h('small', {}, nameText(role.description)),
      role.warnings.map((warning) => h('small', { class: 'warning' }, nameText(warning))),
    ),
    role.account,
    countText(role.max_session_seconds / HOUR_S, 'hour'),
    [
      link('Change', () => openRole(session, role, reload)),
      link('Revoke sessions', () => revokeAll(session, role)),
      link('Delete', () => remove(session, role, reload)),
    ],
  ]);
  return h('div', { class: 'card' }, stackedTable(['Name', 'Account', 'Longest session', ''], rows));
}

async function revokeAll(session: Session, { account, name }: Role): Promise<void> {
  const text = `All sessions of ${name} end now, and so do the access keys that they created. Those whom the role trusts can assume it again.`;
  if (!(await ask({ title: 'Revoke the sessions?', text, action: 'Revoke', isHarmful: true }))) return;
  await session.admin('AdminRevokeRoleSessions', { account, name });
  note('The sessions were revoked.');
}

async function remove(session: Session, { account, name }: Role, reload: () => void): Promise<void> {
  const text = `All sessions of ${name} end now, and so do the access keys that they created. This cannot be undone.`;
  if (!(await ask({ title: 'Delete the role?', text, action: 'Delete', isHarmful: true }))) return;
  await session.admin('AdminDeleteRole', { account, name });
  note('The role was deleted.');
  reload();
}

function revokeSession(session: Session): void {
  const id = requiredInput();
  const hint = 'Sessions are not stored. A node logs the ID of each session that it issues.';
  openForm('Revoke one session', 'Revoke', field('Access key ID of the session', id, hint), async () => {
    const reply = await session.admin('AdminRevokeSession', { access_key_id: id.value.trim() });
    return () =>
      note(reply.already_revoked ? 'The session had been revoked before.' : 'The session was revoked.');
  });
  id.focus();
}
