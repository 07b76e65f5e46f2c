// Releases the space of deleted snapshots: writes a tombstone for each retained row that no live snapshot
// needs, and then removes the record of the deleted snapshot.
//
// That record is the only state, so any node can continue after a crash. The member with the lowest id starts
// at once. The others wait, and take over if they see no progress. Two nodes at once do no harm, because an
// unneeded row stays unneeded (unneeded-rows.ts).
//
// Invariant: rows are judged only on a view that is current, has no unreadable snapshot record, and was
// confirmed by a majority of the nodes after the deletion. A lookup that meets a corrupt row ends the pass.

import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { assert } from '../../base/core/assert.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { untilTickMs } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric, GaugeMetric } from '../../base/platform/metrics.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
import { snapshotSubject } from '../subjects.ts';
import { unneededPolicies } from '../tables/last-policies.ts';
import type { SnapshotParts } from './snapshot-table.ts';
import { unneededRows } from './unneeded-rows.ts';

const POLL_MS = 1_000;
const RETRY_MS = 5_000;
/** A node waits this long for each member with a lower id. */
const TAKEOVER_MS = 5_000;
/** After each batch the collector rests for as long as the batch took, within this limit. */
const REST_MS_MAX = 1_000;

export interface CollectorParts
  extends
    Pick<SnapshotParts, 'log' | 'view' | 'catchUp' | 'comparison'>,
    Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly self: NodeId;
}

export class SnapshotCollector {
  readonly #parts: CollectorParts;
  readonly #signal: AbortSignal;
  readonly #released: CounterMetric;
  readonly #pending: GaugeMetric;

  constructor(parts: CollectorParts, signal: AbortSignal) {
    this.#parts = parts;
    this.#signal = signal;
    this.#released = parts.metrics.counter(
      'predastore_snapshot_released_records_total',
      'Records of deleted snapshots that this node has released',
    );
    this.#pending = parts.metrics.gauge(
      'predastore_snapshot_pending_deletions',
      'Deleted snapshots whose space has not been released yet',
    );
  }

  /** Runs until the signal fires. Without deleted snapshots it only looks at the catalog in memory. */
  run(): Promise<void> {
    const { clock, logger } = this.#parts;
    return new Task({
      name: 'releasing the space of deleted snapshots',
      clock,
      signal: this.#signal,
      everyMs: () => untilTickMs(clock, POLL_MS),
      retryMs: RETRY_MS,
      sharedTickMs: RETRY_MS,
      step: async () => {
        if (await this.#isOwnTurn()) await this.#collectAll();
      },
      onFailure: warnOfFailure(logger, 'Cannot release the space of deleted snapshots yet'),
    }).run();
  }

  #isStopping(): boolean {
    return this.#signal.aborted;
  }

  #deleted(): readonly SnapshotRecord[] {
    const deleted = this.#parts.view.decoded.snapshots.deleted();
    this.#pending.set(deleted.length);
    return deleted;
  }

  async #isOwnTurn(): Promise<boolean> {
    const { view, self, clock } = this.#parts;
    const [oldest] = this.#deleted();
    if (oldest === undefined || this.#isStopping()) return false;
    const rank = view.decoded.nodes().filter(({ id }) => id < self).length;
    if (rank === 0) return true;
    const before = await this.#firstUnneededRow(oldest);
    await clock.sleep(rank * TAKEOVER_MS, this.#signal);
    if (this.#isStopping() || this.#deleted()[0]?.number !== oldest.number) return false;
    return (await this.#firstUnneededRow(oldest)) === before;
  }

  async #firstUnneededRow(deleted: SnapshotRecord): Promise<string | undefined> {
    const slice = new TimeSlice();
    for (const [subject] of unneededRows(this.#parts.view, deleted)) {
      if (subject !== undefined) return subject;
      if (slice.isOver) await slice.pause();
      this.#signal.throwIfAborted();
    }
    return undefined;
  }

  async #collectAll(): Promise<void> {
    const { view, catchUp, comparison } = this.#parts;
    const { generation } = view;
    const deleted = this.#deleted();
    await comparison.confirmOwnView();
    const isSound = (): boolean =>
      view.generation === generation &&
      view.unusable === undefined &&
      view.decoded.snapshots.unreadable.size === 0;
    for (const snapshot of deleted) {
      await catchUp();
      if (this.#deleted().includes(snapshot)) await this.#collect(snapshot, isSound);
    }
  }

  async #collect(deleted: SnapshotRecord, isSound: () => boolean): Promise<void> {
    const { view, clock, logger } = this.#parts;
    const slice = new TimeSlice();
    let released = 0;
    for (const subjects of unneededRows(view, deleted)) {
      if (subjects.length > 0) {
        const startedMs = clock.monotonicMs();
        await this.#remove(subjects, isSound);
        released += subjects.length;
        this.#released.add(subjects.length);
        await clock.sleep(Math.min(REST_MS_MAX, clock.monotonicMs() - startedMs), this.#signal);
      } else if (slice.isOver) await slice.pause();
      this.#signal.throwIfAborted();
    }
    for (const subject of unneededPolicies(view, deleted.buckets)) await this.#remove([subject], isSound);
    await this.#remove([snapshotSubject(deleted.number)], isSound);
    logger.info('Released the records of a deleted snapshot', { snapshot: deleted.number, released });
  }

  async #remove(subjects: readonly string[], condition: () => boolean): Promise<void> {
    assert(subjects.length > 0, 'a commit has a record');
    const outcome = await this.#parts.log.commitAll(
      subjects.map((subject) => ({ subject, record: undefined, expected: 'any', condition })),
    );
    if (outcome.kind === 'committed') return;
    throw new PredastoreError(
      'metadata-unavailable',
      'the metadata view is damaged, was replaced, or has a snapshot record that cannot be read',
    );
  }
}
