// Bugs that `--plant NAME` builds into the programs, to measure what the simulation finds.

import type { SourceEdit } from '../os/node/bundle.ts';

export interface PlantedBug {
  readonly edits: readonly SourceEdit[];
}

export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  'unsynced-directories': {
    edits: [['src/base/platform/atomic-file.ts', 'if (first === undefined) return;', 'return;']],
  },
};
