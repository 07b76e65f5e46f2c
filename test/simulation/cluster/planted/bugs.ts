// Bugs that `--plant NAME` builds into the programs, to measure what the simulation finds.

import type { SourceEdit } from '../os/node/bundle.ts';
import { BLIND_BUGS } from './blind-bugs.ts';
import { EARLIER_CANARIES } from './earlier-canaries.ts';
import { REVERTED_FIXES } from './reverted-fixes.ts';

export const PLANTED_BUGS: Readonly<Record<string, readonly SourceEdit[]>> = {
  // A new directory is not synced into its parent.
  'unsynced-directories': [
    ['src/base/platform/atomic-file.ts', 'if (first === undefined) return;', 'return;'],
  ],
  ...REVERTED_FIXES,
  ...BLIND_BUGS,
  ...EARLIER_CANARIES,
};
