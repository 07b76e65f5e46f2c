// Replaces a small file of a disk atomically and durably, through the disk's own file operations.

import { dirname } from 'node:path';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';

export async function replaceOnDisk(files: Files, path: string, content: Buffer): Promise<void> {
  const temporary = `${path}.new`;
  await ifExists(files.unlink(temporary));
  const file = await files.open(temporary, 'create');
  try {
    await file.pwrite(content, 0);
    await file.datasync();
  } finally {
    await file.close();
  }
  await files.rename(temporary, path);
  await files.syncDirectory(dirname(path));
}
