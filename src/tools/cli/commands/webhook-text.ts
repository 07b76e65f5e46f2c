// Formats webhooks for `predastore webhook`.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { lossText } from '../../../contracts/lost-events.ts';
import { unusableTargetText, type EventReport } from '../../../cluster/health/event-findings.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { AccountLabel } from './account-names.ts';

type WebhookReport = ReplyOf<'AdminListWebhooks'>['webhooks'][number];

/** `--json` has all accounts. */
const ACCOUNTS_SHOWN_MAX = 10;

export function settingLines(
  webhook: Omit<ReplyOf<'AdminAddWebhook'>, 'secret'>,
  label: AccountLabel = String,
): readonly string[] {
  const { name, url, arn, accounts, secrets } = webhook;
  const options = [
    ...(webhook.has_bearer_token ? ['bearer token'] : []),
    ...(webhook.has_ca ? ['own CA'] : []),
  ];
  const rotation = `${counted(secrets, 'secret signs', 'secrets sign')}; once the receiver has the newest, set --drop-old-secrets`;
  return [
    `${name}  ${url}${options.length === 0 ? '' : `  (${options.join(', ')})`}`,
    `  arn       ${arn}`,
    `  accounts  ${accounts.length === 0 ? 'none' : accounts.map((account) => label(account)).join(', ')}`,
    ...(secrets > 1 ? [`  rotation  ${rotation}`] : []),
  ];
}

export function reportLines(webhook: WebhookReport, label: AccountLabel = String): readonly string[] {
  const { backlog, dropped, failure, last_delivery: delivered = 'never' } = webhook;
  return [
    ...settingLines(webhook, label),
    `  delivered ${delivered}`,
    `  backlog   ${backlogOf(webhook)}${backlog === 0 ? '' : sharesOf(webhook, 'backlog')}`,
    ...(webhook.held === true
      ? [
          '  held      until you accept the recovery; "predastore recovery status" says how to release it earlier',
        ]
      : []),
    ...(failure === undefined ? [] : [`  failing   ${failure}`]),
    ...(dropped === 0 ? [] : [`  dropped   ${dropsOf(webhook)}${sharesOf(webhook, 'dropped')}`]),
  ];
}

/** What the backlogs do not show. */
export function publishingLines(report: EventReport): readonly string[] {
  const { unchecked_changes: unchecked = 0, unusable_targets: targets = [], lost_events: losses } = report;
  const uncounted =
    'Events that are lost before a backlog are counted only after "predastore upgrade finalize".';
  return [
    ...(unchecked === 0
      ? []
      : [`The backlogs may lack the events of the last ${counted(unchecked, 'change')}.`]),
    ...targets.map(unusableTargetText),
    ...(losses === undefined && report.webhooks.length > 0 ? [uncounted] : []),
    ...unacknowledgedLines(losses),
  ];
}

export function unacknowledgedLines(losses: EventReport['lost_events'] = []): readonly string[] {
  const title = 'The cluster has lost events since the last "predastore webhook acknowledge":';
  return losses.length === 0 ? [] : [title, ...lossLines(losses)];
}

export function lossLines(losses: NonNullable<EventReport['lost_events']>): readonly string[] {
  return losses.map((loss) => `  ${lossText(loss)} (${loss.cause}, last at ${loss.last})`);
}

function backlogOf({ backlog, oldest_event: oldest }: WebhookReport): string {
  return `${counted(backlog, 'event')}${oldest === undefined ? '' : `, the oldest from ${oldest}`}`;
}

function dropsOf({ dropped, last_drop: at = '', last_drop_reason: reason = '' }: WebhookReport): string {
  return `${counted(dropped, 'event')}, last at ${at} (${reason})`;
}

/** The accounts with the highest counts. */
function sharesOf({ by_account: accounts }: WebhookReport, count: 'backlog' | 'dropped'): string {
  const ranked = accounts.filter((one) => one[count] > 0).sort((a, b) => b[count] - a[count]);
  const shown = ranked.slice(0, ACCOUNTS_SHOWN_MAX).map((one) => `${one[count]} of ${one.account}`);
  return `: ${[...shown, ...(ranked.length > shown.length ? ['...'] : [])].join(', ')}`;
}
