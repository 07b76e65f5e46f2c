// One gateway worker as the main thread sees it: starts the thread, answers its requests, and releases what
// it held when it ends.

import { Worker } from 'node:worker_threads';
import { lineWriter } from '../../base/platform/json-logger.ts';
import type { GatewayOptions } from '../gateway/gateway.ts';
import { CallServer, type CallTarget } from './call-server.ts';
import { Channel } from './channel.ts';
import type { MainMethods, WorkerMethods, WorkerSettings } from './protocol.ts';
import { answerJoin } from './relayed-join.ts';
import type { ThreadMetrics } from './relayed-metrics.ts';

/** The components that serve the workers. They are replaced when the node restarts them. */
export type Components = GatewayOptions & CallTarget;

export class WorkerThread {
  readonly channel: Channel<WorkerMethods>;
  /** Resolves when the thread has ended, with the error that ended it if there was one. */
  readonly ended: Promise<unknown>;
  readonly #thread: Worker;

  constructor(settings: WorkerSettings, components: () => Components, metrics: ThreadMetrics) {
    const thread = new Worker(new URL('worker-entry.js', import.meta.url), { workerData: settings });
    this.#thread = thread;
    this.channel = new Channel(thread);
    const calls = new CallServer((id) => this.channel.ask('readUpload', id));
    thread.on('message', this.channel.serve(this.#methods(components, calls, metrics)));
    this.ended = new Promise((resolve) => {
      let failure: unknown;
      thread.on('error', (error) => (failure ??= error));
      thread.once('exit', () => {
        resolve(failure);
        this.channel.close();
        calls.close();
        metrics.clearGauges();
      });
    });
  }

  async terminate(): Promise<void> {
    await this.#thread.terminate();
  }

  #methods(components: () => Components, calls: CallServer, metrics: ThreadMetrics): MainMethods {
    return {
      call: (call) => calls.call(components(), call),
      abort: (id) => calls.abort(id),
      readDownload: (id) => calls.downloads.read(id),
      releaseDownload: (id) => calls.downloads.release(id),
      findKey: async ({ id, sessionToken, heldMs }) =>
        components().credentials.find(id, sessionToken, heldMs),
      mayOperate: async ({ context, operation }) =>
        (await components().mayOperate?.(context, operation)) === true,
      admitAnonymous: async ({ operation, bucket }) => components().admitAnonymous?.(operation, bucket),
      reserveMemory: async ({ accountId, bytes }) =>
        calls.keepReservation(await components().reserveMemory?.(accountId, bytes)),
      endReservation: (id) => calls.endReservation(id),
      join: (call) => answerJoin(components().join, call, this.channel),
      readiness: async () => (await components().readiness?.()) ?? { ready: true },
      renderMetrics: (options) => components().metrics.render(options),
      report: ({ series, traffic }) => {
        for (const one of series) metrics.add(one);
        components().traffic?.add(traffic);
      },
      log: lineWriter(),
      logAccess: (record) => {
        const { onAccess, logger } = components();
        try {
          onAccess?.(record);
        } catch (error) {
          // The worker expects no answer, so an exception would end the process.
          logger.error('logging an access failed', { error });
        }
      },
    };
  }
}
