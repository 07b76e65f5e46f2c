import { expect, test } from '@jest/globals';
import { ReadPacer } from '../../../../src/net/bus/read-pacer.ts';

function bench() {
  const socket = { isPaused: false, writableLength: 0, destroyed: false };
  Object.assign(socket, { pause: () => (socket.isPaused = true), resume: () => (socket.isPaused = false) });
  const clock = { nowMs: 0, timer: undefined };
  const pacer = new ReadPacer(socket, {
    monotonicMs: () => clock.nowMs,
    after: (delayMs, action) => (clock.timer = { delayMs, action }),
  });
  const read = (tookMs) => {
    pacer.begin();
    clock.nowMs += tookMs;
    pacer.end();
  };
  const runTimer = () => {
    clock.nowMs += clock.timer.delayMs;
    clock.timer.action();
  };
  return { socket, clock, read, runTimer };
}

test('reads that never end take a quarter of the time', () => {
  const { socket, clock, read, runTimer } = bench();
  for (let n = 0; n < 1_000; n += 1) {
    read(5);
    if (socket.isPaused) runTimer();
  }
  expect(5_000 / clock.nowMs).toBeCloseTo(0.25, 2);
});

test('lighter traffic is never paused', () => {
  const { socket, clock, read } = bench();
  for (let n = 0; n < 1_000; n += 1) {
    read(20);
    clock.nowMs += 70;
  }
  expect(socket.isPaused).toBe(false);
});

test('nothing is read while the server leaves replies unread', () => {
  const { socket, read, runTimer } = bench();
  socket.writableLength = 9 * 1024 * 1024;
  read(0);
  runTimer();
  expect(socket.isPaused).toBe(true);
  socket.writableLength = 0;
  runTimer();
  expect(socket.isPaused).toBe(false);
});
