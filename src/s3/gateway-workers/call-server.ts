// Runs the calls of one worker on the main thread, with the client that the main thread's gateway uses. Rate
// limits, admission and authorization therefore apply to all threads together.

import type { CallOptions } from '../../net/client/call.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import { parameterOf } from '../gateway/access-record.ts';
import type { RequestContext, S3Client } from '../gateway/s3-client.ts';
import type { Release } from '../gateway/document-memory.ts';
import type { Channel } from './channel.ts';
import { OfferedDownloads, readWhole } from './downloads.ts';
import type { Call, CallAnswer, WorkerMethods } from './protocol.ts';
import { offeredBody } from './uploads.ts';

/** A body this short needs no memory reservation, and is sent together with the answer. */
const WHOLE_BODY_BYTES_MAX = CELL_BYTES;
/** A request whose next call comes after more than this many other requests counts twice for a rate limit. */
const RECENT_CONTEXTS = 256;

export interface CallTarget {
  readonly client: S3Client;
  /** Whether an access log wants the requests for this bucket. */
  readonly isLogged: (bucket: string) => boolean;
}

type MutableOptions = { -readonly [Name in keyof CallOptions]: CallOptions[Name] };

export class CallServer {
  readonly downloads = new OfferedDownloads();
  readonly #worker: Channel<WorkerMethods>;
  readonly #signals = new Map<number, AbortController>();
  readonly #reservations = new Map<number, Release | undefined>();
  #lastReservation = 0;
  readonly #contexts = new Array<{ id: number; context: RequestContext } | undefined>(RECENT_CONTEXTS);

  constructor(worker: Channel<WorkerMethods>) {
    this.#worker = worker;
  }

  async call(target: CallTarget, call: Call): Promise<CallAnswer> {
    const { operation, parameters } = call;
    const { result, headers, body } = await target.client.call(operation, parameters, this.#optionsOf(call));
    const isWhole = body !== undefined && body.lengthBytes <= WHOLE_BODY_BYTES_MAX;
    return {
      result,
      headers,
      // A copy also appears in the log of its source.
      isLogged: 'CopySource' in parameters || target.isLogged(parameterOf(call, 'Bucket')),
      bytes: isWhole ? await readWhole(body) : undefined,
      download: body === undefined || isWhole ? undefined : this.downloads.offer(body),
    };
  }

  abort(signalId: number): void {
    this.#signals.get(signalId)?.abort();
    this.#signals.delete(signalId);
  }

  /** Returns the id by which the worker ends a reservation of memory. */
  keepReservation(release: Release | undefined): number {
    this.#lastReservation += 1;
    this.#reservations.set(this.#lastReservation, release);
    return this.#lastReservation;
  }

  endReservation(id: number): void {
    this.#reservations.get(id)?.();
    this.#reservations.delete(id);
  }

  /** Call it when the worker has ended. */
  close(): void {
    for (const id of this.#signals.keys()) this.abort(id);
    for (const id of this.#reservations.keys()) this.endReservation(id);
    this.downloads.close();
  }

  #optionsOf(call: Call): CallOptions {
    const { signalId, node, upload } = call;
    const options: MutableOptions = { context: this.#contextOf(call) };
    if (signalId !== undefined) options.signal = this.#signalOf(signalId);
    if (node !== undefined) options.node = node;
    if (upload !== undefined) options.body = offeredBody(upload, this.#worker);
    return options;
  }

  /** The gateway's rate limit recognizes the calls of one request by the identity of their context. */
  #contextOf({ contextId: id, context }: Call): RequestContext {
    const known = this.#contexts[id % RECENT_CONTEXTS];
    if (known?.id === id) return known.context;
    this.#contexts[id % RECENT_CONTEXTS] = { id, context };
    return context;
  }

  #signalOf(id: number): AbortSignal {
    const known = this.#signals.get(id);
    if (known !== undefined) return known.signal;
    const controller = new AbortController();
    this.#signals.set(id, controller);
    return controller.signal;
  }
}
