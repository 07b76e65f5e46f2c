// The form that adds or changes an OpenID Connect provider, with its sign-in settings and group mappings.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { copyable, note, openForm } from '../dialog.ts';
import { button, h } from '../dom.ts';
import type { Session } from '../session.ts';
import { accountField } from './account-field.ts';
import { field, partsOf, PLAIN, requiredInput, type Fields } from '../form-parts.ts';

export type Provider = ReplyOf<'AdminListOidcProviders'>['providers'][number];
type SignIn = NonNullable<Provider['console']>;
type Mapping = SignIn['roles'][number];
type Change = Omit<RequestOf<'AdminSetOidcProvider'>, 'account' | 'issuer'>;
type Unset = NonNullable<Change['unset']>[number];

export async function openNewProvider(session: Session, reload: () => void): Promise<void> {
  const account = await accountField(session);
  const issuer = h('input', {
    ...PLAIN,
    type: 'url',
    required: true,
    autofocus: true,
    'data-errors': 'issuer',
  });
  const settings = settingFields(undefined);
  const fields = [field('Issuer', issuer, 'exactly as in the iss claim'), account.content, settings.content];
  openForm('New provider', 'Add provider', fields, async () => {
    const request = { account: account.value(), issuer: issuer.value.trim(), ...settings.value() };
    const added = await session.admin('AdminAddOidcProvider', request);
    return () => {
      reload();
      // The operator needs the ARN and the redirect URI next.
      openProvider(session, added, reload);
      note('The provider was added.');
    };
  });
}

export function openProvider(session: Session, provider: Provider, reload: () => void): void {
  const { account, issuer, arn, console: signIn } = provider;
  const settings = settingFields(provider);
  const redirect = signIn && copyable('Redirect URI', location.origin + signIn.redirect_path);
  const fields = [h('div', {}, copyable('ARN', arn), redirect), settings.content];
  openForm('Change the provider', 'Save changes', fields, async () => {
    await session.admin('AdminSetOidcProvider', { account, issuer, ...settings.value() });
    return () => {
      note('The provider was updated on every node.');
      reload();
    };
  });
}

/** `unset` names only stored settings, so it is absent for a new provider. */
function settingFields(stored: Provider | undefined): Fields<Change> {
  const audiences = h(
    'textarea',
    { ...PLAIN, rows: '2', 'data-errors': 'audiences' },
    stored?.audiences.join('\n'),
  );
  const jwksUrl = h('input', { ...PLAIN, type: 'url', value: stored?.jwks_url, 'data-errors': 'jwks_url' });
  const area = (member: string): HTMLTextAreaElement =>
    h('textarea', { ...PLAIN, rows: '4', 'data-errors': member });
  const ca = unshownField('CA certificates (PEM)', area('ca'), stored?.has_ca);
  const keys = unshownField('Static key set (JWKS)', area('keys'), stored?.has_static_keys);
  const signIn = signInFields(stored?.console);
  const value = (): Change => {
    const url = jwksUrl.value.trim();
    const { unset: unsetInSignIn = [], ...signInChange } = signIn.value();
    const unset: Unset[] = [
      ...(ca.isRemoved() ? (['ca'] as const) : []),
      ...(keys.isRemoved() ? (['keys'] as const) : []),
      ...(url === '' && stored?.jwks_url !== undefined ? (['jwks_url'] as const) : []),
      ...unsetInSignIn,
    ];
    return {
      audiences: partsOf(audiences.value, /\n/),
      ...(url !== '' && { jwks_url: url }),
      ...(ca.value() !== '' && { ca: ca.value() }),
      ...(keys.value() !== '' && { keys: keys.value() }),
      ...signInChange,
      ...(unset.length > 0 && { unset }),
    };
  };
  const optional = [
    field('URL of the key set', jwksUrl, 'Leave empty to discover it.'),
    ca.content,
    keys.content,
  ];
  const content = [
    field('Audiences', audiences, 'the aud values of workload tokens, one on each line'),
    h('details', {}, h('summary', {}, 'Certificates and keys'), h('div', { class: 'controls' }, optional)),
    signIn.content,
  ];
  return { content, value };
}

