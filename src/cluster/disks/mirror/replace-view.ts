// Lets a single machine replace a view that its disk cannot read, without an operator: with a metadata
// mirror, or with an empty view that the stream fills.
//
// Invariant: either is used only if every disk is there, none is held, and all describe the same change of
// the present stream. A mirror then has the history of the view. The stream must still have the changes that
// the replacement lacks. `predastore recover` decides every other case.

import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../base/core/errors.ts';
import type { StreamRange } from '../../../metadata/recovery/unreadable-view.ts';
import type { Replacement, ViewDirectoryOptions } from '../../../metadata/view/view-directory.ts';
import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import { storedDisks } from '../../../storage/disks/stored-disks.ts';
import { readDescription } from '../history/disk-description.ts';
import { inspectMirror, restoreMirror } from './restore-mirror.ts';

/** Writes a restored view into the directory of `place`. Never rejects. */
export async function replaceLocally(
  node: DataDirectory,
  clusterKey: Uint8Array,
  place: ViewDirectoryOptions,
  { created, lastSequence, truncatedTo }: StreamRange,
): Promise<Replacement> {
  const { logger } = place;
  const warn = (error: unknown): undefined => {
    logger.warn('a metadata mirror cannot be used', { reason: messageOf(error) });
    return undefined;
  };
  const agreed = await agreedHistory(node).catch(warn);
  if (agreed?.stream !== created || agreed.position > lastSequence) return 'none';
  for (const diskPath of agreed.paths) {
    const mirror = await inspectMirror(diskPath, clusterKey).catch(warn);
    if (mirror?.stream !== created || mirror.applied < truncatedTo) continue;
    if ((await restoreMirror({ ...place, diskPath, clusterKey }).catch(warn)) === undefined) continue;
    logger.warn('restored the metadata view from a mirror', { diskPath, applied: mirror.applied });
    return 'written';
  }
  return truncatedTo === 0 ? 'empty' : 'none';
}

async function agreedHistory(
  node: DataDirectory,
): Promise<
  { readonly stream: string; readonly position: number; readonly paths: readonly string[] } | undefined
> {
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
  return { ...first, paths: disks.map(({ path }) => path) };
}
