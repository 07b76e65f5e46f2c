// Deletes KMS keys whose waiting period is over. Every node checks, and the first one deletes. KeyErasure
// then removes the earlier records from the files, so a deletion must not depend on one reading of a wall
// clock.
//
// Invariants:
//   1. A key is postponed or deleted only if the deletion gate admits that, and by its time.
//   2. A process also measures the wait on its monotonic clock: the whole period, or, for a key that was
//      already pending when the process started, what remained then and at least RESTART_WAIT_DAYS.
//   3. A key that is overdue by more than OVERDUE_MS_MAX gets a new period. The cluster was down, a clock was
//      wrong, or the record comes from a backup and the deletion may have been cancelled since. So does a key
//      whose period a wrong clock has begun in the future.

import type { KmsKeyRecord } from '../../contracts/records.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { KmsKeyTable } from '../../metadata/tables/key-tables.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';

/** An earlier release has not stored the period. The safer one of these limits is then assumed. */
const WAIT_DAYS_MIN = 7;
const WAIT_DAYS_MAX = 30;
const RESTART_WAIT_DAYS = 1;
/** Longer than RESTART_WAIT_DAYS, so that a restart shortly before the date does not cause a new period. */
const OVERDUE_MS_MAX = 2 * DAY_MS;

export interface KeyDeletionParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly keys: KmsKeyTable;
  readonly time: TrustedTime;
  readonly gate: DeletionGate;
}

interface Wait {
  readonly deletes: string;
  /** On the monotonic clock. */
  readonly endsMs: number;
}

export class KeyDeletion {
  readonly #parts: KeyDeletionParts;
  /** By id, for the keys that are pending deletion. */
  #waits = new Map<string, Wait>();

  constructor(parts: KeyDeletionParts) {
    this.#parts = parts;
  }

  /** Starts to measure the wait of every pending key whose date is new to this process. */
  observe({ isStart = false } = {}): void {
    const { keys, clock, time } = this.#parts;
    const waits = new Map<string, Wait>();
    for (const { id, state, deletes = '', waitDays = WAIT_DAYS_MIN } of keys.list()) {
      if (state !== 'deleting') continue;
      const known = this.#waits.get(id);
      const days = isStart ? Math.min(waitDays, RESTART_WAIT_DAYS) : waitDays;
      const endsMs = clock.monotonicMs() + Math.max(days * DAY_MS, Date.parse(deletes) - time.latestMs());
      waits.set(id, known?.deletes === deletes ? known : { deletes, endsMs });
    }
    this.#waits = waits;
  }

  /** Returns the record with a waiting period that begins now. */
  scheduled(key: KmsKeyRecord, waitDays = WAIT_DAYS_MIN): KmsKeyRecord {
    const deletes = new Date(this.#parts.time.latestMs() + waitDays * DAY_MS).toISOString();
    return { ...key, state: 'deleting', deletes, waitDays };
  }

  async deleteDue(): Promise<void> {
    const { keys, logger } = this.#parts;
    this.observe();
    const due = keys.list().filter((key) => this.#next(key) !== key);
    for (const { id, deletes } of due) {
      const after = await keys.change(id, (before) => this.#next(before));
      if (after?.state === 'deleting' && after.deletes !== deletes)
        logger.warn('An overdue KMS key has a new waiting period; `predastore kms restore` keeps the key', {
          id,
          was: deletes,
          deletes: after.deletes,
        });
      if (after?.state !== 'deleted') continue;
      logger.info('A KMS key was deleted', { id });
      await keys.purgeHistory(id);
    }
    this.observe();
  }

  /** Returns `key` itself if nothing is due. */
  #next(key: KmsKeyRecord): KmsKeyRecord {
    const { clock, gate } = this.#parts;
    const wait = this.#waits.get(key.id);
    if (key.state !== 'deleting' || wait === undefined || wait.deletes !== key.deletes) return key;
    const time = gate.admit('keys');
    if (time === undefined) return key;
    const dueMs = Date.parse(wait.deletes);
    const beganMs = dueMs - (key.waitDays ?? WAIT_DAYS_MAX) * DAY_MS;
    const overdueMs = time.earliestMs(beganMs) - dueMs;
    if (Math.max(overdueMs, beganMs - time.latestMs()) > OVERDUE_MS_MAX)
      return this.scheduled(key, key.waitDays);
    const isDue = time.hasPassed({ atMs: dueMs, sinceMs: beganMs }) && clock.monotonicMs() >= wait.endsMs;
    return isDue ? { ...key, state: 'deleted', secrets: [] } : key;
  }
}
