// Keeps in memory when the history of the metadata last changed. recovery/history.ts records that.
//
// A store without the record answers from its succession record, which every restore of the stream has
// written. That covers the recoveries below cluster version 6. Raising the version does not write the record,
// so it does not change the answer.

import { HISTORY, type History } from '../records/kinds.ts';
import { decodeSuccession } from '../records/record-codec.ts';
import { SINGLE } from '../records/record-kind.ts';
import { SUCCESSION_SUBJECT } from '../subjects.ts';
import { DecodedRows } from './decoded-rows.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

export const HISTORY_SUBJECT = HISTORY.subject(SINGLE);

/** No session has this id. */
const UNREADABLE: History = { id: 'unreadable', sinceMs: 0, upTo: 0 };
const LEADING_TIME = /^\d{4}-[\d-]+T[\d:.]+Z/;

export class HistoryNotes {
  readonly #recorded: DecodedRows<History>;
  readonly #restored: DecodedRows<History>;
  #ofRecord: History | undefined;
  #ofSuccession: History | undefined;

  constructor(onDamage: (id: string, error: unknown) => void) {
    this.#recorded = new DecodedRows({ onDamage, decode: historyIn });
    this.#restored = new DecodedRows({ onDamage, decode: historyInSuccession });
  }

  get current(): History | undefined {
    // A server that was never restored hands an empty epoch over to the cluster that it forms.
    return this.#ofRecord ?? (this.#ofSuccession?.id === '' ? undefined : this.#ofSuccession);
  }

  /** `row` is undefined when the note was removed. Other notes are ignored. */
  take(subject: string, row: Buffer | undefined): void {
    const read = (rows: DecodedRows<History>): History | undefined => {
      rows.take(subject, row);
      return row && (rows.get(subject)?.record ?? UNREADABLE);
    };
    if (subject === HISTORY_SUBJECT) this.#ofRecord = read(this.#recorded);
    if (subject === SUCCESSION_SUBJECT) this.#ofSuccession = read(this.#restored);
  }

  clear(): void {
    this.take(HISTORY_SUBJECT, undefined);
    this.take(SUCCESSION_SUBJECT, undefined);
  }
}

function historyIn(bytes: Buffer): History {
  const { id, sinceMs, upTo, earlierMs } = HISTORY.decode(bytes);
  return { id, sinceMs, upTo, ...(earlierMs !== undefined && { earlierMs }) };
}

/**
 * The epoch is the creation time of the restored stream. The first releases stored none, so the lost stream
 * dates their restores.
 */
function historyInSuccession(bytes: Buffer): History {
  const succession = decodeSuccession(bytes);
  const id = succession.sessionEpoch ?? `${succession.from} ${succession.applied}`;
  const sinceMs = isoTimeMs(LEADING_TIME.exec(id)?.[0] ?? '') || 0;
  return { id, sinceMs, upTo: succession.v === 2 ? succession.upTo : 0 };
}
