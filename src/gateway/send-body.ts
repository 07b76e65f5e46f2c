// Sending the body of a reply, with back-pressure.
//
// Invariants:
//  1. A 2xx with a body ends properly only when every byte of it was written and its source ended without an
//     error; otherwise the connection is cut, so that no client takes a part for the whole.
//  2. A client that reads nothing is given up, after two BODY_IDLE_TIMEOUT_MS at most, and the source is
//     stopped.

import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { OutgoingBody } from '../core/body.ts';
import { bodyBuffers } from '../core/buffer-pool.ts';
import { PredastoreError } from '../core/errors.ts';
import { settled } from '../platform/supervise.ts';
import type { HttpExchange } from './http-exchange.ts';

/** Each write to a socket wakes two threads, and costs some 50 µs beside its bytes. */
const WINDOW_BYTES = 512 * 1024;
/** What a client has to take within the idle timeout. */
const PROGRESS_BYTES = 256 * 1024;

export async function sendBody(exchange: HttpExchange, body: OutgoingBody): Promise<void> {
  if (body.fill === undefined) await sendPortions(exchange, body);
  else await sendFilled(exchange, body, body.fill);
}

async function sendPortions(exchange: HttpExchange, body: OutgoingBody): Promise<void> {
  const { response } = exchange;
  let sent = 0;
  let last: Uint8Array | undefined;
  for await (const chunk of body.bytes) {
    if (response.destroyed) throw wentAway();
    sent += chunk.length;
    if (sent > body.lengthBytes) throw new PredastoreError('internal', 'a body is longer than it said');
    // The last bytes wait until the source has ended well.
    if (sent === body.lengthBytes) last = chunk;
    else await written(exchange, chunk);
  }
  if (sent !== body.lengthBytes) throw new PredastoreError('internal', 'a body is shorter than it said');
  endWith(exchange, last);
}

/** Sends by turns from two windows: one is filled while the other one is on its way. */
async function sendFilled(
  exchange: HttpExchange,
  { lengthBytes, bytes }: OutgoingBody,
  fill: NonNullable<OutgoingBody['fill']>,
): Promise<void> {
  let left = lengthBytes;
  try {
    let leaving: Promise<void> | undefined;
    while (left > 0) {
      const window = bodyBuffers.take(Math.min(left, WINDOW_BYTES));
      const part = window.subarray(0, await fill(window));
      await leaving;
      left -= part.length;
      // A window that never leaves is lost to the others: the socket may still read it.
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
 * What the socket has not taken is left to it, for as long as it moves; when it is done a socket kept open
 * has a timeout of its own.
 */
export function endWith(
  { request, response, idleTimeoutMs, onSent }: HttpExchange,
  last: Uint8Array | undefined,
  onTaken?: () => void,
): void {
  response.end(last, onTaken);
  if (last !== undefined) onSent(last.length);
  if (request.socket.writableNeedDrain) readInOrder(request.socket);
  if (!response.writableFinished) request.socket.setTimeout(patienceMs(idleTimeoutMs, last?.length ?? 0));
}

/** A socket tells of whole windows only: a slow client gets the time that a long one takes. */
function patienceMs(idleTimeoutMs: number, lengthBytes: number): number {
  return idleTimeoutMs * Math.max(1, Math.ceil(Math.min(lengthBytes, WINDOW_BYTES) / PROGRESS_BYTES));
}

/**
 * While a reply is stuck, Node pauses a connection on which the next request arrives. Where it ends TLS itself,
 * its parser gets the bytes past the stream, paused or not, and fails (HPE_PAUSED). A reader of the stream makes
 * it take that way, too. It costs CPU: only connections with large replies pay for it.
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
  const timeoutMs = patienceMs(idleTimeoutMs, part.length);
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
    const timer = clock.after(timeoutMs, () => {
      settle();
      reject(new PredastoreError('cancelled', `the client read next to nothing for ${timeoutMs} ms`));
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
