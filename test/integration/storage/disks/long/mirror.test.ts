// The metadata mirror: it restores the view exactly, and a disk that fails it harms neither it nor the node.

import { existsSync } from 'node:fs';
import { cp, open, readdir, readFile, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import {
  nodeKeyIn,
  readDescription,
  writeDescription,
} from '../../../../../src/cluster/disks/history/disk-description.ts';
import { MirrorAppender } from '../../../../../src/cluster/disks/mirror/mirror-format.ts';
import { replaceLocally } from '../../../../../src/cluster/disks/mirror/replace-view.ts';
import { inspectMirror, restoreMirror } from '../../../../../src/cluster/disks/mirror/restore-mirror.ts';
import { ViewExport } from '../../../../../src/metadata/recovery/view-export.ts';
import { View } from '../../../../../src/metadata/view/view.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { systemFiles } from '../../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { SpaceAccount } from '../../../../../src/base/platform/space-account.ts';
import { CLUSTER_KEY, DescribedNode, NODE_KEY } from '../../../../support/described-node.ts';
import { keysOf } from '../../../../support/metadata-planes.ts';
import { someObject } from '../../../../support/sample-records.ts';
import { until } from '../../../../support/until.ts';

const GOLDEN = 'test/golden/disks/described';
const PLACE = { clock: systemClock, logger: silentLogger };

let one;
beforeEach(async () => {
  one = await DescribedNode.create();
});
afterEach(() => one.close());

const fileOf = (disk) => join(one.node.path(disk), 'metadata-mirror');
const restore = (diskPath, directory) =>
  restoreMirror({ ...PLACE, diskPath, directory, clusterKey: CLUSTER_KEY });
const untilMirrored = (disk = 2) =>
  until(async () => {
    await one.plane.blobs.catchUp();
    return (await inspectMirror(one.node.path(disk), CLUSTER_KEY))?.applied === one.plane.localSequence;
  });

async function contentOf(directory) {
  const view = await View.open({ ...PLACE, directory });
  const { stream, position, appliedMs, digest } = view;
  const content = { stream, position, appliedMs, digest, records: [...view.records()] };
  await view.close();
  return content;
}

async function change(round) {
  const { objects, snapshots } = one.plane;
  const at = (key) => ({ bucketId: 'id-b', key });
  await objects.put(at('kept'), someObject({ etag: `round ${round}` }), 'any');
  await objects.put(at(`gone ${round}`), someObject(), 'any');
  const buckets = [{ id: 'id-b', name: 'b', account: '111122223333' }];
  const created = '2026-01-02T03:04:05.678Z';
  await snapshots.create((number) => ({ v: 1, number, account: '111122223333', created, buckets }));
  await objects.remove(at(`gone ${round}`), 'request', 'any');
}

test('a mirror replaces a view by itself only if all disks have the same history, and the stream continues it', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  await change(1);
  await untilMirrored();
  await one.stop();
  const { node } = one;
  const directory = join(node.base, 'restored');
  const description = await readDescription(node.path(2));
  const stream = { created: description.stream, lastSequence: description.position, truncatedTo: 1 };
  const replace = (changed = {}) =>
    replaceLocally(node.directory, CLUSTER_KEY, { ...PLACE, directory }, { ...stream, ...changed });
  for (const other of [{ held: 'a reason' }, { positionMs: 1 }, { stream: 'another' }]) {
    await writeDescription(systemFiles, node.path(1), { ...description, ...other });
    expect(await replace()).toBe('none');
  }
  await writeDescription(systemFiles, node.path(1), description);
  await node.unmount(1);
  expect(await replace()).toBe('none');
  await node.mount(1);
  const [recreated, shortened] = [{ created: 'later' }, { lastSequence: description.position - 1 }];
  for (const changed of [recreated, shortened])
    expect(await replace({ ...changed, truncatedTo: 0 })).toBe('none');
  expect(await replace({ truncatedTo: 1_000_000 })).toBe('none');
  expect(await replace()).toBe('written');
  expect((await contentOf(directory)).records).toEqual((await contentOf(node.directory.view)).records);
});

test('a mirror that was never closed restores the same view, and a new stream continues it', async () => {
  await one.start(2);
  await change(1);
  await one.stop();
  await one.start();
  await one.untilMirrors('current');
  await change(2);
  await untilMirrored();
  const survivor = join(one.node.base, 'survivor');
  await cp(fileOf(2), join(survivor, 'metadata-mirror'));
  await one.stop();
  const before = await contentOf(one.node.directory.view);
  await one.loseMetadata();

  const summary = await restore(survivor, one.node.directory.view);
  expect(summary).toMatchObject({ stream: before.stream, applied: before.position.applied, unreadBytes: 0 });
  expect(await contentOf(one.node.directory.view)).toEqual(before);
  await one.start(0, { restores: true });
  expect(await keysOf(one.plane, 'id-b')).toEqual(['kept']);
  const inSnapshot = (snapshot, key) => one.plane.snapshots.object({ snapshot, bucketId: 'id-b', key });
  expect((await inSnapshot(1, 'kept')).record.etag).toBe('round 1');
  expect([await inSnapshot(2, 'gone 1'), await inSnapshot(2, 'gone 2')]).toEqual([
    undefined,
    expect.anything(),
  ]);
  expect(one.holds).toEqual([undefined, undefined]);
  expect(existsSync(fileOf(1))).toBe(false);
}, 60_000);

