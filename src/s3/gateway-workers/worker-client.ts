// The client through which the gateway of a worker reaches the store. It passes each call to the client of
// the main thread (call-server.ts), and finishes reads itself (worker-reads.ts).

import type { CallOptions, CallReply } from '../../net/client/call.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { AccessRecord } from '../gateway/access-record.ts';
import type { S3Client } from '../gateway/s3-client.ts';
import type { Channel } from './channel.ts';
import { relayedBody } from './downloads.ts';
import type { Call, CallAnswer, MainMethods, UploadOffer } from './protocol.ts';
import type { OfferedUploads } from './uploads.ts';
import type { WorkerReads } from './worker-reads.ts';

const DEFERRED: ReadonlySet<string> = new Set(['GetObject', 'ListObjects', 'ListObjectsV2']);

type Ask = (defersBody: boolean, upload?: UploadOffer) => Promise<CallAnswer>;

export class WorkerClient implements S3Client {
  readonly #main: Channel<MainMethods>;
  readonly #uploads: OfferedUploads;
  /** Undefined if this worker reads no shards. */
  readonly #reads: WorkerReads | undefined;
  readonly #ids = new WeakMap<object, number>();
  readonly #unlogged = new WeakSet<object>();
  #lastId = 0;

  constructor(main: Channel<MainMethods>, uploads: OfferedUploads, reads: WorkerReads | undefined) {
    this.#main = main;
    this.#uploads = uploads;
    this.#reads = reads;
  }

  async call(operation: string, parameters: object, options: CallOptions): Promise<CallReply> {
    const { context, body, signal, ...plain } = options;
    try {
      if (signal?.aborted === true) throw new PredastoreError('cancelled', 'the caller gave up');
      const contextId = this.#ids.get(context) ?? this.#newId(context);
      const signalId = signal && (this.#ids.get(signal) ?? this.#follow(signal));
      const ask: Ask = (defersBody, upload) =>
        this.#main.ask('call', {
          operation,
          parameters,
          context,
          contextId,
          signalId,
          options: plain,
          upload,
          defersBody,
        });
      if (this.#reads !== undefined && DEFERRED.has(operation))
        return await this.#read(this.#reads, ask, { operation, parameters }, options);
      const asking =
        body === undefined ? ask(false) : this.#uploads.offer(body, (upload) => ask(false, upload));
      return this.#relayedReply(await asking);
    } catch (error) {
      throw s3ErrorOf(error);
    }
  }

  /** Finishes what the main thread has deferred. If that fails, the main thread does the whole call again. */
  async #read(
    reads: WorkerReads,
    ask: Ask,
    call: Pick<Call, 'operation' | 'parameters'>,
    { context, signal }: CallOptions,
  ): Promise<CallReply> {
    const admitting = reads.admission.admit(context.accountId, signal, true);
    const admitted = admitting instanceof Promise ? await admitting : admitting;
    try {
      const answer = await ask(true);
      if ((answer.read ?? answer.listing) === undefined) return this.#relayedReply(answer);
      const reply = await reads.finish(call, answer, admitted);
      return reply === undefined ? this.#relayedReply(await ask(false)) : this.#noted(reply, answer);
    } finally {
      admitted.end();
    }
  }

  /** Passes a record to the access logs, unless the main thread has said that none of them wants it. */
  readonly logAccess = (record: AccessRecord): void => {
    const { call } = record;
    if (call?.reply !== undefined) {
      if (this.#unlogged.has(call.reply)) return;
      const { result, headers = {} } = call.reply;
      call.reply = { result, headers };
    }
    this.#main.tell('logAccess', record);
  };

  #relayedReply(answer: CallAnswer): CallReply {
    const { result, headers, bytes, download } = answer;
    if ((bytes ?? download) === undefined) return this.#noted({ result, headers }, answer);
    return this.#noted({ result, headers, body: relayedBody(answer, this.#main) }, answer);
  }

  #noted(reply: CallReply, { isLogged }: CallAnswer): CallReply {
    if (!isLogged) this.#unlogged.add(reply);
    return reply;
  }

  #newId(named: object): number {
    this.#lastId += 1;
    this.#ids.set(named, this.#lastId);
    return this.#lastId;
  }

  /** The gateway has one signal for each connection, and it always fires in the end. */
  #follow(signal: AbortSignal): number {
    const id = this.#newId(signal);
    signal.addEventListener('abort', () => this.#main.tell('abort', id), { once: true });
    return id;
  }
}
