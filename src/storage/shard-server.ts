// The server side of shard protocol v1. It handles each stream that a peer opens, over QUIC or TLS, and
// serves the request from the local shards (stored-shards.ts).
//
// A short request that arrives in one piece is answered with one write, and synchronously if no disk is
// needed. Any other is read step by step.
//
// Invariants:
//   V1. A request is answered exactly once, with its result or with an error reply. If part of the result has
//       already been sent, an error aborts the stream instead.
//   V2. A peer that hangs, trickles bytes, violates the protocol or crashes holds a stream for a bounded
//       time, and its incomplete uploads never become visible.
//   V3. A shard is committed only after exactly the announced bytes, the record and the end of the request
//       have arrived.

import { bodyBuffers } from '../base/core/buffer-pool.ts';
import { errorCodeOf, errorOf, messageOf, PredastoreError } from '../base/core/errors.ts';
import {
  SHARD_DRAIN_BYTES_MAX,
  SHARD_IDLE_TIMEOUT_MS,
  SHORT_READ_BYTES_MAX,
  STORAGE_DRAIN_MS,
  STORAGE_IDLE_TIMEOUT_MS,
  STORAGE_READS_MAX,
  STORAGE_UPLOADS_MAX,
} from '../base/core/limits.ts';
import type { ByteRange } from '../base/core/body.ts';
import { whenResolved, type MaybePromise } from '../base/core/maybe-promise.ts';
import type { ShardKey } from '../base/core/shard-key.ts';
import { Limiter } from '../base/platform/limiter.ts';
import { memoryLimitBytes } from '../base/platform/process-usage.ts';
import { within, type Clock } from '../base/platform/clock.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { Logger } from '../base/platform/log.ts';
import { type Metrics, LATENCY_BUCKETS_S, type GaugeMetric } from '../base/platform/metrics.ts';
import { Exchange } from './shards/exchange.ts';
import { IdleTimeout } from './shards/idle-timeout.ts';
import {
  ABSENT_REPLY,
  OK_REPLY,
  PREAMBLE_BYTES,
  RECORD_LENGTH_BYTES,
  decodeHeader,
  decodePreamble,
  decodeRecordLength,
  decodeSmallPut,
  decodeWholeRequest,
  encodeDescription,
  encodeErrorReply,
  encodeGetReply,
  encodePutReply,
  encodeQueryReply,
  encodeRemoveReply,
  encodeReport,
  encodeStatReply,
  type ShardRequest,
} from './shards/wire-format.ts';
import { StoredShards } from './stored-shards.ts';
import type { AppendRequest, ShortRead, SmallShard } from '../base/core/shard-requests.ts';
import { TransientMap } from '../base/core/transient.ts';
import type { ShardStore } from './segments/shard-store.ts';
import type { LocalShards, ShardDownload, ShardUpload, ShardPeer } from './shards/shard-client.ts';
import {
  ACCEPTED,
  type PeerId,
  type StreamHandler,
  type TransportStream,
} from '../net/transport/transport.ts';

export interface ShardServerOptions extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly store: ShardStore;
  /**
   * The limit on concurrent small uploads, and separately on other small operations. The same number may be
   * queued.
   */
  readonly uploadsMax?: number;
  readonly readsMax?: number;
  /** Large uploads that run at once, and likewise large reads. The default follows the memory limit. */
  readonly largeTransfersMax?: number;
  /** Answers `ShardClient.query`. A PredastoreError reaches the asking node. */
  readonly answerQuery?: (question: Uint8Array) => MaybePromise<Uint8Array>;
}

const CLOSING = new PredastoreError('store-closed', 'the node is shutting down');
/** A stream that ended in both directions is not aborted; the reason is never seen. */
const FINISHED = new PredastoreError('cancelled', 'finished');
const stalled = (): Error => new PredastoreError('peer-stalled', 'no progress for too long');

/**
 * A large transfer holds a window of 256 KiB while it waits, so each direction may take a third of the
 * memory.
 */
const MEMORY_BYTES_PER_TRANSFER = 768 * 1024;
const LARGE_TRANSFERS_MIN = 1024;

