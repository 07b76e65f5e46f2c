// The form that adds or changes a webhook.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { ask, copyable, note, openForm, openResult } from '../dialog.ts';
import { h } from '../dom.ts';
import { checkbox, field, partsOf, PLAIN, requiredInput, type Fields } from '../form-parts.ts';
import { FieldProblem } from '../form-problems.ts';
import { countText } from '../format.ts';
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
    if (!(await confirmAccounts(session, name, change.accounts))) return undefined;
    const changed = await session.admin('AdminSetWebhook', change);
    return () => finish(changed, reload);
  });
}

/** The store drops the waiting events of an account that may no longer use the webhook. */
async function confirmAccounts(
  session: Session,
  name: string,
  accounts: readonly string[],
): Promise<boolean> {
  const { webhooks } = await session.admin('AdminListWebhooks', {});
  const webhook = webhooks.find((one) => one.name === name);
  if (webhook === undefined || accounts.includes('*')) return true;
  const removed = webhook.accounts.filter((account) => !accounts.includes(account));
  if (removed.length === 0) return true;
  const waiting = webhook.by_account
    .filter(({ account }) => !accounts.includes(account))
    .reduce((sum, { backlog }) => sum + backlog, 0);
  const whom = removed.includes('*') ? 'all other accounts' : removed.join(', ');
  const loss =
    waiting === 0
      ? 'None of their events is waiting now.'
      : `${countText(waiting, 'waiting event')} will never be delivered.`;
  const text = `${name} will receive no more events from ${whom}. ${loss}`;
  return ask({ title: 'Remove the accounts?', text, action: 'Save', isHarmful: true });
}

function settingFields(webhook: Webhook | undefined): Fields<Settings> {
  const url = h('input', {
    ...PLAIN,
    type: 'url',
    required: true,
    value: webhook?.url,
    'data-errors': 'url',
  });
  const accounts = requiredInput(webhook?.accounts.join(' '), 'accounts');
  accounts.required = webhook === undefined;
  const token = h('input', { type: 'password', autocomplete: 'new-password', 'data-errors': 'bearer_token' });
  const ca = h('textarea', { ...PLAIN, rows: '3', 'data-errors': 'ca' });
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
      throw new FieldProblem(accounts, `${wrong} is not an account id. Enter twelve digits, or * for all.`);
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
  openResult(`Webhook ${name}`, [
    h('p', {}, 'The receiver verifies events with the signing secret. It is shown only once. Save it now.'),
    copyable('Signing secret', secret),
    copyable('ARN', arn),
  ]);
}
