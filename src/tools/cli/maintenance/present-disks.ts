// Finds the disks that a maintenance command can work on, and tells the operator about the others.

import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import { skippedText, storedDisks } from '../../../storage/disks/stored-disks.ts';
import { misuse } from '../command.ts';
import { printMessage } from '../terminal.ts';

/** Prints one line to standard error for each disk that cannot be used. `only` selects one by its id. */
export async function presentDisks(directory: DataDirectory, only?: string) {
  const all = await storedDisks(directory);
  const disks = all.filter(({ id }) => only === undefined || String(id) === only);
  if (only !== undefined && disks.length === 0)
    throw misuse(`the node has no disk ${only}. Its disks are: ${all.map(({ id }) => id).join(', ')}.`);
  const skipped = disks.filter(({ problem }) => problem !== undefined);
  for (const disk of skipped) printMessage(skippedText(disk));
  return { present: disks.filter(({ problem }) => problem === undefined), skipped };
}
