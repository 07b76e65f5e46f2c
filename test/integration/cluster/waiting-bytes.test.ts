// The report of each disk follows the reclaim queue of a real view.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { WaitingBytes } from '../../../src/cluster/disks/waiting-bytes.ts';
import { DiskNode } from '../../support/disk-node.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someBlob, someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';
import { store } from '../../support/segment-stores.ts';
import { TestClock } from '../../support/test-clock.ts';

jest.setTimeout(120_000);

const GRACE_MS = 600_000;
const planes = new MetadataPlanes();
let [nats, node, plane, clock, waiting, isPaused] = [];

beforeEach(async () => {
  [nats, node, clock, isPaused] = [
    await startNats(),
    await DiskNode.create(),
    new TestClock({ speed: 1 }),
    false,
  ];
  await node.start(2);
  ({ plane } = await planes.open(nats.urls, 1, undefined, { clock }));
  const timing = { clock, graceMs: () => GRACE_MS, isPaused: () => isPaused };
  waiting = new WaitingBytes({
    ...timing,
    logger: silentLogger,
    self: 1,
    metadata: plane,
    disks: node.disks,
  });
});
afterEach(async () => {
  await planes.closeAll();
  await Promise.all([node.close(), nats.stop()]);
});

const keyOf = ({ write }) => ({ writeId: write, index: 0 });
const total = (disks, field) => disks[0][field] + disks[1][field];

async function put(key, count, size) {
  const blobs = Array.from({ length: count }, () => ({ ...someBlob(), k: 1, m: 1, nodes: [1, 2], size }));
  for (let at = 0; at < count; at += 50)
    await Promise.all(blobs.slice(at, at + 50).map((blob) => store(node.store, keyOf(blob), size)));
  await plane.objects.put({ bucketId: 'b', key }, someObject({ blobs, size: count * size }), 'any');
}

const remove = (key) => plane.objects.remove({ bucketId: 'b', key }, key, 'any');

async function report() {
  await plane.blobs.catchUp();
  await waiting.update();
  return node.status.disks;
}

test('bytes are live, then waiting, then gone, and a long queue is not read again', async () => {
  await put('kept', 20, 1e6);
  const kept = (await report()).map((disk) => disk.live_bytes);
  const expectWaiting = async (bytes) => {
    const disks = await report();
    expect(total(disks, 'waiting_bytes') / bytes).toBeCloseTo(1, 1);
    for (const [at, disk] of disks.entries()) {
      expect(Math.abs(disk.live_bytes - kept[at])).toBeLessThan(200_000);
      expect(disk.live_bytes + disk.waiting_bytes + disk.dead_bytes).toBe(disk.used_bytes);
    }
  };
  const reclaim = async (count) => {
    const entries = await plane.reclaimable(0, count);
    await node.store.delete(entries.map(({ blob }) => keyOf(blob)));
    await plane.reclaimed(entries.map(({ id }) => id));
  };
  await put('many', 600, 20_000);
  await remove('many');
  await expectWaiting(12e6);
  const reads = jest.spyOn(plane, 'queuedForReclaim');
  await put('large', 1, 5e6);
  await remove('large');
  await expectWaiting(17e6);
  expect(reads.mock.results.flatMap(({ value }) => value)).toHaveLength(2);
  await reclaim(400);
  await expectWaiting(9e6);
  await reclaim(400);
  expect(total(await report(), 'waiting_bytes')).toBe(0);
});

test('a time is predicted only while the reclaimer can keep it', async () => {
  const minutes = async () =>
    (await report()).flatMap((disk) => disk.waiting_seconds ?? []).map((seconds) => Math.ceil(seconds / 60));
  await put('one', 1, 1e5);
  await remove('one');
  expect(await minutes()).toEqual([10]);
  clock.skip(240_000);
  expect(await minutes()).toEqual([6]);
  isPaused = true;
  expect(await minutes()).toEqual([]);
  isPaused = false;
  clock.skip(GRACE_MS);
  expect(await minutes()).toEqual([]);
});

test('deletions count after the clock went back', async () => {
  await Promise.all([put('early', 1, 1e5), put('ahead', 1, 10), put('late', 1, 1e6)]);
  await remove('early');
  await report();
  clock.nowMs = () => Date.now() + 100 * GRACE_MS;
  await remove('ahead');
  await report();
  delete clock.nowMs;
  await remove('late');
  expect(total(await report(), 'waiting_bytes')).toBeGreaterThan(1.1e6);
});
