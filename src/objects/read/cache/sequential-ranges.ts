// Detects clients that read a blob in consecutive ranges, and decides what to read ahead for them.
//
// The window grows with the bytes that a client has read in sequence, so a few tiny reads cannot make the
// node fetch much.

import type { BlobRecord } from '../../../contracts/records.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import type { WriteId } from '../../../base/core/ids.ts';
import { fragmentsOf } from './fragment-cache.ts';

const BLOBS_MAX = 1024;
/** Clones of one image read the same blob at different positions. */
const STREAMS_PER_BLOB_MAX = 4;
/** Two adjacent reads happen by chance, or because a client split one request. */
const SEQUENTIAL_READS_MIN = 3;
const WINDOW_BYTES_MIN = 32 * 1024;
const WINDOW_GROWTH = 4;
/** One background read fetches at most this much. */
const STEP_BYTES_MAX = 256 * 1024;
/** Parallel requests of a sequential reader may arrive out of order by this many of their lengths. */
const REORDERED_READS_MAX = 4;

interface Stream {
  /** The end of the furthest read. */
  end: number;
  reads: number;
  bytes: number;
  /** The end of what has been read ahead; 0 before the first time. */
  aheadEnd: number;
}

export class SequentialRanges {
  readonly #windowBytesMax: number;
  /** Two generations: a blob that is not read while `#current` fills up is forgotten. */
  #current = new Map<WriteId, Stream[]>();
  #previous = new Map<WriteId, Stream[]>();

  constructor(windowBytesMax: number) {
    this.#windowBytesMax = windowBytesMax;
  }

  /** Records a read. Returns the whole fragments to read ahead now, if `mayReadAhead` agrees. */
  observe(blob: BlobRecord, range: ByteRange, mayReadAhead: () => boolean): ByteRange | undefined {
    if (range.end === blob.size) return undefined;
    const stream = this.#advance(blob.write, range);
    if (stream.reads < SEQUENTIAL_READS_MIN) return undefined;
    const windowBytes = Math.min(this.#windowBytesMax, WINDOW_BYTES_MIN + WINDOW_GROWTH * stream.bytes);
    const stepBytes = Math.min(STEP_BYTES_MAX, windowBytes / 2);
    const start = Math.max(stream.aheadEnd, fragmentsOf({ start: 0, end: stream.end }, blob.size).end);
    const end = Math.min(blob.size, start + stepBytes);
    if (start === end || end > stream.end + windowBytes || !mayReadAhead()) return undefined;
    const ahead = fragmentsOf({ start, end }, blob.size);
    stream.aheadEnd = ahead.end;
    return ahead;
  }

  /** Returns the stream that the read continues or begins. A blob's streams are kept newest first. */
  #advance(write: WriteId, range: ByteRange): Stream {
    const streams = this.#streamsOf(write);
    const at = streams.findIndex((one) => continues(one, range));
    const [stream = { end: 0, reads: 0, bytes: 0, aheadEnd: 0 }] = at < 0 ? [] : streams.splice(at, 1);
    if (streams.unshift(stream) > STREAMS_PER_BLOB_MAX) streams.pop();
    stream.end = Math.max(stream.end, range.end);
    stream.reads += 1;
    stream.bytes += range.end - range.start;
    return stream;
  }

  #streamsOf(write: WriteId): Stream[] {
    const known = this.#current.get(write);
    if (known !== undefined) return known;
    const streams = this.#previous.get(write) ?? [];
    if (this.#current.size >= BLOBS_MAX) {
      this.#previous = this.#current;
      this.#current = new Map();
    }
    this.#current.set(write, streams);
    return streams;
  }
}

function continues(stream: Stream, { start, end }: ByteRange): boolean {
  const toleranceBytes = stream.aheadEnd === 0 ? 0 : REORDERED_READS_MAX * (end - start);
  return Math.abs(start - stream.end) <= toleranceBytes;
}
