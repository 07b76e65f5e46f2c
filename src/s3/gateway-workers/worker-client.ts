// The client through which the gateway of a worker reaches the store. It passes each call to the client of
// the main thread (call-server.ts).

import type { CallOptions, CallReply } from '../../net/client/call.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { once } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { AccessRecord } from '../gateway/access-record.ts';
import type { S3Client } from '../gateway/s3-client.ts';
import type { Channel } from './channel.ts';
import { offeredDownload } from './downloads.ts';
import type { CallAnswer, MainMethods, UploadOffer } from './protocol.ts';
import type { OfferedUploads } from './uploads.ts';

export class WorkerClient implements S3Client {
  readonly #main: Channel<MainMethods>;
  readonly #uploads: OfferedUploads;
  readonly #ids = new WeakMap<object, number>();
  readonly #unlogged = new WeakSet<object>();
  #lastId = 0;

  constructor(main: Channel<MainMethods>, uploads: OfferedUploads) {
    this.#main = main;
    this.#uploads = uploads;
  }

  async call(operation: string, parameters: object, options: CallOptions): Promise<CallReply> {
    const { context, body, signal, node } = options;
    try {
      if (signal?.aborted === true) throw new PredastoreError('cancelled', 'the caller gave up');
      const contextId = this.#ids.get(context) ?? this.#newId(context);
      const signalId = signal && (this.#ids.get(signal) ?? this.#follow(signal));
      const ask = (upload?: UploadOffer): Promise<CallAnswer> =>
        this.#main.ask('call', { operation, parameters, context, contextId, signalId, node, upload });
      return this.#replyOf(await (body === undefined ? ask() : this.#uploads.offer(body, ask)));
    } catch (error) {
      throw s3ErrorOf(error);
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

  #replyOf({ result, headers, isLogged, bytes, download }: CallAnswer): CallReply {
    const body =
      bytes === undefined
        ? download && offeredDownload(download, this.#main)
        : { lengthBytes: bytes.length, bytes: once(bytes) };
    const reply = body === undefined ? { result, headers } : { result, headers, body };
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
