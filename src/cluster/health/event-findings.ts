// Detects bucket events that are lost or do not arrive: at the publisher, and at each webhook.

import { DAY_MS } from '../../base/platform/clock.ts';
import { lossText } from '../../contracts/lost-events.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { declareFindings, detected, general, type Detection } from './findings.ts';
import { counted } from './phrases.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

export type EventReport = ReplyOf<'AdminListWebhooks'>;
type Webhook = EventReport['webhooks'][number];

const BACKLOG_AGE_MAX_MS = DAY_MS / 4;
/** Far longer than a failover of the publisher. */
const UNCHECKED_SECONDS_MAX = 300;

const finding = declareFindings({
  'events-lost': {
    severity: 'warning',
    meaning: 'Bucket events were lost, so their receivers have missed changes.',
    remedy:
      'Remove the cause, have the receivers list their buckets again, and run "predastore webhook acknowledge".',
  },
  'events-behind': {
    severity: 'warning',
    meaning:
      'The publisher of bucket events is stuck, or five minutes behind. Events are lost if it stays behind.',
    remedy:
      'Correct the other findings, or pause bulk changes. The log has the cause of a stop under "publishing events was interrupted".',
  },
  'webhook-unusable': {
    severity: 'warning',
    meaning:
      'A bucket names a webhook that was removed, or that its account may not use, and loses its events.',
    remedy:
      'Have its owner remove the target, or restore the webhook with "predastore webhook add" or "predastore webhook set NAME --account ACCOUNT". That option replaces the list, so repeat it for every account.',
  },
  'webhook-held': {
    severity: 'warning',
    meaning:
      'A recovery may have brought back a removed webhook, so its events wait. A full backlog drops the oldest.',
    remedy: 'Remove the webhook, or confirm its address with "predastore webhook set NAME --url URL".',
  },
  'webhook-behind': {
    severity: 'warning',
    meaning: 'A webhook has an event that is six hours old, or fails and drops events.',
    remedy: 'Repair the receiver, or remove the webhook.',
  },
  'webhook-failing': {
    severity: 'advice',
    meaning: 'The last delivery to a webhook has failed, or it has dropped events in the last six hours.',
    remedy: 'Check the receiver.',
  },
});

/** A string says why the webhooks could not be listed. */
export function eventFindingsOf(
  report: EventReport | string | undefined,
  nowMs: number,
): readonly Detection[] {
  if (report === undefined) return [];
  if (typeof report === 'string')
    return [general('not-reported', [], `The state of the webhooks is unknown: ${report}`)];
  const { unchecked_changes: changes = 0, unchecked_seconds: seconds = 0 } = report;
  const isAcknowledged = report.lost_events?.length === 0;
  const lag = `${counted(Math.floor(seconds / 60), 'minute')} and ${counted(changes, 'change')}`;
  return detected(
    seconds >= UNCHECKED_SECONDS_MAX &&
      finding('events-behind', [], `The publisher of bucket events is ${lag} behind.`),
    unusableFindingOf(report),
    ...report.webhooks.map((webhook) =>
      webhookFindingOf(webhook, !isAcknowledged && hasDropped(webhook, nowMs), nowMs),
    ),
    lossFindingOf(report, nowMs),
  );
}

export function unusableTargetText(target: NonNullable<EventReport['unusable_targets']>[number]): string {
  const { bucket, account, webhook, cause } = target;
  const which = cause === 'no-webhook' ? 'does not exist' : `its account ${account} may not use`;
  return `Bucket ${bucket} names the webhook ${webhook}, which ${which}.`;
}

function unusableFindingOf({ unusable_targets: [first, ...others] = [] }: EventReport): Detection | false {
  const more = others.length === 0 ? '' : ' The list of the webhooks names further buckets.';
  return first !== undefined && finding('webhook-unusable', [], unusableTargetText(first) + more);
}

/** Whether it has recently dropped events that no operator asked it to. */
function hasDropped({ last_drop: at = '', last_drop_reason: reason }: Webhook, nowMs: number): boolean {
  return reason !== 'discarded' && nowMs - isoTimeMs(at) <= BACKLOG_AGE_MAX_MS;
}

/** Drops also raise `events-lost`, but existing alerts may know only these codes. */
function webhookFindingOf(webhook: Webhook, drops: boolean, nowMs: number): Detection | false {
  const { name, backlog, dropped, failure, held, oldest_event: oldest = '' } = webhook;
  const counts = `with ${counted(backlog, 'event')} waiting and ${dropped} dropped`;
  const isLate = nowMs - isoTimeMs(oldest) > BACKLOG_AGE_MAX_MS;
  if (held === true)
    return finding('webhook-held', [], `Webhook ${name} is held since the recovery, ${counts}.`);
  const text = `Webhook ${name} ${failure === undefined ? 'has fallen behind' : `fails (${failure})`}, ${counts}.`;
  const fails = failure !== undefined;
  if ((drops && fails) || isLate) return finding('webhook-behind', [], text);
  if (drops && webhook.last_drop_reason === 'not-allowed')
    return {
      ...finding(
        'webhook-failing',
        [],
        `Webhook ${name} has dropped the events of an account that may no longer use it, and is left ${counts}.`,
      ),
      remedy: 'If the account should still use the webhook, allow it again. The receiver is not the cause.',
    };
  return (drops || fails) && finding('webhook-failing', [], text);
}

/** Below cluster version 6 no losses are stored, so the last drop of each webhook stands in for them. */
function lossFindingOf({ lost_events: losses, webhooks }: EventReport, nowMs: number): Detection | false {
  if (losses !== undefined)
    return (
      losses.length > 0 &&
      finding('events-lost', [], `The store has lost ${losses.map(lossText).join('; ')}.`)
    );
  const dropping = webhooks.find((webhook) => hasDropped(webhook, nowMs));
  const remedy = 'Remove the cause. Until the upgrade is finalized, the finding ends six hours after a drop.';
  return (
    dropping !== undefined && {
      ...finding('events-lost', [], `Webhook ${dropping.name} has dropped events.`),
      remedy,
    }
  );
}
