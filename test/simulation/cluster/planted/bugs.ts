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
  // A write goes on without a node that is slow, but makes progress.
  'moving-node-left-out': [
    [
      'src/storage/shards/client/peer-judge.ts',
      'return this.isHung(queue);',
      'return waitedMs >= PEER_SILENCE_MS;',
    ],
  ],
  // Reads choose their shards by latency alone.
  'rates-ignored': [['src/objects/read/shard-choice.ts', 'rate: local ? undefined : pace.rate,', '']],
  // A leader with a slow disk looks for a successor with an even slower one.
  'slow-leader-stays': [
    ['src/metadata/log/pace/metadata-pace.ts', 'isFarSlower(ownMs, syncMs)', 'isFarSlower(syncMs, ownMs)'],
  ],
  // A delete marker that a wrong clock has dated in the future counts as very old.
  'future-marker-is-old': [
    ['src/objects/maintenance/marker-dates.ts', 'nowMs - Math.floor(monotonicMs - this.#newest.seenMs)', '0'],
  ],
  // A lone conditional record expects only its guard, so it replaces a record that its view lacks.
  'stream-end-not-expected': [['src/metadata/log/commit-sender.ts', 'expectedStreamSequence: streamEnd', '']],
  ...REVERTED_FIXES,
  ...BLIND_BUGS,
  ...EARLIER_CANARIES,
};
