// Renames a file or directory that is in the way and may be the only copy of something.

import { link, readdir, rename } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { makePrivateDirectory } from '../../base/platform/atomic-file.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';

function asidePathOf(path: string, clock: Clock): string {
  return `${path}.aside-${new Date(clock.nowMs()).toISOString().replaceAll(/[-:.]/g, '')}`;
}

/** Returns the new path, which is `path` with the time appended. The rename is durable. */
export async function moveAside(path: string, clock: Clock): Promise<string> {
  const aside = asidePathOf(path, clock);
  await rename(path, aside);
  await systemFiles.syncDirectory(dirname(path));
  return aside;
}

/** Gives a file that is about to be replaced a second name, so that its own name never vanishes. */
export async function keepAside(file: string, clock: Clock): Promise<void> {
  await link(file, asidePathOf(file, clock));
  await systemFiles.syncDirectory(dirname(file));
}

/**
 * Moves the content of a directory aside, and puts `file` in the place of the entry with its name. After a
 * crash at any moment, the directory has either the old or the new file. Two renames of directories would
 * leave a moment with neither.
 */
export async function replaceContent(directory: string, file: string, clock: Clock): Promise<void> {
  const aside = asidePathOf(directory, clock);
  const replaced = basename(file);
  await makePrivateDirectory(aside);
  await systemFiles.syncDirectory(dirname(directory));
  for (const name of await readdir(directory))
    await (name === replaced ? link : rename)(join(directory, name), join(aside, name));
  await systemFiles.syncDirectory(aside);
  await rename(file, join(directory, replaced));
  await systemFiles.syncDirectory(directory);
}
