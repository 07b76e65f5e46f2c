// The form that adds or changes a webhook.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { copyable, note, openDialog, openForm } from '../dialog.ts';
import { button, h, type Child } from '../dom.ts';
import { checkbox, field, partsOf, PLAIN, requiredInput, type Fields } from '../form-parts.ts';
import type { Session } from '../session.ts';

export type Webhook = ReplyOf<'AdminListWebhooks'>['webhooks'][number];
type Settings = Pick<RequestOf<'AdminAddWebhook'>, 'url' | 'accounts' | 'bearer_token' | 'ca'>;

export function openNewWebhook(session: Session, reload: () => void): void {
  const name = h('input', {
    ...PLAIN,
    required: true,
    maxlength: '63',
    pattern: '[A-Za-z0-9][\\w\\-]*',
    autofocus: true,
  });
  const settings = settingFields(undefined);
  const fields = [field('Name', name, 'letters, digits, - and _'), settings.content];
  openForm('New webhook', 'Add webhook', fields, async () => {
    const added = await session.admin('AdminAddWebhook', { name: name.value, ...settings.value() });
    return () => finish(added, reload);
  });
}

export function openWebhook(session: Session, webhook: Webhook, reload: () => void): void {
  const { name, arn } = webhook;
  const settings = settingFields(webhook);
  const rotate = checkbox('Generate a new signing secret');
  const removals = (
    [
      ['old_secrets', webhook.secrets > 1, 'Stop signing with the old secrets'],
      ['bearer_token', webhook.has_bearer_token, 'Remove the bearer token'],
      ['ca', webhook.has_ca, 'Remove the CA certificates'],
    ] as const
  ).flatMap(([setting, isSet, label]) => (isSet ? { setting, ...checkbox(label) } : []));
  const fields = [
    copyable('ARN', arn),
    settings.content,
    [rotate, ...removals].map(({ content }) => content),
  ];
  openForm(`Change ${name}`, 'Save changes', fields, async () => {
    const unset = removals.filter(({ value }) => value()).map(({ setting }) => setting);
    const change = { name, ...settings.value(), unset, ...(rotate.value() && { rotate_secret: true }) };
    const changed = await session.admin('AdminSetWebhook', change);
    return () => finish(changed, reload);
  });
}

function settingFields(webhook: Webhook | undefined): Fields<Settings> {
  const url = h('input', { ...PLAIN, type: 'url', required: true, value: webhook?.url });
  const accounts = requiredInput(webhook?.accounts.join(' '));
  accounts.required = webhook === undefined;
  const token = h('input', { type: 'password', autocomplete: 'new-password' });
  const ca = h('textarea', { ...PLAIN, rows: '3' });
  const hint = (isSet: boolean | undefined, otherwise: string): string =>
    isSet === true ? 'Leave empty to keep the present setting.' : otherwise;
  const content = [
    field('URL', url),
    field('Accounts', accounts, 'whose buckets may use it: twelve-digit ids, or * for all'),
    field('Bearer token', token, hint(webhook?.has_bearer_token, 'optional')),
    field('CA certificates', ca, hint(webhook?.has_ca, 'in PEM format; by default those of the system')),
  ];
  const value = (): Settings => {
    const ids = partsOf(accounts.value, /[\s,]/);
    const wrong = ids.find((id) => !/^(\d{12}|\*)$/.test(id));
    if (wrong !== undefined)
      throw new Error(`${wrong} is not an account id. Enter twelve digits, or * for all.`);
    return {
      url: url.value.trim(),
      accounts: ids,
      ...(token.value !== '' && { bearer_token: token.value }),
      ...(ca.value.trim() !== '' && { ca: ca.value }),
    };
  };
  return { content, value };
}

function finish({ name, arn, secret }: ReplyOf<'AdminAddWebhook'>, reload: () => void): void {
  reload();
  if (secret === undefined) {
    note('The webhook was updated.');
    return;
  }
  const content: readonly Child[] = [
    h('p', {}, 'The receiver verifies events with the signing secret. It is shown only once. Save it now.'),
    copyable('Signing secret', secret),
    copyable('ARN', arn),
    h(
      'footer',
      {},
      button('Done', () => dialog.close(), { class: 'primary' }),
    ),
  ];
  const dialog = openDialog(`Webhook ${name}`, content, 'small');
}
