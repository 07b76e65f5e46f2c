// Looks up blobs in the view: whether a shard on disk is in use, and which records must change when it moves.
//
// Records that share a blob may briefly disagree on where its shards are, because a repair updates them one
// at a time.
//
// Invariant: a lookup may yield to the event loop many times, but "unused" and "not found" are true at the
// moment it ends. If the records of the blob changed meanwhile, the lookup is repeated.

import { LRUCache } from 'lru-cache';
import type { BlobRecord } from '../../contracts/records.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { Logger } from '../../base/platform/log.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import { BlobRecords, isLarge, type ReadView } from './blob-records.ts';
import { hasUnreadable, readReference } from './blob-references.ts';
import { BlobWalk, type ReferencedBlob, type WalkObserver } from './blob-walk.ts';
import type { RecordChanges } from './record-changes.ts';

const LOOKUPS_MAX = 3;
/** Large records that `find` keeps decoded. Repairs go through one record after the other. */
const RECENT_RECORDS_MAX = 4;

/**
 * `queued`: no record names the blob, and it waits to be reclaimed.
 * `changing`: the records of the blob changed during every attempt to look it up.
 */
export type ShardUse = 'used' | 'queued' | 'unused' | 'changing';

/** The shards of one blob that a node has to keep. */
type Placement = 'all' | 'queued' | Set<number>;

type BlobIndex = ReadonlyMap<WriteId, BlobRecord>;

/** The subjects of records, each with those of the wanted writes that it names. */
type Holdings = ReadonlyMap<string, readonly WriteId[]>;

export class ViewBlobs {
  readonly #view: ReadView;
  readonly #records: BlobRecords;
  readonly #recent = new LRUCache<string, BlobIndex>({ max: RECENT_RECORDS_MAX });
  readonly changes: RecordChanges;

  constructor(view: ReadView, logger: Logger) {
    this.#view = view;
    this.#records = new BlobRecords(view, logger);
    this.changes = view.changes;
    this.changes.watch({
      onChange: (subject) => void this.#recent.delete(subject),
      // The old record may have been read again while its transaction was in progress.
      onSettled: (subject) => void this.#recent.delete(subject),
      onReplaced: () => this.#recent.clear(),
    });
  }

  /** The approximate number of blobs that are referenced or queued for reclaim. */
  get count(): number {
    return this.#view.read(({ references }) => references.count);
  }

  /** Whether some record cannot be read: it may name any blob. */
  get hasUnreadable(): boolean {
    return this.#view.read(({ references }) => hasUnreadable(references));
  }

  /**
   * Whether a blob is referenced, queued for reclaim, or `unknown`: never committed, or already reclaimed.
   */
  stateOf(write: WriteId): 'named' | 'queued' | 'unknown' {
    const { count, queued } = this.#view.read(({ references }) => readReference(references, write));
    if (count > 0) return 'named';
    return queued === undefined ? 'unknown' : 'queued';
  }

  /** The subjects of the records that name a blob. A long list is not a snapshot. */
  holders(write: WriteId): Iterable<string> {
    return this.#records.holders(write);
  }

  holderCount(write: WriteId): number {
    return this.#view.read(({ references }) => readReference(references, write)).count;
  }

  /**
   * For each shard, whether a record places it on `node`. A record that cannot be read counts as doing so.
   */
  async usesOf(keys: readonly ShardKey[], node: NodeId): Promise<readonly ShardUse[]> {
    const writes = new Set(keys.map(({ writeId }) => writeId));
    for (let lookups = 1; ; lookups += 1) {
      const { result, changed } = await this.#watching(writes, this.#placements(writes, node));
      if (changed.size > 0 && lookups < LOOKUPS_MAX) continue;
      return keys.map(({ writeId, index }) => {
        if (changed.has(writeId)) return 'changing';
        const placement = result.get(writeId);
        if (placement === 'queued') return 'queued';
        return placement === 'all' || placement?.has(index) === true ? 'used' : 'unused';
      });
    }
  }

  /**
   * The first description of the blob for which `matches` holds. Throws `metadata-unavailable` if its records
   * keep changing.
   */
  async find(write: WriteId, matches: (blob: BlobRecord) => boolean): Promise<BlobRecord | undefined> {
    for (let lookups = 0; lookups < LOOKUPS_MAX; lookups += 1) {
      const { result, changed } = await this.#watching(new Set([write]), this.#search(write, matches));
      if (result !== undefined || changed.size === 0) return result;
    }
    throw new PredastoreError('metadata-unavailable', 'the records of the blob keep changing');
  }