test('the file is replaced before it grows without limit, and misses no change meanwhile', async () => {
  one.changesBytesMax = 0;
  await one.start(2);
  await one.untilMirrors('current');
  const { ino } = await stat(fileOf(2));
  const meta = { filler: 'x'.repeat(20_000) };
  let count = 0;
  await until(async () => {
    for (let n = 0; n < 5; n += 1)
      await one.plane.objects.put({ bucketId: 'b', key: `${(count += 1) % 3}` }, someObject({ meta }), 'any');
    return (await stat(fileOf(2))).ino !== ino;
  });
  await untilMirrored();
  await one.stop();
  await restore(one.node.path(2), join(one.node.base, 'restored'));
  expect(await contentOf(join(one.node.base, 'restored'))).toEqual(await contentOf(one.node.directory.view));
}, 90_000);

test('the disk reveals no names, a torn end costs only its changes, and other damage is refused', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  await one.put('a secret name');
  await untilMirrored();
  const applied = one.plane.localSequence;
  await one.put('last');
  await one.stop();
  const [path, directory] = [one.node.path(2), join(one.node.base, 'restored')];
  const bytes = await readFile(fileOf(2));
  expect(bytes.includes('secret') || bytes.includes('$KV.s3.')).toBe(false);
  expect(await readFile(join(path, 'description.json'), 'utf8')).not.toContain(NODE_KEY);
  await expect(inspectMirror(path, Buffer.alloc(32))).rejects.toMatchObject({ code: 'invalid-key-file' });

  await truncate(fileOf(2), bytes.length - 1);
  const torn = await inspectMirror(path, CLUSTER_KEY);
  expect([torn.applied, torn.unreadBytes > 0]).toEqual([applied, true]);
  bytes[5_000] ^= 1;
  await writeFile(fileOf(2), bytes);
  await expect(restore(path, directory)).rejects.toMatchObject({ code: 'metadata-corrupt' });
  expect(existsSync(directory)).toBe(false);
}, 60_000);

test('scrubbing finds a flipped bit, and the mirror does not count until it is written again', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  await one.put('a');
  await untilMirrored();
  const { mirrors } = one.carried;
  const scrub = () => mirrors.scrub(new AbortController().signal);
  expect(await scrub()).toBe(0);
  const file = await open(fileOf(2), 'r+');
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, 5_000);
  await file.write(Buffer.of(buffer[0] ^ 1), 0, 1, 5_000);
  await file.close();

  expect(await scrub()).toBe(1);
  expect(mirrors.status).toMatchObject({ disks: [], problem: expect.stringContaining('damaged') });
  await one.untilMirrors('current');
  await untilMirrored();
  expect(await scrub()).toBe(0);
}, 60_000);

test('a full disk keeps its last mirror and is reported, another disk takes over, and one mirror remains', async () => {
  await one.start(2);
  await one.put('before');
  await untilMirrored();
  const applied = one.plane.localSequence;
  one.node.fail(2, 'ENOSPC', ['pwrite']);
  await one.put('meanwhile', 1);
  await one.untilMirrors('failed');
  expect(one.carried.mirrors.status).toMatchObject({ disks: [], problem: expect.stringContaining('ENOSPC') });
  expect((await inspectMirror(one.node.path(2), CLUSTER_KEY)).applied).toBe(applied);
  await one.node.add(3);
  await untilMirrored(3);
  one.node.heal(2);
  await until(async () => !(await readdir(one.node.path(2))).some((name) => name.includes('mirror')));
  expect(one.carried.mirrors.status).toMatchObject({ state: 'current', disks: [3] });
}, 60_000);

test('a mirror stays current on a disk that has no room for another copy', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  const room = jest.spyOn(SpaceAccount.prototype, 'roomFor').mockReturnValue(-1);
  try {
    await change(1);
    await untilMirrored();
    expect(one.carried.mirrors.status).toMatchObject({ state: 'current' });
  } finally {
    room.mockRestore();
  }
}, 60_000);

