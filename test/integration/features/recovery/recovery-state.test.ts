// Which restores are provisional, and what they hold.

import { readFileSync } from 'node:fs';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock as clock } from '../../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { GATED_STEPS, RELEASES_MAX } from '../../../../src/contracts/deletion-holds.ts';
import { disabledKeys } from '../../../../src/features/recovery/pending-key-deletions.ts';
import { HOLDERS } from '../../../../src/features/recovery/disk-holds.ts';
import { RecoveryState } from '../../../../src/features/recovery/recovery-state.ts';
import { RECOVERY } from '../../../../src/metadata/recovery/provisional-recovery.ts';
import { MaintenanceState } from '../../../../src/objects/maintenance/maintenance-state.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { startNats } from '../../../support/nats-server.ts';
import { openGate } from '../../../support/open-gate.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(60_000);

const planes = new MetadataPlanes();
const states = [];
/** The reason of the held disk of each node that answers, or ''. */
const heldReasons = new Map();
const statuses = {
  of: jest.fn(async (id) =>
    heldReasons.has(id) ? { disks: [{ held: heldReasons.get(id) || undefined }] } : undefined,
  ),
};
let nats, opened;

beforeEach(async () => {
  nats = await startNats({ syncs: false });
  opened = await planes.open(nats.urls, 1);
});
afterEach(async () => {
  for (const state of states.splice(0)) await state.stop();
  heldReasons.clear();
  await planes.closeAll();
  await nats.stop();
});

const record = () => opened.plane.records(RECOVERY).read('');

async function restore(options = {}) {
  await opened.plane.blobs.catchUp();
  await (await jetstreamManager(opened.bus.control.nats)).streams.delete('KV_s3');
  await planes.close(opened);
  opened = await planes.open(nats.urls, 1, opened.directory, { restores: true, ...options });
}

/** The nodes share one view here. */
async function start(self) {
  const gate = openGate();
  jest.spyOn(opened.plane.members, 'list').mockReturnValue([{ id: 1 }, { id: 2 }]);
  const state = await RecoveryState.start({
    ...{ self, gate, clock, logger, metadata: opened.plane },
    disks: { held: { reason: () => heldReasons.get(self) ?? '' } },
    connection: opened.bus.control,
    statuses,
  });
  states.push(state);
  return { state, isHeld: (step = 'expiry', id = undefined) => gate.admit(step, id) === undefined };
}

test('only the acceptance ends a provisional recovery', async () => {
  const forming = { isForming: true, isCarriedOver: true };
  await restore(forming);
  expect((await start(1)).isHeld()).toBe(false);
  await restore();
  await (await start(1)).state.release('orphans');
  await restore(forming);
  const formed = await start(1);
  expect([formed.isHeld(), formed.isHeld('orphans')]).toEqual([true, false]);
  await restore();
  const again = await start(1);
  expect([again.isHeld('orphans'), (await record()) !== undefined]).toEqual([true, true]);
  await again.state.accept();
  expect([again.isHeld(), (await start(1)).isHeld()]).toEqual([false, false]);
});

test('a release for one bucket allows nothing else, and has a limit', async () => {
  await restore();
  const { state, isHeld } = await start(1);
  const ids = Array.from({ length: RELEASES_MAX }, (_, at) => `id${at}`);
  for (const id of ids) await state.releaseFor('replication', id);
  expect(ids.filter((id) => !isHeld('replication', id))).toHaveLength(RELEASES_MAX - GATED_STEPS.length);
  expect(GATED_STEPS.filter((step) => !isHeld(step, 'id0'))).toEqual(['replication']);
  for (const step of GATED_STEPS) await state.release(step);
  expect(GATED_STEPS.filter((step) => isHeld(step, 'other'))).toEqual([]);
  await restore();
  expect((await start(1)).isHeld('replication', 'id0')).toBe(true);
});

const KEY = { v: 1, account: '000000000000', alias: '', description: '', created: '', secrets: ['s'] };
const PENDING = { state: 'deleting', deletes: '2026-01-05T09:00:00.000Z', waitDays: 7 };

function recoverInPlace() {
  return restartAs({ isOriginal: true, isRecovered: true });
}

async function restartAs(origin) {
  await planes.close(opened);
  const rollback = { peers: [], disks: [], isMember: true, ...origin };
  opened = await planes.open(nats.urls, 1, opened.directory, {
    rollback: { ...rollback, startsAlone: async () => false, onWaiting: () => undefined },
  });
}

