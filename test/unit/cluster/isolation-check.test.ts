// When a node leaves the requests of a shared NATS system to the others.

import { expect, test } from '@jest/globals';
import { IsolationCheck } from '../../../src/cluster/members/isolation-check.ts';
import { TestClock } from '../../support/test-clock.ts';

test.each([
  ['a node that reaches nothing is isolated', { answering: [] }, true],
  ['a node that waits for an election is not isolated', { answering: [3] }, false],
  ['the only metadata member is not isolated without its peers', { answering: [], isReadable: true }, false],
  ['a single node with slow metadata is not isolated', { peers: [] }, false],
  ['a node that has lost its external servers is isolated', { peers: [], isConnected: false }, true],
])('%s', async (_name, { peers = [2, 3], answering, isReadable, isConnected = true }, expected) => {
  const clock = new TestClock();
  const check = new IsolationCheck({
    clock,
    isConnected: () => isConnected,
    peers: () => peers,
    answers: async (node, timeoutMs) => answering.includes(node) || clock.sleep(timeoutMs).then(() => false),
    readMetadata: () => clock.sleep(isReadable ? 0 : 60_000),
  });
  let isIsolated;
  void check.isIsolated().then((found) => (isIsolated = found));
  for (let tick = 0; tick < 12; tick += 1) await clock.advance(250);
  expect(isIsolated).toBe(expected);
});
