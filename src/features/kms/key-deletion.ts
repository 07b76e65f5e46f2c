// Deletes KMS keys whose waiting period is over. Every node checks, and the first one deletes. KeyErasure
// then removes the earlier records from the files.
//
// Invariants:
//   1. Only the trusted time decides, and only while the deletion gate admits it. A restart changes nothing.
//   2. A date that is too far from the trusted time deletes nothing, and the key gets a new period. Such a
//      date comes from the wrong clock of a release without a trusted time, or from an old backup, after
//      which the deletion may have been cancelled.

import type { KmsKeyRecord } from '../../contracts/records.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { KmsKeyTable } from '../../metadata/tables/key-tables.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

/** An earlier release has not stored the period. The safer one of these limits is then assumed. */
const WAIT_DAYS_MIN = 7;
const WAIT_DAYS_MAX = 30;
/** More than the three days that the trusted time gains at a start, so downtime causes no new period. */
const DISTANCE_MS_MAX = 4 * DAY_MS;

export interface KeyDeletionParts extends Pick<Runtime, 'logger'> {
  readonly keys: KmsKeyTable;
  readonly time: TrustedTime;
  readonly gate: DeletionGate;
}

export class KeyDeletion {
  readonly #parts: KeyDeletionParts;

  constructor(parts: KeyDeletionParts) {
    this.#parts = parts;
  }

  /** Returns the record with a waiting period that begins now. */
  scheduled(key: KmsKeyRecord, waitDays = WAIT_DAYS_MIN): KmsKeyRecord {
    const deletes = new Date(this.#parts.time.latestMs() + waitDays * DAY_MS).toISOString();
    return { ...key, state: 'deleting', deletes, waitDays };
  }

  async deleteDue(): Promise<void> {
    const { keys, logger } = this.#parts;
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
  }

  /** Returns `key` itself if nothing is due. */
  #next(key: KmsKeyRecord): KmsKeyRecord {
    if (key.state !== 'deleting') return key;
    const time = this.#parts.gate.admit('keys');
    if (time === undefined) return key;
    const dueMs = isoTimeMs(key.deletes ?? '');
    const beganMs = dueMs - (key.waitDays ?? WAIT_DAYS_MAX) * DAY_MS;
    const overdueMs = time.earliestMs(beganMs) - dueMs;
    if (Math.max(overdueMs, beganMs - time.latestMs()) > DISTANCE_MS_MAX)
      return this.scheduled(key, key.waitDays);
    return time.hasPassed({ atMs: dueMs, sinceMs: beganMs })
      ? { ...key, state: 'deleted', secrets: [] }
      : key;
  }
}
