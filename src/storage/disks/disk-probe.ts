// Probes a disk: which store it holds, and whether it accepts a write.

import { join } from 'node:path';
import { PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import { PAGE_BYTES, type Files, type OpenFile } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { StateFile } from '../segments/format/state-file.ts';
import { holdsSegments, SEGMENTS_DIRECTORY } from '../segments/store-directory.ts';

export const PROBE_FILE = 'probe';
const FULL_CODES = ['ENOSPC', 'EDQUOT'];
const READ_ONLY_CODES = ['EROFS', 'EACCES', 'EPERM'];

/** The id of the store in a directory; undefined if it holds none. Changes nothing. */
export async function storeIdAt(files: Files, path: string): Promise<string | undefined> {
  const names = (await ifExists(files.readdir(path), ['ENOTDIR'])) ?? [];
  if (!names.includes(SEGMENTS_DIRECTORY)) return undefined;
  const state = await StateFile.load(files, path);
  if (state === undefined && (await holdsSegments(files, path)))
    throw new PredastoreError('store-damaged', `${path} holds data but its state file is missing`);
  return state?.current.storeId.toString('hex');
}

/** Writes and syncs one page. A full disk counts as writable. Rejects if the disk fails in another way. */
export async function probeWrite(
  files: Files,
  path: string,
  sync = (file: OpenFile): Promise<void> => file.datasync(),
): Promise<'writable' | 'read-only'> {
  const probe = join(path, PROBE_FILE);
  try {
    await ifExists(files.unlink(probe));
    const file = await files.open(probe, 'create');
    try {
      await file.pwrite(Buffer.alloc(PAGE_BYTES), 0);
      await sync(file);
    } finally {
      await file.close();
    }
    await files.unlink(probe);
    return 'writable';
  } catch (error) {
    const code = systemCodeOf(error) ?? '';
    if (FULL_CODES.includes(code)) return 'writable';
    if (READ_ONLY_CODES.includes(code)) return 'read-only';
    throw error;
  }
}

/** The device part of a result of `Files.identityOf`. */
export function deviceOf(identity: string): string {
  return identity.slice(0, identity.indexOf(':'));
}
