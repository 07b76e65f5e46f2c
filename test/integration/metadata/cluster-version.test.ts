// The cluster version in the metadata and in the settings of the stream. Over a real nats-server.

import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { Kvm } from '@nats-io/kv';
import { clusterVersionOf, withClusterVersion } from '../../../src/net/bus/jetstream/subject-limits.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { decodeVersion } from '../../../src/metadata/records/record-codec.ts';
import { METADATA_STREAM, VERSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { downgradeView } from '../../support/legacy-view.ts';
import { MetadataPlanes, removeClusterVersion } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';

const planes = new MetadataPlanes();
let nats;

beforeEach(async () => {
  nats = await startNats({ syncs: false });
});

afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

const streamsOf = async ({ bus }) => (await jetstreamManager(bus.control.nats)).streams;

/** The check of the release 4a6b62f. */
async function isRefusedByEarlierRelease(opened) {
  const { max_msgs: limit } = (await (await streamsOf(opened)).info(METADATA_STREAM)).config;
  return limit > 0 && limit < Number.MAX_SAFE_INTEGER;
}

async function clusterOfEarlierRelease() {
  const opened = await planes.open(nats.urls, 1);
  const member = { v: 1, id: nodeId(1), host: '127.0.0.1', port: 1, peerId: 'p', startedAt: 'now' } as const;
  await opened.plane.members.register(member);
  await removeClusterVersion(opened);
  return opened;
}

async function restored(opened) {
  await opened.plane.close();
  await (await streamsOf(opened)).delete(METADATA_STREAM);
  return planes.open(nats.urls, 1, opened.directory, { restores: true });
}

test('a new cluster is finalized when it opens, and its backups hold the version', async () => {
  const opened = await planes.open(nats.urls, 1);
  expect(opened.plane.members.clusterVersion).toBe(6);
  expect(await isRefusedByEarlierRelease(opened)).toBe(true);
  const snapshot = await opened.plane.snapshot();
  const record = [...snapshot.records()].find(({ subject }) => subject === VERSION_SUBJECT);
  snapshot.close();
  expect(record?.payload).toEqual(readFileSync('test/golden/upgrade/version-v1-6.json'));
});

test('the version of an upgraded cluster has the time of its finalization', () => {
  const record = decodeVersion(readFileSync('test/golden/upgrade/version-v1-finalized.json'));
  expect(record).toEqual({ v: 1, version: 4, finalizedMs: 1_798_588_800_000 });
});

test('a first start that ended before it stored the version is completed by the next one', async () => {
  const first = await planes.open(nats.urls, 1);
  await removeClusterVersion(first);
  await planes.close(first);
  expect((await planes.open(nats.urls, 1, first.directory)).plane.members.clusterVersion).toBe(6);
});

test('the cluster of an earlier release is not finalized by a start, a new node or a restore', async () => {
  const first = await clusterOfEarlierRelease();
  const second = await planes.open(nats.urls, 2);
  expect(second.plane.members.clusterVersion).toBe(0);
  await planes.close(second);
  await first.plane.members.forget(nodeId(1));
  const again = await restored(first);
  expect([again.plane.members.clusterVersion, await isRefusedByEarlierRelease(again)]).toEqual([0, false]);
});

test('a view of an earlier release that has to be rebuilt is not taken for a new cluster', async () => {
  const first = await clusterOfEarlierRelease();
  await first.plane.accessKeys.add({ v: 1, id: 'K', account: '1', name: '', secret: '', created: 'now' });
  await planes.close(first);
  await downgradeView(first.directory, {
    state: { knowsAccessKeys: undefined },
    without: ['accessKeys', 'nodes'],
  });
  const again = await planes.open(nats.urls, 1, first.directory);
  await until(async () => again.plane.accessKeys.get('K') !== undefined);
  expect([again.plane.members.clusterVersion, await isRefusedByEarlierRelease(again)]).toEqual([0, false]);
});

test('finalizing tells the listeners, can be repeated, and survives a restore', async () => {
  const opened = await clusterOfEarlierRelease();
  const [seen, startMs] = [[] as boolean[], Date.now()];
  opened.plane.members.onChange(() => seen.push(opened.plane.members.clusterVersion === 6));
  await Promise.all([opened.plane.version.finalize(), opened.plane.version.finalize()]);
  await opened.plane.version.finalize();
  expect([seen, await isRefusedByEarlierRelease(opened)]).toEqual([[true], true]);
  const { finalizedMs } = opened.plane.members;
  expect(Math.abs(finalizedMs - startMs)).toBeLessThan(3_600_000);
  const again = await restored(opened);
  expect(again.plane.members.finalizedMs).toBe(finalizedMs);
  expect([again.plane.members.clusterVersion, await isRefusedByEarlierRelease(again)]).toEqual([6, true]);
  expect(again.plane.completeness.completeFrom()).toBeDefined();
});

test.each([
  ['version-v1.json', 4, 0],
  ['version-v1-finalized.json', 4, 1_798_588_800_000],
  ['version-v1-5.json', 5, 0],
])(
  'a cluster with %s has version %i until it is finalized, and keeps its time',
  async (file, old, timeMs) => {
    const first = await clusterOfEarlierRelease();
    const bucket = await new Kvm(first.bus.control.nats).open('s3');
    await bucket.put('_m.version', readFileSync(`test/golden/upgrade/${file}`));
    await until(async () => first.plane.members.clusterVersion === old);
    const opened = await restored(first);
    const { members, version } = opened.plane;
    const inSettings = async () =>
      clusterVersionOf((await (await streamsOf(opened)).info(METADATA_STREAM)).config);
    expect([members.clusterVersion, await inSettings(), members.finalizedMs]).toEqual([old, old, timeMs]);
    await version.finalize();
    expect([members.clusterVersion, await inSettings(), members.finalizedMs]).toEqual([6, 6, timeMs]);
  },
);

test('the version of a later release is refused in the record, in the view and in the settings', async () => {
  const opened = await planes.open(nats.urls, 1);
  // A running node would copy the version to the settings, which are checked first.
  await opened.plane.close();
  await (await new Kvm(opened.bus.control.nats).open('s3')).put('_m.version', '{"v":1,"version":7}');
  const directory = await planes.directory();
  await expect(planes.open(nats.urls, 2, directory)).rejects.toThrow('the metadata has cluster version 7');
  await expect(planes.open(nats.urls, 2, directory)).rejects.toThrow(`${directory} has cluster version 7`);
  await (await streamsOf(opened)).update(METADATA_STREAM, withClusterVersion(7));
  await expect(planes.open(nats.urls, 3)).rejects.toThrow('KV_s3 has cluster version 7');
});
