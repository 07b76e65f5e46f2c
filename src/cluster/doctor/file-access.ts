// Checks the owners and modes of a node's files: that its user can use them, and that other users cannot read
// its keys. The usual fault is a file that root created, by a copy, a restore or a maintenance command.
//
// The check may run as root for a node that is stopped, so it judges by owner and mode instead of by trying.

import type { Stats } from 'node:fs';
import { access, constants, lstat, opendir, readFile, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ifExists } from '../../base/platform/if-exists.ts';
import { failed, found, ok, warning, type Check } from './check.ts';
import { PROBE_FILE_PREFIX } from './fsync-latency.ts';
import { shellQuoted } from '../../base/core/text.ts';
import { isSystemEntry } from '../../storage/data-directory/system-entries.ts';
import { counted } from '../../base/core/amounts.ts';

/** A store may have millions of files, so the check takes a sample from every directory. */
const ENTRIES_PER_DIRECTORY_MAX = 200;
const ENTRIES_MAX = 2_000;
const [READ, WRITE, SEARCH] = [constants.R_OK, constants.W_OK, constants.X_OK];

export interface Account {
  readonly uid: number;
  /** The number, if the user has no name. */
  readonly name: string;
  readonly gids: readonly number[];
}

export interface NeededFile {
  readonly path: string;
  /** Mode bits that would expose its secret; 0 if it has none. */
  readonly exposingBits: number;
  /** The node refuses to start if one of those bits is set. */
  readonly isKey: boolean;
}

/** Finds a user by uid or name. Undefined for a name that /etc/passwd lacks. */
export async function accountOf(user: number | string): Promise<Account | undefined> {
  const rows = async (file: string): Promise<string[][]> =>
    ((await ifExists(readFile(file, 'utf8'))) ?? '').split('\n').map((line) => line.split(':'));
  const column = typeof user === 'number' ? 2 : 0;
  const [name, , uid, gid] = (await rows('/etc/passwd')).find((row) => row[column] === String(user)) ?? [];
  if (name === undefined)
    return typeof user === 'number' ? { uid: user, name: String(user), gids: [] } : undefined;
  const groups = (await rows('/etc/group')).filter(([, , , members = '']) =>
    members.split(',').includes(name),
  );
  return { uid: Number(uid), name, gids: [gid, ...groups.map((row) => row[2])].map(Number) };
}

export async function checkFile({ path, exposingBits, isKey }: NeededFile, user: Account): Promise<Check> {
  const code = isKey ? 'key-file-unusable' : 'file-unusable';
  const closed = await closedParent(path, user);
  if (closed !== undefined) return closed;
  const stats = await ifExists(stat(path));
  if (stats === undefined) {
    const remedy = 'Restore it from a backup or another node. A new key cannot read existing data.';
    return found(code, `${path} does not exist.`, isKey ? remedy : 'Restore it, or correct its path.');
  }
  const detail = `${path} has mode ${modeOf(stats)}`;
  if (!(await permits(path, user, READ))) {
    const remedy = `Run \`chown ${user.name} ${shellQuoted(path)} && chmod u+r ${shellQuoted(path)}\`.`;
    return found(code, `${detail} and owner ${stats.uid}, so user ${user.name} cannot read it.`, remedy);
  }
  if ((stats.mode & exposingBits) === 0) return ok('files', `${detail}, and user ${user.name} can read it.`);
  const remedy = `Run \`chown ${user.name} ${shellQuoted(path)} && chmod 600 ${shellQuoted(path)}\`.`;
  const exposure = `${detail}, so other users have access to the secret.`;
  return isKey ? found(code, exposure, remedy) : warning('files', exposure, remedy);
}

