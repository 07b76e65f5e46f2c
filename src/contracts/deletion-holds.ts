// Declares the irreversible steps that a node takes by itself, and how it reports that it holds them.

import { flag, list, object, text } from './shape.ts';

/** How messages name each step. */
export const STEP_NAMES = {
  expiry: 'lifecycle expiry',
  uploads: 'aborting uploads',
  snapshots: 'pruning snapshots',
  backups: 'pruning backups',
  keys: 'erasing KMS keys',
  orphans: 'collecting orphans',
  protection: 'lowering protection',
  replication: 'replicating by restored rules',
  webhooks: 'posting to restored webhooks',
} as const;

export type GatedStep = keyof typeof STEP_NAMES;
export const GATED_STEPS = Object.keys(STEP_NAMES) as readonly GatedStep[];

/** These send data to other systems. Holding them has a price, so only a provisional recovery does. */
export const SENDING_STEPS = ['replication', 'webhooks'] as const;
export type SendingStep = (typeof SENDING_STEPS)[number];
export const DELETING_STEPS = GATED_STEPS.filter((step) => !SENDING_STEPS.some((one) => one === step));

/** The most steps that a recovery can have released, including those for one bucket or webhook. */
export const RELEASES_MAX = 64;

/** Names a step for one bucket or webhook, by its id. */
export function stepFor(step: GatedStep, id: string): string {
  return `${step}:${id}`;
}

export const HOLD_TEXT_MAX = 1024;

export const deletionHolds = list(
  64,
  object({
    cause: text(64, 'One word, such as `clock` or `recovery`.'),
    steps: list(64, text(64), `Some of ${GATED_STEPS.map((step) => `\`${step}\``).join(', ')}.`),
    only_delays: flag('The steps run, but late.'),
    summary: text(HOLD_TEXT_MAX, 'The steps in words.'),
    reason: text(HOLD_TEXT_MAX, 'Why they are held.'),
    remedy: text(HOLD_TEXT_MAX, 'How the hold ends.'),
  }),
  'What keeps this node from irreversible steps that no client has asked for; absent if nothing does.',
).optional();
