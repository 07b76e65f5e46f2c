// Declares the record that marks a recovery as provisional: the metadata may lack changes, and the operator
// has not accepted that yet. features/recovery/ holds deletions while it exists.
//
// Invariant: the mark is stored before any node serves the recovered metadata. Only acceptance removes it.

import { DELETING_STEPS, SENDING_STEPS } from '../../contracts/deletion-holds.ts';
import { count, fields, flag, list, parsed, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { encodeJson } from '../records/record-codec.ts';
import { recordKind, SINGLE } from '../records/record-kind.ts';
import { beginHistory, type HistoryParts, type FirstOrAny } from './history.ts';

export const recoveryFields = fields(
  {
    /** ISO 8601. No deletion depends on it. */
    since: text,
    /** Records up to this revision come from the recovery. */
    upTo: count,
  },
  {
    /** The node whose `rebuild-report.json` describes this recovery. */
    reportedBy: count,
    /** The steps of the deletion gate that the operator has allowed separately. */
    released: list(text),
    /** A node has started from a copy of its data directory, without `predastore recover`. */
    copied: flag,
  },
);

export type ProvisionalRecovery = TypeOf<typeof recoveryFields> & { readonly v: 1 };

export const RECOVERY = recordKind({
  what: 'provisional recovery',
  prefix: 'recovery',
  fields: recoveryFields,
  inBackups: true,
  onDamage: 'keep-last',
});

export const RECOVERY_SUBJECT = RECOVERY.subject(SINGLE);

/**
 * Replaces the mark of an earlier recovery, and with it the steps that were released. Also begins a new
 * history, which outlasts the mark.
 */
export async function markProvisional(
  parts: HistoryParts,
  facts: Omit<ProvisionalRecovery, 'v' | 'released'>,
  expected: FirstOrAny,
): Promise<void> {
  const recovery = { v: 1, ...facts } as const;
  await parts.log.commit({ subject: RECOVERY_SUBJECT, record: encodeJson(recovery), expected });
  await beginHistory(parts, facts.upTo, expected);
}

/**
 * A copy may only have been moved to another disk. Its mark therefore holds only deletions, and begins no
 * history. An earlier mark stays, but holds every deletion again.
 */
export async function markCopy({ log, clock }: HistoryParts, upTo: number): Promise<void> {
  const earlier = parsed(recoveryFields, (await log.last(RECOVERY_SUBJECT))?.payload);
  const since = new Date(clock.nowMs()).toISOString();
  const facts = earlier ?? { since, upTo, copied: true, released: SENDING_STEPS };
  const released = facts.released?.filter((name) => !DELETING_STEPS.some((step) => step === name));
  const record = encodeJson({ v: 1, ...facts, released });
  await log.commit({ subject: RECOVERY_SUBJECT, record, expected: 'any' });
}