function largeTransfersFor(limitBytes: number): number {
  return Math.max(LARGE_TRANSFERS_MIN, Math.floor(limitBytes / MEMORY_BYTES_PER_TRANSFER));
}

/** The shard server of a node. The caller closes the storage engine after this server. */
export class ShardServer {
  /** Serves callers in this process directly, with the same shards, limits and metrics. */
  readonly local: LocalShards;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: StorageMetrics;
  readonly #services: Services;
  readonly #running = new TransientMap<TransportStream, Promise<void>>();
  #closing = false;

  constructor(options: ShardServerOptions) {
    const { uploadsMax = STORAGE_UPLOADS_MAX, readsMax = STORAGE_READS_MAX } = options;
    const { store, logger, largeTransfersMax = largeTransfersFor(memoryLimitBytes()) } = options;
    this.#clock = options.clock;
    this.#logger = logger;
    this.#metrics = createStorageMetrics(options.metrics);
    this.local = new StoredShards({
      store,
      clock: options.clock,
      logger,
      uploads: new Limiter(uploadsMax, uploadsMax),
      hardDiskUploads: new Limiter(uploadsMax, uploadsMax),
      reads: new Limiter(readsMax, readsMax),
      // These have no queue: an upload that waited here would hold its slots on other nodes meanwhile.
      largeUploads: new Limiter(largeTransfersMax, 0),
      largeReads: new Limiter(largeTransfersMax, 0),
      inFlight: this.#metrics.inFlight,
    });
    this.#services = { shards: this.local, answerQuery: options.answerQuery ?? refuseQuery };
  }

  /** For `Transport.listen`. */
  readonly onStream: StreamHandler = (stream, peer) => {
    if (this.#closing) {
      stream.abort(CLOSING);
      return;
    }
    const request = shortRequestOf(stream);
    const pending =
      request === undefined ? this.#serve(stream, peer) : this.#serveShort(stream, request, peer);
    if (pending === undefined) return;
    this.#running.set(stream, pending);
    pending.then(
      () => this.#running.delete(stream),
      (error: unknown) => {
        this.#running.delete(stream);
        this.#logger.error('serving a shard request failed', { error });
      },
    );
  };

  /** Refuses new requests, lets running ones end for a bounded time, aborts the rest. */
  async close(): Promise<void> {
    this.#closing = true;
    const timer = this.#clock.after(STORAGE_DRAIN_MS, () => {
      for (const stream of this.#running.keys()) stream.abort(CLOSING);
    });
    await Promise.allSettled(this.#running.values());
    timer.cancel();
  }

  #watch(stream: TransportStream): IdleTimeout {
    return new IdleTimeout({
      clock: this.#clock,
      limitMs: SHARD_IDLE_TIMEOUT_MS,
      stream,
      onStall: () => stream.abort(stalled()),
    });
  }

  /** Returns a promise unless the reply has been sent. */
  #serveShort(stream: TransportStream, request: ShortRequest, peer: PeerId): Promise<void> | undefined {
    const startedMs = this.#clock.monotonicMs();
    const send = (reply: Uint8Array, outcome = 'ok'): Promise<void> | undefined => {
      const sending = this.#send(stream, reply);
      this.#metrics.served(request.kind, outcome, this.#clock.monotonicMs() - startedMs);
      return sending;
    };
    const fail = (error: unknown): Promise<void> | undefined => {
      this.#report(error, request.kind, peer);
      const { code, message } = reasonOf(error);
      return send(encodeErrorReply(code, message), code);
    };
    let reply: MaybePromise<Uint8Array>;
    try {
      reply = replyTo(request, this.#services);
    } catch (error) {
      return fail(error);
    }
    return reply instanceof Promise ? reply.then(send, fail) : send(reply);
  }

  #send(stream: TransportStream, reply: Uint8Array): Promise<void> | undefined {
    const sending = stream.end(reply);
    if (sending !== ACCEPTED)
      return within(this.#clock, STORAGE_IDLE_TIMEOUT_MS, sending, stalled).catch((error: unknown) =>
        stream.abort(errorOf(error)),
      );
    bodyBuffers.give(reply);
    return undefined;
  }

  async #serve(stream: TransportStream, peer: PeerId): Promise<void> {
    const watch = this.#watch(stream);
    const exchange = new Exchange(stream, watch);
    const startedMs = this.#clock.monotonicMs();
    let operation: ShardRequest['kind'] | 'unknown' = 'unknown';
    try {
      const request = await readRequest(exchange);
      operation = request.kind;
      watch.step(STORAGE_IDLE_TIMEOUT_MS);
      await answer(request, exchange, this.#services);
      exchange.close(FINISHED);
      this.#metrics.served(operation, 'ok', this.#clock.monotonicMs() - startedMs);
    } catch (error) {
      this.#metrics.served(operation, errorCodeOf(error), this.#clock.monotonicMs() - startedMs);
      this.#report(error, operation, peer);
      watch.step(SHARD_IDLE_TIMEOUT_MS);
      await refuse(exchange, error);
    }
  }

  #report(error: unknown, operation: string, peer: PeerId): void {
    const fields = { operation, peer, error };
    if (errorCodeOf(error) === 'internal') this.#logger.error('shard request failed', fields);
    else this.#logger.debug('shard request refused', fields);
  }
}

