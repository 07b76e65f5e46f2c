// `predastore get` downloads an object to a file or standard output, or a prefix to a directory. It writes to
// a temporary file and renames it, so a failed transfer leaves an existing file unchanged.

import { randomUUID } from 'node:crypto';
import { constants, lstatSync, renameSync } from 'node:fs';
import { access, mkdir, open, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, posix, resolve, sep } from 'node:path';
import type { GET } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { folderOf, objectsBelow, type ListedObject } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { counted } from '../../../base/core/amounts.ts';
import { parseLocation, parseObjectLocation, show, type Location } from './location.ts';
import { Omissions } from './omissions.ts';
import { result } from './output.ts';
import { Progress } from './progress.ts';
import { withStore, type Session } from './store-command.ts';

/** `get -r` remembers each file that it has written, in about 50 bytes. */
const FILES_MAX = 16_000_000;

export function get(input: Input<typeof GET>): Promise<number> {
  const [source, target] = input.args;
  const isRecursive = input.flags.recursive === true;
  const location = isRecursive ? parseLocation(source, 'prefix') : parseObjectLocation(source, 'object');
  return withStore(input, async (session) => {
    if (isRecursive)
      return getFolder(session, folderOf(location), target ?? '.', new Omissions(input, session.output.json));
    if (target === '-') return getToOutput(session, location);
    return getFile(session, location, await fileFor(location, target));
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

async function getToOutput({ store, output, version }: Session, { bucket, key }: Location): Promise<void> {
  const { Body } = await store.getObject({ Bucket: bucket, Key: key, ...version });
  for await (const piece of Body) await output.write(piece);
}

/** `place` gives the complete temporary file its name, or returns false. */
async function getFile(
  { store, output, version }: Session,
  object: Location,
  file: string,
  place = replace,
): Promise<void> {
  const asked = { Bucket: object.bucket, Key: object.key, ...version };
  const { Body, ETag } = await store.getObject(asked);
  const progress = new Progress(output, basename(file), Body.lengthBytes);
  await mkdir(dirname(file), { recursive: true });
  const temporary = join(dirname(file), `${randomUUID()}.part`);
  try {
    const part = await open(temporary, 'wx');
    try {
      for await (const piece of progress.count(Body)) await part.writeFile(piece);
    } finally {
      await part.close();
    }
    if (!place(temporary, file)) return;
  } finally {
    await rm(temporary, { force: true });
  }
  const document = { ...asked, File: file, Size: Body.lengthBytes, ETag };
  await result(output, document, `${show(object)} -> ${file}`);
}

function replace(temporary: string, file: string): boolean {
  renameSync(temporary, file);
  return true;
}

async function getFolder(
  session: Session,
  folder: Location,
  target: string,
  omissions: Omissions,
): Promise<void> {
  const root = resolve(target);
  const written = new WrittenFiles();
  const fetchKey = async (key: string): Promise<void> => {
    const file = resolve(root, key.slice(folder.key.length));
    // A key may be any text, including `../../.ssh/authorized_keys`.
    if (!file.startsWith(join(root, sep))) {
      omissions.add(key, `it would be written outside of ${target}`);
      return;
    }
    if (key.includes('\0')) {
      omissions.add(key, 'the name of a file cannot contain a null character');
      return;
    }
    try {
      await mkdir(dirname(file), { recursive: true });
      await access(dirname(file), constants.W_OK);
      await getFile(session, { bucket: folder.bucket, key }, file, (temporary) => {
        const isPlaced = written.place(temporary, file);
        if (!isPlaced) omissions.add(key, `another key was written to ${file}`);
        return isPlaced;
      });
    } catch (error) {
      omissions.addFailure(key, error);
    }
  };
  // `a//b` and `a/./b` come last, so that they get the path `a/b` only if no key has exactly that name.
  const inexact: string[] = [];
  await inParallel(fileKeysOf(objectsBelow(session.store, folder), omissions), async (key) => {
    if (written.count + inexact.length >= FILES_MAX)
      throw misuse(`get -r fetches at most ${FILES_MAX} objects. Run it for one prefix at a time.`);
    const path = key.slice(folder.key.length);
    if (posix.normalize(path) === path) await fetchKey(key);
    else inexact.push(key);
  });
  await inParallel(inexact, fetchKey);
  omissions.conclude(session.output, `${counted(written.count, 'object')} fetched from ${show(folder)}`);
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

/** Recognizes files by their inode, because only the file system knows whether `A` and `a` are one name. */
class WrittenFiles {
  readonly #ids = new Set<bigint>();

  get count(): number {
    return this.#ids.size;
  }

  /** False if `file` is one of them. It is synchronous, so no other transfer comes before the rename. */
  place(temporary: string, file: string): boolean {
    const existing = lstatSync(file, { bigint: true, throwIfNoEntry: false });
    if (existing !== undefined && this.#ids.has(idOf(existing))) return false;
    renameSync(temporary, file);
    this.#ids.add(idOf(lstatSync(file, { bigint: true })));
    return true;
  }
}

function idOf({ dev, ino }: { readonly dev: bigint; readonly ino: bigint }): bigint {
  return (dev << 64n) | ino;
}
