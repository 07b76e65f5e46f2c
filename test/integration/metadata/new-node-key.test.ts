// When a member may register with a new key, although no other node is left to accept it.

import { cp, rename } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { DescribedNode } from '../../support/described-node.ts';

const REJECTED = { code: 'peer-rejected' };

let one;
const register = (peerId, { port = 7000, isRecovered = false } = {}) =>
  one.plane.members.register({ v: 1, id: 1, host: 'h', port, peerId, startedAt: 's' }, isRecovered);

beforeEach(async () => {
  one = await DescribedNode.create();
  await one.start(1);
  await register('first');
});
afterEach(() => one.close());

test('a recovered node may register a new key', async () => {
  await expect(register('second')).rejects.toMatchObject(REJECTED);
  await register('second', { isRecovered: true });
  expect(one.plane.members.list()).toMatchObject([{ peerId: 'second' }]);
});

test('after a restore of the metadata, a node may register a new key once, at its old address', async () => {
  const { view } = one.node.directory;
  await one.stop();
  await cp(view, `${view}.kept`, { recursive: true });
  await one.loseMetadata();
  await rename(`${view}.kept`, view);
  await one.start(0, { restores: true });
  await expect(register('second', { port: 7001 })).rejects.toMatchObject(REJECTED);
  await register('second');
  await expect(register('third')).rejects.toMatchObject(REJECTED);
});
