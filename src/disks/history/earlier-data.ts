// Looks for evidence that a node without metadata has stored data before. It changes nothing.
//
// The list of a node's disks is lost with its data directory. A disk is then found only if the configuration
// names it, or if it is a local mount point or a directory directly in one.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCodeOf, PredastoreError, systemCodeOf } from '../../core/errors.ts';
import type { DataDirectory } from '../../data-directory/data-directory.ts';
import { systemClock, within } from '../../platform/clock.ts';
import { systemFiles } from '../../platform/files.ts';
import { ifExists } from '../../platform/if-exists.ts';
import { holdsSegments } from '../../segments/store-directory.ts';
import { foreignOwner, readLabel, type DiskList, type DiskOwner } from '../disk-records.ts';
import { storedDisks } from '../stored-disks.ts';
import { readDescription } from './disk-description.ts';

const MOUNTS_FILE = '/proc/self/mounts';
/** A mount point with more entries is not the parent of a disk. */
const ENTRIES_MAX = 256;
const ANSWER_MS_MAX = 5_000;

export interface EarlierDataPlan {
  readonly directory: DataDirectory;
  readonly owner: DiskOwner;
  /** The disk that the configuration names. It need not exist. */
  readonly configuredPath: string | undefined;
  /** That of the node's copy of the cluster record. */
  readonly layoutEpoch: number | undefined;
  /** Tests substitute the table of mounts. */
  readonly mountsFile?: string;
}

/** The evidence, as a clause; undefined if there is none. */
export async function earlierDataOf(plan: EarlierDataPlan): Promise<string | undefined> {
  const { directory, owner, configuredPath, layoutEpoch = 0 } = plan;
  const listed = (await storedDisks(directory)).flatMap(({ path, problem }) =>
    problem === undefined ? path : [],
  );
  const configured = configuredPath === undefined ? [] : [configuredPath];
  for (const path of [...listed, ...configured, ...(await mountedDisksOf(owner, plan.mountsFile))])
    if (await wasUsed(path)) return `the disk at ${path} holds earlier data of this node`;
  // `init` writes the first epoch, and only a running cluster writes later ones.
  return layoutEpoch > 1 ? 'cluster.json was written by a cluster that has run before' : undefined;
}

/** The disks of this node at local mount points, and directly below them. */
export async function mountedDisksOf(owner: DiskOwner, mountsFile = MOUNTS_FILE): Promise<readonly string[]> {
  const lines = ((await ifExists(readFile(mountsFile, 'utf8'))) ?? '').split('\n');
  const mounts = lines.flatMap((line) => {
    const [source = '', point, type] = line.split(' ');
    const path = point?.replace(/\\([0-7]{3})/g, (_all, octal: string) =>
      String.fromCharCode(parseInt(octal, 8)),
    );
    return path === undefined ? [] : { path, isLocal: source.startsWith('/dev/') || type === 'zfs' };
  });
  const points = new Set(mounts.map(({ path }) => path));
  const found = new Set<string>();
  for (const { path } of mounts.filter(({ isLocal }) => isLocal)) {
    const names = (await ifReadable(systemFiles.readdir(path))) ?? [];
    // Another mount point has its own turn, and may belong to a server that does not answer.
    const below = names.length > ENTRIES_MAX ? [] : names.map((name) => join(path, name));
    for (const one of [path, ...below.filter((entry) => !points.has(entry))]) {
      const label = await ifReadable(readLabel(one));
      if (label !== undefined && foreignOwner(label, owner) === undefined) found.add(one);
    }
  }
  return [...found];
}

/** The disks of this node that a list from a backup lacks, because they were added later. */
export async function disksAddedSince(
  list: DiskList,
  owner: DiskOwner,
  configuredPath?: string,
): Promise<readonly string[]> {
  const added: string[] = [];
  for (const path of new Set([...(await mountedDisksOf(owner)), configuredPath ?? []].flat())) {
    // A description that cannot be read proves nothing.
    const found = await ifReadable(readDescription(path).catch(() => undefined));
    if (found?.cluster === owner.cluster && found.node === owner.node && found.disk >= list.nextId)
      added.push(path);
  }
  return added;
}

async function wasUsed(path: string): Promise<boolean> {
  try {
    return (await readDescription(path)) !== undefined || (await holdsSegments(systemFiles, path));
  } catch (error) {
    if (errorCodeOf(error) === 'store-damaged') return true;
    throw error;
  }
}

/** The other file systems of a machine may refuse, fail or hang in any way, and then show nothing. */
async function ifReadable<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await within(
      systemClock,
      ANSWER_MS_MAX,
      work,
      () => new PredastoreError('store-failed', 'no answer'),
    );
  } catch (error) {
    if (systemCodeOf(error) === undefined && errorCodeOf(error) !== 'store-failed') throw error;
    return undefined;
  }
}
