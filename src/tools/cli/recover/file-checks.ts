// Checks a view or an index in a child process. LMDB trusts its files, so a corrupt one can end the process
// that reads it with a signal.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve as absolute } from 'node:path';
import { isResourceError, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import type { FileChecks, FoundView } from '../../../cluster/node-recovery/review.ts';
import { openLmdbTablesReadOnly } from '../../../storage/segments/index/lmdb-tables.ts';
import { ShardIndex } from '../../../storage/segments/index/shard-index.ts';
import { INDEX_DIRECTORY } from '../../../storage/segments/store-directory.ts';
import { counted } from '../../../base/core/amounts.ts';

const CRASHES: readonly string[] = ['SIGSEGV', 'SIGBUS', 'SIGABRT', 'SIGFPE', 'SIGILL', 'SIGTRAP'];
const CRASHED = 'reading it crashes LMDB';
const CRASHED_VIEW = { stream: '', applied: 0, fence: '', damage: CRASHED, unusable: CRASHED };

/** With `applies`, the check of a view writes its unreadable pages without data again. */
export function childChecks(applies: boolean): FileChecks {
  return {
    view: (directory) =>
      inChild<FoundView>([...(applies ? ['--apply'] : []), '--check-view'], directory, CRASHED_VIEW),
    index: async (diskPath) =>
      (await inChild<IndexCheck>(['--check-index'], diskPath, { problem: CRASHED })).problem,
  };
}

interface IndexCheck {
  readonly problem?: string;
}

/** Reads every row. */
export async function checkIndex(diskPath: string): Promise<IndexCheck> {
  const directory = join(diskPath, INDEX_DIRECTORY);
  if (!existsSync(join(directory, 'data.mdb'))) return { problem: 'it is missing' };
  let index: ShardIndex | undefined;
  try {
    index = ShardIndex.open(directory, openLmdbTablesReadOnly);
    index.marks.keys(); // reading the marks throws if their row is damaged
    if (index.totals() === undefined) return { problem: 'the totals of its segments are damaged' };
    const { damagedRows } = index.recount();
    return damagedRows === 0 ? {} : { problem: `${counted(damagedRows, 'row is', 'rows are')} damaged` };
  } catch (error) {
    if (isResourceError(error)) throw error;
    return { problem: messageOf(error) };
  } finally {
    await index?.close();
  }
}

/** The child prints its result as the last line. Any other failure is no evidence against the file. */
function inChild<T>(options: readonly string[], path: string, crashed: T): Promise<T> {
  const args = [...process.execArgv, process.argv[1] ?? '', 'recover', ...options, absolute(path)];
  return new Promise<string | undefined>((resolve, reject) => {
    // This process may have become the node's user, who cannot read the working directory of root.
    execFile(process.execPath, args, { cwd: '/' }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trim().split('\n').at(-1));
      else if (CRASHES.includes(error.signal ?? '')) resolve(undefined);
      else
        reject(
          new PredastoreError('store-failed', `${path} cannot be checked: ${stderr.trim() || error.message}`),
        );
    });
  }).then((line) => (line === undefined ? crashed : (JSON.parse(line) as T)));
}
