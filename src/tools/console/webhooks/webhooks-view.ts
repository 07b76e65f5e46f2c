// The Webhooks tab, where operators watch deliveries, and test, change and remove webhooks.

import type { App } from '../app.ts';
import { actionLink, ask, note, openDialog } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { countText, nameText, timeText } from '../format.ts';
import { listPage } from '../list-page.ts';
import type { Session } from '../session.ts';
import { stackedTable } from '../table.ts';
import { openNewWebhook, openWebhook, type Webhook } from './webhook-form.ts';

export function webhooksView({ session }: App): HTMLElement {
  return listPage({
    title: 'Webhooks',
    about: 'A webhook receives the events of the buckets whose notification configuration names its ARN.',
    action: 'New webhook',
    create: (reload) => openNewWebhook(session, reload),
    list: (reload) => webhookList(session, reload),
  });
}

async function webhookList(session: Session, reload: () => void): Promise<Child> {
  const { webhooks, lost_events: losses = [] } = await session.admin('AdminListWebhooks', {});
  const causes = losses.map(({ cause, count }) => `${nameText(cause)}: ${count}`).join(', ');
  const text = `Events were lost (${causes}). "predastore webhook list" explains the counts, and "predastore webhook acknowledge" clears them.`;
  return [
    losses.length === 0 ? undefined : h('p', { class: 'problem' }, text),
    webhookTable(session, webhooks, reload),
  ];
}

function webhookTable(session: Session, webhooks: readonly Webhook[], reload: () => void): Child {
  if (webhooks.length === 0) return h('p', { class: 'empty' }, 'No webhooks have been added yet.');
  const rows = webhooks.map((webhook): readonly Child[] => [
    h('div', {}, webhook.name, h('small', {}, nameText(webhook.url))),
    webhook.accounts.includes('*') ? 'all' : webhook.accounts.join(', ') || 'none',
    deliveryOf(webhook),
    [
      actionLink('Change', () => openWebhook(session, webhook, reload)),
      actionLink('Test', () => test(session, webhook, reload)),
      webhook.backlog === 0
        ? undefined
        : actionLink('Discard events', () => discard(session, webhook, reload)),
      actionLink('Remove', () => remove(session, webhook, reload)),
    ],
  ]);
  return h('div', { class: 'card' }, stackedTable(['Name', 'Accounts', 'Delivery', ''], rows, 'wrapping'));
}

function deliveryOf({
  failure,
  backlog,
  dropped,
  last_delivery: delivered,
  last_drop: lost,
}: Webhook): Child {
  return h(
    'div',
    {},
    failure === undefined ? undefined : [h('span', { class: 'state bad' }, 'failing'), ' '],
    `${countText(backlog, 'event')} waiting`,
    h('small', {}, `last delivery: ${timeText(delivered ?? '')}`),
    failure === undefined ? undefined : h('small', { class: 'warning' }, nameText(failure)),
    dropped === 0
      ? undefined
      : h(
          'small',
          { class: 'warning' },
          `${countText(dropped, 'event')} dropped, last on ${timeText(lost ?? '')}`,
        ),
  );
}

async function test(session: Session, { name }: Webhook, reload: () => void): Promise<void> {
  const { delivered, failure = '' } = await session.admin('AdminTestWebhook', { name });
  reload();
  if (delivered) note('The endpoint accepted the test event.');
  else
    openDialog(
      `Test of ${name}`,
      [h('p', { class: 'problem' }, `The test failed: ${nameText(failure)}`)],
      'small',
    );
}

async function discard(session: Session, { name }: Webhook, reload: () => void): Promise<void> {
  const text = `The events that wait for ${name} will never be delivered.`;
  if (!(await ask({ title: 'Discard the events?', text, action: 'Discard', isHarmful: true }))) return;
  const { discarded } = await session.admin('AdminDiscardWebhookEvents', { name });
  note(`Discarded ${countText(discarded, 'event')}.`);
  reload();
}

async function remove(session: Session, { name }: Webhook, reload: () => void): Promise<void> {
  const text = `The events that wait for ${name} are discarded, and it receives no further ones.`;
  if (!(await ask({ title: 'Remove the webhook?', text, action: 'Remove', isHarmful: true }))) return;
  await session.admin('AdminRemoveWebhook', { name });
  note('The webhook was removed.');
  reload();
}
