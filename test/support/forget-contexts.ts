// Ends the asynchronous contexts of the test files that this worker ran before.
//
// jest makes an AsyncLocalStorage for each file and never disables it. Before Node.js 24 every promise pays for each one that was ever
// used: a test of four seconds takes sixty after a hundred other files.

import { AsyncLocalStorage } from 'node:async_hooks';

/** The prototype outlives a test file, this module does not. */
const { prototype } = AsyncLocalStorage;
const USED = Symbol.for('predastore.usedStorages');

if (prototype[USED] === undefined) {
  const { run } = prototype;
  prototype[USED] = new Set();
  prototype.run = function runNoted(...args) {
    prototype[USED].add(this);
    return run.apply(this, args);
  };
}
for (const storage of prototype[USED]) storage.disable();
prototype[USED].clear();
