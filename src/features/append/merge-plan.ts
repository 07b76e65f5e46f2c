// Chooses the last blobs of an object that an append rewrites as one, its own blob included.
//
// Every commit writes the whole record, and every node decodes it, so a blob for each append would make an
// append cost more the more came before it. Blobs of similar size are merged instead, as in size-tiered
// compaction. 10,000 appends of 4 KiB then leave a few dozen blobs, and larger ones leave one per 8 MiB.
//
// Invariants:
//   1. A merge rewrites at most MERGED_BYTES_MAX, whatever the size of the object.
//   2. It at least doubles the blob of every byte, so a byte is rewritten only a few times.
//   3. Only appended bytes are merged. Those that came before may be shared with copies.
//   4. If the longest merge is not allowed, a shorter one is chosen. Appends during an outage thus still
//      merge with each other.

import type { ObjectRecord } from '../../contracts/records.ts';

/** This many blobs of equal size are merged. */
const FAN_IN = 8;
/** A blob of this size is never merged again. */
const FINAL_BYTES = 8 * 1024 * 1024;
const MERGED_BYTES_MAX = 2 * FINAL_BYTES;

/** How many of the last blobs to merge: none, or at least two. */
export function blobsToMerge(
  { appended, blobs, size }: ObjectRecord,
  isAllowed: (count: number, mergedBytes: number) => boolean,
): number {
  const limitBytes = Math.min(MERGED_BYTES_MAX, size - (appended?.from ?? size));
  const merges: (readonly [count: number, bytes: number])[] = [];
  let [totalBytes, largestBytes] = [0, 0];
  for (let count = 1; count <= blobs.length; count += 1) {
    const blobBytes = blobs.at(-count)?.size ?? 0;
    totalBytes += blobBytes;
    largestBytes = Math.max(largestBytes, blobBytes);
    if (totalBytes > limitBytes || blobBytes >= FINAL_BYTES) break;
    const isFinal = totalBytes >= Math.max(FINAL_BYTES, 2 * largestBytes);
    if (isFinal || totalBytes >= FAN_IN * largestBytes) merges.push([count, totalBytes]);
  }
  return merges.findLast((merge) => isAllowed(...merge))?.[0] ?? 0;
}
