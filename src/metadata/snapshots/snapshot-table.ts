// Creates, changes, deletes and reads snapshots. This is `metadata.snapshots`.
//
// Methods that return a promise see every commit that was acknowledged before the call. The others answer
// from the local view.
//
// Invariants:
//   1. A snapshot is created in one atomic batch with a compare-and-set on the counter, so numbers ascend in
//      stream order, and `decide` has seen every earlier snapshot.
//   2. A snapshot is deleted only on a view that a majority of the nodes has confirmed.

import type { LastPolicyRecord } from '../../contracts/snapshot-buckets.ts';
import { SNAPSHOT_NUMBER_MAX, type SnapshotRecord, type StoredSnapshot } from '../../contracts/snapshots.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import { PredastoreError, UnreadableError } from '../../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { CommitOutcome, Expectation, Versioned } from '../records/commits.ts';
import type { ViewComparison } from '../quorum/view-comparison.ts';
import { decoded, decodeObject } from '../records/record-codec.ts';
import type { MetadataCapacity } from '../log/metadata-capacity.ts';
import { lastPolicySubject, SNAPSHOT_COUNTER_SUBJECT, snapshotSubject } from '../subjects.ts';
import type { ObjectAddress } from '../tables/object-table.ts';
import { compareAndSet } from '../tables/record-table.ts';
import { commitAndAwaitView, type TableParts } from '../tables/table-parts.ts';
import type { ListPage, ListQuery } from '../view/listing.ts';
import { decodedRow } from '../rows/view-rows.ts';
import { decodeLastPolicy } from '../tables/last-policies.ts';
import { decodeCounter, decodeSnapshot, encodeCounter, encodeSnapshot } from '../records/snapshot-codec.ts';
import { diffPage, type ChangesPage, type ChangesQuery } from './snapshot-diff.ts';
import { limitExceededBy } from './snapshot-limits.ts';
import { listSnapshot } from './snapshot-listing.ts';
import {
  covers,
  locate,
  retainedAt,
  retainedBlobs,
  type Located,
  type RetainedRecord,
} from './snapshot-lookup.ts';
import { nextNumber } from './snapshot-numbers.ts';

/** Each conflict means that another node has created a snapshot. */
const CREATE_TRIES_MAX = 20;
const WAITING_CREATIONS_MAX = 256;

export interface SnapshotAddress extends ObjectAddress {
  readonly snapshot: number;
}

/** The snapshot does not exist (any more), or does not cover the bucket. */
export type Gone = 'gone';

type CreateOutcome =
  | { readonly kind: 'created'; readonly record: SnapshotRecord }
  /** `reason` is a full sentence that names the limit and the remedy. */
  | { readonly kind: 'refused'; readonly reason: string };

export interface SnapshotParts extends TableParts {
  /** Resolves when every commit acknowledged before the call was delivered. It need not be written. */
  readonly barrier: () => Promise<unknown>;
  readonly comparison: Pick<ViewComparison, 'confirmOwnView'>;
  readonly room: Pick<MetadataCapacity, 'require'>;
  readonly clock: Clock;
}

