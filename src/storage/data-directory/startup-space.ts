// Checks that the disks have enough free space for a node to start. The check runs before anything is
// written, because LMDB may crash midway on a full disk.

import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { PredastoreError } from '../../base/core/errors.ts';
import type { Files, SpaceStat } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { AMPLE_STARTUP_SPACE_BYTES, KIB } from '../../base/core/limits.ts';

/** A start was seen to take 200 KiB. */
export const STARTUP_SPACE_BYTES_MIN = 512 * KIB;

/** Throws `store-full` if a directory, or its nearest existing ancestor, is on a disk that is too full. */
export async function requireStartupSpace(files: Files, directories: readonly string[]): Promise<void> {
  for (const directory of directories) {
    const { availableBytes } = await spaceAt(files, directory);
    if (availableBytes >= STARTUP_SPACE_BYTES_MIN) continue;
    const free = `no space for ${directory}: ${Math.floor(availableBytes / KIB)} KiB are free there`;
    const remedy = 'Free space on that file system, or choose a directory on another one.';
    throw new PredastoreError(
      'store-full',
      `${free}, and a start needs ${STARTUP_SPACE_BYTES_MIN / KIB}. ${remedy}`,
    );
  }
}

/** Whether the node and its NATS server can work on these directories until compaction has freed more. */
export async function hasAmpleStartupSpace(files: Files, directories: readonly string[]): Promise<boolean> {
  for (const directory of directories) {
    const { availableBytes } = await spaceAt(files, directory);
    if (availableBytes < AMPLE_STARTUP_SPACE_BYTES) return false;
  }
  return true;
}

/** The file system that has the directory, or will have it. */
export async function spaceAt(files: Files, directory: string): Promise<SpaceStat> {
  return files.statfs(await standing(resolve(directory)));
}

/** The directory, or its nearest existing ancestor. */
async function standing(directory: string): Promise<string> {
  return (await ifExists(stat(directory))) === undefined ? standing(dirname(directory)) : directory;
}
