// Iterates over blobs in write id order, and decodes each large record only once.
//
// Adjacent blobs often belong to different records, because uploads run concurrently and copies share their
// blobs. The walk therefore reports all blobs of a large record when it meets the first one, and skips that
// record afterwards. It remembers only the subject, and forgets it when the record references other blobs.
//
// Invariant: a blob that is referenced throughout the walk is reported, even if it moves to another record.
// It is reported more than once if different records share it, or if its record is replaced or copied
// meanwhile.

import type { BlobRecord } from '../../contracts/records.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import { hasSameShardPlaces } from '../records/blob-pack.ts';
import { isLarge, type BlobRecords, type NamedBlobs } from './blob-records.ts';

/** Bounds the work that the caller does for one page. */
const PAGE_BLOBS = 50;
/** How many blobs are held in order to report those that copies share only once. */
const MERGED_BLOBS_MAX = 20_000;
/** Large records that are remembered before those behind the walk are dropped. */
const REPORTED_MAX = 200_000;
const VISITS_MAX = 3;

/** A blob in a record of one storage class. */
export interface BlobUse {
  readonly blob: BlobRecord;
  readonly storageClass: string | undefined;
  /** Its share of that record. */
  readonly objects: number;
}

/** A blob, as the records that reference it describe it. */
export interface ReferencedBlob {
  readonly write: WriteId;
  /** The distinct descriptions of the blob in those records; usually there is one. */
  readonly blobs: readonly BlobRecord[];
  /** One for each of those descriptions and each storage class of its records. */
  readonly uses: readonly BlobUse[];
  /** It was reported together with all other blobs of a large record, out of order. */
  readonly isOfLargeRecord: boolean;
}

export interface WalkObserver {
  /** The walk has reached this write. Undefined: it has passed the last one. */
  onPosition(write: WriteId | undefined): void;
  /** A record names a blob of the walk. A small record is visited once for each of its blobs. */
  onHolder(record: NamedBlobs, isFirstVisit: boolean): void;
}

type Found = Map<WriteId, { readonly blobs: BlobRecord[]; readonly uses: BlobUse[] }>;

/** Yields `undefined` wherever the walk may be interrupted. */
type Visit<Result = void> = Generator<ReferencedBlob | undefined, Result, void>;

export class BlobWalk {
  readonly #records: BlobRecords;
  readonly #observer: WalkObserver | undefined;
  /** Subjects of the large records that were reported, with the highest write of each. */
  readonly #reported = new Map<string, WriteId>();
  /** The number of pages so far. The view may change between two pages. */
  #pages = 0;
  /** Must be called when the walk is over. */
  readonly close: () => void;

  constructor(records: BlobRecords, observer?: WalkObserver) {
    this.#observer = observer;
    this.#records = records;
    this.close = records.changes.watch({
      onChange: (subject, { keepsWrites }) => {
        if (!keepsWrites) this.#reported.delete(subject);
      },
      onReplaced: () => this.#reported.clear(),
    });
  }

  /** Every blob that a record names. Pages may be empty. */
  all(): Generator<readonly ReferencedBlob[], void> {
    return this.#paged(this.#visitAll());
  }

  /**
   * These blobs and all others of their large records, except for what was reported before. Pages may be
   * empty.
   */
  around(writes: Iterable<WriteId>): Generator<readonly ReferencedBlob[], void> {
    return this.#paged(this.#visitEach(writes));
  }

  *#paged(visit: Visit): Generator<readonly ReferencedBlob[], void> {
    const slice = new TimeSlice();
    let page: ReferencedBlob[] = [];
    for (const names of visit) {
      if (names !== undefined) page.push(names);
      if (page.length < PAGE_BLOBS && !slice.isOver) continue;
      yield page;
      this.#pages += 1;
      page = [];
      slice.restart();
    }
    if (page.length > 0) yield page;
  }

  *#visitEach(writes: Iterable<WriteId>): Visit {
    for (const write of writes) yield* this.#visit(write);
  }

  *#visitAll(): Visit {
    for (let after: WriteId | undefined; ;) {
      const references = this.#records.references(after, PAGE_BLOBS);
      if (references.length === 0) return this.#observer?.onPosition(undefined);
      const readAt = this.#pages;
      for (const { write, count, holder } of references) {
        after = write;
        this.#observer?.onPosition(write);
        if (count > 0) yield* this.#visit(write, holder);
        else yield;
        if (this.#pages !== readAt) break;
      }
    }
  }

  /** `holder`: the only record that names the write, if the caller has just read that. */
  *#visit(write: WriteId, holder?: string): Visit {
    let holders: Iterable<string> = holder === undefined ? this.#records.holders(write) : [holder];
    for (let visits = 0; visits < VISITS_MAX; visits += 1) {
      if (yield* this.#visitHolders(write, holders)) return;
      holders = this.#records.holders(write);
    }
  }

  /** Returns false if a holder no longer names the write, which may have moved to another record. */
  *#visitHolders(write: WriteId, holders: Iterable<string>): Visit<boolean> {
    const found: Found = new Map();
    let large: NamedBlobs | undefined;
    let last = write;
    let isSettled = true;
    for (const subject of holders) {
      const record = this.#reported.has(subject) ? undefined : this.#records.read(subject);
      const own = record?.blobs.find((blob) => blob.write === write);
      if (record === undefined || own === undefined) isSettled &&= record === undefined;
      else if (!isLarge(record.blobs)) {
        this.#observer?.onHolder(record, own === record.blobs[0]);
        merge(found, own, record);
      } else {
        this.#observer?.onHolder(record, true);
        if (!isCopy(record, large)) last = mergeAll(found, record);
        large = record;
        this.#remember(subject, last, write);
      }
      if (found.size >= MERGED_BLOBS_MAX) yield* drain(found, true);
      yield;
    }
    yield* drain(found, large !== undefined);
    return isSettled;
  }

  #remember(subject: string, last: WriteId, position: WriteId): void {
    if (this.#records.changes.pendingOf(subject).some(({ keepsWrites }) => !keepsWrites)) return;
    this.#reported.set(subject, last);
    if (this.#reported.size < REPORTED_MAX) return;
    for (const [other, itsLast] of this.#reported) if (itsLast < position) this.#reported.delete(other);
    // A forgotten record is reported again, which costs time only.
    if (this.#reported.size > REPORTED_MAX / 2) this.#reported.clear();
  }
}

function* drain(found: Found, isOfLargeRecord: boolean): Visit {
  for (const [write, { blobs, uses }] of found) yield { write, blobs, uses, isOfLargeRecord };
  found.clear();
}

/** Copies decode to the very same list. */
function isCopy(record: NamedBlobs, other: NamedBlobs | undefined): boolean {
  return record.blobs === other?.blobs && record.storageClass === other.storageClass;
}

/** Returns the highest write of the record. */
function mergeAll(found: Found, record: NamedBlobs): WriteId {
  for (const blob of record.blobs) merge(found, blob, record);
  return record.blobs.reduce((last, blob) => (blob.write > last.write ? blob : last)).write;
}

function merge(found: Found, blob: BlobRecord, { storageClass, blobs: all }: NamedBlobs): void {
  const known = found.get(blob.write) ?? { blobs: [], uses: [] };
  found.set(blob.write, known);
  if (!known.blobs.some((other) => hasSameShardPlaces(other, blob))) known.blobs.push(blob);
  if (!known.uses.some((use) => use.storageClass === storageClass && hasSameShardPlaces(use.blob, blob)))
    known.uses.push({ blob, storageClass, objects: 1 / all.length });
}