async function readRequest(exchange: Exchange): Promise<ShardRequest> {
  const { operation, headerBytes } = decodePreamble(await exchange.take(PREAMBLE_BYTES));
  return decodeHeader(operation, await exchange.take(headerBytes));
}

interface Services extends Required<Pick<ShardServerOptions, 'answerQuery'>> {
  readonly shards: LocalShards;
}

function refuseQuery(): never {
  throw new PredastoreError('peer-protocol', 'this node answers no queries');
}

async function answer(request: ShardRequest, exchange: Exchange, services: Services): Promise<void> {
  const { shards } = services;
  if (request.kind === 'put') {
    await receive(request.put, exchange, shards);
    return;
  }
  await exchange.expectEnd();
  if (request.kind === 'get' && !isShort(request)) {
    await deliver(request.key, request.range, exchange, shards);
    return;
  }
  const reply = await replyTo(request, services);
  await exchange.finish(reply);
  bodyBuffers.give(reply);
}

/** A request whose reply is sent with one write. */
type ShortRequest =
  Exclude<ShardRequest, { readonly kind: 'put' }> | { readonly kind: 'put'; readonly shard: SmallShard };

function isShort(request: ShortRequest): boolean {
  return request.kind !== 'get' || request.range.end - request.range.start <= SHORT_READ_BYTES_MAX;
}

function shortRequestOf(stream: TransportStream): ShortRequest | undefined {
  const message = stream.peekMessage();
  try {
    const shard = message && decodeSmallPut(message);
    if (shard !== undefined) return { kind: 'put', shard };
    const request = message && decodeWholeRequest(message);
    return request !== undefined && request.kind !== 'put' && isShort(request) ? request : undefined;
  } catch {
    // Reading it step by step finds the same fault, and refuses the request.
    return undefined;
  }
}

function replyTo(request: ShortRequest, { shards, answerQuery }: Services): MaybePromise<Uint8Array> {
  switch (request.kind) {
    case 'put':
      return shards.putSmall(request.shard).then(({ nearFull }) => encodePutReply(nearFull));
    case 'get':
      return whenResolved(shards.read(request.key, request.range), shortReply);
    case 'stat':
      return shards.stat(request.keys).then(encodeStatReply);
    case 'remove':
      return shards.remove(request.keys).then(encodeRemoveReply);
    case 'describe':
      return shards
        .describe(request.key)
        .then((description) => (description === undefined ? ABSENT_REPLY : encodeDescription(description)));
    case 'keep':
      return shards.keep(request.shard).then((isKept) => encodeStatReply([isKept]));
    case 'ping':
      return request.wantsReport ? encodeReport(shards.report()) : OK_REPLY;
    case 'query':
      return whenResolved(answerQuery(request.question), encodeQueryReply);
  }
}

