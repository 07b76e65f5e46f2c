// The Roles tab, where operators list and delete roles and revoke sessions.

import type { App } from '../app.ts';
import { actionLink, ask, openForm } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { countText, nameText } from '../format.ts';
import { allPages } from '../s3.ts';
import { withoutCommands, type Session } from '../session.ts';
import { noteAccessChange } from './access-notes.ts';
import { stackedTable } from '../table.ts';
import { field, requiredInput } from '../form-parts.ts';
import { listPage } from '../list-page.ts';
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

async function roleTable(session: Session, reload: () => void): Promise<Child> {
  const roles = (await allPages((cursor) => session.admin('AdminListRoles', cursor))).flatMap(
    (page) => page.roles,
  );
  if (roles.length === 0) return h('p', { class: 'empty' }, 'No roles have been created yet.');
  const rows = roles.map((role): readonly Child[] => [
    h(
      'div',
      {},
      role.name,
      h('small', {}, nameText(role.description)),
      role.warnings.map((warning) => h('small', { class: 'warning' }, nameText(withoutCommands(warning)))),
    ),
    role.account,
    h(
      'div',
      {},
      nameText(role.permissions_summary ?? '–'),
      h('small', {}, `for up to ${countText(role.max_session_seconds / HOUR_S, 'hour')}`),
    ),
    nameText(role.trust_summary ?? '–'),
    [
      actionLink('Change', () => openRole(session, role, reload)),
      actionLink('Revoke sessions', () => revokeAll(session, role)),
      actionLink('Delete', () => remove(session, role, reload)),
    ],
  ]);
  return h(
    'div',
    { class: 'card' },
    stackedTable(['Name', 'Account', 'Permissions', 'Trusts', ''], rows, 'wrapping'),
  );
}

async function revokeAll(session: Session, { account, name }: Role): Promise<void> {
  const text = `All sessions of ${name} end now, and so do the access keys that they created. Those whom the role trusts can assume it again.`;
  if (!(await ask({ title: 'Revoke the sessions?', text, action: 'Revoke', isHarmful: true }))) return;
  await session.admin('AdminRevokeRoleSessions', { account, name });
  noteAccessChange(session, 'The sessions were revoked.');
}

async function remove(session: Session, { account, name }: Role, reload: () => void): Promise<void> {
  const text = `All sessions of ${name} end now, and so do the access keys that they created. This cannot be undone.`;
  if (!(await ask({ title: 'Delete the role?', text, action: 'Delete', isHarmful: true }))) return;
  await session.admin('AdminDeleteRole', { account, name });
  noteAccessChange(session, 'The role was deleted.');
  reload();
}

function revokeSession(session: Session): void {
  const id = requiredInput('', 'access_key_id InvalidRequest');
  const hint = 'Sessions are not stored. A node logs the ID of each session that it issues.';
  openForm('Revoke one session', 'Revoke', field('Access key ID of the session', id, hint), async () => {
    const reply = await session.admin('AdminRevokeSession', { access_key_id: id.value.trim() });
    return () =>
      noteAccessChange(
        session,
        reply.already_revoked ? 'The session had been revoked before.' : 'The session was revoked.',
      );
  });
  id.focus();
}
