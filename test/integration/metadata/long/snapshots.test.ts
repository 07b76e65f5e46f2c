// Snapshots over a real NATS server: numbering, repair of retained records, guards and the collector.

import { afterEach, expect, jest, test } from '@jest/globals';
import { VERSION_3_CAPABILITIES } from '../../../../src/contracts/cluster-version.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { someBlob, someObject } from '../../../support/sample-records.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const planes = new MetadataPlanes();
let nats;

afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

async function openPlanes(count, overrides = {}) {
  nats = await startNats();
  const opened = [];
  for (let id = 1; id <= count; id += 1) opened.push(await planes.open(nats.urls, id, undefined, overrides));
  return opened;
}

const register = ({ plane }, id) =>
  plane.members.register({
    v: 1,
    id,
    host: 'h',
    port: id,
    peerId: `p${id}`,
    startedAt: '2026-01-01T00:00:00.000Z',
    capabilities: VERSION_3_CAPABILITIES,
  });
const at = (key) => ({ bucketId: 'b1', key });
const put = (plane, key, record = someObject()) => plane.objects.put(at(key), record, 'any');
const read = (plane, snapshot, key) => plane.snapshots.object({ snapshot, ...at(key) });
const recordOf = (number) => ({
  ...{ v: 1, number, account: '111122223333', created: '2026-01-01T00:00:00.000Z' },
  buckets: [{ id: 'b1', name: 'photos', account: '111122223333' }],
});
const take = async (plane) => (await plane.snapshots.create(recordOf)).record.number;
const remove = (plane, number) => plane.snapshots.change(number, () => undefined);
const retainedCount = async (plane) => {
  await plane.usage.catchUp();
  return plane.usage.of('b1').snapshotObjects;
};
const toNode = (node) => (blob) => ({ ...blob, nodes: [node, 2, 3] });

test('concurrent creations get distinct numbers and see each other, and no number is used again', async () => {
  const [one, two] = (await openPlanes(2)).map(({ plane }) => plane);
  const create = (plane) =>
    plane.snapshots.create((number, existing) => ({ ...recordOf(number), name: `after ${existing.length}` }));
  await Promise.all([one, two, one, two, one, two].map(create));
  const names = (await two.snapshots.list()).map(({ number, name }) => `${number} ${name}`);
  expect(names).toEqual([1, 2, 3, 4, 5, 6].map((number) => `${number} after ${number - 1}`));
  expect(await remove(one, 6)).toMatchObject({ number: 6 });
  expect([await two.snapshots.get(6), await remove(two, 6), await read(two, 6, 'key')]).toEqual([
    undefined,
    undefined,
    'gone',
  ]);
  await until(async () => {
    const copy = await two.snapshot();
    const subjects = [...copy.records()].map(({ subject }) => subject);
    copy.close();
    return !subjects.includes('$KV.s3._m.snapshot.6');
  });
  expect(await take(two)).toBe(7);
});

test('a retained record is repaired and re-encoded, also after the stream was truncated', async () => {
  const [one, two] = (await openPlanes(2, { streamMessages: 2 })).map(({ plane }) => plane);
  const blob = someBlob();
  await put(one, 'key', someObject({ blobs: [blob] }));
  const number = await take(one);
  await put(one, 'key');
  const writes = new Set([blob.write]);
  for (const node of [7, 8, 9]) {
    await Promise.all([one.blobs.catchUp(), two.blobs.catchUp()]);
    if (node === 9) while (await one.truncate());
    expect(await two.blobs.revise(writes, toNode(node))).toEqual({ revised: 1, contended: 0 });
    expect((await read(one, number, 'key')).record.blobs[0].nodes[0]).toBe(node);
  }
  const next = someBlob({ origin: blob.write, k: 1, m: 2 });
  await two.blobs.replace(
    [{ replaces: blob.write, blob: next, isIntact: () => true, isAllowed: () => true }],
    new AbortController().signal,
  );
  expect((await read(one, number, 'key')).record.blobs).toEqual([next]);
  await one.blobs.catchUp();
  expect([one.blobs.stateOf(blob.write), await retainedCount(one)]).toEqual(['queued', 1]);
});

