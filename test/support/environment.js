// Jest's Node.js environment with an ordinary global object.
//
// Jest routes every access to a global, such as `Math` or `Buffer`, through an interceptor and a proxy. That also keeps
// V8 from optimizing the code around it, and costs the simulations about a sixth of their time.

import { relative } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { constants, createContext } from 'node:vm';
import { TestEnvironment } from 'jest-environment-node';
import './shared-bytecode.js';

if (process.versions.node.startsWith('24.')) {
  // Otherwise every 100 MiB of short-lived buffers cause a full collection (see process-flags.ts).
  setFlagsFromString('--scavenger-max-new-space-capacity-mb=8');
  // Optimized code ends with its test file, so only the busiest functions repay the compiler's time.
  setFlagsFromString('--invocation-count-for-maglev=2000 --invocation-count-for-turbofan=30000');
} else if (process.versions.node.startsWith('20.')) {
  // This V8 has one threshold for that, and counts the bytes of the bytecode that a function has executed.
  setFlagsFromString('--interrupt-budget=1300000');
}

// Jest gives the file of a worker that exits to a new one, up to three times. It fails the file after a signal.
if (process.send !== undefined)
  process.on('exit', (code) => code !== 0 && process.kill(process.pid, 'SIGKILL'));

/** Jest replaces these with the ones of the process, so that `instanceof` works on what Node.js returns. */
const SHARED = new Set(['ArrayBuffer', 'Uint8Array']);

/** These files select their clusters as a user does, and PREDA_DIR would be one more selector. */
const HAS_OWN_CLUSTERS = /^test\/(cluster|faults|kubernetes)\/|\/long\//;

export default class OrdinaryGlobals extends TestEnvironment {
  constructor(config, context) {
    super(config, context);
    const prepared = this.global;
    const global = createContext(constants.DONT_CONTEXTIFY);
    for (const name of Reflect.ownKeys(prepared))
      if (!(name in global) || SHARED.has(name)) defineLazily(global, name, () => prepared[name]);
    global.global = global;
    global.console = prepared.console;
    global.Error.stackTraceLimit = prepared.Error.stackTraceLimit;
    global.Symbol.asyncDispose ??= Symbol.asyncDispose;
    global.Symbol.dispose ??= Symbol.dispose;
    // Commands that run in the test's own process must not find the cluster of `make dev`.
    if (!HAS_OWN_CLUSTERS.test(relative(config.projectConfig.rootDir, context.testPath)))
      global.process.env.PREDA_DIR = '/dev/null/predastore-dev';
    this.context = global;
    this.global = global;
  }
}

/** Node.js loads a module when some of its globals are first read. */
function defineLazily(global, name, read) {
  const set = (value) => Object.defineProperty(global, name, { value, configurable: true, writable: true });
  Object.defineProperty(global, name, { configurable: true, set, get: () => set(read())[name] });
}
