// Recognizes the extents that compaction has freed in place. Their rows stay in the sidecar, and must not
// return to the index when it is rebuilt.

import { PAGE_BYTES, type OpenFile } from '../../../base/platform/files.ts';
import { extentBytes, type Extent } from '../format/extent.ts';

/** Returns the test for the extents of a `.seg` file. It reads no live shard if the system can find holes. */
export async function freedExtentsOf(data: OpenFile): Promise<(extent: Extent) => Promise<boolean>> {
  const sizeBytes = await data.sizeBytes();
  const isSparse = (await data.allocatedBytes()) < sizeBytes;
  const page = Buffer.alloc(PAGE_BYTES);
  const isZeroAt = async (position: number): Promise<boolean> =>
    (await data.pread(page, position - (position % PAGE_BYTES))) === PAGE_BYTES &&
    page.every((byte) => byte === 0);
  return async (extent) => {
    const [start, end] = [extent.offset, extent.offset + extentBytes(extent)];
    if (start === end) return false;
    if (start >= sizeBytes) return true;
    const middle = Math.floor((start + end) / 2);
    if (!((await data.isInHole(middle)) ?? isSparse)) return false;
    // A live shard that has lost some pages must stay. The pages at the edges may be shared with neighbours.
    return (
      (await isZeroAt(Math.min(middle, start + PAGE_BYTES - 1))) &&
      isZeroAt(Math.max(middle, end - PAGE_BYTES))
    );
  };
}
