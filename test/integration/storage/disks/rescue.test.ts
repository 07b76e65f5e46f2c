// The shards of a read-only disk are copied although some of them cannot be read.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import type { ShardKey } from '../../../../src/base/core/shard-key.ts';
import { DiskNode, systemError, WRITES } from '../../../support/disk-node.ts';
import { keyOf, store } from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

const [BAD, ...INTACT] = Array.from({ length: 20 }, (_, at) => keyOf(at + 1));

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
  node.plan.tickMs = 25;
  await node.start(2);
  await node.disks.all[1]!.use((target) =>
    Promise.all([BAD!, ...INTACT].map((key) => store(target, key, 300))),
  );
});
afterEach(async () => {
  jest.restoreAllMocks();
  await node.close();
});

/** Makes the second disk read-only. `onBad` runs whenever its first shard is about to be copied. */
function damage(onBad: () => void) {
  const stores = Object.getPrototypeOf(node.disks.all[1]!.store);
  const { record } = stores;
  jest.spyOn(stores, 'record').mockImplementation(async function (this: unknown, key: ShardKey) {
    if (key.writeId !== BAD!.writeId) return record.call(this, key);
    onBad();
    throw systemError('EIO');
  });
  node.fail(2, 'EROFS', WRITES);
}

const isRescued = async () => INTACT.every((key) => node.holders(key).includes(1));

test('the shards after one that fails the disk are copied when the disk returns', async () => {
  damage(() =>
    queueMicrotask(() =>
      node.disks.all[1]!.lookUp(() => {
        throw new PredastoreError('store-failed', 'injected');
      }),
    ),
  );
  await until(isRescued, 30_000);
  expect(node.events).toContain('disk 2 failed');
});

test('a shard that cannot be copied is retried alone, until the copy is complete', async () => {
  const verify = jest.spyOn(node.disks.all[0]!.store!, 'verify');
  const verified: number[] = [];
  damage(() => void verified.push(verify.mock.calls.length));
  await until(isRescued);
  const attempts = verified.length;
  await until(async () => verified.length >= attempts + 3);
  expect(verified.at(-1)).toBe(verified.at(-2));
  expect((await node.ask({})).moves[0]?.complete).toBe(false);
  jest.restoreAllMocks();
  await until(async () => (await node.ask({})).moves[0]?.complete === true);
  expect(node.holders(BAD!)).toEqual([1, 2]);
});
