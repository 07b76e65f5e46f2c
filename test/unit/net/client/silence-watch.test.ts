// A call waits on a node whose answers to probes do not arrive, while another node answers at once.

import { expect, test } from '@jest/globals';

import type { LocatedNode, NodeLocator } from '../../../../src/net/client/node-locator.ts';
import { CONFIRM_MS, SilenceWatch } from '../../../../src/net/client/silence-watch.ts';
import { TestClock } from '../../../support/test-clock.ts';

const [PUT, GET, OTHER] = ['aaaaaaaa01', 'aaaaaaaa02', 'bbbbbbbb01'];

test.each([
  ['waits while a download from its node moves', GET, false, 22_250],
  ['is not held by a download from another node', OTHER, false, 2_250],
  ['leaves a node that has left the queue group', GET, true, 3_250],
])('a write %s', async (_, downloadFrom, hasLeft, expectedMs) => {
  const clock = new TestClock();
  const ask = (subject: string, _kind: string, answer: (node: Partial<LocatedNode>) => void): void => {
    if (subject === 'put') answer({ suffix: OTHER, hasLeft: false });
    else if (hasLeft) answer({ suffix: PUT, hasLeft });
  };
  const watch = new SilenceWatch({ ask, noteSilence() {} } as unknown as NodeLocator, clock);
  const silentMs: number[] = [];
  const onSilent = (): number => silentMs.push(clock.monotonicMs());
  watch.watch({ subject: 'put', suffix: PUT, confirmMs: CONFIRM_MS.repeatable, onSilent, progress: () => 0 });
  const progress = (): number => Math.min(20_000, clock.monotonicMs());
  watch.watch({ subject: 'get', suffix: downloadFrom, confirmMs: undefined, onSilent, progress });
  await clock.advance(30_000);
  expect(silentMs).toEqual([expectedMs]);
});
