// Keeps asynchronous contexts from slowing down tests. Before Node.js 24, every promise pays for each
// AsyncLocalStorage that was ever used and not disabled.
//
// The storages of the files that this worker ran before are disabled. Jest's own storage is never enabled: it
// only attributes an uncaught error to a test, and without it such an error fails the whole file.

import { AsyncLocalStorage } from 'node:async_hooks';

/** The prototype outlives a test file, this module does not. */
const { prototype } = AsyncLocalStorage;
const USED = Symbol.for('predastore.usedStorages');

const isJestStore = (store) => Object.keys(store ?? {}).some((key) => key === 'test' || key === 'hook');

if (Number.parseInt(process.versions.node, 10) < 24 && prototype[USED] === undefined) {
  const { run } = prototype;
  prototype[USED] = new Set();
  prototype.run = function runNoted(store, callback, ...args) {
    if (isJestStore(store)) return callback(...args);
    prototype[USED].add(this);
    return run.call(this, store, callback, ...args);
  };
}
for (const storage of prototype[USED] ?? []) storage.disable();
prototype[USED]?.clear();
