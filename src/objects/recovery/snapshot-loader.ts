// Keeps the snapshots of a metadata backup correct while the metadata is rebuilt from that backup.
//
// A backup has the records of the snapshots last, so loading it retains nothing. Every later change of the
// rebuild passes through the copy-on-write of the view, like a write of a running cluster.
//
// Invariant: a snapshot shows what it showed in the backup. An object whose shards are gone is marked as
// lost, so that reading it fails. Without the mark, the snapshot would show no object or a later one.

import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { SNAPSHOT_NUMBER_MAX, snapshotBucketName } from '../../contracts/snapshots.ts';
import { LOST_MARK } from '../../metadata/rows/retained-rows.ts';
import { encodeObject } from '../../metadata/records/record-codec.ts';
import { decodeCounter, encodeCounter, encodeSnapshot } from '../../metadata/records/snapshot-codec.ts';
import { liveNumbers, retainedAt } from '../../metadata/snapshots/snapshot-lookup.ts';
import { numberFloorAt, SKIPPED_NUMBERS } from '../../metadata/snapshots/snapshot-numbers.ts';
import {
  parseSubject,
  retainedSubject,
  SNAPSHOT_COUNTER_SUBJECT,
  snapshotSubject,
} from '../../metadata/subjects.ts';
import type { View } from '../../metadata/view/view.ts';
import type { ViewFiller } from './view-filler.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';

export interface SnapshotsReport {
  readonly restored: number;
  /** The numbers of those that have lost objects: they were deleted after the backup, or shards are lost. */
  readonly incomplete: readonly number[];
  /** The derived bucket names of the snapshots that the rebuild took of deleted buckets. */
  readonly created: readonly string[];
}

interface RetainedRow extends ObjectAddress {
  readonly number: number;
}

export class SnapshotLoader {
  readonly #view: View;
  readonly #filler: ViewFiller;
  readonly #lost: RetainedRow[] = [];
  readonly #created: string[] = [];
  #taken = 0;

  constructor(view: View, filler: ViewFiller) {
    this.#view = view;
    this.#filler = filler;
  }

  async markLost({ bucketId, number, key }: RetainedRow): Promise<void> {
    this.#lost.push({ bucketId, number, key });
    await this.#filler.put(retainedSubject(bucketId, number, key), LOST_MARK);
  }

  /**
   * Call it when the view has the whole backup, and before any other change. `dropped`: the current objects
   * that were left out.
   */
  async finish(dropped: readonly ObjectAddress[]): Promise<void> {
    for (const { bucketId, key } of dropped) {
      const number = liveNumbers(this.#view.tables, bucketId).at(-1);
      if (number !== undefined && this.#retainedNumbers({ bucketId, key }).every((other) => other < number))
        await this.markLost({ bucketId, number, key });
    }
    await this.#filler.flush();
  }

  /** Returns a number for `take`. */
  async reserve(nowMs: number): Promise<number> {
    const counter = this.#view.recordAt(SNAPSHOT_COUNTER_SUBJECT);
    const last = counter === undefined ? SKIPPED_NUMBERS : decodeCounter(counter.record);
    const number = Math.min(SNAPSHOT_NUMBER_MAX, Math.max(last, numberFloorAt(nowMs)) + 1);
    await this.#filler.put(SNAPSHOT_COUNTER_SUBJECT, encodeCounter(number));
    await this.#filler.flush();
    return number;
  }

  /**
   * Makes the snapshot with a reserved number show `current`, whatever replaces it before `take`. The earlier
   * snapshots that showed the live record read this row too.
   */
  retain({ bucketId, number, key }: RetainedRow, current: ObjectRecord): Promise<void> {
    return this.#filler.put(retainedSubject(bucketId, number, key), encodeObject(current));
  }

  /** Takes a snapshot of a bucket as the view has it now. Returns the bucket name under which it is read. */
  async take({ id, name, account }: BucketRecord, number: number, created: string): Promise<string> {
    const record = { v: 1, number, account, created, buckets: [{ id, name, account }] } as const;
    await this.#filler.put(snapshotSubject(number), encodeSnapshot(record));
    await this.#filler.flush();
    this.#taken += 1;
    return snapshotBucketName({ id, name }, number);
  }

  /**
   * Moves the objects of buckets that were deleted after the backup into new snapshots. Something has kept
   * their shards, such as a fork that took the bucket's name and that the rebuild cannot see. As live records
   * without a bucket they could be neither read nor released.
   */
  async keepDeletedBuckets(buckets: readonly BucketRecord[], created: string, nowMs: number): Promise<void> {
    if (buckets.length === 0) return;
    for (const bucket of buckets)
      if (this.#view.usage(bucket.id).objects > 0)
        this.#created.push(await this.take(bucket, await this.reserve(nowMs), created));
    await this.#removeLiveRecords(new Set(buckets.map(({ id }) => id)));
    await this.#filler.flush();
  }

  async #removeLiveRecords(ids: ReadonlySet<string>): Promise<void> {
    const before = this.#view.snapshot();
    try {
      for (const { subject } of before.records()) {
        const name = parseSubject(subject);
        const isLive = name.kind === 'object' || name.kind === 'version' || name.kind === 'upload';
        if (isLive && ids.has(name.bucketId)) await this.#filler.remove(subject);
      }
    } finally {
      before.close();
    }
  }

  report(): SnapshotsReport {
    const incomplete = new Set<number>();
    for (const row of this.#lost) {
      const previous = this.#retainedNumbers(row).findLast((number) => number < row.number) ?? 0;
      for (const number of liveNumbers(this.#view.tables, row.bucketId))
        if (number > previous && number <= row.number) incomplete.add(number);
    }
    const restored = this.#view.decoded.snapshots.all().length - this.#taken;
    return { restored, incomplete: [...incomplete].sort((a, b) => a - b), created: this.#created };
  }

  #retainedNumbers({ bucketId, key }: ObjectAddress): readonly number[] {
    return retainedAt(this.#view.tables, bucketId, Buffer.from(key)).map(({ number }) => number);
  }
}
