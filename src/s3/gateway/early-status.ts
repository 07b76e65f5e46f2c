// Keeps a client from timing out while the store copies or deletes much data. Like AWS, the gateway sends
// status 200 before it knows the outcome, then spaces, and at last the document.
//
// The reply then lacks the headers of its outcome, such as the version id, so it begins as late as clients
// allow. Like every reply, it states its length (framed-response.ts). That length has room for the spaces and
// for the longest document, and more spaces fill what remains of it.
//
// Invariants:
//   1. The reply reaches its length only with the last byte of the document of a success.
//   2. A late error closes the connection. AWS sends an error document, but minio-go takes that for a
//      success, and `mc mv` then deletes the source.

import { assert } from '../../base/core/assert.ts';
import { LIST_KEYS_MAX } from '../../base/core/limits.ts';
import { whenResolved } from '../../base/core/maybe-promise.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { HttpExchange } from './http-exchange.ts';
import type { GatewayReply } from './operation.ts';
import { heldMsOf } from './request-gate.ts';
import { endWith } from './send-body.ts';
import { beginDocument } from './send-reply.ts';
import { unreadBodyOf, type SocketBody } from './socket-body.ts';
import { XML_DECLARATION } from './xml.ts';

/** The Java SDK gives up after 30 s of silence. A rate limit delays a copy by up to 20 s. */
const SILENCE_MAX_MS = 25_000;
const SPACE_INTERVAL_MS = 5_000;
const INTERVALS_PER_HOUR = 3_600_000 / SPACE_INTERVAL_MS;

/** Caddy, and nginx with `proxy_buffering`, pass a reply on only when it has filled a buffer of this size. */
const PROXY_BUFFER_BYTES = 4096;
/** For the first hour, the spaces fill such a buffer every 20 s. */
const BLOCK_BYTES = PROXY_BUFFER_BYTES / 4;
/** For two more days, they are single. After that the reply is silent until its outcome. */
const SINGLE_SPACES = 48 * INTERVALS_PER_HOUR;
const SPACES_MAX = PROXY_BUFFER_BYTES + INTERVALS_PER_HOUR * BLOCK_BYTES + SINGLE_SPACES;

/** The result of a copy, or the root element of a DeleteResult with the advice for a denied key. */
const RESULT_BYTES_MAX = 16 * 1024;
/** The elements, the error message and the marker's version id for one key. */
const ENTRY_BYTES_MAX = 512;
/** A `"` of the request returns as `&quot;`. */
const ESCAPED_BYTES_MAX = 6;
/** `<Object><Key>k</Key></Object>`. */
const ITEM_BYTES_MIN = 29;

/**
 * The operations whose duration grows with the data although no body travels, with the length of their
 * longest document. CompleteMultipartUpload is one commit, whatever the size of the object.
 */
const LONG_OPERATIONS: ReadonlyMap<string, (requestBytes: number) => number> = new Map([
  ['CopyObject', () => RESULT_BYTES_MAX],
  ['UploadPartCopy', () => RESULT_BYTES_MAX],
  ['DeleteObjects', deleteResultBytesMax],
]);

function deleteResultBytesMax(requestBytes: number): number {
  const entries = Math.min(LIST_KEYS_MAX, Math.ceil(requestBytes / ITEM_BYTES_MIN));
  return RESULT_BYTES_MAX + entries * ENTRY_BYTES_MAX + requestBytes * ESCAPED_BYTES_MAX;
}

export class EarlyStatus {
  readonly #exchange: HttpExchange;
  readonly #documentBytesMax: () => number;
  #timer: Timer;
  #crossOrigin: object | undefined;
  /** The length of the reply after the XML declaration; undefined until the status is sent. */
  #lengthBytes: number | undefined;
  #sentSpaces = 0;

  /** Undefined if the operation needs no early status. Call `cancel` as soon as the outcome is known. */
  static schedule(exchange: HttpExchange, operation: string, body: SocketBody): EarlyStatus | undefined {
    const bytesMaxFor = LONG_OPERATIONS.get(operation);
    if (bytesMaxFor === undefined) return undefined;
    const statedBytes = Number(exchange.request.headers['content-length'] ?? 0);
    return new EarlyStatus(exchange, () => bytesMaxFor(Math.max(statedBytes, body.receivedBytes)));
  }

  private constructor(exchange: HttpExchange, documentBytesMax: () => number) {
    this.#exchange = exchange;
    this.#documentBytesMax = documentBytesMax;
    void whenResolved(exchange.crossOrigin, (headers) => (this.#crossOrigin = headers));
    const silenceMs = Math.max(SPACE_INTERVAL_MS, SILENCE_MAX_MS - heldMsOf(exchange.request));
    this.#timer = exchange.clock.after(silenceMs, () => this.#keepWaiting());
  }

  get isSent(): boolean {
    return this.#lengthBytes !== undefined;
  }

  cancel(): void {
    this.#timer.cancel();
  }

  /** Completes the reply whose status is sent. If this throws, the reply is still incomplete. */
  finish({ status, xml }: GatewayReply): void {
    assert(status === 200 && xml !== undefined, 'only a success completes a reply with status 200');
    const document = Buffer.from(xml).subarray(XML_DECLARATION.length);
    const leftBytes = (this.#lengthBytes ?? 0) - this.#sentSpaces;
    assert(document.length <= leftBytes, 'a document fits into the length of its reply');
    const rest = Buffer.alloc(leftBytes, ' ');
    document.copy(rest, leftBytes - document.length);
    endWith(this.#exchange, rest);
  }

  #keepWaiting(): void {
    const { request, response, clock, continued } = this.#exchange;
    this.#timer = clock.after(SPACE_INTERVAL_MS, () => this.#keepWaiting());
    if (response.destroyed || response.writableNeedDrain) return;
    if (unreadBodyOf(request, continued()) !== 'none') return;
    const leftSpaces = SPACES_MAX - this.#sentSpaces;
    if (!this.isSent) {
      this.#lengthBytes = SPACES_MAX + this.#documentBytesMax();
      beginDocument(this.#exchange, { ...this.#crossOrigin }, this.#lengthBytes);
      this.#sendSpaces(PROXY_BUFFER_BYTES);
    } else if (leftSpaces > 0) this.#sendSpaces(leftSpaces > SINGLE_SPACES ? BLOCK_BYTES : 1);
  }

  #sendSpaces(count: number): void {
    this.#sentSpaces += count;
    this.#exchange.response.write(Buffer.alloc(count, ' '));
    this.#exchange.onSent(count);
  }
}
