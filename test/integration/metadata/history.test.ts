// When the history of the metadata changes, and when it does not. Over a real nats-server.

import { readFileSync } from 'node:fs';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { askStream } from '../../../src/cluster/node-recovery/recovery-peers.ts';
import { HISTORY } from '../../../src/metadata/records/kinds.ts';
import { RECOVERY } from '../../../src/metadata/recovery/provisional-recovery.ts';
import { numberFloorAt } from '../../../src/metadata/snapshots/snapshot-numbers.ts';
import { VERSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { HISTORY_SUBJECT } from '../../../src/metadata/view/history-notes.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';

jest.setTimeout(60_000);

const FORMING = { isForming: true, isCarriedOver: true };
const planes = new MetadataPlanes();
let nats, opened;

beforeEach(async () => {
  nats = await startNats({ syncs: false });
  opened = await planes.open(nats.urls, 1);
});
afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

async function history() {
  await opened.plane.blobs.catchUp();
  return opened.plane.lineage.history;
}

async function store(subject, record) {
  await opened.bus.control.nats.request(subject, JSON.stringify({ v: 1, ...record }), { timeout: 20_000 });
  await opened.plane.blobs.catchUp();
}

async function restart(options = {}, directory = opened.directory) {
  await planes.close(opened);
  opened = await planes.open(nats.urls, 1, directory, options);
  return history();
}

async function restore(options = {}) {
  await opened.plane.blobs.catchUp();
  await (await jetstreamManager(opened.bus.control.nats)).streams.delete('KV_s3');
  return restart({ restores: true, ...options });
}

test.each([4, 5, 6])(
  'at version %i, only a restore that may lose changes begins a history',
  async (version) => {
    await store(VERSION_SUBJECT, { version });
    expect([await history(), await restore(FORMING)]).toEqual([undefined, undefined]);
    const [first, second] = [await restore(), await restore()];
    expect([second.id === first.id, second.sinceMs > first.sinceMs]).toEqual([false, true]);
    expect(second.upTo).toBe(opened.plane.lineage.restoredUpTo);
    expect(opened.plane.revokedSessions.epoch()).toBe(second.id);
    expect(await opened.plane.records(HISTORY).read('')).toMatchObject({ id: second.id });
    await opened.plane.version.finalize();
    expect(await restart()).toEqual(second);
    expect(await restore(FORMING)).toMatchObject({ id: second.id, sinceMs: second.sinceMs });
  },
);

const rollback = (isRecovered) => ({
  ...{ peers: [], disks: [], isMember: true, isOriginal: true, isRecovered },
  startsAlone: async () => false,
  onWaiting: () => undefined,
});

test.each([
  ['with its view', () => opened.directory],
  ['without a view', () => planes.directory()],
])('a machine that looks untouched and is recovered %s begins a history', async (_name, directory) => {
  const mark = () => opened.plane.records(RECOVERY).read('');
  expect([await restart({ rollback: rollback(false) }), await mark()]).toEqual([undefined, undefined]);
  const first = await restart({ rollback: rollback(true) }, await directory());
  expect(first.upTo).toBe((await mark()).upTo);
  await opened.plane.records(RECOVERY).change('', () => undefined);
  expect(await restart({ rollback: rollback(false) })).toEqual(first);
  expect((await restart({ rollback: rollback(true) }, await directory())).id).not.toBe(first.id);
});

test('a start that is repeated after a restore keeps the report of that restore', async () => {
  await restore({ reportedBy: 1 });
  await restart({ rollback: rollback(true) });
  expect(await opened.plane.records(RECOVERY).read('')).toMatchObject({ reportedBy: 1 });
});

test('a restore that is interrupted after its notes counts as no stream, and is continued', async () => {
  const other = await planes.open(nats.urls, 2);
  await other.plane.close();
  const onRestore = () => Promise.reject(new PredastoreError('invalid-config', 'interrupted'));
  await expect(restore({ onRestore })).rejects.toThrow();
  expect(await askStream(other.bus.control)).toBeUndefined();
  opened = await planes.open(nats.urls, 1, opened.directory, { restores: true });
  expect((await history()).upTo).toBe(opened.plane.lineage.restoredUpTo);
});

test('the time of a history exceeds that of the last one, which a wrong clock has dated', async () => {
  const sinceMs = Date.now() + 1e10;
  await store(HISTORY_SUBJECT, { id: 'earlier', sinceMs, upTo: 1 });
  expect(await restore()).toMatchObject({ sinceMs: sinceMs + 86_400_000, earlierMs: sinceMs });
});

test('snapshot numbers continue from the time of a change of history', async () => {
  const buckets = [{ id: 'b', name: 'photos', account: '1' }];
  const recordOf = (number) => ({ v: 1, number, account: '1', created: new Date().toISOString(), buckets });
  const take = async () => (await opened.plane.snapshots.create(recordOf)).record.number;
  expect(await take()).toBe(1);
  const floor = numberFloorAt((await restore()).sinceMs);
  expect([await take(), await take()]).toEqual([floor + 1, floor + 2]);
  expect(numberFloorAt((await restore()).sinceMs)).toBeGreaterThanOrEqual(floor + 2);
});

test('the stored form keeps opening', () => {
  expect(HISTORY.decode(readFileSync('test/golden/recovery/history-v1.json'))).toEqual({
    v: 1,
    id: '5f0c9a7e31d24b68a0c4e9f1b7d35a82',
    sinceMs: 1_796_025_600_000,
    upTo: 812,
    earlierMs: 0,
  });
});
