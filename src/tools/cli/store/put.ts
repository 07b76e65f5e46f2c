// `predastore put` uploads a file, a directory or standard input.

import { createReadStream } from 'node:fs';
import { opendir, stat } from 'node:fs/promises';
import { basename, join, relative, sep } from 'node:path';
import type { PUT } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { folderOf } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { parseLocation, show, targetOf, type Location } from './location.ts';
import { result } from './output.ts';
import { Progress } from './progress.ts';
import { putStream } from './put-stream.ts';
import { withStore, type Session } from './store-command.ts';

export function put(input: Input<typeof PUT>): Promise<number> {
  const [file = '', target] = input.args;
  const location = parseLocation(target, 'target');
  return withStore(input, (session) => {
    if (file === '-') return putStandardInput(session, location);
    if (input.flags.recursive === true) return putFolder(session, file, location);
    return putFile(session, file, targetOf(file, location));
  });
}

async function putFile({ store, output }: Session, file: string, { bucket, key }: Location): Promise<void> {
  const found = await stat(file);
  const { size } = found;
  if (found.isDirectory()) throw misuse(`${file} is a folder: use put -r to upload its contents`);
  const progress = new Progress(output, basename(file), size);
  const Body = progress.count(createReadStream(file));
  const { ETag } = await store.putObject(
    { Bucket: bucket, Key: key, Body, ContentLength: size },
    { idempotencyKey: 'auto' },
  );
  const document = { Bucket: bucket, Key: key, Size: size, ETag };
  await result(output, document, `${file} -> ${show({ bucket, key })}`);
}

async function putFolder(session: Session, folder: string, location: Location): Promise<void> {
  const { bucket, key: prefix } = folderOf(location);
  const count = await inParallel(filesBelow(folder), (file) => {
    const key = `${prefix}${relative(folder, file).split(sep).join('/')}`;
    return putFile(session, file, { bucket, key });
  });
  session.output.log(`${count} files stored below ${show({ bucket, key: prefix })}`);
}

async function* filesBelow(folder: string): AsyncGenerator<string> {
  for await (const entry of await opendir(folder)) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) yield* filesBelow(path);
    else if (entry.isFile()) yield path;
  }
}

async function putStandardInput({ store, output }: Session, { bucket, key }: Location): Promise<void> {
  if (key === '' || key.endsWith('/')) throw misuse('standard input needs a key: put - BUCKET/KEY');
  const target = { Bucket: bucket, Key: key };
  const source = new Progress(output, basename(key), undefined).count(process.stdin);
  const stored = await putStream(store, target, source).finally(() => {
    if (output.isTerminal) output.draw('');
  });
  await result(output, { ...target, ...stored }, `standard input -> ${show({ bucket, key })}`);
}