  /** The caller closes it. */
  walk(): BlobWalk {
    return new BlobWalk(this.#records);
  }

  /**
   * Every referenced blob, in pages that may be empty. The walk misses blobs that are written behind its
   * position.
   */
  *pages(observer?: WalkObserver): Generator<readonly ReferencedBlob[], void> {
    const walk = new BlobWalk(this.#records, observer);
    try {
      yield* walk.all();
    } finally {
      walk.close();
    }
  }

  protected *holdings(writes: Iterable<WriteId>): Steps<Holdings> {
    const holdings = new Map<string, WriteId[]>();
    for (const write of writes) {
      for (const subject of this.#records.holders(write)) {
        const known = holdings.get(subject);
        if (known === undefined) holdings.set(subject, [write]);
        else known.push(write);
        yield;
      }
      yield;
    }
    return holdings;
  }

  /** For each write, the indices of the shards that records place on `node`. Each record is read once. */
  *#placements(writes: ReadonlySet<WriteId>, node: NodeId): Steps<ReadonlyMap<WriteId, Placement>> {
    const placed = new Map<WriteId, Placement>();
    const referenced: WriteId[] = [];
    for (const write of writes) {
      const state = this.stateOf(write);
      if (state === 'named') referenced.push(write);
      if (state === 'queued') placed.set(write, 'queued');
      yield;
    }
    for (const [subject, named] of yield* this.holdings(referenced)) {
      const blobs = indexOf(this.#records.read(subject)?.blobs ?? []);
      for (const write of named) placed.set(write, withShardsOf(placed.get(write), blobs.get(write), node));
      yield;
    }
    // A count without holders is damage, and no reason to delete.
    for (const write of referenced) if (!placed.has(write)) placed.set(write, 'all');
    return placed;
  }

  *#search(write: WriteId, matches: (blob: BlobRecord) => boolean): Steps<BlobRecord | undefined> {
    for (const subject of this.#records.holders(write)) {
      const blob = (this.#recent.get(subject) ?? this.#readAndKeep(subject)).get(write);
      if (blob !== undefined && matches(blob)) return blob;
      yield;
    }
    return undefined;
  }

  #readAndKeep(subject: string): BlobIndex {
    const blobs = this.#records.read(subject)?.blobs ?? [];
    const index = indexOf(blobs);
    if (!isLarge(blobs)) return index;
    this.#recent.set(subject, index);
    return index;
  }

  /** Runs a lookup. `changed` has those of the writes whose records may have changed while it ran. */
  async #watching<Result>(
    writes: ReadonlySet<WriteId>,
    lookup: Steps<Result>,
  ): Promise<{ readonly result: Result; readonly changed: ReadonlySet<WriteId> }> {
    const changed = new Set<WriteId>();
    const note = ({ write }: BlobRecord): void => {
      if (writes.has(write)) changed.add(write);
    };
    let endWatch: (() => void) | undefined;
    // LMDB may commit on another thread before the first pause. Changes are announced and settled on this
    // thread, though, so a watch that begins at the pause still sees that transaction.
    const onPause = (): void => {
      endWatch ??= this.changes.watch({
        onChange: (_subject, { before, after }) => [before, after].forEach((blobs) => blobs.forEach(note)),
        onReplaced: () => writes.forEach((write) => changed.add(write)),
      });
    };
    try {
      return { result: await runInSlices(lookup, onPause), changed };
    } finally {
      endWatch?.();
    }
  }
}

/** `blob` is undefined if a record that should name it does not, or cannot be read. */
function withShardsOf(known: Placement | undefined, blob: BlobRecord | undefined, node: NodeId): Placement {
  if (blob === undefined || known === 'all') return 'all';
  const indices = known instanceof Set ? known : new Set<number>();
  for (const [index, holder] of blob.nodes.entries()) if (holder === node) indices.add(index);
  return indices;
}

function indexOf(blobs: readonly BlobRecord[]): BlobIndex {
  const index = new Map<WriteId, BlobRecord>();
  for (const blob of blobs) index.set(blob.write, blob);
  return index;
}
