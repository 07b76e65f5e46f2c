// Creates directories, and creates and replaces small files, durably and with a given mode. `replaceFile` is
// atomic: it writes a temporary file, syncs it and renames it.

import { randomUUID } from 'node:crypto';
import { lchown, mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { ifExists } from './if-exists.ts';

/** Only the owner may read and write the file. */
export const PRIVATE_MODE = 0o600;
export const PRIVATE_DIRECTORY_MODE = 0o700;
export const PUBLIC_MODE = 0o644;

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

/** Creates `path`, durably; fails with EEXIST when it is there. */
export async function createFile(path: string, data: string | Uint8Array, mode: number): Promise<void> {
  await writeNewFile(path, data, mode);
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
