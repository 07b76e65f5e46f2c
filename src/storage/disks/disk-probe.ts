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

/** Writes and syncs one page. Rejects if the disk fails although it is neither full nor read-only. */
export async function probeWrite(
  files: Files,
  path: string,
  sync = (file: OpenFile): Promise<void> => file.datasync(),
): Promise<'writable' | 'full' | 'read-only'> {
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
    if (FULL_CODES.includes(code)) return 'full';
    if (READ_ONLY_CODES.includes(code)) return 'read-only';
    throw error;
  }
}

const NO_PERMISSION = 'Check the owner, the modes and the attributes of its files.';
const REFUSAL_ADVICE: Readonly<Record<string, string>> = {
  ENOSPC:
    'Its file system may have no free inodes ("df -i"), or on Btrfs no room for metadata ("btrfs filesystem usage"). Remove other files there, or enlarge it.',
  EDQUOT: 'A disk quota is used up. Raise it, or remove files that count towards it.',
  EFBIG:
    'The size of files is limited. Remove the limit of the process ("ulimit -f", LimitFSIZE), or use a file system for files above 4 GiB.',
  EACCES: NO_PERMISSION,
  EPERM: NO_PERMISSION,
};

/** Explains the error of a write to a disk that has free bytes. Undefined if it is not a refusal. */
export function refusalOf(error: unknown): string | undefined {
  const code = systemCodeOf(error) ?? '';
  const advice = REFUSAL_ADVICE[code];
  return advice && `has free bytes, but refuses writes (${code}). ${advice}`;
}

/** The device part of a result of `Files.identityOf`. */
export function deviceOf(identity: string): string {
  return identity.slice(0, identity.indexOf(':'));
}
