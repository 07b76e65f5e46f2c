// Frees the dead space of one retired segment with the room that its disk has. compactor.ts chooses the
// segment and throttles the work.
//
// Invariants:
//   W1. A segment is copied from its beginning only with room above the watermark, because nothing is freed
//       until its last shard has moved.
//   W2. Otherwise it is copied from its end in batches, and truncated after each. No further batch begins
//       until that has returned the borrowed room. A segment of any size thus needs room for one shard.
//   W3. Where truncation may free nothing, a batch borrows the metadata's room only if all the rest of its
//       segment fits too. Such a rest is not truncated, so that a restart still finds its dead bytes.

import { sumOf } from '../../../base/core/amounts.ts';
import { errorCodeOf } from '../../../base/core/errors.ts';
import { MIB } from '../../../base/core/limits.ts';
import { commitFreedSpace, type CommitParts } from '../../../base/platform/freed-space.ts';
import { onDisk } from '../disk-errors.ts';
import type { Segment } from '../write/segment.ts';
import { SegmentLayout, type Piece } from './segment-layout.ts';
import { SegmentTrimmer } from './segment-trimmer.ts';
import { ShardMover, type MoveStepCallback, type ShardMoverParts } from './shard-mover.ts';
import type { ByteRange } from '../../../base/core/body.ts';

export type ReclaimOutcome =
  /** `pinned`: a reader still needs a dead shard. `damaged`: a live shard cannot be found or read. */
  | { readonly kind: 'done' | 'pinned' | 'damaged' }
  | { readonly kind: 'no-room'; readonly neededBytes: number };

export interface CopyPlan {
  readonly afterStep: MoveStepCallback;
  /** Whether the rest of the segment is still worth copying. */
  readonly isWanted: () => boolean;
}

const BATCH_BYTES_MAX = 32 * MIB;
/** A batch takes at most this part of the disk, so that uploads hardly miss the room. */
const BATCH_FRACTION_MAX = 1 / 256;

export class SegmentReclaimer {
  readonly #parts: ShardMoverParts & CommitParts;
  readonly #mover: ShardMover;
  readonly #trimmer: SegmentTrimmer;
  /**
   * Where shards could not be moved. While they stay, copies of the shards before them would free nothing.
   */
  readonly #stuckRows = new WeakMap<Segment, readonly ByteRange[]>();

  constructor(parts: ShardMoverParts & CommitParts) {
    this.#parts = parts;
    this.#mover = new ShardMover(parts);
    this.#trimmer = new SegmentTrimmer(parts.files, parts.segments.freesInPlace);
  }

  get hasHoles(): boolean {
    return this.#trimmer.hasHoles;
  }

  /** Measures the room after bytes were freed. */
  async measureRoom(): Promise<void> {
    const { segments, space } = this.#parts;
    if (!segments.freesInPlace && space.pressure !== 'none') await commitFreedSpace(this.#parts);
    await space.refresh();
  }

  /** Frees what needs no copying. */
  trim(segment: Segment): Promise<ReclaimOutcome> {
    return this.#withLayout(segment, async (layout) => {
      const outcome = await this.#trimmer.trim(layout, 'everything');
      return { kind: outcome === 'pinned' ? 'pinned' : 'done' };
    });
  }

  /** Moves live shards to another segment. An empty segment is removed after its last reader. */
  async copy(segment: Segment, plan: CopyPlan): Promise<ReclaimOutcome> {
    if (2 * segment.totals.liveBytes <= this.#parts.space.roomFor('shards')) {
      try {
        await this.#mover.move(segment, { use: 'shards', afterStep: plan.afterStep });
        return { kind: segment.totals.liveShards === 0 ? 'done' : 'damaged' };
      } catch (error) {
        // Other writers have taken the room meanwhile.
        if (errorCodeOf(error) !== 'store-full') throw error;
      }
    }
    if (segment.totals.liveShards === 0) return { kind: 'done' };
    return this.#withLayout(segment, (layout) => this.#copyFromEnd(layout, plan));
  }

  async #copyFromEnd(layout: SegmentLayout, { afterStep, isWanted }: CopyPlan): Promise<ReclaimOutcome> {
    const { space, segments } = this.#parts;
    const { segment } = layout;
    const { freesInPlace } = segments;
    segments.moveOnlyBeyond(segment);
    if (await this.#isStillStuck(segment, afterStep)) return { kind: 'damaged' };
    for (let batch: readonly Piece[] = []; ;) {
      await layout.update();
      if (freesInPlace || bytesOf(layout.pieces) > space.roomFor('compaction')) {
        if ((await this.#trimmer.trim(layout, 'ends')) === 'pinned') return { kind: 'pinned' };
        await this.measureRoom();
      }
      const stuckRows = batch.filter(({ shards }) => shards > 0).map(({ rows }) => rows);
      if (stuckRows.length > 0) {
        this.#stuckRows.set(segment, stuckRows);
        return { kind: 'damaged' };
      }
      if (layout.pieces.length === 0 || (freesInPlace && !isWanted())) return { kind: 'done' };
      const room = space.roomFor('compaction');
      const bytesMax = Math.min(BATCH_BYTES_MAX, space.totalBytes * BATCH_FRACTION_MAX, room / 4);
      batch = layout.lastPieces(bytesMax);
      const obstacle = this.#obstacleTo(batch, layout);
      if (obstacle !== undefined) return obstacle;
      await this.#mover.move(segment, { use: 'compaction', afterStep, rows: batch.map(({ rows }) => rows) });
    }
  }

  /** Why the batch may not borrow its room. Undefined if it may. */
  #obstacleTo(batch: readonly Piece[], { segment, pieces }: SegmentLayout): ReclaimOutcome | undefined {
    const { space, segments } = this.#parts;
    if (bytesOf(batch) <= space.roomFor('copies')) return undefined;
    const neededBytes = bytesOf(segments.freesInPlace ? batch : pieces);
    if (neededBytes > space.roomFor('compaction')) return { kind: 'no-room', neededBytes };
    // A slow reader would keep the metadata's room borrowed.
    const isRead = segments.freesInPlace ? isBeingRead(segment, batch) : segment.pinned.length > 0;
    return isRead ? { kind: 'pinned' } : undefined;
  }

  async #isStillStuck(segment: Segment, afterStep: MoveStepCallback): Promise<boolean> {
    const rows = this.#stuckRows.get(segment);
    return (
      rows !== undefined && (await this.#mover.move(segment, { use: 'compaction', afterStep, rows })) > 0
    );
  }

  async #withLayout(
    segment: Segment,
    work: (layout: SegmentLayout) => Promise<ReclaimOutcome>,
  ): Promise<ReclaimOutcome> {
    const { segments, committer } = this.#parts;
    segment.readers += 1;
    try {
      const working = committer.publisher.watching(segment, async (watch) => {
        const layout = await SegmentLayout.read(this.#parts, segment, watch);
        return layout === undefined ? ({ kind: 'damaged' } as const) : work(layout);
      });
      return await onDisk('freeing dead space', working);
    } finally {
      segments.releaseReader(segment);
    }
  }
}

function bytesOf(pieces: readonly Piece[]): number {
  return sumOf(pieces, ({ bytes }) => bytes);
}

function isBeingRead({ pinned }: Segment, pieces: readonly Piece[]): boolean {
  return pinned.some(({ rowOffset }) =>
    pieces.some(({ rows }) => rows.start <= rowOffset && rowOffset < rows.end),
  );
}
