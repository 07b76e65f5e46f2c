// Bugs that `--plant NAME` builds into the programs, to measure what the simulation finds.

import type { SourceEdit } from '../os/node/bundle.ts';
import { EARLIER_CANARIES } from './earlier-canaries.ts';
import { REVERTED_FIXES } from './reverted-fixes.ts';

export interface PlantedBug {
  readonly edits: readonly SourceEdit[];
}

export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  // A new directory is not synced into its parent.
  'unsynced-directories': {
    edits: [['src/base/platform/atomic-file.ts', 'if (first === undefined) return;', 'return;']],
  },
  ...Object.fromEntries(
    Object.entries({ ...REVERTED_FIXES, ...EARLIER_CANARIES }).map(([name, edits]) => [name, { edits }]),
  ),
};