test.each([restore, recoverInPlace])('%p cancels the deletion of a KMS key once', async (goBack) => {
  const keys = () => opened.plane.kmsKeys;
  await keys().add({ ...KEY, id: 'live', state: 'enabled' });
  await keys().add({ ...KEY, id: 'pending', ...PENDING });
  await goBack();
  const { state } = await start(1);
  expect(keys().list()).toEqual([
    { ...KEY, id: 'live', state: 'enabled' },
    { ...KEY, id: 'pending', state: 'disabled', cancellations: 1 },
  ]);
  const recovery = await state.read();
  expect(disabledKeys(keys(), recovery)).toEqual([{ kind: 'disabled-keys', count: 1, names: ['pending'] }]);
  expect([state.hasEndedSessions(recovery), opened.plane.revokedSessions.epoch() !== '']).toEqual([
    true,
    true,
  ]);
  await keys().change('pending', (key) => ({ ...key, ...PENDING }));
  await (await start(1)).state.accept();
  expect(keys().get('pending').state).toBe('deleting');
});

test('an acceptance fails while the deletion of a KMS key cannot be cancelled', async () => {
  await opened.plane.kmsKeys.add({ ...KEY, id: 'pending', ...PENDING });
  await restore();
  const change = jest.spyOn(opened.plane.kmsKeys, 'change').mockRejectedValue(new Error('full'));
  const { state, isHeld } = await start(1);
  await expect(state.accept()).rejects.toThrow('full');
  expect(isHeld()).toBe(true);
  change.mockRestore();
  await state.accept();
  expect([isHeld(), opened.plane.kmsKeys.get('pending').state]).toEqual([false, 'disabled']);
});

test('a held disk closes the gate of every node, also while its node is down', async () => {
  const [other, holder] = [await start(1), await start(2)];
  heldReasons.set(2, 'disk 2 is held');
  expect(GATED_STEPS.filter((step) => !holder.isHeld(step))).toEqual(['replication', 'webhooks']);
  await until(async () => other.isHeld(), 10_000);
  await holder.state.stop();
  heldReasons.delete(2);
  statuses.of.mockClear();
  await until(async () => statuses.of.mock.calls.length > 1, 10_000);
  expect(other.isHeld('orphans')).toBe(true);
  await other.state.release('orphans');
  expect([other.isHeld(), other.isHeld('orphans')]).toEqual([true, false]);
  heldReasons.set(2, '');
  await until(async () => !other.isHeld(), 10_000);
  statuses.of.mockClear();
  await clock.sleep(2_000);
  expect(statuses.of).not.toHaveBeenCalled();
});

test('a node that restarts keeps the hold of a peer that is down', async () => {
  const holder = await start(2);
  heldReasons.set(2, 'disk 2 is held');
  await until(async () => opened.plane.records(HOLDERS).list().length === 1, 10_000);
  await holder.state.stop();
  heldReasons.delete(2);
  await restartAs({ isOriginal: true });
  const { isHeld } = await start(1);
  expect(isHeld()).toBe(true);
  // After a rollback, the peer does not remove its record.
  heldReasons.set(2, '');
  await until(async () => !isHeld(), 10_000);
  expect(opened.plane.records(HOLDERS).list()).toEqual([]);
});

test('a copy holds only deletions, also after a restart, and keeps the mark of a recovery', async () => {
  const allowed = ({ isHeld }) => GATED_STEPS.filter((step) => !isHeld(step));
  await restartAs({ isOriginal: false });
  expect(allowed(await start(1))).toEqual(GATED_STEPS);
  await restartAs({ isOriginal: false, isCopy: true });
  await restartAs({ isOriginal: true });
  expect(allowed(await start(1))).toEqual(['replication', 'webhooks']);
  expect(opened.plane.lineage.history).toBeUndefined();
  await recoverInPlace();
  await (await start(1)).state.release('orphans');
  await restartAs({ isOriginal: false, isCopy: true });
  expect(allowed(await start(1))).toEqual([]);
});

test('a node starts with the hold of a peer, and ends it when that peer is removed', async () => {
  heldReasons.set(2, 'disk 2 is held');
  const { isHeld } = await start(1);
  expect(isHeld()).toBe(true);
  opened.plane.members.list.mockReturnValue([{ id: 1 }]);
  await until(async () => !isHeld(), 10_000);
});

test('the stored forms keep opening', async () => {
  const recovery = { v: 1, since: '2026-11-30T08:00:00.000Z', upTo: 812 };
  const stored = readFileSync('test/golden/recovery/provisional-v1.json');
  expect(RECOVERY.decode(stored)).toEqual({ ...recovery, reportedBy: 1, released: ['orphans'] });
  const copied = RECOVERY.decode(readFileSync('test/golden/recovery/provisional-v1-copied.json'));
  expect(copied).toMatchObject({ ...recovery, copied: true });
  expect(HOLDERS.decode(readFileSync('test/golden/recovery/held-disk-v1.json')).node).toBe(2);
  const { notes } = await MaintenanceState.open(
    'test/golden/recovery/maintenance-v1-provisional.json',
    logger,
  );
  expect(notes).toMatchObject({ stream: '2026-01-05T09:00:00Z', provisional: recovery });
});
