// Tests that a file system can do what a node needs, before a key or a store is written to it.

import { mkdir, rm, stat } from 'node:fs/promises';
import { constants } from 'node:os';
import { join } from 'node:path';
import { configRefusal, messageOf, type PredastoreError } from '../../base/core/errors.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';

const TEST_DIRECTORY = '.file-system-test';
const OTHERS_MASK = 0o077;
/** How a file system refuses a call that it does not have. */
const UNSUPPORTED = ['ENODEV', 'ENOTSUP', 'ENOSYS', 'ENOLCK', 'EINVAL'] as const;

/** Throws `invalid-config` with what is missing for these contents. The directory must exist. */
export async function testFileSystem(
  directory: string,
  contents: readonly ('keys' | 'databases')[],
): Promise<void> {
  const scratch = join(directory, TEST_DIRECTORY);
  const file = join(scratch, 'file');
  const remove = (): Promise<void> => rm(scratch, { recursive: true, force: true });
  await remove();
  await mkdir(scratch);
  try {
    await replaceFile(file, 'test', PRIVATE_MODE).catch((error: unknown) => {
      throw explain(directory, 'cannot sync and rename files', error);
    });
    if (contents.includes('keys')) await requirePrivate(directory, file);
    if (contents.includes('databases')) await requireDatabase(directory, scratch);
  } finally {
    await remove();
  }
}

async function requirePrivate(directory: string, file: string): Promise<void> {
  const mode = (await stat(file)).mode & 0o777;
  if ((mode & OTHERS_MASK) === 0) return;
  const lack = `cannot keep a key private: a file that was created with mode 600 has mode ${mode.toString(8)}`;
  throw unsuitable(directory, lack, 'mount this one with modes that give only the owner access');
}

async function requireDatabase(directory: string, scratch: string): Promise<void> {
  const { openLmdbTables } = await import('../segments/index/lmdb-tables.ts');
  try {
    await openLmdbTables(scratch).close();
  } catch (error) {
    const lack = 'lacks shared memory maps (mmap) or file locks';
    throw explain(directory, lack, error, 'mount mergerfs with cache.files=auto-full');
  }
}

/** A full or failing disk keeps its own error. LMDB gives the number of an error as its code. */
function explain(directory: string, lack: string, error: unknown, alternative?: string): unknown {
  const code = typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined;
  if (!UNSUPPORTED.some((name) => code === name || code === constants.errno[name])) return error;
  return unsuitable(directory, `${lack} (${messageOf(error)})`, alternative);
}

function unsuitable(directory: string, lack: string, alternative: string | undefined): PredastoreError {
  const other = alternative === undefined ? '' : `, or ${alternative}`;
  return configRefusal(
    `the file system of ${directory} ${lack}`,
    `Use a local file system such as ext4, XFS, Btrfs or ZFS${other}`,
  );
}
