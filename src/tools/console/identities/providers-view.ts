// The Providers tab, where operators list, test and remove OpenID Connect providers.

import type { App } from '../app.ts';
import { actionLink, ask, later, openDialog } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { countText, nameText } from '../format.ts';
import type { Session } from '../session.ts';
import { noteAccessChange } from './access-notes.ts';
import { stackedTable } from '../table.ts';
import { listPage } from '../list-page.ts';
import { openNewProvider, openProvider, type Provider } from './provider-form.ts';

export function providersView({ session }: App): HTMLElement {
  return listPage({
    title: 'OIDC providers',
    about: "A provider's users and workloads get the roles whose trust policy names its ARN.",
    action: 'New provider',
    create: (reload) => openNewProvider(session, reload),
    list: (reload) => providerTable(session, reload),
  });
}

async function providerTable(session: Session, reload: () => void): Promise<Child> {
  const { providers } = await session.admin('AdminListOidcProviders', {});
  if (providers.length === 0) return h('p', { class: 'empty' }, 'No providers have been added yet.');
  const rows = providers.map((provider): readonly Child[] => [
    nameText(provider.issuer),
    provider.account,
    nameText(provider.audiences.join(', ')) || '–',
    provider.console === undefined
      ? 'no'
      : `${nameText(provider.console.name)}, ${countText(provider.console.roles.length, 'mapping')}`,
    [
      button('Change', () => openProvider(session, provider, reload), { class: 'link' }),
      button('Test', () => openDialog('Test of the provider', [later(test(session, provider))]), {
        class: 'link',
      }),
      actionLink('Remove', () => remove(session, provider, reload)),
    ],
  ]);
  const columns = ['Issuer', 'Account', 'Audiences', 'Console sign-in', ''];
  return h('div', { class: 'card' }, stackedTable(columns, rows));
}

async function test(session: Session, { account, issuer }: Provider): Promise<Child> {
  const { checks } = await session.admin('AdminTestOidcProvider', { account, issuer });
  const rows = checks.map(({ name, ok, detail }): readonly Child[] => [
    name,
    h('span', { class: `state ${ok ? 'good' : 'bad'}` }, ok ? 'passed' : 'failed'),
    h('p', {}, nameText(detail)),
  ]);
  return stackedTable(['Check', 'Result', 'Detail'], rows);
}

async function remove(session: Session, { account, issuer }: Provider, reload: () => void): Promise<void> {
  const text = `All sessions that came from ${nameText(issuer)} in account ${account} end now.`;
  if (!(await ask({ title: 'Remove the provider?', text, action: 'Remove', isHarmful: true }))) return;
  await session.admin('AdminRemoveOidcProvider', { account, issuer });
  noteAccessChange(session, 'The provider was removed.');
  reload();
}
