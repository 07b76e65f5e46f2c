// Nodes learn without asking which of them may lack shards.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { LackingNodes } from '../../../../src/cluster/health/lacking-nodes.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('a node is in doubt at first and while it lacks shards, and sound nodes send nothing', async () => {
  const [clock, lacking, listeners, sent] = [new TestClock(), new Set(), [], []];
  const connection = {
    publish: (subject, data) => {
      sent.push(subject);
      for (const { onMessage } of listeners) onMessage({ subject, data: Buffer.from(data) });
    },
    subscribe: (_subject, listener) => {
      listeners.push(listener);
      return { unsubscribe: () => undefined };
    },
  };
  const nodes = [1, 2].map(
    (self) =>
      new LackingNodes({ self, connection, clock, logger: silentLogger, isLacking: () => lacking.has(self) }),
  );
  const doubts = () => nodes.map((node) => [1, 2].filter((id) => node.has(id)));
  expect(doubts()).toEqual([[2], [1]]);
  await clock.advance(5_000);
  expect([doubts(), sent]).toEqual([[[], []], []]);
  lacking.add(2);
  expect(doubts()).toEqual([[], [2]]);
  await clock.advance(2_000);
  expect(doubts()).toEqual([[2], [2]]);
  await clock.advance(40_000);
  expect(doubts()).toEqual([[2], [2]]);
  lacking.clear();
  await clock.advance(40_000);
  expect(doubts()).toEqual([[], []]);
  await Promise.all(nodes.map((node) => node.stop()));
});
