// How the events of the native core end with their thread or process, and what an exception of a listener does.

import { spawnSync } from 'node:child_process';
import { describe, expect, test } from '@jest/globals';
import { nativeCore, platformName } from '../../../../src/base/native/addon.ts';

const LOAD = `const core = require('./dist/native/${platformName()}.node');`;

const run = (script) =>
  spawnSync(process.execPath, ['-e', LOAD + script], { encoding: 'utf8', timeout: 60_000 });

/** Always has a port open, buffers lent, events waiting and a job on the thread pool. */
const BUSY_WORKER = `${LOAD}
  const front = core.frontOpen(() => {}, '127.0.0.1', 0, 1, 1, Buffer.alloc(0));
  const hash = () => core.md5Update(hasher, core.md5New(), 0, [Buffer.alloc(100_000)]);
  const hasher = core.md5Start(hash, 2);
  const multiply = () =>
    core.multiplyRun([Buffer.alloc(100_000)], Buffer.alloc(100_000), 1, Buffer.of(2)).then(multiply);
  for (let count = 0; count < 16; count++) hash();
  multiply();
  setTimeout(() => require('node:worker_threads').parentPort.postMessage(core.frontPort(front)), 5);`;

(nativeCore === null ? describe.skip : describe)('the native core', () => {
  test('frees the port of a worker thread that is terminated while it is busy', () => {
    const outcome = run(`(async () => {
      for (let round = 0; round < 5; round++) {
        const worker = new worker_threads.Worker(${JSON.stringify(BUSY_WORKER)}, { eval: true });
        const [port] = await events.once(worker, 'message');
        await worker.terminate();
        const onEvent = (event) => console.log(String(event));
        core.frontEnd(core.frontOpen(onEvent, '127.0.0.1', port, 1, 1, Buffer.alloc(0)), 1);
      }
    })()`);
    expect(outcome).toMatchObject({ status: 0, stdout: '0\n'.repeat(5), stderr: '' });
  });

  test('reports the exception of a listener as uncaught, and delivers the next event', () => {
    const outcome = run(`
      const alive = setInterval(() => {}, 1000);
      process.on('uncaughtException', (error) => console.log(String(error)));
      const hasher = core.md5Start((ticket) => {
        if (ticket === 2) clearInterval(alive);
        throw new RangeError(ticket);
      }, 1);
      const hash = core.md5New();
      for (const ticket of [1, 2]) core.md5Update(hasher, hash, ticket, [Buffer.alloc(1)]);`);
    expect(outcome).toMatchObject({ status: 0, stdout: 'RangeError: 1\nRangeError: 2\n', stderr: '' });
  });
});
