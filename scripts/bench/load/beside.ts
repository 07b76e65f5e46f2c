// A load beside the one that is measured. It has a thread of its own: its bodies would hold up the other one's answers in the client.

import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { runLoad, type LoadOptions, type LoadResult } from './workload.ts';

/** What can be sent to a thread. */
type Order = Omit<LoadOptions, 'endpoints' | 'ca' | 'keyOf' | 'onBegin' | 'onEnd'> & {
  readonly endpoint: string;
  readonly ca: string | undefined;
};

type Outcome = Pick<LoadResult, 'requests' | 'errors' | 'seconds'>;

export async function runBeside(order: Order): Promise<Outcome> {
  const [outcome] = (await once(new Worker(new URL(import.meta.url), { workerData: order }), 'message')) as [
    Outcome,
  ];
  return outcome;
}

if (!isMainThread) {
  const { endpoint, ca, ...order } = workerData as Order;
  const options = { ...order, endpoints: [new URL(endpoint)], ca: ca === undefined ? ca : Buffer.from(ca) };
  const { requests, errors, seconds } = await runLoad(options);
  parentPort?.postMessage({ requests, errors, seconds } satisfies Outcome);
}
