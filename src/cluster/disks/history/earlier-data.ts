// Looks for evidence that a node without metadata has stored data before. It changes nothing.
//
// The list of a node's disks is lost with its data directory. A disk is then found only if the configuration
// names it, or if it is a local mount point or a directory directly in one.

import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { errorCodeOf, PredastoreError, systemCodeOf } from '../../../base/core/errors.ts';
import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import { systemClock, within } from '../../../base/platform/clock.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { holdsSegments } from '../../../storage/segments/store-directory.ts';
import {
  foreignOwner,
  readLabel,
  type DiskList,
  type DiskOwner,
} from '../../../storage/disks/disk-records.ts';
import { storedDisks } from '../../../storage/disks/stored-disks.ts';
import { readDescription } from './disk-description.ts';
import { PassingCondition } from '../../../base/core/passing-condition.ts';

const MOUNTS_FILE = '/proc/self/mounts';
const FSTAB_FILE = '/etc/fstab';
/** The operator's own systemd units, among them mounts that /etc/fstab does not list. */
const UNIT_DIRECTORY = '/etc/systemd/system';
/** A mount point with more entries is not the parent of a disk. */
const ENTRIES_MAX = 256;
const ANSWER_MS_MAX = 5_000;

export interface EarlierDataPlan {
  readonly directory: DataDirectory;
  readonly owner: DiskOwner;
  /** The disk that the configuration names. It need not exist. */
  readonly configuredPath: string | undefined;
  /** The disks of PREDASTORE_DISKS. They need not exist. */
  readonly namedDisks?: readonly string[];
  /** That of the node's copy of the cluster record. */
  readonly layoutEpoch: number | undefined;
  /** Tests substitute the tables of actual and of intended mounts. */
  readonly mountsFile?: string;
  readonly fstabFile?: string;
  readonly unitDirectory?: string;
}

type MountTables = Pick<EarlierDataPlan, 'mountsFile' | 'fstabFile' | 'unitDirectory'>;

interface Mount {
  readonly source: string;
  readonly path: string;
  readonly type: string;
}

interface IntendedMount extends Omit<Mount, 'source'> {
  readonly listedIn: string;
}

/** The evidence, as a clause; undefined if there is none. */
export async function earlierDataOf(plan: EarlierDataPlan): Promise<string | undefined> {
  const { directory, owner, configuredPath, namedDisks = [], layoutEpoch = 0 } = plan;
  const listed = (await storedDisks(directory)).flatMap(({ path, problem }) =>
    problem === undefined ? path : [],
  );
  const configured = configuredPath === undefined ? [] : [configuredPath];
  const mounted = await mountedDisksOf(owner, plan.mountsFile);
  for (const path of [...listed, ...configured, ...namedDisks, ...mounted])
    if (await wasUsed(path)) return `the disk at ${path} holds earlier data of this node`;
  const unmounted = await unmountedParentOf([directory.path, directory.metadata, ...configured], plan);
  if (unmounted !== undefined) return unmountedText(unmounted);
  // `init` writes the first epoch, and only a running cluster writes later ones.
  return layoutEpoch > 1 ? 'cluster.json was written by a cluster that has run before' : undefined;
}

/** The disks of a node, or of any node, at local mount points and directly below them. */
export async function mountedDisksOf(
  owner: DiskOwner | undefined,
  mountsFile = MOUNTS_FILE,
): Promise<readonly string[]> {
  const mounts = await readMounts(mountsFile);
  const points = new Set(mounts.map(({ path }) => path));
  const found = new Set<string>();
  for (const { path } of mounts.filter(({ source, type }) => source.startsWith('/dev/') || type === 'zfs')) {
    const names = (await ifReadable(systemFiles.readdir(path))) ?? [];
    // Other mount points are skipped here: each is checked separately, and may belong to an unresponsive
    // server.
    const below = names.length > ENTRIES_MAX ? [] : names.map((name) => join(path, name));
    for (const one of [path, ...below.filter((entry) => !points.has(entry))]) {
      const label = await ifReadable(readLabel(one));
      if (label !== undefined && (owner && foreignOwner(label, owner)) === undefined) found.add(one);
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

/** Throws a `PassingCondition` if one of the paths is on a disk that the system has yet to mount. */
export async function requireMounted(paths: readonly string[]): Promise<void> {
  const point = paths.length === 0 ? undefined : await unmountedParentOf(paths, {});
  if (point === undefined) return;
  throw new PassingCondition(`${unmountedText(point)}. Mount it, or remove that entry if it is out of date.`);
}

function unmountedText({ path, listedIn }: IntendedMount): string {
  return `${path} is listed in ${listedIn} and is not mounted`;
}

/** A mount point above one of the paths whose disk is missing. An empty directory there proves nothing. */
async function unmountedParentOf(
  paths: readonly string[],
  tables: MountTables,
): Promise<IntendedMount | undefined> {
  const mounted = new Set((await readMounts(tables.mountsFile ?? MOUNTS_FILE)).map(({ path }) => path));
  // Without /proc, nothing is known about mounts.
  if (mounted.size === 0) return undefined;
  const own = await Promise.all(paths.map(resolved));
  for (const mount of await intendedMounts(tables)) {
    if (mount.type === 'tmpfs' || mounted.has(mount.path)) continue;
    const point = await resolved(mount.path);
    if (!mounted.has(point) && own.some((one) => `${one}/`.startsWith(`${point}/`))) return mount;
  }
  return undefined;
}

async function intendedMounts(tables: MountTables): Promise<readonly IntendedMount[]> {
  const { fstabFile = FSTAB_FILE, unitDirectory = UNIT_DIRECTORY } = tables;
  const mounts = (await readMounts(fstabFile)).map(({ path, type }) => ({
    path,
    type,
    listedIn: FSTAB_FILE,
  }));
  const names = (await ifReadable(systemFiles.readdir(unitDirectory))) ?? [];
  for (const name of names.filter((one) => one.endsWith('.mount'))) {
    const listedIn = join(unitDirectory, name);
    const unit = (await ifReadable(readFile(listedIn, 'utf8'))) ?? '';
    const [, path] = /^\s*Where\s*=\s*(\/.*?)\s*$/m.exec(unit) ?? [];
    const [, type = ''] = /^\s*Type\s*=\s*(\S+)/m.exec(unit) ?? [];
    if (path !== undefined) mounts.push({ path, type, listedIn });
  }
  return mounts;
}

/** Follows the links in the part of the path that exists. */
async function resolved(given: string): Promise<string> {
  const path = resolve(given);
  if (path === dirname(path)) return path;
  return (await ifReadable(realpath(path))) ?? join(await resolved(dirname(path)), basename(path));
}

/** Reads a table in the format of fstab(5). Comments and swap space have no mount point. */
async function readMounts(file: string): Promise<readonly Mount[]> {
  const lines = ((await ifReadable(readFile(file, 'utf8'))) ?? '').split('\n');
  return lines.flatMap((line) => {
    const [source = '', point = '', type = ''] = line.trim().split(/\s+/);
    const path = point.replace(/\\([0-7]{3})/g, (_all, octal: string) =>
      String.fromCharCode(parseInt(octal, 8)),
    );
    return source.startsWith('#') || !path.startsWith('/') ? [] : { source, path, type };
  });
}

async function wasUsed(path: string): Promise<boolean> {
  try {
    return (await readDescription(path)) !== undefined || (await holdsSegments(systemFiles, path));
  } catch (error) {
    if (errorCodeOf(error) === 'store-damaged') return true;
    throw error;
  }
}

/** Other file systems may deny access, fail or hang. They then yield no result. */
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
