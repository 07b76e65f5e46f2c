// Requests a full garbage collection that keeps the optimized code of the process.
//
// `gc()` of `--expose-gc` also frees the hidden classes that have no instance at that moment, and V8 then
// discards all code that was optimized for them. In an idle node that is the whole request path, and the next
// thousands of requests take half as much CPU time again. A memory measurement starts an ordinary incremental
// collection instead.

import { measureMemory } from 'node:vm';

/** Resolves when the collection has ended. */
export async function collectGarbage(): Promise<void> {
  await withoutWarnings(() => measureMemory({ execution: 'eager' }));
}

/** Node.js would print that the function is experimental, as plain text between the JSON lines of the log. */
function withoutWarnings<T>(call: () => T): T {
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = (): void => undefined;
  try {
    return call();
  } finally {
    process.emitWarning = emitWarning;
  }
}
