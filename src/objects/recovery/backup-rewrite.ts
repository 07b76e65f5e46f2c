// Replaces single records in a finished metadata backup (backup-format.ts).
//
// Invariant: the backup is replaced by one rename, after the new file has been synced and read back
// completely.

import { rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { PredastoreError } from '../../base/core/errors.ts';
import { systemFiles } from '../../base/platform/files.ts';
import type { SpaceAccounts } from '../../base/platform/space-account.ts';
import { readBackup, writeChangedBackup, type RecordReplacer } from './backup-format.ts';

/** Leaves the file untouched if `replace` returns every payload as it is. Rejects for a damaged backup. */
export async function rewriteBackupFile(
  path: string,
  replace: RecordReplacer,
  signal: AbortSignal,
  accounts: SpaceAccounts,
): Promise<void> {
  // There is one at a time, so a file that a crash has left is removed by the next attempt.
  const temporary = `${dirname(path)}/metadata.rewriting`;
  await rm(temporary, { force: true });
  if ((await countReplaced(path, replace, signal)) === 0) return;
  const space = await accounts.of(systemFiles, dirname(path));
  const { size } = await stat(path);
  try {
    const file = await systemFiles.open(temporary, 'create');
    try {
      await space.withClaim(size, 'copies', (claim) =>
        writeChangedBackup(claim.writerOf(file), path, replace, signal),
      );
      await file.datasync();
    } finally {
      await file.close();
    }
    if ((await countReplaced(temporary, replace, signal)) > 0)
      throw new PredastoreError('internal', 'the rewritten backup still has records to replace');
    await systemFiles.rename(temporary, path);
    await systemFiles.syncDirectory(dirname(path));
  } finally {
    await rm(temporary, { force: true });
  }
}

async function countReplaced(path: string, replace: RecordReplacer, signal: AbortSignal): Promise<number> {
  let count = 0;
  for await (const item of readBackup(path)) {
    signal.throwIfAborted();
    if (item.kind === 'record' && replace(item.subject, item.payload) !== item.payload) count += 1;
  }
  return count;
}
