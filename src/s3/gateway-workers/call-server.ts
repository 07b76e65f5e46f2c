// Runs the calls of one worker on the main thread, with the client that the main thread's gateway uses. Rate
// limits, admission and authorization therefore apply to all threads together.

import type { CallOptions } from '../../net/client/call.ts';
import { present } from '../../base/core/assert.ts';
import { TransientMap } from '../../base/core/transient.ts';
import type { DirectOptions } from '../../net/bus/rpc/direct-call.ts';
import { DeferredRead } from '../../objects/read/deferred-read.ts';
import { parameterOf } from '../gateway/access-record.ts';
import type { RequestContext, S3Client } from '../gateway/s3-client.ts';
import type { Release } from '../gateway/document-memory.ts';
import { DeferredListing } from '../service/listing/deferred-listing.ts';
import type { Channel } from './channel.ts';
import { OfferedDownloads } from './downloads.ts';
import type { Call, CallAnswer, RelayedBody, WorkerMethods } from './protocol.ts';
import { offeredBody } from './uploads.ts';

/** A request whose next call comes after more than this many other requests counts twice for a rate limit. */
const RECENT_CONTEXTS = 256;
const NO_BODY: RelayedBody = { bytes: undefined, download: undefined };

export interface CallTarget {
  readonly client: S3Client;
  /** Whether an access log wants the requests for this bucket. */
  readonly isLogged: (bucket: string) => boolean;
}

/** The client passes its options on to a direct call. */
type Options = CallOptions & DirectOptions;
type MutableOptions = { -readonly [Name in keyof Options]: Options[Name] };

export class CallServer {
  readonly downloads = new OfferedDownloads();
  readonly #worker: Channel<WorkerMethods>;
  readonly #signals = new TransientMap<number, AbortController>();
  readonly #reservations = new TransientMap<number, Release | undefined>();
  readonly #reads = new TransientMap<number, DeferredRead>();
  #lastReservation = 0;
  #lastRead = 0;
  #isClosed = false;
  readonly #contexts = new Array<{ id: number; context: RequestContext } | undefined>(RECENT_CONTEXTS);

  constructor(worker: Channel<WorkerMethods>) {
    this.#worker = worker;
  }

  async call(target: CallTarget, call: Call): Promise<CallAnswer> {
    const { operation, parameters } = call;
    const { result, headers, body } = await target.client.call(operation, parameters, this.#optionsOf(call));
    // A copy also appears in the log of its source.
    const isLogged = 'CopySource' in parameters || target.isLogged(parameterOf(call, 'Bucket'));
    if (body instanceof DeferredRead) {
      const read = { order: body.order, id: body.isLong ? this.#keepRead(body) : undefined };
      return { result, headers, isLogged, read, bytes: body.cipher?.export(), download: undefined };
    }
    if (body instanceof DeferredListing)
      return { result, headers, isLogged, listing: body.order, bytes: body.buffer, download: undefined };
    const { bytes, download } = body === undefined ? NO_BODY : await this.downloads.relay(body);
    return { result, headers, isLogged, bytes, download };
  }

  /** A read that has ended counts as replaced, so that its worker keeps the shards that it has open. */
  reviewRead(id: number): boolean {
    return this.#reads.get(id)?.review() ?? true;
  }

  async resumeRead(id: number, offset: number): Promise<RelayedBody> {
    const read = present(this.#reads.get(id), 'the read that a worker resumes');
    this.#reads.delete(id);
    return this.downloads.relay(await read.resume(offset));
  }

  endRead(id: number): void {
    this.#reads.get(id)?.release();
    this.#reads.delete(id);
  }

  #keepRead(read: DeferredRead): number {
    const id = (this.#lastRead += 1);
    this.#reads.set(id, read);
    if (this.#isClosed) this.endRead(id);
    return id;
  }

  abort(signalId: number): void {
    this.#signals.get(signalId)?.abort();
    this.#signals.delete(signalId);
  }

  /** Returns the id by which the worker ends a reservation of memory. */
  keepReservation(release: Release | undefined): number {
    this.#lastReservation += 1;
    this.#reservations.set(this.#lastReservation, release);
    if (this.#isClosed) this.endReservation(this.#lastReservation);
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
    for (const id of this.#reads.keys()) this.endRead(id);
    this.#isClosed = true;
    this.downloads.close();
  }

  #optionsOf(call: Call): Options {
    const { signalId, upload, defersBody } = call;
    const options: MutableOptions = { context: this.#contextOf(call), defersBody, ...call.options };
    if (signalId !== undefined) options.signal = this.#signalOf(signalId);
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
