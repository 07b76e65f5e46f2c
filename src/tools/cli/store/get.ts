// `predastore get` downloads an object to a file, a device, a pipe or standard output, or a prefix to a
// directory.

import { createHash } from 'node:crypto';
import { constants, fstatSync, type Stats } from 'node:fs';
import { lstat, open, stat } from 'node:fs/promises';
import { basename, join, posix, resolve, sep } from 'node:path';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { ListedObject, MethodOutput } from '../../../net/client/index.ts';
import type { GET } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { folderOf, objectsBelow } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { parseLocation, parseObjectLocation, show, type Location } from './location.ts';
import { Omissions } from './omissions.ts';
import { doneText, printTransfer, warnOfEmptyPrefix } from './outcomes.ts';
import { Progress } from './progress.ts';
import { withStore, type Session } from './store-command.ts';
import { findTarget, writeTarget, WrittenFiles, type TargetFile } from './target-file.ts';

/** `get -r` remembers each file that it has written, in about 50 bytes. */
const FILES_MAX = 16_000_000;
const DANGLING = 'a symbolic link in that path leads to nothing';

export function get(input: Input<typeof GET>): Promise<number> {
  const [source, target] = input.args;
  const isRecursive = input.flags.recursive === true;
  const location = isRecursive ? parseLocation(source, 'prefix') : parseObjectLocation(source, 'object');
  return withStore(input, async (session) => {
    if (isRecursive)
      return getFolder(session, location, target ?? '.', new Omissions(input, session.output.json));
    return getOne(session, location, target === '-' ? undefined : await fileFor(location, target));
  });
}

async function fileFor({ key }: Location, target: string | undefined): Promise<string> {
  const name = basename(key);
  if (target === undefined) return name;
  const isFolder = await stat(target).then(
    (found) => found.isDirectory(),
    () => target.endsWith('/'), // it does not exist yet
  );
  return isFolder ? join(target, name) : target;
}

/** Without `file`, the object goes to standard output. */
async function getOne(session: Session, object: Location, file: string | undefined): Promise<void> {
  const { store, output, version, isDryRun } = session;
  const asked = { Bucket: object.bucket, Key: object.key, ...version };
  const existing = file === undefined ? undefined : await ifExists(stat(file));
  if (existing?.isDirectory() === true) throw misuse(`${file}: that is a folder`);
  if (isDryRun) await store.headObject(asked);
  if (file === undefined || isStandardOutput(existing)) {
    if (isDryRun) return printTransfer(session, { ...asked, File: '-' }, show(object), 'standard output');
    for await (const piece of (await fetchObject(session, object)).Body) await output.write(piece);
    return;
  }
  if (existing?.isFile() === false) {
    await download(session, object, file, (fetch) => writeInto(file, fetch));
    return;
  }
  const target = await findTarget(file);
  if (target === undefined) throw misuse(`${file}: ${DANGLING}`);
  await download(session, object, file, async (fetch) => {
    // The request comes first, so that a missing object creates no folder.
    const body = await fetch();
    return writeTarget(target, () => Promise.resolve(body));
  });
}

async function fetchObject(session: Session, object: Location): Promise<MethodOutput<'GetObject'>> {
  const fetched = await session.store.getObject({
    Bucket: object.bucket,
    Key: object.key,
    ...session.version,
  });
  if (fetched.Body.verification === 'none') {
    const reason = 'it has no checksum of all its bytes, and the node runs an earlier release';
    session.warn('NotVerified', `${show(object)} cannot be verified, because ${reason}.`);
  }
  return fetched;
}

/** For `/dev/stdout`, the line of the result must not follow the object. */
function isStandardOutput(file: Stats | undefined): boolean {
  const { dev, ino } = fstatSync(1);
  return file?.dev === dev && file.ino === ino;
}

type Fetch = () => Promise<AsyncIterable<Uint8Array>>;

/** Opens a device or a pipe before the request begins, because a pipe may wait long for its reader. */
async function writeInto(file: string, fetch: Fetch): Promise<true> {
  const opened = await open(file, constants.O_WRONLY | constants.O_NOCTTY);
  try {
    for await (const piece of await fetch()) await opened.writeFile(piece);
    return true;
  } finally {
    await opened.close();
  }
}

/** Resolves with false if `write` does. A dry run does not call it. */
async function download(
  session: Session,
  object: Location,
  file: string,
  write: (fetch: Fetch) => Promise<boolean>,
): Promise<boolean> {
  const { output, version } = session;
  const asked = { Bucket: object.bucket, Key: object.key, ...version };
  let fetched = {};
  const fetch: Fetch = async () => {
    const { Body, ETag } = await fetchObject(session, object);
    fetched = { Size: Body.lengthBytes, ETag };
    return new Progress(output, basename(file), Body.lengthBytes).count(Body);
  };
  if (!session.isDryRun && !(await write(fetch))) return false;
  await printTransfer(session, { ...asked, File: file, ...fetched }, show(object), file);
  return true;
}

