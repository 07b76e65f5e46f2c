// The steps that bring the metadata of an earlier release to cluster version 6. Over a real nats-server.

import { copyFileSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../src/base/platform/log.ts';
import { systemRandom as random } from '../../../src/base/platform/random.ts';
import { rebuildView } from '../../../src/cluster/node-recovery/shard-metadata.ts';
import { RecoveryState } from '../../../src/features/recovery/recovery-state.ts';
import { DELETING_STEPS } from '../../../src/contracts/deletion-holds.ts';
import { decodeVersion } from '../../../src/metadata/records/record-codec.ts';
import { answerPeers } from '../../../src/metadata/recovery/peer-views.ts';
import { RECOVERY } from '../../../src/metadata/recovery/provisional-recovery.ts';
import { METADATA_STREAM, VERSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { clusterVersionOf } from '../../../src/net/bus/jetstream/subject-limits.ts';
import { singleHeader } from '../../../src/net/bus/rpc/envelope.ts';
import { FEATURE_RECORDS } from '../../../src/node/features.ts';
import { migrate } from '../../../src/node/migrations/migrations.ts';
import { MaintenanceState } from '../../../src/objects/maintenance/maintenance-state.ts';
import { readBackup } from '../../../src/objects/recovery/backup-format.ts';
import { verifyBackup } from '../../../src/objects/recovery/backup-loader.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { keysOf, MetadataPlanes, removeClusterVersion } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';
import { openGate } from '../../support/open-gate.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(60_000);

const NOW_MS = 1_800_000_000_000;
const MARK = { v: 1, since: '2026-11-30T08:00:00.000Z', upTo: 812, released: ['orphans'] };
const OF_0_8_0 = { stream: '', applied: 0, holdsShards: true, isDamaged: false, state: 'serving' };
const OF_0_9_0 = { ...OF_0_8_0, isRestoring: false };
/** It runs a hundred times as fast, and shows a fixed date. */
const clock = {
  nowMs: () => NOW_MS,
  monotonicMs: () => 100 * systemClock.monotonicMs(),
  sleep: (ms) => systemClock.sleep(ms / 100),
};

const planes = new MetadataPlanes();
let nats, opened, directory;

beforeEach(async () => {
  nats = await startNats({ syncs: false });
  opened = await planes.open(nats.urls, 1);
  directory = await planes.directory();
});
afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

const fileOf = (node) => MaintenanceState.open(join(directory, `${node}.json`), logger);
const record = () => opened.plane.records(RECOVERY).read('');
const answer = (node, stored) => answerPeers(opened.bus.control, node, () => stored);
const streams = async () => (await jetstreamManager(opened.bus.control.nats)).streams;
const inSettings = async () => clusterVersionOf((await (await streams()).info(METADATA_STREAM)).config);

/** Version 0 is that of a cluster without a stored version. */
async function clusterAt(version, ids = [1]) {
  for (const id of ids)
    await opened.plane.members.register({
      v: 1,
      id,
      host: 'h',
      port: id,
      peerId: `p${id}`,
      startedAt: 'now',
    });
  await removeClusterVersion(opened);
  await planes.close(opened);
  opened = await planes.open(nats.urls, 1, opened.directory);
  if (version > 0) await opened.bus.control.nats.request(VERSION_SUBJECT, JSON.stringify({ v: 1, version }));
  await opened.plane.blobs.catchUp();
}

async function restore() {
  await (await streams()).delete(METADATA_STREAM);
  await planes.close(opened);
  opened = await planes.open(nats.urls, 1, opened.directory, { restores: true });
}

/** The nodes share one view here, and differ in their files. */
async function start(self, changes = {}) {
  const parts = {
    ...{
      self,
      bus: { ...opened.bus, control: opened.bus.control, clock },
      metadata: opened.plane,
      maintenanceState: await fileOf(self),
    },
    config: { nodes: [] },
    removed: [],
    ask: async () => undefined,
    maySkipSilent: async () => false,
    onWaiting: () => undefined,
  };
  await migrate({ ...parts, ...changes }, { clock, logger, random });
}

/** The steps that delete, and that a node would now admit. */
async function admittedDeletions() {
  const gate = openGate();
  const state = await RecoveryState.start({
    ...{ self: 1, gate, clock: systemClock, logger, metadata: opened.plane, connection: opened.bus.control },
    ...{ disks: { held: { reason: () => '' } }, statuses: { of: async () => undefined } },
  });
  const admitted = DELETING_STEPS.filter((step) => gate.admit(step) !== undefined);
  await state.stop();
  return admitted;
}

test.each([0, 4, 5])('a cluster of version %i gets version 6, and remembers the earlier one', async (old) => {
  await clusterAt(old, [1, 2]);
  for (const id of [1, 2]) answer(id, OF_0_9_0);
  await Promise.all([start(1), start(2)]);
  const { versionRecord } = opened.plane.members;
  expect(versionRecord).toEqual({
    ...{ v: 1, version: 6, earlier: { version: old, untilMs: expect.any(Number) } },
    ...(old === 0 && { finalizedMs: versionRecord.earlier.untilMs }),
  });
  expect([await inSettings(), await record()]).toEqual([6, undefined]);
  await start(1);
  expect(opened.plane.members.versionRecord).toEqual(versionRecord);
});

test('the stored form of such a version keeps opening', () => {
  expect(decodeVersion(readFileSync('test/golden/upgrade/version-v1-raised.json'))).toEqual({
    ...{ v: 1, version: 6, earlier: { version: 5, untilMs: NOW_MS } },
  });
});

test('a node refuses to run beside a release before 0.9.0, and changes nothing', async () => {
  await clusterAt(4, [1, 2, 3]);
  await (await fileOf(1)).update({ provisional: MARK });
  answer(2, OF_0_8_0);
  await expect(start(1, { maySkipSilent: async () => true })).rejects.toThrow(
    /before 0\.9\.0 runs on node 2\b.*Stop every node.*to 0\.9\.0 first/,
  );
  expect([opened.plane.members.clusterVersion, await record()]).toEqual([4, undefined]);
  expect((await fileOf(1)).notes.provisional).toEqual(MARK);
});

test('it waits until a gateway without storage has shown its release', async () => {
  await clusterAt(5);
  const config = { nodes: [{ id: 7, gateway: {} }] };
  let version = '5';
  const announce = () =>
    opened.bus.control.nats.publish('s3.traffic.7', '[]', {
      headers: singleHeader('Predastore-Cluster-Version', version),
    });
  const timer = setInterval(announce, 10);
  try {
    await expect(start(1, { config })).rejects.toThrow('runs on node 7');
    version = '6';
    await start(1, { config });
  } finally {
    clearInterval(timer);
  }
});

test.each([
  ['it answers', () => answer(2, OF_0_9_0)],
  ['the operator does without it', (operator) => (operator.isAlone = true)],
  ['it is removed', () => opened.plane.members.forget(2)],
  ['another node has taken the step', () => opened.plane.version.finalize()],
])('a silent member is awaited until %s', async (_name, end) => {
  await clusterAt(5, [1, 2]);
  const [operator, onWaiting] = [{ isAlone: false }, jest.fn()];
  const starting = start(1, { onWaiting, maySkipSilent: async () => operator.isAlone });
  await until(async () => onWaiting.mock.calls.length > 1);
  expect(onWaiting).toHaveBeenLastCalledWith(expect.stringMatching(/node 2\b.*predastore node start-alone/));
  expect(opened.plane.members.clusterVersion).toBe(5);
  await end(operator);
  await starting;
  expect(opened.plane.members.clusterVersion).toBe(6);
});

test('a removed member that a backup has brought back is not awaited', async () => {
  await clusterAt(5, [1, 2]);
  await start(1, { removed: [2] });
  expect(opened.plane.members.clusterVersion).toBe(6);
});

test.each([
  ['the record', () => jest.spyOn(opened.plane, 'records').mockReturnValue({ change: interrupt })],
  ['the file', () => jest.spyOn(MaintenanceState.prototype, 'update').mockImplementation(interrupt)],
  ['the version', () => jest.spyOn(opened.plane.version, 'raise').mockImplementation(interrupt)],
])('an unaccepted recovery of version 4 survives a start that ends before %s', async (_name, breakStep) => {
  await clusterAt(4);
  await (await fileOf(1)).update({ provisional: MARK });
  const broken = breakStep();
  await expect(start(1)).rejects.toThrow('interrupted');
  broken.mockRestore();
  expect(opened.plane.members.clusterVersion).toBe(4);
  await start(1);
  expect([opened.plane.members.clusterVersion, await record()]).toEqual([6, MARK]);
  expect((await fileOf(1)).notes.provisional).toBeUndefined();
});

test('an unaccepted recovery of version 4 still holds its deletions', async () => {
  await clusterAt(4);
  copyFileSync('test/golden/recovery/maintenance-v1-provisional.json', join(directory, '1.json'));
  expect(await admittedDeletions()).toEqual(DELETING_STEPS);
  await start(1);
  expect([opened.plane.members.clusterVersion, await admittedDeletions()]).toEqual([6, []]);
});

function interrupt() {
  return Promise.reject(new Error('interrupted'));
}

test.each([
  ['starts', { ...OF_0_9_0, mark: MARK }, undefined],
  ['runs 0.9.0', OF_0_9_0, { provisional: true, since: MARK.since, up_to: 812, released: ['orphans'] }],
])('a node without a mark stores that of a peer which %s', async (_name, stored, reply) => {
  await clusterAt(4, [1, 2]);
  answer(2, stored);
  await start(1, { ask: async () => reply });
  expect(await record()).toEqual(MARK);
});

test('a node that returns after the step stores its mark once, with the name of its report', async () => {
  await (await fileOf(2)).update({ provisional: MARK });
  await (await fileOf(3)).update({ provisional: { ...MARK, reportedBy: 3 } });
  for (const node of [2, 3]) await start(node);
  expect(await record()).toEqual({ ...MARK, reportedBy: 3 });
  await opened.plane.records(RECOVERY).change('', () => undefined);
  await start(2);
  expect(await record()).toBeUndefined();
});

test.each([0, 4, 5])('a restore of version %i is provisional, and begins a history', async (version) => {
  await clusterAt(version);
  await restore();
  const { stream } = opened.plane.blobs;
  expect(await record()).toMatchObject({ since: stream });
  expect(opened.plane.lineage.history.id).toMatch(/^[0-9a-f]{32}$/);
  await start(1);
  expect([opened.plane.members.clusterVersion, (await record())?.since]).toEqual([6, stream]);
});

// Releases 0.2.0, 0.3.0, 0.4.0, 0.8.0 and 0.9.0 wrote these files. No release had cluster version 1.
test.each([
  [2, 0],
  [3, 0],
  [4, 4],
  [5, 5],
  [6, undefined],
])('a backup of cluster version %i opens whole, and holds deletions', async (version, earlier) => {
  const copy = await verifyBackup(`test/golden/metadata-backup/cluster-version-${version}.copy`);
  const target = { id: 1, directory: dataDirectoryOf(directory, 1) };
  mkdirSync(target.directory.path);
  // No node is scanned, so the records stay although their shards are absent.
  await rebuildView({ target, copy, nodes: [], recordFiles: [], applies: true, completesUploads: false });
  await (await streams()).delete(METADATA_STREAM);
  await planes.close(opened);
  opened = await planes.open(nats.urls, 1, target.directory.view, {
    restores: true,
    recordKinds: FEATURE_RECORDS,
  });
  await start(1, { removed: [2, 3] });

  const { members, buckets } = opened.plane;
  expect([members.clusterVersion, members.versionRecord.earlier?.version]).toEqual([6, earlier]);
  expect(await admittedDeletions()).toEqual([]);
  const snapshot = await opened.plane.snapshot();
  const restored = new Set([...snapshot.records()].map(({ subject }) => subject));
  snapshot.close();
  const saved = [];
  for await (const item of readBackup(copy.path)) if (item.kind === 'record') saved.push(item.subject);
  expect(saved.filter((subject) => !restored.has(subject))).toEqual([]);
  const { record: bucket } = await buckets.get('data-plain');
  expect(await keysOf(opened.plane, bucket.id, { prefix: 'size/' })).toContain('size/1');
});

test('a restore by a release without marks is provisional while the shards are of the lost stream', async () => {
  await clusterAt(4);
  await (await fileOf(1)).update({ stream: opened.plane.blobs.stream });
  await restore();
  const accept = () => opened.plane.records(RECOVERY).change('', () => undefined);
  await accept();
  await start(1);
  expect(await record()).toMatchObject({ since: opened.plane.blobs.stream });
  await accept();
  await start(1);
  expect(await record()).toBeUndefined();
});