test('a move of shards reaches the retained record that an unwritten overwrite makes', async () => {
  const [{ plane }] = await openPlanes(1);
  const blob = someBlob();
  await put(plane, 'key', someObject({ blobs: [blob] }));
  const number = await take(plane);
  await plane.blobs.catchUp();
  // The holders are listed at once, and the overwrite is sent before the record is read.
  const overwriting = put(plane, 'key');
  const moved = await plane.blobs.revise(new Set([blob.write]), toNode(7));
  await overwriting;
  expect(moved).toEqual({ revised: 1, contended: 0 });
  expect((await read(plane, number, 'key')).record.blobs[0].nodes[0]).toBe(7);
});

test('a commit that shares the blobs of a snapshot is refused once they may be deleted', async () => {
  const [one, two] = (await openPlanes(2)).map(({ plane }) => plane);
  await put(one, 'key');
  const snapshot = await take(one);
  const share = async ({ record, revision }) => {
    const condition = () => two.snapshots.isUnchanged({ snapshot, ...at('key') }, revision);
    return (await two.objects.put({ bucketId: 'fork', key: 'key' }, record, { expected: 'any', condition }))
      .kind;
  };
  const first = await read(two, snapshot, 'key');
  await put(one, 'key');
  await two.blobs.catchUp();
  expect(await share(first)).toBe('committed');
  await one.blobs.catchUp();
  await one.blobs.revise(new Set([first.record.blobs[0].write]), toNode(7));
  const second = await read(two, snapshot, 'key');
  expect([await share(first), await share(second)]).toEqual(['conflict', 'committed']);
  await remove(one, snapshot);
  await two.snapshots.list();
  expect(await share(second)).toBe('conflict');
});

test('another node releases a deleted snapshot if the first one is down, and keeps what an older one needs', async () => {
  const [first, second, third] = await openPlanes(3);
  for (const [index, opened] of [first, second, third].entries()) await register(opened, index + 1);
  await planes.close(first);
  const { plane } = second;
  const [kept, dropped] = [someObject(), someObject()];
  await put(plane, 'kept', kept);
  const older = await take(plane);
  await Promise.all(Array.from({ length: 70 }, (_, n) => put(plane, `key-${n}`, dropped)));
  const newer = await take(plane);
  await Promise.all(
    ['kept', ...Array.from({ length: 70 }, (_, n) => `key-${n}`)].map((key) => put(plane, key)),
  );
  expect(await retainedCount(plane)).toBe(71);
  await remove(plane, newer);
  await until(async () => (await retainedCount(third.plane)) === 1);
  expect((await read(third.plane, older, 'kept')).record).toEqual(kept);
  expect([kept, dropped].map(({ blobs }) => third.plane.blobs.stateOf(blobs[0].write))).toEqual([
    'named',
    'queued',
  ]);

  await planes.close(third);
  await expect(remove(plane, older)).rejects.toThrow('a majority of the nodes');
  expect(await plane.snapshots.get(older)).toBeDefined();
}, 120_000);

test('a full store refuses new snapshots, and still deletes and releases one after a restart', async () => {
  const [before] = await openPlanes(1);
  await put(before.plane, 'key');
  const number = await take(before.plane);
  await put(before.plane, 'key');
  // It refuses changes and takes deletions, as between the limit and the end of the reserve.
  const fill = ({ room }) => jest.spyOn(room, 'refuses').mockImplementation((use) => use !== 'deletion');
  fill(before.plane);
  await expect(take(before.plane)).rejects.toMatchObject({ code: 'metadata-full' });
  await remove(before.plane, number);
  await planes.close(before);
  const { plane } = await planes.open(nats.urls, 1, before.directory);
  fill(plane);
  await until(async () => (await retainedCount(plane)) === 0, 20_000);
  expect(plane.snapshots.viewedAll()).toEqual([]);
}, 60_000);

test('a single node with a corrupt retained row heals when the snapshot is deleted', async () => {
  const [before] = await openPlanes(1);
  await put(before.plane, 'key');
  const number = await take(before.plane);
  await put(before.plane, 'key');
  await before.plane.blobs.catchUp();
  await planes.close(before);
  const view = await View.open({ directory: before.directory, clock: systemClock, logger: silentLogger });
  const [{ key, value }] = view.tables.retained.getRange();
  await view.update(({ retained }) => retained.setCorrupt(key, value));
  await view.close();
  const { plane } = await planes.open(nats.urls, 1, before.directory);
  await expect(read(plane, number, 'key')).rejects.toMatchObject({ code: 'metadata-corrupt' });
  await remove(plane, number);
  await until(
    async () => !(await plane.status()).isViewDamaged && (await retainedCount(plane)) === 0,
    40_000,
  );
  expect((await plane.objects.get(at('key'))).record.size).toBe(5);
}, 60_000);
