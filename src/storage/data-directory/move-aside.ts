// Renames a file or directory that is in the way and may be the only copy of something.

import { rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Clock } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';

/** Returns the new path, which is `path` with the time appended. The rename is durable. */
export async function moveAside(path: string, clock: Clock): Promise<string> {
  const aside = `${path}.aside-${new Date(clock.nowMs()).toISOString().replaceAll(/[-:.]/g, '')}`;
  await rename(path, aside);
  await systemFiles.syncDirectory(dirname(path));
  return aside;
}