function shortReply(read: ShortRead | undefined): Uint8Array {
  if (read === undefined) return ABSENT_REPLY;
  const head = encodeGetReply(read.lengthBytes);
  const reply = bodyBuffers.take(head.length + read.bytes.length);
  reply.set(head);
  reply.set(read.bytes, head.length);
  bodyBuffers.give(read.bytes);
  return reply;
}

async function receive(put: AppendRequest, exchange: Exchange, shards: ShardPeer): Promise<void> {
  const upload = await shards.put(put);
  let record: Uint8Array;
  try {
    record = await receiveBody(put.lengthBytes, exchange, upload);
  } catch (error) {
    upload.abort(errorOf(error));
    throw error;
  }
  const { nearFull } = await upload.commit(record);
  await exchange.finish(encodePutReply(nearFull));
}

/** Passes the data on and returns the record, once the request is known to be complete. */
async function receiveBody(
  lengthBytes: number,
  exchange: Exchange,
  upload: ShardUpload,
): Promise<Uint8Array> {
  for (let remaining = lengthBytes; remaining > 0;) {
    const portion = await exchange.portion(remaining);
    await upload.write(portion);
    remaining -= portion.length;
  }
  const recordBytes = decodeRecordLength(await exchange.take(RECORD_LENGTH_BYTES));
  const record = await exchange.take(recordBytes);
  await exchange.expectEnd();
  return record;
}

async function deliver(
  key: ShardKey,
  range: ByteRange,
  exchange: Exchange,
  shards: ShardPeer,
): Promise<void> {
  const outcome = await shards.get(key, range);
  if (outcome.kind === 'absent') return exchange.finish(ABSENT_REPLY);
  const { download } = outcome;
  try {
    await deliverLarge(download, range.end - range.start, exchange);
  } finally {
    download.cancel();
  }
}

async function deliverLarge(download: ShardDownload, rangeBytes: number, exchange: Exchange): Promise<void> {
  let remaining = rangeBytes;
  for await (const chunk of download.bytes) {
    if (remaining === rangeBytes) await exchange.send(encodeGetReply(download.lengthBytes));
    remaining -= chunk.length;
    if (remaining > 0) await exchange.send(chunk);
    else await exchange.finish(chunk);
  }
  if (remaining !== 0)
    throw new PredastoreError('internal', 'the store returned a different number of bytes than requested');
}

function reasonOf(error: unknown): PredastoreError {
  return error instanceof PredastoreError ? error : new PredastoreError('internal', messageOf(error));
}

/**
 * Sends an error reply if nothing was sent yet, and discards a bounded amount of further input. Otherwise
 * aborts the stream.
 */
async function refuse(exchange: Exchange, error: unknown): Promise<void> {
  const reason = reasonOf(error);
  try {
    if (!exchange.broken && !exchange.hasSent) {
      await exchange.finish(encodeErrorReply(reason.code, reason.message));
      await exchange.drain(SHARD_DRAIN_BYTES_MAX);
    }
  } catch {
    // The peer is gone; the reason for refusing it has been reported.
  } finally {
    exchange.close(reason);
  }
}

interface StorageMetrics {
  readonly inFlight: GaugeMetric;
  /** `outcome` is `ok` or an error code. */
  served(operation: string, outcome: string, durationMs: number): void;
}

function createStorageMetrics(metrics: Metrics): StorageMetrics {
  const requests = metrics.counter(
    'predastore_storage_requests_total',
    'Shard requests from peers that this node answered',
    ['operation', 'outcome'],
  );
  const seconds = metrics.histogram(
    'predastore_storage_request_seconds',
    'Duration of shard requests from peers, from the first byte to the end of the reply',
    LATENCY_BUCKETS_S,
    ['operation'],
  );
  return {
    inFlight: metrics.gauge(
      'predastore_storage_transfers_in_flight',
      'Shards that this node is reading or writing',
    ),
    served: (operation, outcome, durationMs) => {
      if (operation === 'query') return;
      requests.add(1, { operation, outcome });
      seconds.observe(durationMs / 1000, { operation });
    },
  };
}
