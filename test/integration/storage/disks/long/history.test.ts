// A disk that has seen metadata which the node does not know is held, until the operator gives that up.

import { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { dataDirectoryOf } from '../../../../../src/storage/data-directory/data-directory.ts';
import { readDescription } from '../../../../../src/cluster/disks/history/disk-description.ts';
import { earlierDataOf } from '../../../../../src/cluster/disks/history/earlier-data.ts';
import { NotedPositions } from '../../../../../src/cluster/disks/history/noted-positions.ts';
import { nodeId } from '../../../../../src/base/core/ids.ts';
import { answerPeers } from '../../../../../src/metadata/recovery/peer-views.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { DescribedNode } from '../../../../support/described-node.ts';
import { keyOf, store } from '../../../../support/segment-stores.ts';
import { until } from '../../../../support/until.ts';

let one;
beforeEach(async () => {
  one = await DescribedNode.create();
  await one.start(2);
  await one.put('first');
});
afterEach(() => one.close());

const mirror = () => readFile(join(one.node.path(2), 'metadata-mirror'));
const removeDisk = () => one.node.ask({ action: 'remove', disk: '2', force: true });
const untilDescribed = () =>
  until(async () => {
    await one.plane.blobs.catchUp();
    return (await readDescription(one.node.path(2)))?.position === one.plane.localSequence;
  });

/** Writes until the message at the position of disk 2 has left the stream. */
async function growAndTruncate() {
  const { position } = await readDescription(one.node.path(2));
  const { streams } = await jetstreamManager(one.opened.bus.control.nats);
  await until(async () => {
    for (let n = 0; n < 10; n += 1) await one.put(`later ${n}`, 1);
    await one.plane.truncate();
    return (await streams.info('KV_s3')).state.first_seq > position;
  });
}

/** Leaves a stopped node whose metadata has gone back to before the returned shard of disk 2. */
async function goBack() {
  await one.stop();
  const restore = await one.backUp('backup');
  await one.start();
  await one.untilMirrors('current');
  const shard = await one.put('after the backup');
  await one.stop();
  await restore();
  return shard;
}

test('a disk that is ahead keeps its shards and its mirror through restarts and truncation, until it is accepted', async () => {
  const shard = await goBack();
  const before = await mirror();
  await one.start();
  expect(one.holds[1]).toMatch(/has since gone back/);
  expect(one.carried.histories.reason()).toMatch(/disk 2 is held/);
  await expect(one.node.ask({ action: 'drain', disk: '2' })).rejects.toThrow(/disk 2 is held.*--accept/);
  for (const step of [() => one.put('past that position', 1), growAndTruncate]) {
    await step();
    await one.stop();
    await one.start();
    expect(await one.node.store.delete([shard])).toBe(0);
    expect(one.node.holders(shard)).toEqual([2]);
  }
  expect((await mirror()).equals(before)).toBe(true);
  expect(one.carried.mirrors.status).toMatchObject({ state: 'failed', problem: 'disk 2 is held' });

  one.carried.histories.accept();
  await one.untilMirrors('current');
  await one.stop();
  await one.start();
  expect(one.holds).toEqual([undefined, undefined]);
  expect(await one.node.store.delete([shard])).toBe(1);
}, 90_000);

test('the other history of a disk ends before the writes that follow its hold', async () => {
  await goBack();
  await one.start();
  const heldMs = Date.now();
  await until(async () => (await readDescription(one.node.path(2))).held !== undefined);
  const { writtenMs, endedMs } = await readDescription(one.node.path(2));
  expect(endedMs).toBeGreaterThan(writtenMs);
  expect(endedMs).toBeLessThanOrEqual(heldMs);
});

test.each([
  ['has grown past its position', () => Promise.all([1, 2, 3, 4].map((n) => one.put(`${n}`, 1)))],
  ['no longer has its position', growAndTruncate],
])(
  'a disk that is ahead is held when it is added to a stream that %s',
  async (_what, grow) => {
    const shard = await goBack();
    await one.node.unmount(2);
    await one.start();
    await removeDisk();
    await one.node.mount(2);
    await grow();
    await one.node.add(2);
    // It is safe even before the check.
    expect(await one.node.store.delete([shard])).toBe(0);
    await one.untilChecked();
    expect(one.holds[1]).toEqual(expect.any(String));
    expect(await one.node.store.delete([shard])).toBe(0);
  },
  90_000,
);

test('a disk that was only away is not held, even with an orphan and after truncation', async () => {
  await one.node.disks.all[1].use((target) => store(target, keyOf(1), 100));
  await untilDescribed();
  await removeDisk();
  await growAndTruncate();
  await one.node.add(2);
  await one.untilChecked();
  expect(one.holds).toEqual([undefined, undefined]);
}, 90_000);

test.each([
  ['is not held if a peer has served throughout', { state: 'serving', openForMs: 3_600_000 }, undefined],
  ['is held if that peer has started since', { state: 'serving', openForMs: 0 }, expect.any(String)],
  ['is held if that peer is fenced', { state: 'fenced', openForMs: 3_600_000 }, expect.any(String)],
])(
  'without its noted position, a disk with an orphan %s',
  async (_name, peer, hold) => {
    await one.node.disks.all[1].use((target) => store(target, keyOf(1), 100));
    await untilDescribed();
    await removeDisk();
    await one.stop();
    await rm(join(one.node.directory.metadata, 'disk-positions.json'));
    await one.start();
    await growAndTruncate();
    const [id, startedAt] = [nodeId(2), new Date(Date.now() - 3_600_000).toISOString()];
    await one.plane.members.register({ v: 1, id, host: '127.0.0.1', port: 1, peerId: 'peer', startedAt });
    const { stream } = one.plane.blobs;
    answerPeers(one.opened.bus.control, id, () => ({
      stream,
      applied: 0,
      holdsShards: true,
      isDamaged: false,
      ...peer,
    }));
    await one.node.add(2);
    await one.untilChecked();
    expect(one.holds[1]).toEqual(hold);
  },
  90_000,
);

test('a disk of another stream is held for one shard, and also for its mirror alone', async () => {
  await one.untilMirrors('current');
  const shard = await one.put('second', 1);
  await one.node.store.delete(
    (await one.node.store.keys(undefined, 10)).filter((key) => key.writeId !== shard.writeId),
  );
  await one.stop();
  await one.loseMetadata();
  await one.start();
  expect(one.holds).toEqual([
    expect.stringMatching(/another metadata stream.*shards that no record names/),
    expect.stringMatching(/another metadata stream.*mirror with changes/),
  ]);
}, 60_000);

test.each([
  ['is not held after a lossless handover', true, undefined],
  ['is held after a restore', false, expect.stringContaining('no record names')],
])(
  'a disk with an unreferenced shard %s',
  async (_what, isForming, held) => {
    await one.node.disks.all[1].use((target) => store(target, keyOf(1), 100));
    await untilDescribed();
    await one.stop();
    const other = await one.planes.open(one.nats.urls, 2);
    await (await jetstreamManager(other.bus.control.nats)).streams.delete('KV_s3');
    await one.planes.close(other);
    await one.start(0, { restores: true, isForming, isCarriedOver: isForming });
    expect(one.holds).toEqual([undefined, held]);
  },
  60_000,
);

test('a disk whose check keeps failing is reported, and released when the check succeeds', async () => {
  const { lineage } = one.plane;
  const of = lineage.of.bind(lineage);
  await untilDescribed();
  await removeDisk();
  lineage.of = () => Promise.reject(new Error('no answer'));
  await one.node.add(2);
  await until(async () => one.holds[1] === 'its history cannot be checked (no answer)');
  lineage.of = of;
  await one.untilChecked();
  expect(one.holds).toEqual([undefined, undefined]);
}, 60_000);

test('earlier data is found on a configured disk, at a mount point, and in a changed layout', async () => {
  await untilDescribed();
  const { base, directory } = one.node;
  const empty = join(base, 'new');
  await mkdir(empty);
  const mountsFile = join(base, 'mounts');
  const plan = {
    directory: { ...directory, path: empty, segments: join(empty, 's'), diskListFile: join(empty, 'd') },
    ...{
      owner: { cluster: 'ours', node: 1 },
      configuredPath: join(empty, 'none'),
      layoutEpoch: 1,
      mountsFile,
    },
  };
  const found = `the disk at ${one.node.path(2)} holds earlier data of this node`;
  await writeFile(mountsFile, `server:/x ${base} nfs rw 0 0\n`);
  expect(await earlierDataOf(plan)).toBeUndefined();
  expect(await earlierDataOf({ ...plan, layoutEpoch: 2 })).toMatch(/cluster.json/);
  expect(await earlierDataOf({ ...plan, configuredPath: one.node.path(2) })).toBe(found);
  expect(await earlierDataOf({ ...plan, namedDisks: [empty, one.node.path(2)] })).toBe(found);
  for (const point of [base, one.node.path(2)]) {
    await writeFile(mountsFile, `/dev/sdb ${point} ext4 rw 0 0\n`);
    expect(await earlierDataOf(plan)).toBe(found);
  }
  expect(await earlierDataOf({ ...plan, owner: { cluster: 'theirs', node: 1 } })).toBeUndefined();
}, 60_000);

test('a node without metadata notices that the disk of its data directory is not mounted', async () => {
  const base = dirname(one.node.path(2));
  const point = join(base, 'data disk');
  const directory = dataDirectoryOf(point, 1);
  await mkdir(directory.path, { recursive: true });
  await symlink(point, join(base, 'link'));
  const [mountsFile, fstabFile] = [join(base, 'mounts'), join(base, 'fstab')];
  const unitDirectory = join(base, 'units');
  const plan = { directory, owner: { cluster: 'theirs', node: 1 }, mountsFile, fstabFile, unitDirectory };
  const escaped = point.replace(' ', '\\040');
  const evidenceWith = async (fstab, mounts = '') => {
    await writeFile(fstabFile, `UUID=1 / ext4 defaults 0 1\nUUID=2 none swap sw 0 0\n${fstab}\n`);
    await writeFile(mountsFile, `overlay /proc proc rw 0 0\n${mounts}\n`);
    return earlierDataOf(plan);
  };
  const entry = `UUID=3\t${escaped}  xfs nofail 0 2`;
  expect(await evidenceWith(entry)).toBe(`${point} is listed in /etc/fstab and is not mounted`);
  expect(await evidenceWith(`UUID=3 ${base}/link/ xfs nofail 0 2`)).toMatch(/is not mounted/);
  expect(await evidenceWith(entry, `/dev/sdb ${escaped} xfs rw 0 0`)).toBeUndefined();
  expect(await evidenceWith(`#${entry}`)).toBeUndefined();
  expect(await evidenceWith(`UUID=3 ${base}/data xfs nofail 0 2`)).toBeUndefined();

  const unit = join(unitDirectory, 'data.mount');
  await mkdir(unitDirectory);
  await writeFile(unit, `[Mount]\nWhat=/dev/sdb\n#Where=/old\nWhere = ${point}\n`);
  expect(await evidenceWith('')).toBe(`${point} is listed in ${unit} and is not mounted`);
  expect(await evidenceWith('', `/dev/sdb ${escaped} xfs rw 0 0`)).toBeUndefined();
  await writeFile(unit, `[Mount]\nWhere=${point}\nType=tmpfs\n`);
  expect(await evidenceWith('')).toBeUndefined();
});

test('the golden description with current mirrors can still be read', async () => {
  expect(await readDescription('test/golden/disks/current-mirrors')).toMatchObject({ currentMirrors: [2] });
});

test('the golden description of a held disk can still be read', async () => {
  const { writtenMs, endedMs } = await readDescription('test/golden/disks/held');
  expect(endedMs).toBe(writtenMs + 60_000);
});

test('a description has the version that the cluster had before', async () => {
  const earlier = { version: 5, untilMs: 1_000 };
  one.cluster.version = { v: 1, version: 6, earlier };
  await one.start(2);
  await untilDescribed();
  expect(await readDescription(one.node.path(2))).toMatchObject({
    clusterVersion: 6,
    earlierVersion: earlier,
  });
});

test('the golden description with a cluster version can still be read', async () => {
  expect(await readDescription('test/golden/disks/versioned')).toMatchObject({ clusterVersion: 6 });
});

test('the golden positions can still be read', async () => {
  const golden = 'test/golden/disks/described';
  const description = await readDescription(golden);
  const positions = await NotedPositions.open(golden, silentLogger);
  const { store: id } = description.disks.disks[1];
  expect(
    [0, 1].map((by) => positions.covers(id, { ...description, position: description.position + by })),
  ).toEqual([true, false]);
});
