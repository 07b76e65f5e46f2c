// Opens the view in a folder, and is killed once STEP operations on files or LMDB have come back.
//
//   node killed-view-opening.js FOLDER STEP

import { createHook } from 'node:async_hooks';
import { View } from '../../dist/src/metadata/view/view.js';
import { systemClock } from '../../dist/src/base/platform/clock.js';
import { silentLogger } from '../../dist/src/base/platform/log.js';

const [directory, step] = process.argv.slice(2);
const operations = new Set();
let left = Number(step);

createHook({
  init(id, type) {
    if (type !== 'PROMISE' && type !== 'TickObject') operations.add(id);
  },
  before(id) {
    if (operations.has(id) && (left -= 1) === 0) process.kill(process.pid, 'SIGKILL');
  },
}).enable();
await View.open({ directory, clock: systemClock, logger: silentLogger });
process.exit(0);
