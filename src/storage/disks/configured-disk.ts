// Maps the `data_dir` of a blob node in `[[host.node]]` to a disk. The shards go into a subdirectory, so that
// data of the Go version can stay next to them.

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { NodeConfig } from '../../contracts/config/config.ts';
import type { DataDirectory } from '../data-directory/data-directory.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { readDiskList } from './disk-records.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';

type Node = Pick<NodeConfig, 'id' | 'locations'>;

/** The directory of that disk, if the node has one. */
export function configuredPathOf({ id, locations: { shardDirectory } }: Node): string | undefined {
  return shardDirectory === undefined ? undefined : join(shardDirectory, `shards-${id}`);
}

/** Like `configuredPathOf`, but creates the directory when it is first configured. */
export async function configuredDiskPath(node: Node, directory: DataDirectory): Promise<string | undefined> {
  const path = configuredPathOf(node);
  if (path === undefined) return undefined;
  const shardDirectory = dirname(path);
  const list = await readDiskList(directory);
  if (list?.configuredPath === path || list?.disks.some((disk) => disk.path === path) === true) return path;
  if (!existsSync(shardDirectory)) {
    const cause = `${shardDirectory}, the data_dir of a blob node, does not exist`;
    throw new PassingCondition(`${cause}. Mount the disk, or create the directory.`);
  }
  await systemFiles.mkdir(path);
  await systemFiles.syncDirectory(shardDirectory);
  return path;
}
