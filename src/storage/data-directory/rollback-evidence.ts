// Keeps the evidence with which a node notices that its data directory came from a backup, and the marker of
// `predastore node start-alone`. All of these files are empty.

import { open, readdir, rename, rm, stat, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { NODE_ID_MAX, nodeId, type NodeId } from '../../base/core/ids.ts';
import { makePrivateDirectory, PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { DAY_MS, type Clock } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { DataDirectory } from './data-directory.ts';

const STAMP_TOLERANCE_MS = 1_000;

export function startAloneMarker({ path }: Pick<DataDirectory, 'path'>): string {
  return join(path, 'start-alone');
}

/**
 * The result tells whether the operator has let this process start alone, and removes the marker. An old
 * marker does not count, because it may have come back with the backup that it would excuse.
 */
export function startAloneReader(
  directory: Pick<DataDirectory, 'path'>,
  clock: Clock,
): () => Promise<boolean> {
  const marker = startAloneMarker(directory);
  let isAlone = false;
  return async () => {
    const times = await ifExists(stat(marker));
    if (times === undefined) return isAlone;
    isAlone ||= Math.abs(clock.nowMs() - times.mtimeMs) < DAY_MS;
    await rm(marker, { force: true });
    return isAlone;
  };
}

/**
 * Creates a file whose modification time is one day before its birth and change times. No program can set
 * those two, so a copy has others. The rollback of a file system or of a virtual machine keeps all three, and
 * is not noticed. The file is new, so that copying an older one over it shows too.
 */
export async function stampAsOriginal(directory: DataDirectory): Promise<void> {
  const path = stampFile(directory);
  const temporary = `${path}.new`;
  await rm(temporary, { force: true });
  const file = await open(temporary, 'wx', PRIVATE_MODE);
  try {
    await backdate(file);
    await rename(temporary, path);
    // The rename has moved the change time.
    await backdate(file);
  } finally {
    await file.close();
  }
  // A file system that does not keep these times would raise a false alarm at every start.
  if (await isCopy(directory)) await rm(path);
  await systemFiles.syncDirectory(directory.view);
}

/** It uses the clock of the file system, which may be that of another machine. */
async function backdate(file: FileHandle): Promise<void> {
  const time = new Date((await file.stat()).ctimeMs - DAY_MS);
  await file.utimes(time, time);
  await file.sync();
}

/**
 * Whether the stamp proves a copy, because its file did not exist at the time that it records. A stamp that
 * is missing, or whose owner or mode has changed, shows neither an original nor a copy. Without birth times,
 * such a change counts as a copy.
 */
export async function isCopy(directory: DataDirectory): Promise<boolean> {
  const times = await ifExists(stat(stampFile(directory)));
  if (times === undefined) return false;
  const { birthtimeMs, ctimeMs, mtimeMs } = times;
  const stampedMs = mtimeMs + DAY_MS;
  const bornMs = birthtimeMs === 0 ? ctimeMs : Math.min(birthtimeMs, ctimeMs);
  return bornMs - stampedMs >= STAMP_TOLERANCE_MS || stampedMs - ctimeMs >= STAMP_TOLERANCE_MS;
}

/** Whether the view is the one that was last stamped here, and not a copy of it. */
export async function isOriginal(directory: DataDirectory): Promise<boolean> {
  const times = await ifExists(stat(stampFile(directory)));
  return times !== undefined && Math.abs(times.ctimeMs - times.mtimeMs - DAY_MS) < STAMP_TOLERANCE_MS;
}

/** The peers that the node had when it last served, even if its directory was restored since. */
export async function notedPeers(directory: DataDirectory): Promise<readonly NodeId[]> {
  const names = (await ifExists(readdir(peersDirectory(directory)))) ?? [];
  return names
    .filter((name) => /^[1-9]\d*$/.test(name) && Number(name) <= NODE_ID_MAX)
    .map((name) => nodeId(Number(name)));
}

/** Each peer has a file of its own, so that unpacking an older archive over the base path removes none. */
export async function notePeers(directory: DataDirectory, peers: readonly NodeId[]): Promise<void> {
  const path = peersDirectory(directory);
  const noted = await notedPeers(directory);
  if (noted.length === 0 && peers.length > 0) {
    await makePrivateDirectory(path);
    await systemFiles.syncDirectory(join(path, '..'));
  }
  for (const id of peers)
    if (!noted.includes(id)) await replaceFile(join(path, String(id)), '', PRIVATE_MODE);
  for (const id of noted) if (!peers.includes(id)) await rm(join(path, String(id)), { force: true });
}

function stampFile({ view }: DataDirectory): string {
  return join(view, 'last-start');
}

/** Beside the data directory, because a restore replaces that. */
export function peersDirectory({ path }: DataDirectory): string {
  return `${path}.peers`;
}
