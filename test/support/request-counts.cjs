// Preloaded into s3d to count the promises that its main thread creates, and the Raft monitoring reports
// (RAFTZ) that it requests from NATS. The test reads both from the socket COUNTS_DIRECTORY/PID.

const { Buffer } = require('node:buffer');
const { createServer, Socket } = require('node:net');
const { join } = require('node:path');
const { promiseHooks } = require('node:v8');
const { isMainThread } = require('node:worker_threads');

const REPORT_REQUEST = /PUB \$SYS\.REQ\.SERVER\.\w+\.RAFTZ /g;

if (isMainThread) {
  const counts = { promises: 0, reports: 0 };
  promiseHooks.onInit(() => (counts.promises += 1));
  const { write } = Socket.prototype;
  Socket.prototype.write = function (...args) {
    counts.reports += Buffer.from(args[0]).toString('latin1').match(REPORT_REQUEST)?.length ?? 0;
    return write.apply(this, args);
  };
  createServer((client) => client.end(JSON.stringify(counts)))
    .listen(join(process.env.COUNTS_DIRECTORY, String(process.pid)))
    .unref();
}
