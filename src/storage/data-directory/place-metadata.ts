// Applies --metadata-path before a node starts. It never moves data and never lets a node that has metadata
// start without it: the operator moves the directories, and this module checks and records the result.

import { join, resolve } from 'node:path';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { configRefusal, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { systemFiles } from '../../base/platform/files.ts';
import type { Random } from '../../base/platform/random.ts';
import {
  dataDirectoryOf,
  ensurePrivateDirectory,
  whileUnused,
  type DataDirectory,
} from './data-directory.ts';
import {
  POINTER_FILE,
  readMetadataLabel,
  readPointer,
  requireMetadataMounted,
  writeMetadataLabel,
  writePointer,
} from './metadata-location.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';

/** Afterwards `dataDirectoryOf` returns the effective metadata directory, which is verified to be mounted. */
export async function placeMetadata(
  { basePath, metadataPath }: Pick<NodeSettings, 'basePath' | 'metadataPath'>,
  node: NodeId,
  random: Random,
): Promise<void> {
  const directory = dataDirectoryOf(basePath, node);
  const target = metadataTargetOf(directory, metadataPath, node);
  if (target !== directory.metadata)
    await whileUnused([directory], [], () => recordTarget(target, directory, node, random));
  requireMetadataMounted(directory.path);
}

async function recordTarget(
  target: string,
  directory: DataDirectory,
  node: NodeId,
  random: Random,
): Promise<void> {
  const pointer = readPointer(directory.path);
  const label = readMetadataLabel(target);
  if (label !== undefined && label.node !== node)
    throw configRefusal(
      `${target} holds the metadata of node ${label.node}`,
      'Choose another --metadata-path',
    );
  if (pointer === undefined) checkFirstUse(directory, target);
  else if (label?.id !== pointer.id) throw notMoved(directory, target);
  else await rejectCopy(directory, target, pointer.id);
  const id = label?.id ?? random.bytes(16).toString('hex');
  for (const path of [directory.path, target]) await ensurePrivateDirectory(path);
  await writeMetadataLabel(target, { node, id });
  await writePointer(directory.path, { path: target, id });
}

/** Where the settings want the metadata. */
export function metadataTargetOf(
  directory: DataDirectory,
  metadataPath: string | undefined,
  node: NodeId,
): string {
  return metadataPath === undefined ? directory.metadata : join(resolve(metadataPath), `node-${node}`);
}

function checkFirstUse(directory: DataDirectory, target: string): void {
  const left = [directory.nats, directory.view].filter((path) => pathExists(path));
  if (left.length > 0) {
    if (['nats', 'view'].some((name) => pathExists(join(target, name))))
      throw inBothPlaces(directory, target);
    const remedy = `Run \`mkdir ${target} && mv ${left.join(' ')} ${target}\` as the user of the node`;
    throw configRefusal(`the metadata of this node is still in ${directory.path}`, remedy);
  }
  // A node that has run before had metadata, so a missing directory is more likely a missing disk.
  const hasRun = [directory.segments, directory.diskListFile].some((path) => pathExists(path));
  const needed = hasRun ? target : join(target, '..');
  if (!pathExists(needed))
    throw new PassingCondition(`${needed} does not exist. Mount the disk, or create the directory.`);
}

/**
 * A copy has the same label as the original. While the original exists, the copy may be incomplete or out of
 * date, and a start from it would lose the changes that it lacks.
 */
async function rejectCopy(directory: DataDirectory, target: string, id: string): Promise<void> {
  if (readMetadataLabel(directory.metadata)?.id !== id) return;
  // A link or a bind mount gives one directory two names.
  if ((await systemFiles.identityOf(directory.metadata)) !== (await systemFiles.identityOf(target)))
    throw inBothPlaces(directory, target);
}

function inBothPlaces({ metadata }: DataDirectory, target: string): PredastoreError {
  return configRefusal(
    `both ${metadata} and ${target} hold metadata of this node, and one may be incomplete or out of date`,
    'Finish the move, or move the outdated copy aside. Delete neither until the node runs again',
  );
}

function notMoved(directory: DataDirectory, target: string): PredastoreError {
  const remedy =
    target === directory.path
      ? `Move its nats and view there, and delete ${join(directory.path, POINTER_FILE)}`
      : `Move that directory to ${target}, or omit --metadata-path`;
  return configRefusal(`the metadata of this node is in ${directory.metadata}, not in ${target}`, remedy);
}
