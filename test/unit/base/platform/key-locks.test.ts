import { expect, test } from '@jest/globals';
import { KeyLocks } from '../../../../src/base/platform/key-locks.ts';

test('a caller waits for earlier holders of the same key, and for no others', async () => {
  const turns = new KeyLocks();
  const order: string[] = [];
  let release = (): void => {};
  const held = new Promise<void>((resolve) => (release = resolve));
  const first = turns.run(['a'], async () => {
    await held;
    order.push('a1');
  });
  const second = turns.run(['a'], async () => void order.push('a2'));
  await turns.run(['b'], async () => void order.push('b1'));
  expect(order).toEqual(['b1']);
  release();
  await Promise.all([first, second]);
  expect(order).toEqual(['b1', 'a1', 'a2']);
});

test('a failure affects only its own caller, and no queue remains afterwards', async () => {
  const turns = new KeyLocks();
  const failing = turns.run(['a'], () => Promise.reject(new Error('lost')));
  const next = turns.run(['a'], () => Promise.resolve('won'));
  await expect(failing).rejects.toThrow('lost');
  expect(await next).toBe('won');
  expect(turns.size).toBe(0);
});
