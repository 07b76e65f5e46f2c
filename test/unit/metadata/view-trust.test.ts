// The view reports at once whatever ends or restores the trust in it. The peer proof's answer depends on that.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';

test('a new stream, a fence and a divergence are reported before they are stored', async () => {
  const directory = await mkdtemp(join(memoryDirectory(), 'predastore-view-'));
  const view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  try {
    let reported;
    view.onTrustChange = () => (reported = [view.stream, view.fence, view.unusable]);
    for (const [change, expected] of [
      [() => view.adopt('created'), ['created', '', undefined]],
      [() => view.raiseFence('recreated'), ['created', 'recreated', undefined]],
      [() => view.markDiverged('differs'), ['created', 'recreated', 'differs']],
    ]) {
      const storing = change();
      expect(reported).toEqual(expected);
      await storing;
    }
  } finally {
    await view.close();
    await rm(directory, { recursive: true });
  }
});
