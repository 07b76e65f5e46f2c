import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { SHARD_IDLE_TIMEOUT_MS } from '../../../../src/base/core/limits.ts';
import { hashOf, keyOf, recordOf } from '../../../support/segment-stores.ts';
import { REMOTE, SELF, ShardNodes } from '../../../support/shard-nodes.ts';
import { TestClock } from '../../../support/test-clock.ts';

let clock: TestClock;
let nodes: ShardNodes;
/** Each ends one call of the store. */
let calls: ((result: unknown) => void)[];

beforeEach(async () => {
  clock = new TestClock();
  calls = [];
  const held = () => new Promise((resolve) => calls.push(resolve));
  const wrapStore = () => ({ append: held, putSmall: held, read: held });
  nodes = await ShardNodes.start({ clientClock: clock, serverClock: clock, wrapStore });
});
afterEach(async () => {
  for (const end of calls) end({});
  await nodes.close();
});

test('a local disk that hangs fails the start of an upload, which is aborted if it opens later', async () => {
  const [key, failed, abort] = [keyOf(1), jest.fn(), jest.fn()];
  nodes.client.put(SELF, { key, objectHash: hashOf(key), lengthBytes: 100_000 }).catch(failed);
  await clock.advance(SHARD_IDLE_TIMEOUT_MS + 1000);
  expect(failed.mock.calls).toMatchObject([[{ code: 'peer-stalled' }]]);
  calls[0]({ abort });
  await clock.advance(0);
  expect(abort).toHaveBeenCalledTimes(1);
});

describe.each([
  ['local', SELF],
  ['remote', REMOTE],
])('a %s disk', (_, node) => {
  function put(index: number) {
    const key = keyOf(index);
    const shard = { key, objectHash: hashOf(key), record: recordOf(key) };
    return nodes.client.putSmall(node, { ...shard, lengthBytes: 1, bytes: Buffer.alloc(1) });
  }

  test('with a long queue is waited for', async () => {
    const writes = Promise.all([1, 2, 3, 4].map(put));
    for (let call = 0; call < 4; call += 1) {
      await clock.advance(0.8 * SHARD_IDLE_TIMEOUT_MS);
      expect(nodes.client.isLeftOut(node, {}, Infinity)).toBe(false);
      calls[call]({});
    }
    expect(await writes).toHaveLength(4);
  });

  test('that hangs is left out of writes until it returns', async () => {
    const write = Promise.allSettled([put(1)]);
    await clock.advance(SHARD_IDLE_TIMEOUT_MS);
    expect(nodes.client.isLeftOut(node, {}, Infinity)).toBe(true);
    expect(nodes.client.hasHungDisk(node, {})).toBe(true);
    calls[0]({});
    await Promise.all([write, clock.advance(2000)]);
    expect(nodes.client.judgement(node)).toMatchObject({ condition: 'up', fault: undefined });
    expect(nodes.client.hasHungDisk(node, {})).toBe(false);
  });

  test('that hangs fails a download, whose reader is closed if it opens later', async () => {
    const opening = nodes.client.get(node, keyOf(1), { start: 0, end: 100_000 });
    const fails = expect(opening).rejects.toMatchObject({ code: 'peer-stalled' });
    await Promise.all([fails, clock.advance(SHARD_IDLE_TIMEOUT_MS + 1000)]);
    const close = jest.fn(async () => ({ done: true }));
    const chunks = { next: async () => ({ value: Buffer.alloc(1) }), return: close };
    calls[0]({
      stat: { lengthBytes: 100_000 },
      close,
      bytes: () => ({ [Symbol.asyncIterator]: () => chunks }),
    });
    await clock.advance(0);
    expect(close).toHaveBeenCalledTimes(1);
  });
});
