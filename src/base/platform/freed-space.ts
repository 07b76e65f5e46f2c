// Says where a part of a file can be freed, and makes the other file systems report what was freed.

import { messageOf } from '../core/errors.ts';
import type { Files } from './files.ts';
import type { Logger } from './log.ts';

/** ext4, XFS and tmpfs, by the magic numbers of statfs(2). */
const FREEING_IN_PLACE = new Set([0xef53, 0x58465342, 0x01021994]);

/**
 * Whether holes and truncation are known to free their bytes. Btrfs frees only whole extents, and ZFS whole
 * records, whatever `stat` says about the file.
 */
export function freesInPlace(fileSystemType: number | undefined): boolean {
  return fileSystemType !== undefined && FREEING_IN_PLACE.has(fileSystemType);
}

export interface CommitParts {
  readonly files: Files;
  readonly directory: string;
  readonly logger: Logger;
}

/** Makes `statfs` show what was freed. After a failure, that only takes longer. */
export async function commitFreedSpace({ files, directory, logger }: CommitParts): Promise<void> {
  await files.syncFileSystem?.(directory).catch((error: unknown) => {
    logger.warn('failed to sync the file system: freed space may appear late', { reason: messageOf(error) });
  });
}
