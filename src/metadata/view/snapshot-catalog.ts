// Keeps the snapshot records decoded in memory, by number and by bucket.
//
// Like the other decoded tables, it is as of the last message delivered, and so may be ahead of the rows.

import type { SnapshotRecord, StoredSnapshot } from '../../contracts/snapshots.ts';
import { decodedRow } from '../rows/view-rows.ts';
import { decodeSnapshot } from '../records/snapshot-codec.ts';

const NONE: readonly SnapshotRecord[] = [];

export class SnapshotCatalog {
  readonly #onDamage: (id: string, error: unknown) => void;
  /** Includes deleted snapshots. */
  readonly #stored = new Map<number, StoredSnapshot>();
  /** Live snapshots in ascending order. */
  readonly #byBucket = new Map<string, readonly SnapshotRecord[]>();
  readonly #deleted = new Set<number>();
  readonly #unreadable = new Set<number>();

  constructor(onDamage: (id: string, error: unknown) => void) {
    this.#onDamage = onDamage;
  }

  /** Undefined also for a deleted snapshot. */
  get(number: number): SnapshotRecord | undefined {
    return this.#deleted.has(number) ? undefined : this.#stored.get(number);
  }

  /** The live snapshots, in ascending order. */
  all(): readonly SnapshotRecord[] {
    return [...this.#stored.values()].filter(({ deleted }) => deleted !== true).sort(byNumber);
  }

  /** The live snapshots that cover a bucket, in ascending order. */
  of(bucketId: string): readonly SnapshotRecord[] {
    return this.#byBucket.get(bucketId) ?? NONE;
  }

  /** The deleted snapshots whose rows the collector has yet to release, in ascending order. */
  deleted(): readonly SnapshotRecord[] {
    return [...this.#deleted].flatMap((number) => this.#stored.get(number) ?? []).sort(byNumber);
  }

  /** The numbers of records that cannot be decoded. Such a snapshot may need any row. */
  get unreadable(): ReadonlySet<number> {
    return this.#unreadable;
  }

  /** Of all records, including deleted and unreadable ones; 0 if there is none. */
  get highestNumber(): number {
    return [...this.#stored.keys(), ...this.#unreadable].reduce((one, other) => Math.max(one, other), 0);
  }

  /** `row` is undefined when the note was removed. */
  take(number: number, row: Buffer | undefined): void {
    this.#remove(number);
    try {
      if (row !== undefined) this.#add(number, decodedRow(row, decodeSnapshot).record);
    } catch (error) {
      this.#unreadable.add(number);
      this.#onDamage(`snapshot ${number}`, error);
    }
  }

  clear(): void {
    for (const entries of [this.#stored, this.#byBucket, this.#deleted, this.#unreadable]) entries.clear();
  }

  #add(number: number, record: StoredSnapshot): void {
    this.#stored.set(number, record);
    if (record.deleted === true) {
      this.#deleted.add(number);
      return;
    }
    for (const { id } of record.buckets) {
      const others = this.of(id);
      const at = others.findLastIndex((other) => other.number < number) + 1;
      this.#byBucket.set(id, others.toSpliced(at, 0, record));
    }
  }

  #remove(number: number): void {
    const record = this.get(number);
    for (const { id } of record?.buckets ?? []) {
      const others = this.of(id).filter((other) => other !== record);
      if (others.length === 0) this.#byBucket.delete(id);
      else this.#byBucket.set(id, others);
    }
    for (const entries of [this.#stored, this.#deleted, this.#unreadable]) entries.delete(number);
  }
}

function byNumber(one: SnapshotRecord, other: SnapshotRecord): number {
  return one.number - other.number;
}
