// Objects and their replicas after the clock of a site was wrong.

import { afterEach, describe, expect, test } from '@jest/globals';
import { DAY_MS } from '../../../src/base/platform/clock.ts';
import { World } from './world.ts';

const MINUTE_MS = 60_000;
let world;

afterEach(() => world.stop());

async function sitesOf(routes, options) {
  world = await World.create('sites', routes, options);
  return world.sites;
}

const put = (site, text, more) => world.run(site.put('k', text, more));
const tag = (site, Key, Value, more) =>
  site.ask('PutObjectTagging', { Key, Tagging: { TagSet: [{ Key: 'tag', Value }] }, ...more });
const records = async (site) => (await site.versions()).map(({ record }) => record);

describe('after a clock that was a year ahead is corrected', () => {
  async function whileAhead(action) {
    const { clock } = world;
    clock.nowMs = () => clock.monotonicMs() + 365 * DAY_MS;
    const result = await action();
    delete clock.nowMs;
    return result;
  }

  test('a new version has the right date, and its default retention counts from that', async () => {
    const { A } = await sitesOf(['AB'], { bucket: { ObjectLockEnabledForBucket: true } });
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } };
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule };
    await A.ask('PutObjectLockConfiguration', { ObjectLockConfiguration });
    await whileAhead(() => put(A, 'early', { ChecksumAlgorithm: 'CRC32' }));
    await put(A, 'later', { ChecksumAlgorithm: 'CRC32' });
    await A.ask('DeleteObject', { Key: 'k' });
    const [marker, later] = await records(A);
    const daysTo = (time) => Math.ceil((Date.parse(time) - world.clock.nowMs()) / DAY_MS) + 0;
    expect([marker.modified, later.modified, later.retention.until].map(daysTo)).toEqual([0, 0, 1]);
  });

  test('a cache that has an object from that time gets its replacement', async () => {
    const { A } = await sitesOf(['AB']);
    await whileAhead(() => put(A, 'early'));
    const cached = { Key: 'k', IfModifiedSince: (await A.ask('HeadObject', { Key: 'k' })).LastModified };
    const { ETag } = await put(A, 'later');
    expect(await A.ask('HeadObject', cached)).toMatchObject({ ETag });
  });

  test.each([
    ['a retry', ({ A }) => world.settle().then(() => A.retry()), 'early'],
    ['a later change', ({ A }) => tag(A, 'k', 'later'), 'later'],
  ])('%s replicates the tags that were changed in that time', async (_title, act, value) => {
    const { A, B } = await sitesOf(['AB']);
    await world.replicate();
    await put(A, 'text');
    await world.settle();
    await whileAhead(() => tag(A, 'k', 'early'));
    await act({ A });
    await world.settle();
    expect(await records(B)).toMatchObject([{ tags: { tag: value } }]);
  });

  test('versions of a key fail to replicate until those since that time are deleted', async () => {
    const { A, B } = await sitesOf(['AB']);
    await world.replicate();
    const versions = [await whileAhead(() => put(A, 'early')), await put(A, 'later')];
    await world.settle();
    expect(await records(A)).toMatchObject([{ replication: 'FAILED' }, { replication: 'FAILED' }]);
    for (const { VersionId } of versions) await world.run(A.ask('DeleteObject', { Key: 'k', VersionId }));
    const { VersionId } = await put(A, 'later');
    await world.settle();
    expect(await records(B)).toMatchObject([{ versionId: VersionId }]);
  });

  test('a replica that was changed in that time takes new changes of its source', async () => {
    const { A, B } = await sitesOf(['AB']);
    await world.replicate();
    await put(A, 'text');
    await world.settle();
    await whileAhead(() => tag(B, 'k', 'early'));
    await tag(A, 'k', 'later');
    await world.clock.advance(MINUTE_MS);
    await world.settle();
    expect(await records(B)).toMatchObject([{ tags: { tag: 'later' } }]);
  });
});
