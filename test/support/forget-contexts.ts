// Keeps asynchronous contexts from slowing down tests. Before Node.js 24, every promise pays for each
// AsyncLocalStorage that was ever used and not disabled.
//
// On those releases, this file disables the storages of the files that the worker ran before, and never
// enables the one in which Jest keeps the current test. Jest gets the latest test or hook that is still running.

import { AsyncLocalStorage } from 'node:async_hooks';

/** The prototype outlives a test file, this module does not. */
const { prototype } = AsyncLocalStorage;
const USED = Symbol.for('predastore.usedStorages');

const isJestStore = (store) => Object.keys(store ?? {}).some((key) => key === 'test' || key === 'hook');

async function runInJestContext(storage, store, callback) {
  const running = (storage.running ??= []);
  storage.getStore = () => running.at(-1);
  running.push(store);
  try {
    return await callback();
  } finally {
    running.splice(running.indexOf(store), 1);
  }
}

if (Number.parseInt(process.versions.node, 10) < 24 && prototype[USED] === undefined) {
  const { run } = prototype;
  prototype[USED] = new Set();
  prototype.run = function runNoted(store, callback, ...args) {
    if (isJestStore(store)) return runInJestContext(this, store, callback);
    prototype[USED].add(this);
    return run.call(this, store, callback, ...args);
  };
}
for (const storage of prototype[USED] ?? []) storage.disable();
prototype[USED]?.clear();
