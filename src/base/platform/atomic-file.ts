// Creates directories, and creates and replaces small files, durably and with a given mode. A file is written
// and synced under a temporary name first, so that an interruption leaves no part of it under its own name.

import { randomUUID } from 'node:crypto';
import { lchown, link, mkdir, open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { systemCodeOf } from '../core/errors.ts';
import { ifExists } from './if-exists.ts';

/** Only the owner may read and write the file. */
export const PRIVATE_MODE = 0o600;
export const PRIVATE_DIRECTORY_MODE = 0o700;
export const PUBLIC_MODE = 0o644;
/** The errors of a file system that has no hard links, such as FAT and some network shares. */
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS'];
/** A temporary name repeats only this much of the real one, which may already be as long as a name can be. */
const NAME_PREFIX_LENGTH = 64;

/** Replaces `path` atomically and durably. After a crash the file has either the old or the new content. */
export async function replaceFile(
  path: string,
  data: string | Uint8Array,
  mode: number,
  owner?: { readonly uid: number; readonly gid: number },
): Promise<void> {
  const temporary = `${path}.${randomUUID()}.new`;
  try {
    await writeNewFile(temporary, data, mode);
    if (owner !== undefined) await lchown(temporary, owner.uid, owner.gid);
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  await syncDirectory(dirname(path));
}

/**
 * Creates `path` durably, and fails with EEXIST if it exists. After a crash the file is complete or absent,
 * unless its file system has no hard links.
 */
export async function createFile(path: string, data: string | Uint8Array, mode: number): Promise<void> {
  // The name is hidden, so that a leftover does not keep `init` or `join` from using the directory.
  const temporary = join(
    dirname(path),
    `.${basename(path).slice(0, NAME_PREFIX_LENGTH)}.${randomUUID()}.new`,
  );
  await writeNewFile(temporary, data, mode);
  try {
    // Unlike a rename, a link never replaces a file, so only one of two creators succeeds.
    await link(temporary, path);
  } catch (error) {
    if (!NO_HARD_LINKS.includes(systemCodeOf(error) ?? '')) throw error;
    await writeNewFile(path, data, mode);
  } finally {
    await rm(temporary, { force: true });
  }
  await syncDirectory(dirname(path));
}

/**
 * Creates a directory and its missing parents. Each new name is synced in the directory above it, because a
 * power cut could otherwise remove it with all the synced files below it.
 */
export async function makeDirectory(path: string, mode?: number): Promise<void> {
  const first = await mkdir(resolve(path), { recursive: true, ...(mode !== undefined && { mode }) });
  if (first === undefined) return;
  // A user may be allowed to create a directory where it may not list, and therefore not sync, the others.
  for (let made = resolve(path); made.length >= first.length; made = dirname(made))
    await ifExists(syncDirectory(dirname(made)), ['EACCES']);
}

export function makePrivateDirectory(path: string): Promise<void> {
  return makeDirectory(path, PRIVATE_DIRECTORY_MODE);
}

async function writeNewFile(path: string, data: string | Uint8Array, mode: number): Promise<void> {
  const file = await open(path, 'wx', mode);
  try {
    await file.writeFile(data);
    await file.sync();
  } catch (error) {
    await rm(path, { force: true }); // a partial file could be mistaken for a complete one
    throw error;
  } finally {
    await file.close();
  }
}

export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