async function getFolder(
  session: Session,
  source: Location,
  directory: string,
  omissions: Omissions,
): Promise<void> {
  const folder = folderOf(source);
  const root = resolve(directory);
  const realRoot = (await findTarget(root))?.path;
  if (realRoot === undefined) throw misuse(`${directory}: ${DANGLING}`);
  const written = new WrittenFiles();
  const isFirstPlanned = firstTimeCheck();
  let count = 0;
  // `a//b`, `a/./b` and paths with a link come last, so that they get `a/b` only if no key has that name.
  const inexact: string[] = [];
  const fetchKey = async (key: string, isLastRound: boolean): Promise<void> => {
    const name = key.slice(folder.key.length);
    const file = resolve(root, name);
    try {
      const target = await targetBelow({ directory, root, realRoot }, file);
      if (typeof target === 'string') {
        omissions.add(key, target);
        return;
      }
      if (!isLastRound && (posix.normalize(name) !== name || target.path !== join(realRoot, name))) {
        inexact.push(key);
        return;
      }
      const isWritten =
        (!session.isDryRun || isFirstPlanned(target.path)) &&
        (await download(session, { ...folder, key }, file, (fetch) => writeTarget(target, fetch, written)));
      if (isWritten) count += 1;
      else omissions.add(key, `another key was written to ${file}`);
    } catch (error) {
      omissions.addFailure(key, error);
    }
  };
  await inParallel(fileKeysOf(objectsBelow(session.store, folder), omissions), (key) => {
    if (count + inexact.length >= FILES_MAX)
      throw misuse(`get -r fetches at most ${FILES_MAX} objects. Run it for one prefix at a time.`);
    return fetchKey(key, false);
  });
  await inParallel(inexact, (key) => fetchKey(key, true));
  if (count + omissions.count === 0) await warnOfEmptyPrefix(session, source);
  const summary = doneText(session, counted(count, 'object'), 'fetched');
  omissions.conclude(session.output, `${summary} from ${show(folder)}`);
}

/**
 * Resolves with the reason if a key must not be written to `file`. A tenant chooses the key, which may be
 * `../../.ssh/authorized_keys`, or the name of a link, a device or a pipe in the directory. A link to a
 * folder is followed wherever it leads, because users keep parts of a directory on other disks that way.
 */
async function targetBelow(
  { directory, root, realRoot }: Readonly<Record<'directory' | 'root' | 'realRoot', string>>,
  file: string,
): Promise<TargetFile | string> {
  if (!file.startsWith(join(root, sep))) return `it would be written outside of ${directory}`;
  if (file.includes('\0')) return 'the name of a file cannot contain a null character';
  const target = await findTarget(file);
  if (target === undefined) return `${file}: ${DANGLING}`;
  if (target.existing?.isDirectory() === true) return `${file}: that is a folder`;
  const isOutside = !target.path.startsWith(join(realRoot, sep));
  if (isOutside && target.existing !== undefined && (await lstat(file)).isSymbolicLink())
    return `${file}: a symbolic link leads out of ${directory}`;
  return target.existing?.isFile() === false ? `${file}: that is not a regular file` : target;
}

/** A dry run has no inodes to recognize its files by, so it remembers a digest of each path. */
function firstTimeCheck(): (path: string) => boolean {
  const seen = new Set<bigint>();
  return (path) => {
    const digest = BigInt(`0x${createHash('sha256').update(path).digest('hex').slice(0, 32)}`);
    return seen.size < seen.add(digest).size;
  };
}

/** Yields the keys that can be files: neither the markers of folders, nor `a` if there is an `a/b`. */
async function* fileKeysOf(
  objects: AsyncIterable<ListedObject>,
  omissions: Omissions,
): AsyncGenerator<string> {
  // `a.txt` is listed between `a` and `a/b`, so a key waits while the later ones begin with it.
  let waiting: string[] = [];
  for await (const { Key, Size } of objects) {
    if (Key.endsWith('/')) {
      if (Size > 0) omissions.add(Key, 'it has data, but the name of a folder');
      continue;
    }
    const earlier = waiting;
    waiting = [Key];
    for (const key of earlier) {
      if (Key.startsWith(`${key}/`)) omissions.add(key, 'other keys need a folder of that name');
      else if (Key.startsWith(key)) waiting.push(key);
      else yield key;
    }
  }
  yield* waiting;
}
