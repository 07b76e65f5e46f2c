// Orders the test files by folder, the longest first, so that no worker ends long before the others. Jest
// itself knows durations only from an earlier run. The files that share a cluster also run at the same time.

import Sequencer from '@jest/test-sequencer';

const ORDER = [
  /\/test\/end-to-end\//,
  /\/test\/(simulation\/cluster\/long|faults\/cluster|cluster\/recovery)\//,
  /\/test\/(cluster|faults|simulation|.*\/long)\//,
  /\/test\/integration\//,
];
/** These files start clusters of their own, and often wait for them. Most others compute. */
const CLUSTERS = /\/test\/(faults\/)?cluster\//;

function rankOf({ path }) {
  const rank = ORDER.findIndex((folder) => folder.test(path));
  return rank < 0 ? ORDER.length : rank;
}

export default class LongestFirst extends Sequencer {
  /** Within a rank, the files that failed or took longest the last time stay in front. */
  sort(tests) {
    const sorted = super.sort(tests).sort((one, other) => rankOf(one) - rankOf(other));
    const clusters = sorted.filter(({ path }) => CLUSTERS.test(path));
    const others = sorted.filter(({ path }) => !CLUSTERS.test(path));
    // The two kinds alternate, so that the cores have work while a cluster waits.
    const alternating = others.flatMap((test) =>
      rankOf(test) === 0 ? test : [test, ...clusters.splice(0, 1)],
    );
    return [...alternating, ...clusters];
  }
}
