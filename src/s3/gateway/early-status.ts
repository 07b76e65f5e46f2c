// Keeps a client from timing out while the store copies or deletes much data. Like AWS, the gateway sends
// status 200 before it knows the outcome, then spaces, and at last the document (send-reply.ts).
//
// The reply then lacks the headers of its outcome, such as the version id, so it begins as late as clients
// allow. A late error closes the connection. AWS sends an error document, but minio-go takes that for a
// success, and `mc mv` then deletes the source.

import type { Timer } from '../../base/platform/clock.ts';
import { whenResolved } from '../../base/core/maybe-promise.ts';
import type { HttpExchange } from './http-exchange.ts';
import { heldMsOf } from './request-gate.ts';
import { beginDocument } from './send-reply.ts';
import { unreadBodyOf } from './socket-body.ts';

/** The Java SDK gives up after 30 s of silence. A rate limit delays a copy by up to 20 s. */
const SILENCE_MAX_MS = 25_000;
const SPACE_INTERVAL_MS = 5_000;

/**
 * The operations whose duration grows with the data although no body travels. CompleteMultipartUpload is one
 * commit, whatever the size of the object.
 */
const LONG_OPERATIONS: ReadonlySet<string> = new Set(['CopyObject', 'UploadPartCopy', 'DeleteObjects']);

/** Undefined if the operation needs no early status. Cancel the result as soon as the outcome is known. */
export function scheduleEarlyStatus(exchange: HttpExchange, operation: string): Timer | undefined {
  if (!LONG_OPERATIONS.has(operation)) return undefined;
  const { request, response, clock } = exchange;
  let crossOrigin: object | undefined;
  void whenResolved(exchange.crossOrigin, (headers) => (crossOrigin = headers));
  const send = (): void => {
    timer = clock.after(SPACE_INTERVAL_MS, send);
    if (response.destroyed || unreadBodyOf(request, exchange.continued()) !== 'none') return;
    if (exchange.hasEarlyStatus !== true) beginDocument(exchange, { ...crossOrigin });
    else if (!response.writableNeedDrain) response.write(' ');
    exchange.hasEarlyStatus = true;
  };
  let timer = clock.after(Math.max(SPACE_INTERVAL_MS, SILENCE_MAX_MS - heldMsOf(request)), send);
  return { cancel: () => timer.cancel() };
}
