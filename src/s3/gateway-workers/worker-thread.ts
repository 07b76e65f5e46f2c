// One gateway worker as the main thread sees it: starts the thread, answers its requests, and releases what
// it held when it ends.

import { Worker } from 'node:worker_threads';
import { present } from '../../base/core/assert.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { lagFree, type Clock, type Timer } from '../../base/platform/clock.ts';
import { lineWriter } from '../../base/platform/json-logger.ts';
import { settled } from '../../base/platform/task.ts';
import type { GatewayOptions } from '../gateway/gateway.ts';
import { CallServer, type CallTarget } from './call-server.ts';
import { Channel } from './channel.ts';
import type { MainMethods, WorkerMethods, WorkerSettings } from './protocol.ts';
import { answerJoin } from './relayed-join.ts';
import { ShardLender, type ShardSources } from './shard-lender.ts';
import type { ThreadMetrics } from './relayed-metrics.ts';

const PING_MS = 2_000;
/** A worker that hangs still gets new connections, so it is given far less time than a client waits. */
const MISSED_PINGS_MAX = 5;

/** The components that serve the workers. They are replaced when the node restarts them. */
export type Components = GatewayOptions & CallTarget & { readonly sources: ShardSources | undefined };

export class WorkerThread {
  readonly channel: Channel<WorkerMethods>;
  /** Resolves when the thread has ended, with the error that ended it if there was one. */
  readonly ended: Promise<unknown>;
  readonly #thread: Worker;
  #failure: unknown;
  #pingTimer: Timer | undefined;

  constructor(settings: WorkerSettings, components: () => Components, metrics: ThreadMetrics) {
    const thread = new Worker(new URL('worker-entry.js', import.meta.url), { workerData: settings });
    this.#thread = thread;
    this.channel = new Channel(thread);
    const calls = new CallServer(this.channel);
    const sources = (): ShardSources => present(components().sources, 'the shards of the node');
    const lender = new ShardLender(sources, calls.downloads);
    thread.on('message', this.channel.serve(this.#methods(components, calls, lender, metrics)));
    this.ended = new Promise((resolve) => {
      thread.on('error', (error) => (this.#failure ??= error));
      thread.once('exit', () => {
        resolve(this.#failure);
        this.#pingTimer?.cancel();
        this.channel.close();
        calls.close();
        lender.close();
        metrics.clearGauges();
      });
    });
  }

  /**
   * Ends the thread once its event loop stands still. Pings are counted, so a pause of the process is one.
   */
  watch(clock: Clock): void {
    let missed = 0;
    const ping = (): void => {
      if (missed === MISSED_PINGS_MAX) {
        const problem = `it has not answered for ${(MISSED_PINGS_MAX * PING_MS) / 1000} s`;
        this.#failure ??= new PredastoreError('internal', problem);
        settled(this.terminate(), 'the pool reports the end of the thread');
        return;
      }
      missed += 1;
      const answered = this.channel.ask('ping', undefined).then(() => (missed = 0));
      settled(answered, 'the pool reports the end of the thread');
      this.#pingTimer = lagFree(clock).after(PING_MS, ping);
    };
    ping();
  }

  async terminate(): Promise<void> {
    await this.#thread.terminate();
  }

  #methods(
    components: () => Components,
    calls: CallServer,
    lender: ShardLender,
    metrics: ThreadMetrics,
  ): MainMethods {
    return {
      call: (call) => calls.call(components(), call),
      abort: (id) => calls.abort(id),
      readDownload: (id) => calls.downloads.read(id),
      releaseDownload: (id) => calls.downloads.release(id),
      reviewRead: (id) => calls.reviewRead(id),
      resumeRead: ({ id, offset }) => calls.resumeRead(id, offset),
      endRead: (id) => calls.endRead(id),
      lendShard: (key) => lender.lend(key),
      takeShardBack: ({ id, latencyMs }) => lender.takeBack(id, latencyMs),
      getShard: lender.get,
      reportDamage: ({ blob, index }) => components().sources?.damage?.report(blob, index),
      refill: ({ bytes }) => bodyBuffers.refill(bytes),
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