test('the shards that an outdated mirror names are kept until a disk needs their space', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  expect(one.carried.mirrors.pausesReclaim).toBe(false);
  const failing = jest.spyOn(MirrorAppender.prototype, 'changes').mockRejectedValue(new Error('no room'));
  const image = jest.spyOn(ViewExport.prototype, 'image').mockRejectedValue(new Error('no room'));
  try {
    await one.put('meanwhile', 1);
    await one.untilMirrors('failed');
    const spaces = one.node.disks.all.map((disk) => jest.spyOn(disk, 'space', 'get'));
    const sizes = { totalBytes: 1e12, nearFullBytes: 15e10, fullBytes: 5e10 };
    for (const space of spaces) space.mockReturnValue({ ...sizes, availableBytes: 1e12 });
    expect(one.carried.mirrors.pausesReclaim).toBe(true);
    spaces[1].mockReturnValue({ ...sizes, availableBytes: 1e11 });
    expect(one.carried.mirrors.pausesReclaim).toBe(false);
  } finally {
    failing.mockRestore();
    image.mockRestore();
  }
}, 60_000);

test('a disk that hangs delays no commit, stops counting as a mirror, and gets a new mirror when it answers', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  const { release } = one.node.hold(2);
  await one.put('meanwhile', 1);
  await one.untilMirrors('failed');
  await one.put('later', 1);
  one.node.heal(2);
  release();
  await untilMirrored();
}, 60_000);

test('a mirror that was begun before deleted KMS keys were erased from the view is reported and replaced', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  const { ino } = await stat(fileOf(2));
  // A new process has to assume an earlier mirror on every disk until it has replaced or removed the file.
  await until(async () => one.carried.mirrors.outdated().length === 0);
  one.node.fail(2, 'ENOSPC', ['create']);
  await one.plane.keyErasure.compactView({ fingerprint: 'keys', revision: 0 }, new AbortController().signal);
  expect(one.carried.mirrors.outdated()).toEqual([expect.stringContaining('Disk 2 may still have')]);
  await one.put('meanwhile', 1);
  await untilMirrored();
  one.node.heal(2);
  await until(async () => one.carried.mirrors.outdated().length === 0);
  expect((await stat(fileOf(2))).ino).not.toBe(ino);
}, 60_000);

test('there is one mirror for each parity shard that other nodes do not cover', async () => {
  one.cluster.parity = 2;
  one.cluster.nodes = 3;
  await one.start(4);
  await one.put('key');
  expect(existsSync(fileOf(2))).toBe(false);

  one.node.spaces.set(one.node.path(4), { totalBytes: 1e12, availableBytes: 1e12 });
  await one.stop();
  one.cluster.nodes = 1;
  await one.start();
  const mirrored = () => [1, 2, 3, 4].filter((disk) => existsSync(fileOf(disk))).join();
  // Disks 2 and 3 are alike, so the one that is described first keeps its mirror.
  await until(async () => /^[23],4$/.test(mirrored()) && one.carried.mirrors.status.state === 'current');
  expect(one.carried.mirrors.status).toMatchObject({ separate: 1 });
  one.cluster.nodes = 2;
  await until(async () => mirrored() === '4');
  one.cluster.nodes = 3;
  await until(async () => mirrored() === '');
  expect(one.carried.mirrors.status).toBeUndefined();
}, 60_000);

test('the golden description and mirror can still be read', async () => {
  const description = await readDescription(GOLDEN);
  expect(description).toMatchObject({ node: 1, disk: 2, disks: { disks: [{ id: 1 }, { id: 2 }] } });
  expect(nodeKeyIn(description, CLUSTER_KEY)).toBe(NODE_KEY);
  expect(() => nodeKeyIn(description, Buffer.alloc(32))).toThrow(/another cluster key/);
  const directory = join(one.node.base, 'restored');
  expect(await restore(GOLDEN, directory)).toMatchObject({ applied: description.position, unreadBytes: 0 });
  const { records } = await contentOf(directory);
  expect(records.map(({ subject }) => subject)).toContain('$KV.s3.o.b.golden');
});

test('a stop completes the mirror that the start has begun', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  await one.stop();
  // The disk takes no new mirror before the stop has begun.
  const { image } = ViewExport.prototype;
  let isStopping = false;
  const delayed = jest.spyOn(ViewExport.prototype, 'image').mockImplementation(async function (
    this: ViewExport,
  ) {
    await until(async () => isStopping);
    return image.call(this);
  });
  await one.start();
  await one.put('last');
  const stopped = one.carried.stop();
  isStopping = true;
  await stopped;
  delayed.mockRestore();
  expect((await inspectMirror(one.node.path(2), CLUSTER_KEY)).applied).toBe(one.plane.localSequence);
}, 60_000);

test('a stop does not wait for a disk that hangs', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  const { release } = one.node.hold(2);
  await one.put('last', 1);
  await expect(one.carried.stop()).resolves.toBeUndefined();
  release();
}, 30_000);

test('a caller can wait until the mirrors have a change', async () => {
  await one.start(2);
  await one.untilMirrors('current');
  await one.plane.objects.put({ bucketId: 'id-b', key: 'k' }, someObject(), 'any');
  await one.plane.blobs.catchUp();
  const { localSequence } = one.plane;
  await one.carried.mirrors.untilSynced();
  expect((await inspectMirror(one.node.path(2), CLUSTER_KEY)).applied).toBeGreaterThanOrEqual(localSequence);
});
