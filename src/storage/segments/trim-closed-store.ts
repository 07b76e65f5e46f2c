// Frees dead space in a store that is not open, without writing a byte. Opening a store needs some free
// blocks, so a node on a completely full disk could otherwise never start its compaction.

import { join } from 'node:path';
import { messageOf } from '../../base/core/errors.ts';
import { AMPLE_STARTUP_SPACE_BYTES } from '../../base/core/limits.ts';
import type { Files } from '../../base/platform/files.ts';
import { commitFreedSpace } from '../../base/platform/freed-space.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Logger } from '../../base/platform/log.ts';
import { isWorthTrimming } from './compaction/reclaim-policy.ts';
import { SegmentLayout } from './compaction/segment-layout.ts';
import { SegmentTrimmer } from './compaction/segment-trimmer.ts';
import { isLocked } from './directory-lock.ts';
import { readIndex } from './index/read-index.ts';
import { holdsSegments, INDEX_DIRECTORY } from './store-directory.ts';
import type { SegmentStoreOptions } from './store-options.ts';
import { openStoreParts, type StoreParts } from './store-parts.ts';

/** Does nothing on a disk that has room. A failure is logged, because the start may succeed all the same. */
export async function trimClosedStore(
  options: SegmentStoreOptions & { readonly files: Files; readonly logger: Logger },
): Promise<void> {
  const { files, directory, logger } = options;
  const hasRoom = async (): Promise<boolean> =>
    (await files.statfs(directory)).availableBytes >= AMPLE_STARTUP_SPACE_BYTES;
  try {
    if ((await hasRoom()) || !(await holdsSegments(files, directory))) return;
    // The opening of the disk reports such an index.
    if ((await readIndex(files, directory)) !== undefined) return;
    const parts = await openStoreParts({ ...options, isReadOnly: true });
    try {
      if (!(await isLocked(parts.index, files, directory))) await trimUntil(parts, hasRoom);
    } finally {
      await parts.index.close();
    }
  } catch (error) {
    logger.warn('failed to free dead space before the start', { directory, reason: messageOf(error) });
  }
}

async function trimUntil(parts: StoreParts, hasRoom: () => Promise<boolean>): Promise<void> {
  const { index, keys, segments } = parts;
  const { files, directory } = parts.options;
  // A killed process may have left its last deletions in the page cache only.
  const indexFile = await ifExists(files.open(join(directory, INDEX_DIRECTORY, 'data.mdb'), 'read'));
  try {
    await indexFile?.datasync();
  } finally {
    await indexFile?.close();
  }
  const trimmer = new SegmentTrimmer(files, segments.freesInPlace);
  const candidates = [...segments.all()].filter((segment) => isWorthTrimming(segment, 'full'));
  for (const segment of candidates.sort((one, other) => other.deadBytes - one.deadBytes)) {
    const { liveShards } = index.lateTotalsOf(segment.number) ?? segment.totals;
    const watch = { liveShards, removedRows: new Set<number>(), takeDurable: () => Promise.resolve([]) };
    const layout = await ifExists(SegmentLayout.read({ files, index, keys }, segment, watch));
    if (layout !== undefined) await trimmer.trim(layout, 'everything');
    if (!segments.freesInPlace) await commitFreedSpace(parts.options);
    if (await hasRoom()) return;
  }
}
