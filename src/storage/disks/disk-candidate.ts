// Checks a directory that an operator offers as a disk. It changes nothing, and refuses with one line that
// gives the cause and the remedy.

import { constants, statSync } from 'node:fs';
import { access, realpath, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, sep } from 'node:path';
import { userInfo } from 'node:os';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { systemCodeOf } from '../../base/core/errors.ts';
import type { DataDirectory } from '../data-directory/data-directory.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { INDEX_DIRECTORY, SEGMENTS_DIRECTORY } from '../segments/store-directory.ts';
import type { Disk } from './disk.ts';
import { deviceOf, PROBE_FILE, storeIdAt } from './disk-probe.ts';
import { foreignOwner, LABEL_FILE, readLabel, type DiskOwner } from './disk-records.ts';
import { READ_ONLY_REMEDY } from './write-access.ts';
import { isSystemEntry } from '../data-directory/system-entries.ts';

const HOME_DIRECTORIES = /^\/(home|root|run\/user)(?=\/|$)/;
const ELSEWHERE = 'Choose a directory on another disk';

export interface Candidate {
  readonly device: string;
  /** The store that it holds already, because it was a disk of this node before. */
  readonly store: string | undefined;
}

export interface CandidateContext {
  readonly directory: DataDirectory;
  readonly owner: DiskOwner;
  /** The disks that it must not overlap. */
  readonly disks: readonly Disk[];
}

export function refusal(cause: string, remedy: string): S3Error {
  return invalidRequest(`${cause}. ${remedy}.`);
}

export async function checkCandidate(path: string, context: CandidateContext): Promise<Candidate> {
  const where = `on node ${context.owner.node}`;
  if (!isAbsolute(path)) throw refusal(`${path} is not an absolute path`, 'Start it with "/"');
  const found = await ifExists(stat(path), ['ENOTDIR']).catch((error: unknown) => {
    throw systemCodeOf(error) === 'EACCES' ? notWritable(path, error) : error;
  });
  if (found === undefined)
    throw refusal(
      `${path} does not exist ${where}`,
      hiddenRemedy(path) ??
        `Mount the disk, then create the directory with \`install -d -o ${userId()} ${path}\``,
    );
  if (!found.isDirectory())
    throw refusal(`${path} is not a directory`, 'Make a file system on the disk, and name its mount point');
  const real = await realpath(path);
  const identity = await systemFiles.identityOf(real);
  await rejectOverlap({ path, real, identity }, context);
  await rejectNesting(path, real, context.directory);
  await access(real, constants.R_OK | constants.W_OK | constants.X_OK).catch((error: unknown) => {
    throw notWritable(path, error);
  });
  return { device: deviceOf(identity), store: await checkContent(path, context) };
}

function notWritable(path: string, error: unknown): S3Error {
  if (systemCodeOf(error) === 'EROFS') return refusal(`${path} is read-only`, READ_ONLY_REMEDY);
  return refusal(`s3d may not write to ${path}`, hiddenRemedy(path) ?? `Run \`chown ${userId()} ${path}\``);
}

function userId(): number | string {
  return process.getuid?.() ?? userInfo().username;
}

/** The systemd unit replaces the home directories with an empty one that has no permissions at all. */
function hiddenRemedy(path: string): string | undefined {
  const [home] = HOME_DIRECTORIES.exec(path) ?? [];
  const mode = home === undefined ? undefined : statSync(home, { throwIfNoEntry: false })?.mode;
  if (mode === undefined || (mode & 0o777) !== 0) return undefined;
  return `The systemd unit hides ${home ?? ''} from the node (ProtectHome), so mount the disk elsewhere, such as in /mnt`;
}

function isWithin(path: string, parent: string): boolean {
  return path.startsWith(parent.endsWith(sep) ? parent : parent + sep);
}

async function rejectOverlap(
  { path, real, identity }: { path: string; real: string; identity: string },
  { disks }: CandidateContext,
): Promise<void> {
  for (const disk of disks) {
    // A disk that is unavailable may not answer, so only its name is compared.
    const isReadable = disk.store !== undefined;
    const theirs = isReadable ? await realpath(disk.path) : disk.path;
    const inside = [theirs, join(theirs, SEGMENTS_DIRECTORY), join(theirs, INDEX_DIRECTORY)];
    const identities = isReadable ? await Promise.all(inside.map((one) => systemFiles.identityOf(one))) : [];
    const name = `disk ${disk.id} (${disk.path})`;
    if (real === theirs || identity === identities[0]) throw refusal(`${path} is ${name} already`, ELSEWHERE);
    if (isWithin(real, theirs) || identities.includes(identity))
      throw refusal(`${path} is inside ${name}`, ELSEWHERE);
    if (isWithin(theirs, real)) throw refusal(`${path} contains ${name}`, ELSEWHERE);
  }
}

async function rejectNesting(path: string, real: string, directory: DataDirectory): Promise<void> {
  if (path !== directory.segments && isWithin(real, await realpath(directory.path)))
    throw refusal(`${path} is inside the data directory of the node`, ELSEWHERE);
  if (directory.metadata !== directory.path && isWithin(real, await realpath(directory.metadata)))
    throw refusal(`${path} is inside the metadata directory of the node`, ELSEWHERE);
  for (let parent = dirname(real); parent !== dirname(parent); parent = dirname(parent)) {
    const label = await ifExists(readLabel(parent), ['EACCES', 'EISDIR']);
    if (label !== undefined)
      throw refusal(`${path} is inside ${parent}, a disk of node ${label.node}`, ELSEWHERE);
  }
}

/** Resolves with the id of the store in the directory, if it has one. */
async function checkContent(
  path: string,
  { owner, directory }: CandidateContext,
): Promise<string | undefined> {
  const label = await readLabel(path);
  const otherOwner = label && foreignOwner(label, owner);
  if (otherOwner !== undefined)
    throw refusal(
      `${path} is a disk of ${otherOwner}`,
      'Return it, or empty it if its data is no longer needed',
    );
  const store = await storeIdAt(systemFiles, path);
  // Earlier releases wrote no label.
  if (label !== undefined || (store !== undefined && path === directory.segments)) return store;
  const names = await systemFiles.readdir(path);
  const other = names.find(
    (name) => !isSystemEntry(name) && name !== PROBE_FILE && !name.startsWith(`${LABEL_FILE}.`),
  );
  if (other === undefined) return undefined;
  throw refusal(`${path} is not empty: it holds ${JSON.stringify(other)}`, 'Name an empty directory');
}
