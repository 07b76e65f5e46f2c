// Keeps the backlogs within their limits by dropping events.
//
// The longest backlog always loses first, and it loses its oldest events. So an account loses events only
// while no other account has more waiting for that webhook, and a webhook loses events to the shared limit
// only while no other webhook has a larger backlog.

import { sumOf } from '../../base/core/amounts.ts';
import type { WebhookSender } from './webhook-sender.ts';

/** Each step drops this fraction of the limit, so that one purge removes many events. */
const STEP_FRACTION = 0.005;

export interface BacklogLimits {
  /** Of each webhook. */
  readonly events: number;
  /** Of all webhooks together. */
  readonly bytes: number;
}

export function enforceLimits(senders: readonly WebhookSender[], limits: BacklogLimits): void {
  for (const sender of senders) {
    while (sender.events > limits.events) dropStep(sender, 'events', limits.events);
  }
  while (sumOf(senders, ({ bytes }) => bytes) > limits.bytes) {
    dropStep(largestOf(senders, 'bytes'), 'bytes', limits.bytes);
  }
}

function dropStep(sender: WebhookSender, unit: keyof BacklogLimits, limit: number): void {
  const queue = largestOf(sender.queues, unit);
  const kept = queue[unit] - limit * STEP_FRACTION;
  sender.drop(queue, 'overflow', () => queue[unit] > kept);
}

function largestOf<T extends BacklogLimits>(items: readonly T[], unit: keyof BacklogLimits): T {
  return items.reduce((largest, item) => (item[unit] > largest[unit] ? item : largest));
}
