// Sends the body of a reply, with backpressure.
//
// Invariants:
//   1. A 2xx reply ends normally only if its whole body was written and the source ended without an error.
//      Otherwise the connection is closed, so that no client mistakes a truncated body for a complete one.
//   2. A client that reads nothing times out, and the source is stopped. A client that reads 256 KiB in every
//      BODY_IDLE_TIMEOUT_MS never times out.

import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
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
  return body.fill === undefined ? sendPortions(exchange, body) : sendFilled(exchange, body, body.fill);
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
    else await written(exchange, chunk);
  }
  if (sent !== body.lengthBytes) throw new PredastoreError('internal', 'a body is shorter than it said');
  endWith(exchange, last);
}

/**
 * Fills one window while the previous one is being sent. A body with short windows uses only one at a time.
 */
async function sendFilled(
  exchange: HttpExchange,
  { lengthBytes, bytes, windowBytes = () => WINDOW_BYTES }: OutgoingBody,
  fill: NonNullable<OutgoingBody['fill']>,
): Promise<void> {
  let left = lengthBytes;
  try {
    let leaving: Promise<void> | undefined;
    while (left > 0) {
      if (windowBytes() < WINDOW_BYTES) await leaving;
      const window = bodyBuffers.take(Math.min(left, windowBytes()));
      const part = window.subarray(0, await fill(window));
      await leaving;
      left -= part.length;
      // A window whose write never completes is not returned to the pool, because the socket may still read
      // it.
      const giveBack = (): void => bodyBuffers.give(window);
      if (left === 0) endWith(exchange, part, giveBack);
      else {
        leaving = written(exchange, part).then(giveBack);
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

/** Writes a part of a body, and waits until the socket has taken it. */
function written(exchange: HttpExchange, part: Uint8Array): Promise<void> {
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
    const timer = lagFree(clock).after(timeoutMs, () => {
      settle();
      reject(new PredastoreError('cancelled', `the client stalled reading the reply for ${timeoutMs} ms`));
    });
    response.on('close', onClose);
    exchange.onSent(part.length);
    const isTaken = response.write(part, (error) => {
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
