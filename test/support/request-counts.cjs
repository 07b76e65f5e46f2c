// Preloaded into s3d to count the work of its main thread. The test reads the counts from the socket
// COUNTS_DIRECTORY/PID. Counting callbacks slows the node down, so it begins only when the test connects to
// COUNTS_DIRECTORY/PID.callbacks.
//
//   promises    that the thread creates
//   callbacks   that the event loop runs: I/O, timers, immediates and events of the native core
//   coreCalls   of functions of the native core
//   copiedKib   by `set`, `copy` and `concat`, by Node's HTTP parser for a reader, and by calls into the core
//   newKib      of new buffers, from `allocUnsafe`, `from` and the reads of sockets
//   reports     Raft monitoring reports (RAFTZ) that the node requests from NATS

const { createHook, executionAsyncResource } = require('node:async_hooks');
const { Buffer } = require('node:buffer');
const { IncomingMessage } = require('node:http');
const { createServer, Socket } = require('node:net');
const { join } = require('node:path');
const { promiseHooks } = require('node:v8');
const { isMainThread } = require('node:worker_threads');

const REPORT_REQUEST = /PUB \$SYS\.REQ\.SERVER\.\w+\.RAFTZ /g;
/** These run at the end of another callback, without a turn of the event loop. */
const CONTINUATIONS = new Set(['PROMISE', 'TickObject', 'Microtask']);
/** The functions of the core that fill their buffer before they return. */
const FILLING_FUNCTIONS = new Set(['quicTake', 'readCached']);
/** WRITE and WRITE_AND_NOTIFY of `QuicOrder` in src/base/native/addon.ts. */
const COPYING_ORDERS = new Set([4, 5]);

const counts = { promises: 0, callbacks: 0, coreCalls: 0, copiedKib: 0, newKib: 0, reports: 0 };

/** Passes the arguments and the result of each call of a method to `observer`. */
function observe(owner, name, observer) {
  const original = owner[name];
  owner[name] = function (...args) {
    const result = original.apply(this, args);
    observer(args, result);
    return result;
  };
}

function countCopy(bytes = 0) {
  counts.copiedKib += bytes / 1024;
}

function callbackCounter() {
  const continuations = new WeakSet();
  return createHook({
    init(id, type, trigger, resource) {
      if (CONTINUATIONS.has(type)) continuations.add(resource);
    },
    before() {
      if (!continuations.has(executionAsyncResource())) counts.callbacks += 1;
    },
  });
}

function serve(name, answer) {
  createServer((client) => client.end(JSON.stringify(answer())))
    .listen(join(process.env.COUNTS_DIRECTORY, name))
    .unref();
}

function countCoreCalls() {
  observe(process, 'dlopen', ([{ exports: addon }]) => {
    if (addon.edition === undefined) return;
    for (const name of Object.keys(addon))
      observe(addon, name, (args) => {
        counts.coreCalls += 1;
        const copies = name === 'quicOrder' ? COPYING_ORDERS.has(args[1]) : FILLING_FUNCTIONS.has(name);
        if (copies) for (const argument of args.flat()) countCopy(argument?.byteLength);
      });
  });
}

function countCopies() {
  observe(Object.getPrototypeOf(Uint8Array.prototype), 'set', ([source]) => countCopy(source.byteLength));
  observe(Buffer.prototype, 'copy', (args, copied) => countCopy(copied));
  observe(Buffer, 'concat', (args, whole) => countCopy(whole.length));
  observe(IncomingMessage.prototype, 'push', ([chunk]) => countCopy(chunk?.length));
}

function countNewBuffers() {
  const count = (bytes = 0) => (counts.newKib += bytes / 1024);
  for (const name of ['allocUnsafe', 'allocUnsafeSlow']) observe(Buffer, name, ([bytes]) => count(bytes));
  observe(Buffer, 'from', ([source]) => count(ArrayBuffer.isView(source) ? source.byteLength : 0));
  observe(Socket.prototype, 'push', ([chunk]) => count(chunk?.length));
}

if (isMainThread) {
  promiseHooks.onInit(() => (counts.promises += 1));
  countCoreCalls();
  countCopies();
  countNewBuffers();
  observe(Socket.prototype, 'write', ([data]) => {
    const bytes = typeof data === 'string' ? data : Buffer.from(data.buffer, data.byteOffset, data.length);
    counts.reports += bytes.toString('latin1').match(REPORT_REQUEST)?.length ?? 0;
  });
  const callbacks = callbackCounter();
  serve(String(process.pid), () => counts);
  serve(`${process.pid}.callbacks`, () => {
    callbacks.enable();
    return counts;
  });
}
