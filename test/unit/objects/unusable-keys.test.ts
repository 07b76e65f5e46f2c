// What a site reports of the versions under a KMS key that was disabled or removed.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { UnusableKeys } from '../../../src/objects/maintenance/lost/unusable-keys.ts';
import { TestClock } from '../../support/test-clock.ts';

const under = (id, bucketId) => ({ bucketId, size: 1, kms: { key: `arn:aws:kms:r:1:key/${id}` } });

function start() {
  const clock = new TestClock();
  const records = new Map(['a', 'b'].map((id) => [id, { id, state: 'enabled', revision: 1 }]));
  const site = { clock, versions: [under('a', 'one'), under('b', 'two')], searches: 0, searchMs: 10 };
  const keys = {
    get: (id) => records.get(id),
    unordered: () => [...records.values()],
    revisionOf: (id) => records.get(id).revision,
    versionUses: () => [site.versions],
  };
  const beginFastScan = () => {
    site.searches += 1;
    return { rest: () => clock.sleep(site.searchMs) };
  };
  site.keys = new UnusableKeys({ keys, clock, logger: silentLogger, scheduler: { beginFastScan } });
  site.set = (id, state) => records.set(id, { id, state, revision: records.get(id).revision + 1 });
  site.count = async () => (await Promise.all([site.keys.count(), clock.advance(1_000)]))[0];
  return site;
}

test.each(['disabled', 'deleting', 'deleted'])(
  'a key that is %s concerns only its own buckets',
  async (state) => {
    const site = start();
    expect([await site.count(), site.searches]).toEqual([{ isComplete: true, buckets: {} }, 0]);
    site.set('a', state);
    expect(await site.count()).toEqual({ isComplete: true, buckets: { one: expect.any(String) } });
    expect(site.versions.map((version) => site.keys.encrypt(version))).toEqual([true, false]);
  },
);

test('the report is news each time that a key is disabled, and ends with its versions', async () => {
  const site = start();
  site.set('a', 'disabled');
  const first = await site.count();
  expect([await site.count(), site.searches]).toEqual([first, 1]);
  for (const state of ['enabled', 'disabled']) site.set('a', state);
  expect(await site.count()).not.toEqual(first);
  site.versions.shift();
  await site.clock.advance(10_000);
  await site.count();
  expect(await site.count()).toEqual({ isComplete: true, buckets: {} });
});

test('a long search confirms nothing before it has ended', async () => {
  const site = start();
  site.set('a', 'disabled');
  await site.count();
  site.searchMs = 5_000;
  site.set('b', 'disabled');
  expect((await site.count()).isComplete).toBe(false);
  await site.clock.advance(5_000);
  expect(Object.keys((await site.count()).buckets)).toEqual(['one', 'two']);
});
