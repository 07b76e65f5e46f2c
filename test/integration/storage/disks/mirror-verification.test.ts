// A node verifies its view before a new mirror replaces the previous one, and a scrub verifies the mirror.

import { readFile, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { MIRROR_FILE, MirrorAppender } from '../../../../src/cluster/disks/mirror/mirror-format.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { corruptView } from '../../../support/corrupt-view.ts';
import { DescribedNode } from '../../../support/described-node.ts';
import { someObject } from '../../../support/sample-records.ts';
import { until } from '../../../support/until.ts';

let one;
beforeEach(async () => {
  one = await DescribedNode.create();
  await one.start(2);
  await one.untilMirrors('current');
});
afterEach(async () => {
  jest.restoreAllMocks();
  await one.close();
});

test('unnoticed corruption of the view is found, and does not reach the mirror', async () => {
  const { mirrors } = one.carried;
  const record = someObject({ meta: { colour: 'vermilion' } });
  await one.plane.objects.put({ bucketId: 'b', key: 'k' }, record, 'any');
  await corruptView(one.opened, 'vermilion');
  const path = join(one.node.path(2), MIRROR_FILE);
  const before = await readFile(path);
  // The next tick begins a new mirror.
  await mirrors.stop();
  await until(async () => mirrors.status.state !== 'writing');
  expect((await readFile(path)).subarray(0, before.length).equals(before)).toBe(true);
  expect(mirrors.status.problem).toContain('corrupt record');
  expect((await one.plane.status()).isViewDamaged).toBe(true);
});

test('changes do not wait in memory for a slow verification', async () => {
  const changes = jest.spyOn(MirrorAppender.prototype, 'changes');
  const check = jest.spyOn(View.prototype, 'check').mockImplementation(async () => {
    changes.mockClear();
    await one.put('meanwhile');
    await until(async () => changes.mock.calls.length > 0);
  });
  await one.carried.mirrors.stop();
  await one.untilMirrors('current');
  expect(check).toHaveBeenCalledTimes(1);
});

test('a scrub reads a mirror that was completed after the last tick', async () => {
  const { mirrors } = one.carried;
  await mirrors.stop();
  mirrors.tick();
  jest.spyOn(mirrors, 'tick').mockReturnValue(undefined);
  await one.untilMirrors('current');
  await truncate(join(one.node.path(2), MIRROR_FILE), 1_000);
  expect(await mirrors.scrub(new AbortController().signal)).toBe(1);
});
