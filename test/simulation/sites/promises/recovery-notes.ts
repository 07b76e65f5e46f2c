// The notes that a recovery writes, kept in memory. The product derives the epoch and the holds from them.

import { holdOf } from '../../../../src/features/recovery/recovery-state.ts';
import {
  markProvisional,
  RECOVERY,
  RECOVERY_SUBJECT,
} from '../../../../src/metadata/recovery/provisional-recovery.ts';
import { stored } from '../../../../src/metadata/rows/view-rows.ts';
import { HistoryNotes } from '../../../../src/metadata/view/history-notes.ts';
import { openGate } from '../../../support/open-gate.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';

export class RecoveryNotes {
  gate;
  #clock;
  #random;
  #history = new HistoryNotes((_id, error) => {
    throw error;
  });
  #recovery;

  constructor(clock, random) {
    this.#clock = clock;
    this.#random = random;
    this.gate = openGate(clock);
    this.gate.holdWhile(() => holdOf(this.#recovery));
  }

  get metadataEpoch() {
    return this.#history.current?.id ?? '';
  }

  /** As in a new installation. */
  clear() {
    this.#history.clear();
    this.#recovery = undefined;
  }

  /** As the first start after `predastore recover --apply`. */
  mark(upTo) {
    const commit = async ({ subject, record }) => {
      if (subject === RECOVERY_SUBJECT) this.#recovery = RECOVERY.decode(record);
      this.#history.take(subject, stored(upTo, record));
    };
    const parts = {
      log: { commit, last: async () => undefined },
      view: { decoded: { history: this.#history.current } },
      clock: this.#clock,
      // One draw of a fixed length, so that the length of an id does not change the stored histories.
      random: new SeededChance(this.#random.bytes(8).toString('hex')),
    };
    const since = new Date(this.#clock.nowMs()).toISOString();
    return markProvisional(parts, { since, upTo }, 'any');
  }

  release(step) {
    this.#recovery &&= { ...this.#recovery, released: [step] };
  }

  accept() {
    this.#recovery = undefined;
  }
}
