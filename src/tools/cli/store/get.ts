// `predastore get` downloads an object to a file or standard output, or a prefix to a directory. It writes to
// a temporary file and renames it, so a failed transfer leaves an existing file unchanged.

import { randomUUID } from 'node:crypto';
import { mkdir, open, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve, sep } from 'node:path';
import type { GET } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { folderOf, objectsBelow } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { parseLocation, parseObjectLocation, show, type Location } from './location.ts';
import { result } from './output.ts';
import { Progress } from './progress.ts';
import { withStore, type Session } from './store-command.ts';

export function get(input: Input<typeof GET>): Promise<number> {
  const [source, target] = input.args;
  const isRecursive = input.flags.recursive === true;
  const location = isRecursive ? parseLocation(source, 'prefix') : parseObjectLocation(source, 'object');
  return withStore(input, async (session) => {
    if (isRecursive) return getFolder(session, location, target ?? '.');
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

async function getFile({ store, output, version }: Session, object: Location, file: string): Promise<void> {
  const asked = { Bucket: object.bucket, Key: object.key, ...version };
  const { Body, ETag } = await store.getObject(asked);
  const progress = new Progress(output, basename(file), Body.lengthBytes);
  await mkdir(dirname(file), { recursive: true });
  const temporary = `${file}.${randomUUID()}.part`;
  try {
    const part = await open(temporary, 'wx');
    try {
      for await (const piece of progress.count(Body)) await part.writeFile(piece);
    } finally {
      await part.close();
    }
    await rename(temporary, file);
  } finally {
    await rm(temporary, { force: true });
  }
  const document = { ...asked, File: file, Size: Body.lengthBytes, ETag };
  await result(output, document, `${show(object)} -> ${file}`);
}

async function getFolder(session: Session, location: Location, target: string): Promise<void> {
  const folder = folderOf(location);
  const root = resolve(target);
  const count = await inParallel(objectsBelow(session.store, folder), async ({ Key }) => {
    const rest = Key.slice(folder.key.length);
    if (rest === '' || rest.endsWith('/')) return; // a marker of a folder
    const file = resolve(root, rest);
    // A key may be any text, including `../../.ssh/authorized_keys`.
    if (!file.startsWith(`${root}${sep}`)) throw misuse(`"${Key}" would be written outside of ${target}`);
    await getFile(session, { bucket: folder.bucket, key: Key }, file);
  });
  session.output.log(`${count} objects fetched from ${show(folder)}`);
}
