// A restored stream begins after the position of its view, so a rebuild must never move that back.

import { expect, test } from '@jest/globals';
import { ViewFiller } from '../../../../src/objects/recovery/view-filler.ts';
import { useRebuildBench, view } from '../../../support/rebuild-bench.ts';

useRebuildBench();

test('a view that has passed a truncated stream does not go back to the position of an older backup', async () => {
  const filler = new ViewFiller(view);
  await filler.reach(1_001);
  await filler.reach(501);
  expect(view.position.applied).toBe(1_001);
});