export class SnapshotTable {
  readonly #parts: SnapshotParts;
  /** Creations of one node would only conflict with each other on the counter. */
  readonly #creations = new Limiter(1, WAITING_CREATIONS_MAX);

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
  }

  viewed(number: number): SnapshotRecord | undefined {
    return this.#parts.view.decoded.snapshots.get(number);
  }

  /** In ascending order of their numbers. */
  viewedAll(): readonly SnapshotRecord[] {
    return this.#parts.view.decoded.snapshots.all();
  }

  /** The snapshots that cover a bucket, in ascending order of their numbers. */
  viewedOf(bucketId: string): readonly SnapshotRecord[] {
    return this.#parts.view.decoded.snapshots.of(bucketId);
  }

  /** Of a deleted bucket. Undefined if it is unknown. */
  viewedLastPolicy(bucketId: string): LastPolicyRecord | undefined {
    return decoded(this.#parts.peek(lastPolicySubject(bucketId)), decodeLastPolicy)?.record;
  }

  async get(number: number): Promise<SnapshotRecord | undefined> {
    await this.#parts.barrier();
    return this.viewed(number);
  }

  async list(): Promise<readonly SnapshotRecord[]> {
    await this.#parts.barrier();
    return this.viewedAll();
  }

  /**
   * `decide` gets the new number and all existing snapshots. It may be called several times, and may throw.
   * The snapshot is in the local view when the promise resolves.
   */
  create(
    decide: (number: number, existing: readonly SnapshotRecord[]) => SnapshotRecord,
  ): Promise<CreateOutcome> {
    return this.#creations.run(async () => {
      for (let tries = 0; tries < CREATE_TRIES_MAX; tries += 1) {
        const outcome = await this.#tryCreate(decide);
        if (outcome !== undefined) return outcome;
      }
      throw new PredastoreError('metadata-unavailable', 'other nodes keep creating snapshots');
    });
  }

  /** Returns undefined after a conflict. */
  async #tryCreate(decide: Parameters<SnapshotTable['create']>[0]): Promise<CreateOutcome | undefined> {
    const { log, read, view, barrier, delivered, room, clock } = this.#parts;
    room.require('change');
    const counter = decoded(await read(SNAPSHOT_COUNTER_SUBJECT), decodeCounter);
    // The counter may have been delivered without the snapshot that follows it in its batch.
    await barrier();
    const catalog = view.decoded.snapshots;
    const last = Math.max(counter?.record ?? 0, catalog.highestNumber);
    const { number, waitMs } = nextNumber(last, view.decoded.history, clock.nowMs());
    if (number > SNAPSHOT_NUMBER_MAX)
      return { kind: 'refused', reason: 'The cluster has used all snapshot numbers.' };
    if (waitMs > 0) await clock.sleep(waitMs);
    const record = decide(number, catalog.all());
    assert(record.number === number && record.buckets.length > 0, 'a snapshot has its number and a bucket');
    const reason = limitExceededBy(record, catalog);
    if (reason !== undefined) return { kind: 'refused', reason };
    const expected: Expectation = counter === undefined ? 'absent' : { revision: counter.revision };
    const outcome = await log.commitAll([
      { subject: SNAPSHOT_COUNTER_SUBJECT, record: encodeCounter(number), expected },
      { subject: snapshotSubject(number), record: encodeSnapshot(record), expected: 'absent' },
    ]);
    if (outcome.kind === 'conflict') return undefined;
    await delivered.reached(outcome.revision + 1, METADATA_RETRY_TIMEOUT_MS);
    return { kind: 'created', record };
  }

  /**
   * Replaces the record by what `changed` returns, or deletes the snapshot if that is undefined. `changed`
   * may be called several times, may throw, and returns its argument to change nothing. Resolves with the new
   * or the deleted record, or with undefined if there is no such snapshot.
   */
  async change(
    number: number,
    changed: (record: SnapshotRecord) => SnapshotRecord | undefined,
  ): Promise<SnapshotRecord | undefined> {
    const { comparison, view } = this.#parts;
    const subject = snapshotSubject(number);
    let { generation } = view;
    const read = async () => {
      generation = view.generation;
      return decoded(await this.#parts.read(subject), decodeSnapshot);
    };
    // A view that was replaced after the read counts as a conflict.
    const write = async (next: StoredSnapshot | undefined, expected: Expectation): Promise<CommitOutcome> =>
      view.generation === generation
        ? commitAndAwaitView(this.#parts, { subject, record: next && encodeSnapshot(next), expected })
        : { kind: 'conflict' };
    let result: SnapshotRecord | undefined;
    await compareAndSet({ what: `snapshot ${number}`, read, write }, async (kept) => {
      const before = kept?.record.deleted === true ? undefined : kept?.record;
      const after = before && changed(before);
      result = after ?? before;
      if (before === undefined || after === before) return kept?.record;
      if (after !== undefined) return { ...after, number, buckets: before.buckets };
      await comparison.confirmOwnView();
      return { ...before, deleted: true as const };
    });
    return result;
  }

  /**
   * The record of a key in a snapshot. A key whose current version was a delete marker is absent. The
   * revision changes whenever the blobs do. Rejects with an `UnreadableError` if the record was lost.
   */
  async object(address: SnapshotAddress): Promise<Versioned<ObjectRecord> | undefined | Gone> {
    const { barrier, catchUp } = this.#parts;
    await barrier();
    if (this.viewed(address.snapshot) === undefined) return 'gone';
    // A snapshot never changes, so the rows need to be current only if its shards may have moved.
    let found = this.#locate(address);
    if (found === 'gone' || (found !== undefined && !this.#isLatest(found))) {
      await catchUp();
      found = this.#locate(address);
    }
    return typeof found === 'object' ? this.#recordIn(found) : found;
  }

  /** Like `object`, but from the rows as they are now. Undefined also if the snapshot is gone. */
  peek(address: SnapshotAddress): Versioned<ObjectRecord> | undefined {
    const found = this.#locate(address);
    return typeof found === 'object' ? this.#recordIn(found) : undefined;
  }

  /**
   * The `ViewCondition` of a commit that shares the blobs of a snapshot's record: whether the snapshot still
   * has the record at this revision. It is also false for a moment after the live key has changed, so after a
   * conflict the caller reads the record again.
   */
  isUnchanged(address: SnapshotAddress, revision: number): boolean {
    const found = this.viewed(address.snapshot) && this.#locate(address);
    return typeof found === 'object' && found.revision === revision && this.#isLatest(found);
  }

  /** Whether the next change of a key retains its current record. It may be true wrongly for a moment. */
  wouldRetain({ bucketId, key }: ObjectAddress): boolean {
    const newest = this.viewedOf(bucketId).at(-1)?.number;
    if (newest === undefined) return false;
    const retained = this.#parts.view.read((tables) => retainedAt(tables, bucketId, Buffer.from(key)));
    return retained.every(({ number }) => number < newest);
  }

  async listObjects(snapshot: number, query: ListQuery): Promise<ListPage | Gone> {
    if (!(await this.#isReadable(snapshot, query.bucketId))) return 'gone';
    return listSnapshot(this.#parts.view, snapshot, query);
  }

  /** One page of the keys that differ between two snapshots, in key order. */
  async changes(query: ChangesQuery): Promise<ChangesPage | Gone> {
    await this.#parts.catchUp();
    return diffPage(this.#parts.view, query);
  }

  /** The blobs of the records that snapshots retain of a bucket, in pages. Some pages may be empty. */
  retainedBlobs(bucketId: string): Generator<readonly RetainedRecord[], void> {
    return retainedBlobs(this.#parts.view, bucketId);
  }

  /** Waits for a transaction only if the snapshot is newer than the rows. */
  async #isReadable(snapshot: number, bucketId: string): Promise<boolean> {
    const { barrier, catchUp, view } = this.#parts;
    await barrier();
    if (this.viewed(snapshot) === undefined) return false;
    if (!view.read((tables) => covers(tables, snapshot, bucketId))) await catchUp();
    return true;
  }

  #recordIn({ row, isLost }: Located): Versioned<ObjectRecord> {
    if (isLost !== true) return decodedRow(row, decodeObject);
    if (this.#parts.view.damage === undefined) throw new UnreadableError('lost');
    throw new PredastoreError('metadata-corrupt', 'this view has lost a record that other nodes may have');
  }

  #locate({ snapshot, bucketId, key }: SnapshotAddress): Located | undefined | Gone {
    return this.#parts.view.read((tables) =>
      covers(tables, snapshot, bucketId) ? locate(tables, snapshot, bucketId, Buffer.from(key)) : 'gone',
    );
  }

  /** False if a message for the row was delivered and is not written yet. */
  #isLatest({ subject, revision }: Located): boolean {
    return this.#parts.peek(subject)?.revision === revision;
  }
}
