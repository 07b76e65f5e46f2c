// `predastore put` uploads a file, a directory or standard input.

import { isUtf8 } from 'node:buffer';
import { lstat, open, readdir, stat } from 'node:fs/promises';
import { basename, join, relative, sep } from 'node:path';
import { OBJECT_KEY_BYTES_MAX } from '../../../base/core/limits.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { counted } from '../../../base/core/amounts.ts';
import { bytesOf } from '../../../net/client/stream-parts.ts';
import type { PUT } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { folderOf, requireBucket } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { parseLocation, refuseLeadingSlash, show, targetOf, type Location } from './location.ts';
import { Omissions } from './omissions.ts';
import { doneText, printTransfer } from './outcomes.ts';
import { Progress } from './progress.ts';
import { putStream } from './put-stream.ts';
import { withStore, type Session as StoreSession } from './store-command.ts';

interface Session extends StoreSession {
  /** What every object gets. */
  readonly properties: { readonly ContentType?: string };
}

export function put(input: Input<typeof PUT>): Promise<number> {
  const [file = '', target] = input.args;
  if (input.flags.recursive === true) refuseLeadingSlash(target);
  const location = parseLocation(target, 'target');
  const { 'content-type': ContentType } = input.flags;
  return withStore(input, async (opened) => {
    const session = { ...opened, properties: ContentType === undefined ? {} : { ContentType } };
    if (session.isDryRun) await requireBucket(session.store, location.bucket);
    if (file === '-') return putStandardInput(session, location);
    if (input.flags.recursive === true)
      return putFolder(session, file, location, new Omissions(input, session.output.json));
    return putFile(session, file, targetOf(file, location));
  });
}

async function putFile(session: Session, file: string, { bucket, key }: Location): Promise<void> {
  const { store, output } = session;
  const found = await stat(file);
  const { size } = found;
  if (found.isDirectory()) throw misuse(`${file} is a folder: use put -r to upload its contents`);
  const progress = new Progress(output, basename(file), size);
  // Opened here, so that an unreadable file fails before a request begins.
  const opened = await open(file);
  const document = { Bucket: bucket, Key: key, Size: size };
  if (session.isDryRun) {
    await opened.close();
    return printTransfer(session, document, file, show({ bucket, key }));
  }
  const Body = (): AsyncIterable<Uint8Array> => progress.count(bytesOf(opened, size));
  const { ETag } = await store
    .putObject(
      { Bucket: bucket, Key: key, Body, ContentLength: size, ...session.properties },
      { idempotencyKey: 'auto' },
    )
    .finally(() => opened.close());
  await printTransfer(session, { ...document, ETag }, file, show({ bucket, key }));
}

async function putFolder(
  session: Session,
  folder: string,
  location: Location,
  omissions: Omissions,
): Promise<void> {
  const { bucket, key: prefix } = folderOf(location);
  let stored = 0;
  await inParallel(filesAmong(folder, await namesIn(folder), omissions), async (file) => {
    const key = `${prefix}${relative(folder, file).split(sep).join('/')}`;
    if (Buffer.byteLength(key) > OBJECT_KEY_BYTES_MAX) {
      omissions.add(file, `its key would have more than ${OBJECT_KEY_BYTES_MAX} bytes`);
      return;
    }
    try {
      await putFile(session, file, { bucket, key });
      stored += 1;
    } catch (error) {
      // A refusal by the store, such as that of a quota, would repeat for every file.
      if (isS3Error(error)) throw error;
      omissions.addFailure(file, error);
    }
  });
  if (stored + omissions.count === 0)
    session.warn('NothingFound', `there is nothing to do, because no file is below ${folder}.`);
  const summary = doneText(session, counted(stored, 'file'), 'stored');
  omissions.conclude(session.output, `${summary} below ${show({ bucket, key: prefix })}`);
}

/** As bytes, because decoding would turn an invalid name into that of another file. */
function namesIn(folder: string): Promise<Buffer[]> {
  return readdir(folder, { encoding: 'buffer' });
}

/** Yields the regular files among the entries of a folder, and those below them. */
async function* filesAmong(
  folder: string,
  names: readonly Buffer[],
  omissions: Omissions,
): AsyncGenerator<string> {
  for (const name of names) {
    const path = join(folder, name.toString());
    if (!isUtf8(name)) {
      omissions.add(path, 'its name is not valid UTF-8');
      continue;
    }
    try {
      const entry = await lstat(path);
      if (entry.isDirectory()) yield* filesAmong(path, await namesIn(path), omissions);
      else if (entry.isFile()) yield path;
      else omissions.add(path, entry.isSymbolicLink() ? 'it is a symbolic link' : 'it is not a regular file');
    } catch (error) {
      omissions.addFailure(path, error);
    }
  }
}

async function putStandardInput(session: Session, { bucket, key }: Location): Promise<void> {
  const { store, output } = session;
  if (key === '' || key.endsWith('/')) throw misuse('standard input needs a key: put - BUCKET/KEY');
  const target = { Bucket: bucket, Key: key };
  if (session.isDryRun) return printTransfer(session, target, 'standard input', show({ bucket, key }));
  const source = new Progress(output, basename(key), undefined).count(process.stdin);
  const stored = await putStream(store, { ...target, ...session.properties }, source).finally(() => {
    if (output.isTerminal) output.draw('');
  });
  await printTransfer(session, { ...target, ...stored }, 'standard input', show({ bucket, key }));
}
