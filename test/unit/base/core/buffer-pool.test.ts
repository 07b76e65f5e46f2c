import { expect, test } from '@jest/globals';
import { BufferPool } from '../../../../src/base/core/buffer-pool.ts';

const MIB = 1024 * 1024;
const isSame = (one, other) => one.buffer === other.buffer;

test('a buffer is reused only after every holder of a part has released it', () => {
  const pool = new BufferPool();
  const first = pool.take(60_000);
  const part = first.subarray(5, 100);
  pool.share(part);
  pool.give(first);
  expect(isSame(pool.take(60_000), first)).toBe(false);
  pool.give(part);
  const again = pool.take(59_000);
  expect([isSame(again, first), again.length]).toEqual([true, 59_000]);
  expect(isSame(pool.take(60_000), first)).toBe(false);
});

test('foreign memory is never handed out, and a double release is a bug', () => {
  const pool = new BufferPool();
  const foreign = Buffer.alloc(65_536);
  pool.give(foreign);
  const own = pool.take(65_536);
  expect(isSame(own, foreign)).toBe(false);
  pool.give(own);
  expect(() => pool.give(own)).toThrow('given back once');
});

test('a reference to a released buffer is a bug, because the next request may overwrite its bytes', () => {
  const pool = new BufferPool();
  const released = pool.take(65_536);
  pool.give(released);
  expect(() => pool.share(released)).toThrow('shared only before it is given back');
});

test('buffers of a burst are not kept, and do not block buffers of another size', () => {
  const pool = new BufferPool();
  const reused = (count, bytes) => {
    const burst = Array.from({ length: count }, () => pool.take(bytes));
    for (const buffer of burst) pool.give(buffer);
    const next = burst.map(() => pool.take(bytes));
    for (const buffer of next) pool.give(buffer);
    return next.filter((buffer) => burst.some((old) => isSame(old, buffer))).length;
  };
  expect(reused(200, MIB)).toBe(90);
  reused(8, MIB / 16);
  expect(reused(8, MIB / 16)).toBe(8);
});

test('two pools that exchange buffers allocate none, however many portions move in one direction', () => {
  const [sender, receiver] = [new BufferPool(), new BufferPool()];
  const moved = (bytes) => structuredClone(bytes, { transfer: [bytes.buffer] });
  const marks = Array.from({ length: 6 }, (_, turn) => {
    const portion = sender.takeAway(65_536);
    // Only the first two buffers get a mark.
    if (turn < 2) portion.fill(7 + turn);
    const received = moved(portion);
    const spare = receiver.adopt(received);
    if (spare !== undefined) sender.refill(moved(spare));
    receiver.give(received);
    return received[65_535];
  });
  expect(marks).toEqual([7, 8, 7, 8, 7, 8]);
});
