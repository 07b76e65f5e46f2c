// Orders the test files by their committed durations, the longest first, so that no worker ends long before
// the other. Jest itself knows durations only from an earlier run.

import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import Sequencer from '@jest/test-sequencer';

const DURATIONS = JSON.parse(readFileSync(join(import.meta.dirname, '../durations.json'), 'utf8'));

function rankOf({ path, context }) {
  const file = relative(context.config.rootDir, path);
  // These files share a cluster, which ends when none of them runs.
  return file.startsWith('test/end-to-end/') ? Number.MAX_SAFE_INTEGER : (DURATIONS[file] ?? 0);
}

export default class LongestFirst extends Sequencer {
  sort(tests) {
    return super.sort(tests).sort((one, other) => rankOf(other) - rankOf(one));
  }
}
