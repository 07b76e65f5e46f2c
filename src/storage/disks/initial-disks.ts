// Decides which disks a node starts with, and whether a store may be created on the first one.
//
// A store is created at startup only on a node that has never had one, or whose `segments` directory an
// operator has deleted. In every other case an empty directory is a disk that is not mounted.

import { invalidConfig } from '../../base/core/errors.ts';
import type { DataDirectory } from '../data-directory/data-directory.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists, pathExists } from '../../base/platform/if-exists.ts';
import { deviceOf } from './disk-probe.ts';
import { newEntry, readDiskList, type DiskList, type DiskOwner } from './disk-records.ts';
import { storedDisks, wasDeleted } from './stored-disks.ts';

export interface InitialDisks {
  readonly list: DiskList;
  /** The disk on which a store may be created. */
  readonly newId?: number;
}

export interface InitialPlan {
  readonly directory: DataDirectory;
  readonly owner: DiskOwner;
  /** An existing directory that the configuration names for the shards of this node. */
  readonly configuredPath?: string | undefined;
}

export async function initialDisks(plan: InitialPlan): Promise<InitialDisks> {
  const { directory, owner } = plan;
  const list = await readDiskList(directory);
  if (list === undefined) return firstList(plan);
  if (list.node !== owner.node) {
    const cause = `${directory.diskListFile} lists the disks of node ${list.node}, but this is node ${owner.node}`;
    throw invalidConfig(`${cause}. Restore the data directory of this node.`);
  }
  const first = list.disks.find(({ path }) => path === undefined);
  if (first === undefined || !(await wasDeleted(directory, directory.segments))) return { list };
  await systemFiles.mkdir(directory.segments);
  const fresh = { ...newEntry(first.id, undefined), ...(first.kind && { kind: first.kind }) };
  const disks = list.disks.map((entry) => (entry === first ? fresh : entry));
  return { list: { ...list, disks }, newId: first.id };
}

async function firstList({ directory, owner, configuredPath }: InitialPlan): Promise<InitialDisks> {
  const list = { node: owner.node, nextId: 2, disks: [newEntry(1, undefined)] };
  if ((await storedDisks(directory)).length > 0) return { list };
  if (await isBareMountPoint(directory))
    return { list: { ...list, disks: [{ ...newEntry(1, undefined), isSeparate: true }] } };
  if (configuredPath !== undefined)
    return { list: { ...list, configuredPath, disks: [newEntry(1, configuredPath)] }, newId: 1 };
  await systemFiles.mkdir(directory.segments);
  return { list, newId: 1 };
}

/**
 * Recognizes an unmounted `segments` at the first start after an upgrade, when there is no list yet. The node
 * has had a store (maintenance has run), and `segments` is a dangling link or an empty directory on the file
 * system of the data directory or on the root file system.
 */
async function isBareMountPoint({ path, segments, maintenanceFile }: DataDirectory): Promise<boolean> {
  if (!pathExists(maintenanceFile) || !(await systemFiles.readdir(path)).includes('segments')) return false;
  const identity = await ifExists(systemFiles.identityOf(segments));
  if (identity === undefined) return true;
  const parents = await Promise.all([path, '/'].map((one) => systemFiles.identityOf(one)));
  return parents.some((parent) => deviceOf(parent) === deviceOf(identity));
}
