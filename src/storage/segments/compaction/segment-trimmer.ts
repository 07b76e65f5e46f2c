// Frees dead space of a retired segment in place: it truncates both files behind their last needed byte, and
// punches holes into the `.seg` file. This needs no free space, and changes no byte of a live shard, so a
// power cut may keep any part of it.
//
// Invariants:
//   T1. A deleted or moved shard keeps its bytes while it is being read.
//   T2. A dead copy that outranks its live shard keeps its fragments until its row is durably gone. A rebuild
//       of the index, by any release, thus never chooses a freed copy of a live shard.
//   T3. A sidecar gets no holes, because a scan would report them as damage.
//   T4. The bytes count as freed only on a file system that is known to free them.

import type { ByteRange } from '../../../base/core/body.ts';
import { PAGE_BYTES, type Files, type OpenFile } from '../../../base/platform/files.ts';
import { FILE_HEADER_BYTES } from '../format/extent.ts';
import { wholePages } from '../write/window-sink.ts';
import { pieceOf, type Piece, type SegmentLayout } from './segment-layout.ts';

export class SegmentTrimmer {
  /** False once the system has refused to make a hole. */
  hasHoles = true;
  readonly #files: Files;
  readonly #freesInPlace: boolean;

  constructor(files: Files, freesInPlace: boolean) {
    this.#freesInPlace = freesInPlace;
    this.#files = files;
  }

  /** Resolves with `pinned` if a reader has kept dead bytes from being freed. */
  async trim(layout: SegmentLayout, what: 'ends' | 'everything'): Promise<'trimmed' | 'pinned'> {
    await layout.update();
    const { segment, pieces, outranking } = layout;
    // No reader can begin on a shard that has left the layout.
    const pinned = segment.pinned.map(pieceOf).filter((read) => !pieces.some((piece) => holds(piece, read)));
    const rowsEnd = endOf([...pieces, ...pinned].map(({ rows }) => rows));
    const kept = [...pieces, ...pinned, ...outranking.filter(({ rows }) => rows.start < rowsEnd)];
    const extents = extentsOf(kept);
    await this.#change(segment.sidecarPath, async (file) => {
      await shorten(file, rowsEnd);
      if (this.#freesInPlace) segment.sidecarEnd = Math.min(segment.sidecarEnd, rowsEnd);
    });
    await this.#change(segment.path, async (file) => {
      await shorten(file, endOf(extents));
      if (this.#freesInPlace) segment.end = Math.min(segment.end, endOf(extents));
      const punchedBytes = what === 'everything' ? await this.#punch(file, extents) : 0;
      if (!this.#freesInPlace) return;
      // Some file systems count the blocks of a file only seconds later.
      segment.noteAllocated(Math.min(await file.allocatedBytes(), segment.end - punchedBytes));
    });
    const isEndPinned =
      rowsEnd > endOf(pieces.map(({ rows }) => rows)) || endOf(extentsOf(pinned)) > endOf(extentsOf(pieces));
    return (what === 'ends' ? isEndPinned : pinned.length > 0) ? 'pinned' : 'trimmed';
  }

  /** Frees the whole pages between the extents, and resolves with their size. */
  async #punch(file: OpenFile, extents: readonly ByteRange[]): Promise<number> {
    let [from, punchedBytes] = [FILE_HEADER_BYTES, 0];
    for (const { start, end } of [...extents].sort((one, other) => one.start - other.start)) {
      const bytes = start - (start % PAGE_BYTES) - from;
      if (bytes > 0) {
        this.hasHoles &&= await file.punchHole(from, bytes);
        if (!this.hasHoles) break;
        punchedBytes += bytes;
      }
      from = Math.max(from, wholePages(end));
    }
    return punchedBytes;
  }

  /** Syncs the change, because a journaling file system reuses freed blocks only then. */
  async #change(path: string, change: (file: OpenFile) => Promise<void>): Promise<void> {
    const file = await this.#files.open(path, 'update');
    try {
      await change(file);
      await file.datasync();
    } finally {
      await file.close();
    }
  }
}

async function shorten(file: OpenFile, sizeBytes: number): Promise<void> {
  if ((await file.sizeBytes()) > sizeBytes) await file.truncate(sizeBytes);
}

/** A group of inline shards may enclose the row of a dead shard whose extent it does not hold. */
function holds(piece: Piece, { rows, data }: Piece): boolean {
  return piece.rows.start <= rows.start && rows.end <= piece.rows.end && piece.data?.start === data?.start;
}

function extentsOf(pieces: readonly Piece[]): readonly ByteRange[] {
  return pieces.flatMap(({ data }) => data ?? []);
}

function endOf(ranges: readonly ByteRange[]): number {
  return ranges.reduce((last, { end }) => Math.max(last, end), FILE_HEADER_BYTES);
}
