// Lists the ways in which the store can lose a bucket event that no operator has asked it to drop.

import { counted } from '../base/core/amounts.ts';

/** The store cannot tell which events a change had that it did not read, so it counts the changes. */
const DESCRIPTIONS = {
  overflow: (count) => `${counted(count, 'event')} that a full backlog dropped`,
  'not-allowed': (count) => `${counted(count, 'event')} of accounts that may not use their webhook`,
  'no-webhook': (count) => `${counted(count, 'event')} for webhooks that do not exist`,
  'backlog-deleted': (count) => `${counted(count, 'event')} in a backlog stream that was deleted`,
  truncated: (count) => `the events of up to ${counted(count, 'change')} that the publisher read too late`,
  unreadable: (count) => `the events of ${counted(count, 'change')} that cannot be decoded`,
  recovery: (count) => `any events that were waiting before ${counted(count, 'recovery', 'recoveries')}`,
} satisfies Record<string, (count: number) => string>;

export type LossCause = keyof typeof DESCRIPTIONS;
export const LOSS_CAUSES = Object.keys(DESCRIPTIONS) as readonly LossCause[];

/** A later release may report further causes. */
export function lossText({ cause, count }: { readonly cause: string; readonly count: number }): string {
  const known = LOSS_CAUSES.find((one) => one === cause);
  return known === undefined ? `${counted(count, 'event')} (${cause})` : DESCRIPTIONS[known](count);
}
