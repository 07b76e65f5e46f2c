// Runs a background load on its own thread, so that its bodies do not delay the measured load's replies.

import { on, once } from 'node:events';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { present } from '../../../src/base/core/assert.ts';
import { openNatsRoute, type NatsAccess, type NatsClientName } from './nats-route.ts';
import { prepareLoad, type LoadOptions, type LoadResult } from './workload.ts';

/** The options that can be passed to a worker thread. */
type Order = Omit<LoadOptions, 'endpoints' | 'ca' | 'keyOf' | 'natsRoute' | 'onBegin' | 'onEnd'> & {
  readonly natsClient?: NatsClientName;
  readonly nats?: NatsAccess | undefined;
  readonly endpoint: string;
  readonly ca: string | undefined;
};

type Outcome = Pick<LoadResult, 'requests' | 'errors' | 'seconds'>;

/** As `prepareLoad`: what the load reads is stored once, before any turn. */
export async function prepareBeside(order: Order): Promise<(warmUpMs: number) => Promise<Outcome>> {
  const worker = new Worker(new URL(import.meta.url), { workerData: order });
  // It keeps the process alive only while its answer is awaited.
  worker.unref();
  await once(worker, 'message');
  return async (warmUpMs) => {
    worker.postMessage(warmUpMs);
    const [outcome] = (await once(worker, 'message')) as [Outcome];
    return outcome;
  };
}

if (parentPort !== null) {
  const { endpoint, ca, natsClient, nats, ...order } = workerData as Order;
  const run = await prepareLoad({
    ...order,
    natsRoute: natsClient && (await openNatsRoute(natsClient, present(nats, 'access to NATS'))),
    endpoints: [new URL(endpoint)],
    ca: ca === undefined ? ca : Buffer.from(ca),
  });
  parentPort.postMessage('prepared');
  for await (const [warmUpMs] of on(parentPort, 'message') as AsyncIterable<[number]>) {
    const { requests, errors, seconds } = await run(warmUpMs);
    parentPort.postMessage({ requests, errors, seconds } satisfies Outcome);
  }
}