/** A setting that the server does not return. An empty control keeps the stored value. */
function unshownField(
  label: string,
  control: HTMLInputElement | HTMLTextAreaElement,
  isStored = false,
): Fields<string> & { readonly isRemoved: () => boolean } {
  const remove = h('input', { type: 'checkbox', input: () => (control.disabled = remove.checked) });
  const content = isStored
    ? [
        field(label, control, 'Leave empty to keep the stored value.'),
        h('label', { class: 'check' }, remove, `Remove: ${label}`),
      ]
    : field(label, control, 'optional');
  return {
    content,
    value: () => (remove.checked ? '' : control.value.trim()),
    isRemoved: () => remove.checked,
  };
}

const NEW_SIGN_IN = {
  name: '',
  client_id: '',
  has_client_secret: false,
  scopes: ['openid', 'profile', 'email'],
  groups_claim: 'groups',
  roles: [{ group: '', role: '' }],
};

function signInFields(stored: SignIn | undefined): Fields<Pick<Change, 'console' | 'unset'>> {
  const initial = stored ?? NEW_SIGN_IN;
  const name = requiredInput(initial.name, 'console.name');
  const clientId = requiredInput(initial.client_id, 'console.client_id');
  const password = h('input', {
    type: 'password',
    autocomplete: 'new-password',
    'data-errors': 'console.client_secret',
  });
  const secret = unshownField('Client secret', password, initial.has_client_secret);
  const scopes = requiredInput(initial.scopes.join(' '), 'console.scopes');
  const claim = requiredInput(initial.groups_claim, 'console.groups_claim');
  const mappings = mappingFields(initial.roles);
  const controls = h(
    'fieldset',
    { class: 'controls' },
    field('Name on the button', name, 'Everyone who opens the console sees it.'),
    field('Client ID', clientId),
    secret.content,
    field('Scopes', scopes),
    field('Claim with the groups', claim),
    mappings.content,
  );
  const isOn = h('input', { type: 'checkbox', checked: stored !== undefined });
  // An invalid value in a hidden control would block the submission without a message.
  const showControls = (): void => void (controls.hidden = controls.disabled = !isOn.checked);
  isOn.addEventListener('input', showControls);
  showControls();
  const value = (): Pick<Change, 'console' | 'unset'> => {
    if (!isOn.checked) return stored === undefined ? {} : { unset: ['console'] };
    const settings = {
      name: name.value.trim(),
      client_id: clientId.value.trim(),
      ...(secret.value() !== '' && { client_secret: secret.value() }),
      scopes: partsOf(scopes.value, /\s/),
      groups_claim: claim.value.trim(),
      roles: mappings.value(),
    };
    return { console: settings, unset: secret.isRemoved() ? ['client_secret'] : [] };
  };
  return { content: [h('label', { class: 'check' }, isOn, 'Users sign in to the console'), controls], value };
}

function mappingFields(stored: readonly Mapping[]): Fields<Mapping[]> {
  const rows = new Map<HTMLElement, () => Mapping>();
  const place = h('div', { class: 'items' });
  const append = (mapping: Mapping): HTMLElement => {
    const [group, role] = [requiredInput(mapping.group), requiredInput(mapping.role, 'console.roles')];
    const remove = (): void => {
      rows.delete(row);
      row.remove();
      add.focus();
    };
    const removal = button('Remove', remove, { class: 'link', 'aria-label': 'Remove mapping' });
    const row = h('div', { class: 'mapping' }, field('Group', group), field('Role', role), removal);
    rows.set(row, () => ({ group: group.value, role: role.value.trim() }));
    place.append(row);
    return group;
  };
  const add = button('Add mapping', () => append({ group: '', role: '' }).focus());
  for (const mapping of stored) append(mapping);
  return { content: [place, h('div', {}, add)], value: () => [...rows.values()].map((read) => read()) };
}
