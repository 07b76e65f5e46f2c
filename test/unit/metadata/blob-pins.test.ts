// A very slow client cannot keep space for ever. simulation/writers/long-reads.test.ts tests the other limits.

import { expect, test } from '@jest/globals';
import { BlobPins } from '../../../src/metadata/quorum/blob-pins.ts';
import { TestClock } from '../../support/test-clock.ts';

const STEP_MS = 10 * 60_000;

test('a pin ends after a day, although its read makes progress', async () => {
  const clock = new TestClock();
  const view = { decoded: { nodes: () => [{ id: 1 }] } };
  const pins = new BlobPins({ self: 1, view, clock, connection: { subscribe: () => ({}) } });
  const pin = pins.pin({ blobs: [{ write: 'read', nodes: [1] }] });
  const keys = ['unread', 'read'].map((writeId) => ({ writeId, index: 0 }));
  const pinned = () => pins.pinnedAmong(keys, new AbortController().signal);
  for (let steps = 0; steps < 24 * 6; steps += 1) {
    expect(await pinned()).toEqual([keys[1]]);
    await clock.advance(STEP_MS);
    pin.renew();
  }
  expect(await pinned()).toEqual([]);
});
