// Sends the body of a reply, with backpressure.
//
// Invariants:
//   1. A 2xx reply ends normally only if its whole body was written and the source ended without an error.
//      Otherwise the connection is closed, so that no client mistakes a truncated body for a complete one.
//   2. A client that reads nothing times out, and the source is stopped. A client that reads 256 KiB in every
//      BODY_IDLE_TIMEOUT_MS never times out.

import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { present } from '../../base/core/assert.ts';
import { BufferBody, type OutgoingBody } from '../../base/core/body.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { lagFree } from '../../base/platform/clock.ts';
import { SecuredSocket } from '../../base/platform/secured-socket.ts';
import { settled } from '../../base/platform/task.ts';
import type { HttpExchange } from './http-exchange.ts';

/** Each write to a socket wakes two threads, and costs some 50 µs beside its bytes. */
const WINDOW_BYTES = 512 * 1024;
/** The bytes that a client must receive within the idle timeout. */
const PROGRESS_BYTES = 256 * 1024;
/**
 * Linux lets a send queue grow to 4 MiB, and reports room only after a third of it has left. The native TLS
 * front keeps that queue short, but Node.js cannot.
 */
const UNREPORTED_BYTES = 1536 * 1024;

export function sendBody(exchange: HttpExchange, body: OutgoingBody): MaybePromise<void> {
  if (body instanceof BufferBody) {
    endWith(exchange, body.buffer, () => bodyBuffers.give(body.buffer));
    return undefined;
  }
  if (body.retain !== undefined && !exchange.response.destroyed)
    exchange.response.once('close', body.retain());
  return body.take === undefined ? sendPortions(exchange, body) : sendWindows(exchange, body, body.take);
}

async function sendPortions(exchange: HttpExchange, body: OutgoingBody): Promise<void> {
  const { response } = exchange;
  let sent = 0;
  let last: Uint8Array | undefined;
  for await (const chunk of body.bytes) {
    if (response.destroyed) throw wentAway();
    sent += chunk.length;
    if (sent > body.lengthBytes) throw new PredastoreError('internal', 'a body is longer than it said');
    // Hold back the last bytes until the source has ended without an error.
    if (sent === body.lengthBytes) last = chunk;
    else await written(exchange, [chunk]);
  }
  if (sent !== body.lengthBytes) throw new PredastoreError('internal', 'a body is shorter than it said');
  endWith(exchange, last);
}

/**
 * Takes one window while the previous one is being sent. A body with short windows has only one at a time.
 */
async function sendWindows(
  exchange: HttpExchange,
  { lengthBytes, bytes, windowBytes = () => WINDOW_BYTES }: OutgoingBody,
  take: NonNullable<OutgoingBody['take']>,
): Promise<void> {
  let left = lengthBytes;
  try {
    let leaving: Promise<void> | undefined;
    while (left > 0) {
      if (windowBytes() < WINDOW_BYTES) await leaving;
      const isFast = left > WINDOW_BYTES && nativeSocketOf(exchange)?.isFast === true;
      const window = await take(Math.min(left, windowBytes(isFast)));
      await leaving;
      left -= window.length;
      // A window whose write never completes is not returned to the pool, because the socket may still read
      // it.
      const giveBack = (): void => window.release();
      if (left === 0) endWith(exchange, writeAllButLast(exchange, window.parts), giveBack);
      else {
        leaving = written(exchange, window.parts).then(giveBack);
        settled(leaving, 'the next turn of the loop awaits it');
      }
    }
    if (lengthBytes === 0) endWith(exchange, undefined);
  } finally {
    if (left > 0) await bytes[Symbol.asyncIterator]().return?.();
  }
}

/**
 * Ends the response. The socket sends the rest as long as it makes progress, and then the keep-alive timeout
 * applies.
 */
export function endWith(
  { request, response, idleTimeoutMs, onSent }: HttpExchange,
  last: Uint8Array | undefined,
  onTaken?: () => void,
): void {
  response.end(last, onTaken);
  if (last !== undefined) onSent(last.length);
  if (request.socket.writableNeedDrain) readInOrder(request.socket);
  if (!response.writableFinished) request.socket.setTimeout(sendTimeoutMs(request.socket, idleTimeoutMs));
}

/** The time that the slowest accepted client may need before the socket reports that a write is done. */
function sendTimeoutMs(socket: Socket, idleTimeoutMs: number): number {
  const bytes = WINDOW_BYTES + (socket instanceof SecuredSocket ? 0 : UNREPORTED_BYTES);
  return (idleTimeoutMs * bytes) / PROGRESS_BYTES;
}

/**
 * While a reply is blocked, Node pauses a connection on which the next request arrives. If Node terminates
 * TLS itself, its parser bypasses the paused stream and fails with HPE_PAUSED. Attaching a reader routes the
 * bytes through the stream. That costs CPU, so only connections with large replies do it.
 */
function readInOrder(socket: Socket): void {
  if (!(socket instanceof TLSSocket) || inOrder.has(socket)) return;
  inOrder.add(socket);
  socket.once('data', () => undefined);
}

const inOrder = new WeakSet<Socket>();

/** A response has no socket while it waits behind another one of its connection. */
function nativeSocketOf({ response }: HttpExchange): SecuredSocket | undefined {
  return response.socket instanceof SecuredSocket ? response.socket : undefined;
}

/**
 * Writes and counts the parts, except for a last chunk, which it returns. Node.js passes the writes of one
 * tick to the socket together.
 */
function writeAllButLast(exchange: HttpExchange, parts: readonly Uint8Array[]): Uint8Array {
  const { response, onSent } = exchange;
  const others = parts.slice(0, -1);
  const socket = nativeSocketOf(exchange);
  if (socket === undefined || response.chunkedEncoding || others.length < 2)
    for (const part of others) response.write(part);
  else response.write(socket.gather(others));
  onSent(others.reduce((sum, { length }) => sum + length, 0));
  return present(parts.at(-1), 'the last part of a window');
}

/** Writes parts of a body, and waits until the socket has taken them. */
function written(exchange: HttpExchange, parts: readonly Uint8Array[]): Promise<void> {
  const { request, response, clock, idleTimeoutMs } = exchange;
  const timeoutMs = sendTimeoutMs(request.socket, idleTimeoutMs);
  if (response.destroyed) return Promise.reject(wentAway());
  return new Promise((resolve, reject) => {
    const settle = (): void => {
      timer.cancel();
      response.off('close', onClose);
    };
    const onClose = (): void => {
      settle();
      reject(wentAway());
    };
    const onTimeout = (): void => {
      // The native front reports the progress within a window of more than WINDOW_BYTES.
      const leftMs = timeoutMs - (nativeSocketOf(exchange)?.stalledMs ?? timeoutMs);
      if (leftMs > 0) {
        timer = lagFree(clock).after(leftMs, onTimeout);
        return;
      }
      settle();
      reject(new PredastoreError('cancelled', `the client stalled reading the reply for ${timeoutMs} ms`));
    };
    let timer = lagFree(clock).after(timeoutMs, onTimeout);
    response.on('close', onClose);
    const last = writeAllButLast(exchange, parts);
    exchange.onSent(last.length);
    const isTaken = response.write(last, (error) => {
      settle();
      // A failed write calls back before the response emits `close`.
      if (error instanceof Error) reject(wentAway());
      else resolve();
    });
    if (!isTaken) readInOrder(request.socket);
  });
}

function wentAway(): PredastoreError {
  return new PredastoreError('cancelled', 'the client went away');
}
