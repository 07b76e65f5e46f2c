// However long the windows of a reply are, a slow client has to take no more in the same time.

import { EventEmitter } from 'node:events';
import { expect, test } from '@jest/globals';
import { BorrowedBufferBody, releasing } from '../../../../src/base/core/body.ts';
import { sendBody } from '../../../../src/s3/gateway/send-body.ts';
import { nextTurn } from '../../../../src/base/platform/clock.ts';
import { SecuredSocket } from '../../../../src/base/platform/secured-socket.ts';

const IDLE_MS = 30_000;
const LENGTH_BYTES = 4 * 1024 * 1024;

async function* windows() {
  for (let at = 0; at < LENGTH_BYTES; at += 1024 * 1024) yield Buffer.alloc(1024 * 1024);
}

/** Sends to a client that takes so many bytes in the idle timeout. `queuedBytes` must leave the kernel before it takes a write. */
async function sendTo(bytesPerTimeout, { queuedBytes = 0 } = {}) {
  const timers = new Set();
  const clock = {
    after(delayMs, action) {
      const timer = { delayMs, action, cancel: () => timers.delete(timer) };
      timers.add(timer);
      return timer;
    },
  };
  const timeFor = (part) => (IDLE_MS * (part.length + queuedBytes)) / bytesPerTimeout;
  let [sentBytes, lastMs, outcome] = [0, 0, undefined];
  const response = Object.assign(new EventEmitter(), {
    write: (part, done) => clock.after(timeFor(part), done),
    end: (part) => (lastMs = timeFor(part)),
  });
  const socket = { setTimeout: (timeoutMs) => (outcome = timeoutMs < lastMs ? 'cut' : 'whole') };
  if (queuedBytes === 0) Object.setPrototypeOf(socket, SecuredSocket.prototype);
  const onSent = (bytes) => (sentBytes += bytes);
  const exchange = { request: { socket }, response, clock, idleTimeoutMs: IDLE_MS, onSent };
  const body = new BorrowedBufferBody(LENGTH_BYTES, windows());
  sendBody(exchange, body).catch(({ code }) => (outcome = code));
  while (outcome === undefined) {
    await nextTurn();
    // The timers of one window begin together.
    const [first] = [...timers].sort((a, b) => a.delayMs - b.delayMs);
    first?.cancel();
    first?.action();
  }
  return { outcome, isAllSent: sentBytes === LENGTH_BYTES };
}

test('a client that reads 9 KiB a second gets everything', async () => {
  expect(await sendTo(270 * 1024)).toEqual({ outcome: 'whole', isAllSent: true });
});

test('a client that reads less than 256 KiB within the timeout is disconnected', async () => {
  expect(await sendTo(240 * 1024)).toEqual({ outcome: 'cancelled', isAllSent: false });
});

test('a slow client also gets everything through a 4 MiB send queue that reports space when a third has drained', async () => {
  const queue = { queuedBytes: (4 * 1024 * 1024) / 3 };
  expect(await sendTo(270 * 1024, queue)).toEqual({ outcome: 'whole', isAllSent: true });
  expect(await sendTo(100 * 1024, queue)).toEqual({ outcome: 'cancelled', isAllSent: false });
});

test('a write that fails before the response closes ends the request and releases the source', async () => {
  const response = Object.assign(new EventEmitter(), {
    write: (_part, done) => setImmediate(done, new Error('EPIPE')),
  });
  const clock = { after: () => ({ cancel: () => undefined }) };
  const exchange = { request: { socket: {} }, response, clock, idleTimeoutMs: IDLE_MS, onSent: () => 0 };
  let isReleased = false;
  const source = releasing(windows(), () => (isReleased = true));
  await expect(sendBody(exchange, new BorrowedBufferBody(LENGTH_BYTES, source))).rejects.toMatchObject({
    code: 'cancelled',
  });
  expect(isReleased).toBe(true);
});

test('a fast client gets large windows in two writes each, and times out only when it stalls', async () => {
  const [timers, writes] = [[], []];
  const clock = {
    after(delayMs, action) {
      timers.push({ delayMs, action });
      return { cancel: () => undefined };
    },
  };
  const socket = Object.create(SecuredSocket.prototype, {
    isFast: { value: true },
    stalledMs: { value: 10_000, writable: true },
    gather: { value: (parts) => Buffer.concat(parts) },
  });
  const response = Object.assign(new EventEmitter(), { socket, write: (part) => writes.push(part.length) });
  const exchange = { request: { socket }, response, clock, idleTimeoutMs: IDLE_MS, onSent: () => 0 };
  async function* cells() {
    yield Array.from({ length: 64 }, () => Buffer.alloc(LENGTH_BYTES / 64));
  }
  const windowBytes = (isClientFast) => LENGTH_BYTES / (isClientFast ? 2 : 8);
  const sending = sendBody(exchange, { ...new BorrowedBufferBody(LENGTH_BYTES, cells()), windowBytes });
  await nextTurn();
  expect(writes).toEqual([(31 * LENGTH_BYTES) / 64, LENGTH_BYTES / 64]);
  timers[0].action();
  expect(timers.map(({ delayMs }) => delayMs)).toEqual([60_000, 50_000]);
  socket.stalledMs = 60_000;
  timers[1].action();
  await expect(sending).rejects.toMatchObject({ code: 'cancelled' });
});
