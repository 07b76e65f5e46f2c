// The entry point of a gateway worker thread. An uncaught error ends only this thread, and the pool starts
// another one.

import { parentPort, workerData } from 'node:worker_threads';
import { present } from '../../base/core/assert.ts';
import { systemClock } from '../../base/platform/clock.ts';
import { createLoggerTo } from '../../base/platform/json-logger.ts';
import { systemRandom } from '../../base/platform/random.ts';
import { Channel } from './channel.ts';
import type { MainMethods, WorkerMethods, WorkerSettings } from './protocol.ts';
import { WorkerGateway } from './worker-gateway.ts';

const settings = workerData as WorkerSettings;
const port = present(parentPort ?? undefined, 'the port to the main thread');
const main = new Channel<MainMethods>(port);
process.on('exit', main.flush);
const logger = createLoggerTo((line) => main.tell('log', line), settings.logLevel, {
  node: settings.node,
  part: 'gateway',
  worker: settings.worker,
});
const gateway = new WorkerGateway(
  settings,
  main,
  { clock: systemClock, random: systemRandom, logger },
  process.env,
);
port.on('message', main.serve<WorkerMethods>(gateway));
