// How much of the memory budget each kind of transfer reserves.

import { CELL_BYTES, KIB, MIB } from '../base/core/limits.ts';

/** The objects of a request and the state of its connection. */
const REQUEST_BYTES = 48 * KIB;
/** The buffers of a transfer at full speed: stream credit, stripes, disk windows and socket buffers. */
const FULL_SPEED_BYTES = 8 * MIB;
const SOCKET_BUFFER_BYTES = 192 * KIB;
/** A shorter body is in memory at most this many times: as it arrives, as stripes, and as sealed shards. */
const COPIES = 4;

/** Each write to a socket wakes two threads, so fast clients get large windows. */
export const SEND_WINDOW_BYTES = 512 * KIB;
/** For a client that takes several MiB a second, while the budget has plenty of room. */
export const LARGE_SEND_WINDOW_BYTES = 2 * MIB;
export const ON_DEMAND_BYTES = REQUEST_BYTES + CELL_BYTES;

/**
 * What a download still holds after it has stopped reading ahead: two windows, as copies or as parts of
 * buffers that have `pinnedBytes` together.
 */
export function sendWindowsBytes(lengthBytes: number, pinnedBytes: number): number {
  return REQUEST_BYTES + Math.max(pinnedBytes, Math.min(2 * SEND_WINDOW_BYTES, CELL_BYTES + lengthBytes));
}

export function readAheadBytes(lengthBytes: number): number {
  return Math.min(FULL_SPEED_BYTES, ON_DEMAND_BYTES + 2 * lengthBytes);
}

/** Two large windows keep one more buffer of each data shard than two usual ones. */
export function largeWindowsBytes(lengthBytes: number): number {
  return readAheadBytes(lengthBytes) + LARGE_SEND_WINDOW_BYTES;
}

export function uploadBytes(lengthBytes: number): number {
  return Math.min(FULL_SPEED_BYTES, REQUEST_BYTES + COPIES * lengthBytes);
}

/**
 * A slow upload holds the stripe that it is filling, and its socket's buffers fill if the client speeds up.
 */
export function slowUploadBytes(lengthBytes: number, dataShards: number): number {
  return REQUEST_BYTES + Math.min(lengthBytes, dataShards * CELL_BYTES + SOCKET_BUFFER_BYTES);
}

export function copyBytes(lengthBytes: number): number {
  return readAheadBytes(lengthBytes) + uploadBytes(lengthBytes);
}
