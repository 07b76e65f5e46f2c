// Finds out which parts of a retired segment's files are still needed, by comparing its sidecar with the
// index. segment-trimmer.ts frees the rest.
//
// Invariants:
//   L1. A layout exists only if the sidecar lists as many live shards as the index counts. A shard whose
//       sidecar row or index row is damaged is therefore never taken for dead space.
//   L2. A shard leaves the layout only when its removal from the index is durable.

import { present } from '../../../base/core/assert.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import { undefinedOn } from '../../../base/core/errors.ts';
import type { Files } from '../../../base/platform/files.ts';
import type { KeyRing } from '../format/data-key.ts';
import { extentBytes, outranks } from '../format/extent.ts';
import { scanSidecar } from '../format/sidecar.ts';
import { entryOf, type IndexEntry, type ShardIndex } from '../index/shard-index.ts';
import type { RemovalWatch } from '../write/publisher.ts';
import type { Segment } from '../write/segment.ts';
import { claimBytesOf } from '../write/shard-writer.ts';

export interface LayoutParts {
  readonly files: Files;
  readonly index: ShardIndex;
  readonly keys: KeyRing;
}

/** One shard of the `.seg` file, or neighbouring shards that are stored in the sidecar alone. */
export interface Piece {
  rows: ByteRange;
  readonly data: ByteRange | undefined;
  shards: number;
  /** The room that copies of the shards need. */
  bytes: number;
}

/** Inline shards are grouped up to this size, because a segment can hold millions of them. */
const GROUP_BYTES_MAX = 128 * 1024;
const GROUPS_MIN = 128;

export function pieceOf({ extent, rowOffset, rowBytes }: IndexEntry): Piece {
  const { isInline, offset, lengthBytes } = extent;
  return {
    rows: { start: rowOffset, end: rowOffset + rowBytes },
    data: isInline || lengthBytes === 0 ? undefined : { start: offset, end: offset + extentBytes(extent) },
    shards: 1,
    bytes: claimBytesOf(lengthBytes),
  };
}

export class SegmentLayout {
  readonly segment: Segment;
  /** The live shards, in the order of their rows. */
  pieces: Piece[] = [];
  /** Dead copies that a rebuild of the index would prefer to the live shard with the same key. */
  readonly outranking: Piece[] = [];
  readonly #watch: RemovalWatch;

  private constructor(segment: Segment, watch: RemovalWatch) {
    this.segment = segment;
    this.#watch = watch;
  }

  /** The layout at the beginning of the watch. Undefined if the sidecar and the index disagree. */
  static async read(
    parts: LayoutParts,
    segment: Segment,
    watch: RemovalWatch,
  ): Promise<SegmentLayout | undefined> {
    const layout = new SegmentLayout(segment, watch);
    const sidecar = await parts.files.open(segment.sidecarPath, 'read');
    let shards = 0;
    try {
      for await (const item of scanSidecar(sidecar, parts.keys, segment.number)) {
        if (item.kind === 'damage') continue;
        const entry = entryOf(item.row, item.offset, item.bytes);
        const current = undefinedOn('shard-corrupt', () => parts.index.get(entry.key));
        const isHere = current?.extent.segment === segment.number && current.rowOffset === item.offset;
        if (isHere || watch.removedRows.has(item.offset)) {
          shards += 1;
          layout.#add(pieceOf(entry));
        } else if (current !== undefined && !entry.extent.isInline && outranks(entry.extent, current.extent))
          layout.outranking.push(pieceOf(entry));
      }
    } finally {
      await sidecar.close();
    }
    return shards === watch.liveShards ? layout : undefined;
  }

  /** Drops the shards that have been deleted, replaced or moved since the last call. */
  async update(): Promise<void> {
    let at = 0;
    for (const offset of [...(await this.#watch.takeDurable())].sort((one, other) => one - other)) {
      while (present(this.pieces[at], 'the piece of a removed row').rows.end <= offset) at += 1;
      present(this.pieces[at], 'the piece of a removed row').shards -= 1;
    }
    this.pieces = this.pieces.filter(({ shards }) => shards > 0);
  }

  /**
   * The pieces at the ends of the files, in the order of their rows: as many as fit `bytesMax`, and at least
   * one. Moving them lets the files shrink by as much as the copies take.
   */
  lastPieces(bytesMax: number): readonly Piece[] {
    // Rows are in the order of the commits, and extents in the order in which the writes began.
    const extents = this.pieces.filter(({ data }) => data !== undefined);
    extents.sort((one, other) => (one.data?.start ?? 0) - (other.data?.start ?? 0));
    const chosen = new Set<Piece>();
    let bytes = 0;
    for (const last of [...this.pieces].reverse()) {
      while (!chosen.has(last) && bytes <= bytesMax) {
        const next = last.data === undefined ? last : present(extents.pop(), 'an extent that is not chosen');
        bytes += next.bytes;
        if (bytes <= bytesMax || chosen.size === 0) chosen.add(next);
      }
    }
    return this.pieces.filter((piece) => chosen.has(piece));
  }

  #add(piece: Piece): void {
    const last = this.pieces.at(-1);
    const bytesMax = Math.min(GROUP_BYTES_MAX, this.segment.sidecarEnd / GROUPS_MIN);
    const isInline = piece.data === undefined && last?.data === undefined;
    if (last === undefined || !isInline || last.bytes + piece.bytes > bytesMax) {
      this.pieces.push(piece);
      return;
    }
    last.rows = { start: last.rows.start, end: piece.rows.end };
    last.shards += 1;
    last.bytes += piece.bytes;
  }
}
