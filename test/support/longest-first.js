// Orders the test files by folder, the longest first, so that no worker ends long before the others. Jest
// itself knows durations only from an earlier run. The files that share a cluster also run at the same time.

import Sequencer from '@jest/test-sequencer';

const ORDER = [
  /\/test\/end-to-end\//,
  /\/test\/simulation\/cluster\/long\//,
  // One rank, so that files that mostly wait run beside files that mostly compute.
  /\/test\/(cluster|faults|simulation)\//,
  /\/test\/integration\//,
];

function rankOf({ path }) {
  const rank = ORDER.findIndex((folder) => folder.test(path));
  return rank < 0 ? ORDER.length : rank;
}

export default class LongestFirst extends Sequencer {
  /** Within a folder, the files that failed or took longest the last time stay in front. */
  sort(tests) {
    return super.sort(tests).sort((one, other) => rankOf(one) - rankOf(other));
  }
}
