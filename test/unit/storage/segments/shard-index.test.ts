// Short reads look a shard up once, and still follow every change of its row.

import { expect, test } from '@jest/globals';
import { NO_CHANGE, ShardIndex } from '../../../../src/storage/segments/index/shard-index.ts';
import { hashOf, keyOf } from '../../../support/segment-stores.ts';

const key = keyOf(1);
const entryIn = (segment) => ({
  key,
  objectHash: hashOf(key),
  extent: {
    format: 2,
    segment,
    offset: 64,
    isInline: false,
    shardNumber: 1,
    lengthBytes: 9,
    keyEpoch: 1,
    salt: '00'.repeat(16),
  },
  rowOffset: 64,
  rowBytes: 64,
});

/** A transaction stores its rows after `beforeCommit`, and then reports `failure`. */
async function indexWithShard() {
  const state = { lookups: 0, beforeCommit: () => undefined, failure: undefined };
  const table = (rows = new Map()) => ({
    get: (name) => ((state.lookups += 1), rows.get(name.toString('hex'))),
    put: (name, row) => rows.set(name.toString('hex'), row),
    remove: (name) => rows.delete(name.toString('hex')),
  });
  const write = async (work) => {
    await Promise.resolve();
    state.beforeCommit();
    work();
    if (state.failure !== undefined) throw state.failure;
  };
  const index = ShardIndex.open('', () => ({ shards: table(), segments: table(), about: table(), write }));
  await index.apply({ ...NO_CHANGE, put: [entryIn(1)] });
  return { index, state };
}

test('many reads of a shard make one lookup', async () => {
  const { index, state } = await indexWithShard();
  for (let read = 0; read < 10; read += 1) expect(index.getCached(key)).toEqual(entryIn(1));
  expect(state.lookups).toBe(1);
});

test('a read during a move or a deletion does not keep the old row', async () => {
  const { index, state } = await indexWithShard();
  state.beforeCommit = () => index.getCached(key);
  await index.apply({ ...NO_CHANGE, put: [entryIn(2)] });
  expect(index.getCached(key)).toEqual(entryIn(2));
  await index.apply({ ...NO_CHANGE, remove: [key] });
  expect(index.getCached(key)).toBeUndefined();
});

test('after a failed transaction, reads see what the table has', async () => {
  const { index, state } = await indexWithShard();
  index.getCached(key);
  state.failure = new Error('the sync has failed');
  await expect(index.apply({ ...NO_CHANGE, put: [entryIn(2)] })).rejects.toThrow();
  expect(index.getCached(key)).toEqual(entryIn(2));
});
