// Tracks requests in flight: assigns request ids, records metrics, and logs requests that run unusually long.

import type { RequestOrigin } from '../../base/core/request-origin.ts';
import { TransientSet } from '../../base/core/transient.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import {
  type CounterMetric,
  type GaugeMetric,
  type HistogramMetric,
  LATENCY_BUCKETS_S,
  type Metrics,
} from '../../base/platform/metrics.ts';
import type { Random } from '../../base/platform/random.ts';
import type { SpanAttributes } from '../../base/platform/tracer.ts';
import { isReadableBucketName } from '../../contracts/snapshot-buckets.ts';
import type { RequestContext } from './s3-client.ts';

const FIRST_NOTICE_MS = 5_000;
const NEXT_NOTICE_MS = 15_000;
const LOOK_EVERY_MS = 1_000;
/** Thousands of slow clients must not flood the log. */
const NOTICES_PER_LOOK_MAX = 5;

// Slow requests are named in the log while they still run: after five seconds, then every fifteen. One timer
// serves all of them, and none runs while there are no requests.

/** A call to the store, as access logs need it. */
export interface StoreCall {
  readonly operation: string;
  readonly parameters: object;
  readonly context: RequestContext;
  readonly bodyBytes: number | undefined;
  /** Undefined until the call has succeeded. */
  reply: { readonly result: object; readonly headers?: Readonly<Record<string, string>> } | undefined;
}

/** A request that is running. Its holder fills the fields in as it learns them. */
export interface InFlight {
  readonly requestId: string;
  readonly method: string;
  /** Address of the client. */
  readonly from: string;
  readonly startedMs: number;
  operation: string;
  bucket: string;
  key: string;
  /** The caller, once it is known. */
  account: string;
  principal: string;
  origin: RequestOrigin | undefined;
  /** The last call that the request made. */
  call: StoreCall | undefined;
  /** The error code; empty if the request was not refused. */
  code: string;
  receivedBytes: number;
  sentBytes: number;
  noticeAtMs: number;
  /** Its duration is not a latency, and it does not count as in flight. */
  isLongPoll: boolean;
}

export class InFlightWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #running = new TransientSet<InFlight>();
  #looking = false;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  get size(): number {
    return this.#running.size;
  }

  start(requestId: string, method: string, from = ''): InFlight {
    const startedMs = this.#clock.monotonicMs();
    const noticeAtMs = startedMs + FIRST_NOTICE_MS;
    const entry = {
      requestId,
      method,
      from,
      startedMs,
      operation: 'Unknown',
      bucket: '',
      key: '',
      account: '',
      principal: '',
      origin: undefined,
      call: undefined,
      code: '',
      receivedBytes: 0,
      sentBytes: 0,
      noticeAtMs,
      isLongPoll: false,
    };
    this.#running.add(entry);
    if (!this.#looking) this.#lookLater();
    return entry;
  }

  /** Marks a request as a long poll. Returns how many other requests are running. */
  exempt(entry: InFlight): number {
    entry.isLongPoll = true;
    this.#running.delete(entry);
    return this.size;
  }

  finish(entry: InFlight): void {
    this.#running.delete(entry);
  }

  #lookLater(): void {
    this.#looking = true;
    this.#clock.after(LOOK_EVERY_MS, () => {
      this.#looking = false;
      this.#look();
      if (this.#running.size > 0) this.#lookLater();
    });
  }

  #look(): void {
    const nowMs = this.#clock.monotonicMs();
    let notices = 0;
    for (const entry of this.#running) {
      if (nowMs < entry.noticeAtMs) continue;
      entry.noticeAtMs = nowMs + NEXT_NOTICE_MS;
      notices += 1;
      if (notices > NOTICES_PER_LOOK_MAX) continue;
      const { requestId, method, from, operation, bucket, startedMs } = entry;
      this.#logger.warn('S3 request still running', {
        requestId,
        method,
        from,
        operation,
        bucket,
        object: entry.key,
        elapsedMs: Math.round(nowMs - startedMs),
        inFlight: this.#running.size,
      });
    }
  }
}

// Request ids have sixteen hex digits, as at AWS. Random bytes are fetched for many ids at once, because one
// system call costs as much as the rest of a request's bookkeeping.

const ID_BYTES = 8;
const IDS_PER_DRAW = 256;

export class RequestIds {
  readonly #random: Random;
  #pool: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  next(): string {
    if (this.#at === this.#pool.length) {
      this.#pool = this.#random.bytes(ID_BYTES * IDS_PER_DRAW);
      this.#at = 0;
    }
    this.#at += ID_BYTES;
    return this.#pool.toString('hex', this.#at - ID_BYTES, this.#at).toUpperCase();
  }
}

export class GatewayMetrics {
  readonly #requests: CounterMetric;
  readonly #seconds: HistogramMetric;
  readonly #received: CounterMetric;
  readonly #sent: CounterMetric;
  readonly #inFlight: GaugeMetric;

  constructor(metrics: Metrics) {
    this.#requests = metrics.counter('predastore_s3_requests_total', 'S3 requests by operation and status', [
      'operation',
      'status',
    ]);
    this.#seconds = metrics.histogram(
      'predastore_s3_request_seconds',
      'Time from the headers of a request to the last byte of its reply',
      LATENCY_BUCKETS_S,
      ['operation'],
    );
    this.#received = metrics.counter('predastore_s3_received_bytes_total', 'Bytes of request bodies');
    this.#sent = metrics.counter('predastore_s3_sent_bytes_total', 'Bytes of reply bodies');
    this.#inFlight = metrics.gauge('predastore_s3_in_flight', 'S3 requests that have begun and not ended');
  }

  running(requests: number): void {
    this.#inFlight.set(requests);
  }

  finished({ operation, isLongPoll }: InFlight, status: number, elapsedMs: number): void {
    this.#requests.add(1, { operation, status: String(status) });
    if (!isLongPoll) this.#seconds.observe(elapsedMs / 1000, { operation });
  }

  received(bytes: number): void {
    if (bytes > 0) this.#received.add(bytes);
  }

  sent(bytes: number): void {
    if (bytes > 0) this.#sent.add(bytes);
  }
}

/**
 * Uses OpenTelemetry's attribute names. Keys are omitted, because traces may have other readers than the log.
 */
export function attributesOf(
  { operation, method, bucket, requestId }: InFlight,
  status: number,
): SpanAttributes {
  return {
    'rpc.system': 'aws-api',
    'rpc.method': operation,
    'http.request.method': method,
    'http.response.status_code': status,
    'aws.request_id': requestId,
    // An invalid name can be a presigned URL whose `?` was encoded.
    ...(isReadableBucketName(bucket) && { 'aws.s3.bucket': bucket }),
  };
}
