// Deletes KMS keys whose waiting period is over. Every node checks, and the first one deletes. KeyErasure
// then removes the earlier records from the files, so a deletion must not depend on one reading of a wall
// clock.
//
// Invariants:
//   1. A node whose clock is far from that of the metadata stream neither schedules, postpones nor deletes.
//      The stream's clock is the node's own if it leads the stream, so in a cluster of several nodes a second
//      node must also agree before a key is postponed or deleted.
//   2. A process also measures the wait on its monotonic clock: the whole period, or, for a key that was
//      already pending when the process started, what remained then and at least RESTART_WAIT_DAYS.
//   3. A key that is overdue by more than OVERDUE_MS_MAX gets a new period. The cluster was down, a clock was
//      wrong, or the record comes from a backup and the deletion may have been cancelled since.

import type { KmsKeyRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { KmsKeyTable } from '../../metadata/tables/key-tables.ts';
import type { PeerClocks } from './peer-clocks.ts';

/** Assumed for deletions that an earlier release has scheduled. */
const WAIT_DAYS_MIN = 7;
const RESTART_WAIT_DAYS = 1;
/** Longer than RESTART_WAIT_DAYS, so that a restart shortly before the date does not cause a new period. */
const OVERDUE_MS_MAX = 2 * DAY_MS;

export interface KeyDeletionParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly keys: KmsKeyTable;
  readonly peerClocks: Pick<PeerClocks, 'differencesMs'>;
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
    const { keys, clock } = this.#parts;
    const waits = new Map<string, Wait>();
    for (const { id, state, deletes = '', waitDays = WAIT_DAYS_MIN } of keys.list()) {
      if (state !== 'deleting') continue;
      const known = this.#waits.get(id);
      const days = isStart ? Math.min(waitDays, RESTART_WAIT_DAYS) : waitDays;
      const endsMs = clock.monotonicMs() + Math.max(days * DAY_MS, Date.parse(deletes) - clock.nowMs());
      waits.set(id, known?.deletes === deletes ? known : { deletes, endsMs });
    }
    this.#waits = waits;
  }

  /** Returns the record with a waiting period that begins now. */
  scheduled(key: KmsKeyRecord, waitDays = WAIT_DAYS_MIN): KmsKeyRecord {
    const deletes = new Date(this.#parts.clock.nowMs() + waitDays * DAY_MS).toISOString();
    return { ...key, state: 'deleting', deletes, waitDays };
  }

  /** Scheduling can be undone, so it does not need an answer from another node. */
  async requireAgreeingClock({ needsPeer = false } = {}): Promise<void> {
    const { keys, peerClocks, clock } = this.#parts;
    requireSmallDifference(
      Math.abs((await keys.streamTimeMs()) - clock.nowMs()),
      "the metadata stream's leader",
    );
    const differencesMs = await peerClocks.differencesMs();
    if (differencesMs === undefined) return;
    if (differencesMs.length > 0) requireSmallDifference(Math.min(...differencesMs), 'the other nodes');
    else if (needsPeer)
      throw new S3Error(
        'ServiceUnavailable',
        'no other storage node confirms the time: start or upgrade one so that keys can be deleted',
      );
  }

  async deleteDue(): Promise<void> {
    const { keys, logger } = this.#parts;
    this.observe();
    const due = keys.list().filter((key) => this.#next(key) !== key);
    if (due.length > 0) await this.requireAgreeingClock({ needsPeer: true });
    for (const { id, deletes } of due) {
      const after = await keys.change(id, (before) => this.#next(before));
      if (after?.state === 'deleting' && after.deletes !== deletes)
        logger.warn('An overdue KMS key has a new waiting period; `predastore kms restore` keeps the key', {
          id,
          was: deletes,
          deletes: after.deletes,
        });
      if (after?.state !== 'deleted') continue;
      logger.warn('A KMS key was deleted', { id });
      await keys.purgeHistory(id);
    }
    this.observe();
  }

  /** Returns `key` itself if nothing is due. */
  #next(key: KmsKeyRecord): KmsKeyRecord {
    const { clock } = this.#parts;
    const wait = this.#waits.get(key.id);
    if (key.state !== 'deleting' || wait === undefined || wait.deletes !== key.deletes) return key;
    const overdueMs = clock.nowMs() - Date.parse(wait.deletes);
    if (overdueMs > OVERDUE_MS_MAX) return this.scheduled(key, key.waitDays);
    const isDue = overdueMs >= 0 && clock.monotonicMs() >= wait.endsMs;
    return isDue ? { ...key, state: 'deleted', secrets: [] } : key;
  }
}

function requireSmallDifference(differenceMs: number, other: string): void {
  if (differenceMs <= CLOCK_DIFFERENCE_MAX_MS) return;
  throw invalidRequest(
    `the clocks of this node and of ${other} differ by ${Math.round(differenceMs / 60_000)} minutes: correct them before a key is deleted`,
  );
}
