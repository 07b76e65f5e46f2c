// Lets a single machine replace a view that its disk cannot read with a metadata mirror, without an operator.
//
// Invariant: a mirror is used only if every disk is there, none is held, and all describe the same change of
// its stream. The mirror then has the history of the view. The stream must still have the changes that it
// lacks. `predastore recover` decides every other case.

import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../base/core/errors.ts';
import type { ViewDirectoryOptions } from '../../../metadata/view/view-directory.ts';
import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import { storedDisks } from '../../../storage/disks/stored-disks.ts';
import { readDescription } from '../history/disk-description.ts';
import { inspectMirror, restoreMirror } from './restore-mirror.ts';

/**
 * Writes a view that includes the change `appliedMin` into the directory of `place`, and returns whether it
 * could. Never rejects.
 */
export async function viewFromMirror(
  node: DataDirectory,
  clusterKey: Uint8Array,
  place: ViewDirectoryOptions,
  appliedMin: number,
): Promise<boolean> {
  const { logger } = place;
  const warn = (error: unknown): undefined => {
    logger.warn('a metadata mirror cannot be used', { reason: messageOf(error) });
    return undefined;
  };
  const agreed = await agreedHistory(node).catch(warn);
  for (const diskPath of agreed?.paths ?? []) {
    const mirror = await inspectMirror(diskPath, clusterKey).catch(warn);
    if (mirror === undefined || mirror.stream !== agreed?.stream || mirror.applied < appliedMin) continue;
    if ((await restoreMirror({ ...place, diskPath, clusterKey }).catch(warn)) === undefined) continue;
    logger.warn('restored the metadata view from a mirror', { diskPath, applied: mirror.applied });
    return true;
  }
  return false;
}

async function agreedHistory(
  node: DataDirectory,
): Promise<{ readonly stream: string; readonly paths: readonly string[] } | undefined> {
  const disks = await storedDisks(node);
  const points = [];
  for (const { path, problem } of disks) {
    const description = problem === undefined ? await readDescription(path) : undefined;
    if (description === undefined || description.held !== undefined) return undefined;
    const { stream, position, positionMs } = description;
    points.push({ stream, position, positionMs });
  }
  const [first] = points;
  if (first === undefined || !points.every((point) => isDeepStrictEqual(point, first))) return undefined;
  return { stream: first.stream, paths: disks.map(({ path }) => path) };
}