/** Checks a directory that the node writes, and a sample of what is in it. */
export async function checkDirectory(path: string, user: Account): Promise<Check> {
  const closed = await closedParent(path, user);
  if (closed !== undefined) return closed;
  const top = await ifExists(stat(path));
  const mount = 'Mount its disk, or start the node for the first time.';
  if (top === undefined) return found('file-unusable', `${path} does not exist.`, mount);
  // The root of a Kubernetes volume belongs to root, and the node writes to it through its group.
  const isShared = top.uid !== user.uid && (await isUsable(path, top, user));
  let count = 0;
  for await (const [entry, stats] of sampleOf(path, top)) {
    count += 1;
    const problem = entry === path && isShared ? undefined : problemOf(stats, user);
    if (problem === undefined) continue;
    const remedy = `Run \`chown -R ${user.name} ${shellQuoted(path)} && chmod -R u+rwX ${shellQuoted(path)}\`.`;
    const detail = `${entry} ${problem}.`;
    // What the user can use nevertheless, as root can, does not prevent a start.
    return (await isUsable(entry, stats, user))
      ? failed('files', detail, remedy)
      : found('file-unusable', detail, remedy);
  }
  if ((top.mode & 0o002) !== 0)
    return warning('files', `Every user can write to ${path}.`, `Run \`chmod 700 ${shellQuoted(path)}\`.`);
  return ok(
    'files',
    `User ${user.name} can use the ${counted(count, 'sampled entry', 'sampled entries')} of ${path}.`,
  );
}

function isUsable(path: string, stats: Stats, user: Account): Promise<boolean> {
  return permits(path, user, READ | WRITE | (stats.isDirectory() ? SEARCH : 0));
}

function problemOf(stats: Stats, user: Account): string | undefined {
  if (stats.uid !== user.uid) return `belongs to another user than ${user.name}, who runs the node`;
  const needed = stats.isDirectory() ? 0o700 : 0o400;
  return (stats.mode & needed) === needed
    ? undefined
    : `has mode ${modeOf(stats)}, which locks out its owner`;
}

/** Walks breadth first and follows no links. The running node may delete entries meanwhile. */
async function* sampleOf(path: string, top: Stats): AsyncGenerator<readonly [string, Stats]> {
  yield [path, top];
  const directories = [path];
  let count = 0;
  for (const directory of directories) {
    for (const entry of await firstEntries(directory)) {
      const stats = await ifExists(lstat(entry));
      if (stats === undefined || stats.isSymbolicLink()) continue;
      yield [entry, stats];
      count += 1;
      if (count >= ENTRIES_MAX) return;
      if (stats.isDirectory()) directories.push(entry);
    }
  }
}

async function firstEntries(directory: string): Promise<readonly string[]> {
  const paths: string[] = [];
  for await (const { name } of (await ifExists(opendir(directory))) ?? []) {
    if (!isSystemEntry(name) && !name.startsWith(PROBE_FILE_PREFIX)) paths.push(join(directory, name));
    if (paths.length >= ENTRIES_PER_DIRECTORY_MAX) break;
  }
  return paths;
}

/** Goes down from the root, because nothing can be learned about what is below a closed directory. */
async function closedParent(path: string, user: Account): Promise<Check | undefined> {
  let parent = '/';
  for (const name of dirname(resolve(path)).split('/')) {
    parent = join(parent, name);
    if ((await ifExists(stat(parent)))?.isDirectory() !== true) return undefined;
    if (await permits(parent, user, SEARCH)) continue;
    const remedy = `Run \`chmod o+x ${shellQuoted(parent)}\`, or give the directory to that user's group.`;
    return found('file-unusable', `User ${user.name} cannot enter ${parent}, which holds ${path}.`, remedy);
  }
  return undefined;
}

async function permits(path: string, user: Account, bits: number): Promise<boolean> {
  // Prefer the kernel's own check, which also applies access control lists.
  if (user.uid === process.getuid?.())
    return (
      (await ifExists(
        access(path, bits).then(() => true),
        ['EACCES'],
      )) ?? false
    );
  const { uid, gid, mode } = await stat(path);
  if (user.uid === 0) return true;
  const shift = uid === user.uid ? 6 : user.gids.includes(gid) ? 3 : 0;
  return ((mode >> shift) & bits) === bits;
}

function modeOf({ mode }: Stats): string {
  return (mode & 0o777).toString(8).padStart(4, '0');
}
