// Allocates flow-control windows to the body streams of one direction of a bulk connection.
//
// The protocol fixes the window when a stream starts, before its speed is known. A few streams therefore get
// large windows, and the others get a small one instead of waiting.
//
// Invariant: the sum of all windows is at most WINDOWS_BYTES_MAX, whatever the speed of the streams.

import { Shares, SYSTEM_ACCOUNT } from '../../admission/shares.ts';
import { assert } from '../../../base/core/assert.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import {
  KIB,
  STREAM_CHUNK_BYTES_MAX,
  STREAM_WINDOW_CHUNKS,
  STREAMS_PER_CONNECTION_MAX,
} from '../../../base/core/limits.ts';
import type { WindowShape } from './body-stream.ts';

interface WindowSize extends WindowShape {
  /** How many streams may have a window of this size. */
  readonly streamsMax: number;
  readonly isSystemOnly?: boolean;
}

/** A NATS server disconnects a client for which 64 MiB are pending. */
const WINDOWS_BYTES_MAX = 48 * 1024 * KIB;

/** From the widest to the narrowest. */
const WIDE: readonly WindowSize[] = [
  { streamsMax: 2, chunkBytes: STREAM_CHUNK_BYTES_MAX, windowChunks: STREAM_WINDOW_CHUNKS },
  { streamsMax: 14, chunkBytes: STREAM_CHUNK_BYTES_MAX, windowChunks: 8 },
  { streamsMax: 6, chunkBytes: STREAM_CHUNK_BYTES_MAX, windowChunks: 4, isSystemOnly: true },
];
/** Two chunks, so that one travels while the other is consumed. */
const NARROW: WindowSize = {
  streamsMax: STREAMS_PER_CONNECTION_MAX - WIDE.reduce((sum, { streamsMax }) => sum + streamsMax, 0),
  chunkBytes: 32 * KIB,
  windowChunks: 2,
};
const SIZES = [...WIDE, NARROW];

assert(
  SIZES.reduce((sum, size) => sum + size.streamsMax * bytesOf(size), 0) <= WINDOWS_BYTES_MAX,
  'all windows of a connection together stay well below the max_pending of a NATS server',
);

export interface StreamWindow {
  readonly shape: WindowShape;
  /** Call it when the stream has ended. Further calls do nothing. */
  readonly release: () => void;
}

export class StreamWindows {
  readonly #streams = new Shares(STREAMS_PER_CONNECTION_MAX);
  readonly #sizes = SIZES.map((size) => ({ ...size, streams: 0 }));

  /**
   * The widest free window that is no larger than `largest`. Throws `overloaded` when the account has its
   * share of the streams. Anonymous callers share one account.
   */
  take(accountId: string | undefined, largest: WindowShape): StreamWindow {
    const account = accountId ?? '';
    const free = this.#sizes.filter(
      (size) => size.streams < size.streamsMax && (size.isSystemOnly !== true || account === SYSTEM_ACCOUNT),
    );
    // A stream whose other end allows only a narrow window leaves the wide ones to others.
    const size = free.filter((each) => each.windowChunks >= largest.windowChunks).at(-1) ?? free[0];
    if (size === undefined || !this.#streams.fits(account, 1))
      throw new PredastoreError('overloaded', 'too many body streams are open on this NATS connection');
    const count = (by: number): void => {
      size.streams += by;
      this.#streams.add(account, by);
    };
    count(1);
    let isHeld = true;
    return {
      shape: {
        chunkBytes: Math.min(size.chunkBytes, largest.chunkBytes),
        windowChunks: Math.min(size.windowChunks, largest.windowChunks),
      },
      release: () => {
        if (isHeld) count(-1);
        isHeld = false;
      },
    };
  }
}

function bytesOf({ chunkBytes, windowChunks }: WindowShape): number {
  return chunkBytes * windowChunks;
}
