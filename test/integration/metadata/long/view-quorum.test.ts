// The views of the nodes check each other: nothing irreversible and no handover rests on one of them.

import { cp, readdir, rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { nodeId, writeIdBytes } from '../../../../src/base/core/ids.ts';
import { encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { FLOOR_SUBJECT, METADATA_STREAM, objectSubject } from '../../../../src/metadata/subjects.ts';
import { ViewCorruptionError, viewKey } from '../../../../src/metadata/rows/view-rows.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { downgradeView } from '../../../support/legacy-view.ts';
import { keysOf, MetadataPlanes } from '../../../support/metadata-planes.ts';
import { someObject } from '../../../support/sample-records.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const planes = new MetadataPlanes();
const precious = someObject();
const [{ write }] = precious.blobs;
const at = (key) => ({ bucketId: 'b', key });
let nats;
let nodes;
let admin;

async function open(id) {
  nodes[id] = await planes.open(nats.urls, id, nodes[id]?.directory, {
    streamMessages: 20,
    keepForStragglers: 100,
  });
  return nodes[id].plane;
}

async function stop(...ids) {
  for (const id of ids) {
    await nodes[id].plane.blobs.catchUp();
    await planes.close(nodes[id]);
  }
}

/** Changes the view of a stopped node in a way that leaves every checksum valid. */
async function tamper(id, edit) {
  const view = await View.open({ directory: nodes[id].directory, clock: systemClock, logger: silentLogger });
  await view.update((tables) => void edit(tables));
  await view.close();
}

const losePrecious = ({ objects }) => objects.set(viewKey('b', Buffer.from('precious')), undefined);
const fill = (count) =>
  Promise.all(
    Array.from({ length: count }, (_, n) => nodes[1].plane.objects.put(at(`n${n}`), someObject(), 'any')),
  );
const firstSequence = async () => (await admin.state(METADATA_STREAM)).firstSequence;

async function truncate() {
  while (await nodes[1].plane.truncate());
  return firstSequence();
}

beforeEach(async () => {
  nats = await startNats({ servers: 1, syncs: false });
  nodes = [];
  for (const id of [1, 2, 3]) {
    const node = { v: 1, id: nodeId(id), host: '127.0.0.1', port: id, peerId: `p${id}`, startedAt: 'now' };
    await (await open(id)).members.register(node);
  }
  admin = await StreamAdmin.open(nodes[1].bus.control);
  await nodes[1].plane.objects.put(at('precious'), precious, 'any');
});
afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

test('a view that differs from the majority serves nothing until it is replaced, and is kept', async () => {
  await stop(3);
  await tamper(3, losePrecious);
  const plane = await open(3);
  expect((await plane.objects.get(at('precious'))).record).toEqual(precious);
  expect(plane.viewProblem).toBeUndefined();
  expect(await readdir(nodes[3].directory)).toContain('replaced.lmdb');
});

test('a running node refuses reads as soon as it learns that its view differs', async () => {
  await stop(2, 3);
  await tamper(3, losePrecious);
  const plane = await open(3);
  await open(2);
  await plane.scrubView();
  expect(plane.viewProblem).toContain('differs from the majority');
  await expect(plane.objects.get(at('precious'))).rejects.toMatchObject({ code: 'metadata-unavailable' });
  await expect(plane.objects.put(at('precious'), someObject(), 'absent')).rejects.toThrow();
  await until(async () => plane.viewProblem === undefined);
  expect((await plane.objects.get(at('precious'))).record).toEqual(precious);
});

test('a shard that only one view considers an orphan is kept, and that view is replaced', async () => {
  await stop(3);
  await tamper(3, ({ references }) => references.set(writeIdBytes(write), undefined));
  const plane = await open(3);
  const orphan = { writeId: someObject().blobs[0].write, index: 2 };
  expect(plane.blobs.stateOf(write)).toBe('unknown');
  expect(await plane.confirmUnused([{ writeId: write, index: 2 }, orphan])).toEqual([orphan]);
  await until(async () => plane.blobs.stateOf(write) === 'named');
});

test('without a majority of the views no shard is deleted and nothing is truncated', async () => {
  const orphan = { writeId: someObject().blobs[0].write, index: 0 };
  await stop(3);
  expect(await nodes[1].plane.confirmUnused([orphan])).toEqual([orphan]);
  await stop(2);
  await expect(nodes[1].plane.confirmUnused([orphan])).rejects.toMatchObject({
    code: 'metadata-unavailable',
  });

  // All three answer, each with other records.
  await tamper(2, losePrecious);
  await tamper(3, ({ nodes: members }) => members.set(Buffer.from('2'), undefined));
  await Promise.all([open(2), open(3)]);
  await fill(200);
  expect(await truncate()).toBe(1);
  const question = JSON.stringify({ ask: 'write', upTo: 0 });
  await nodes[2].plane.scrubView();
  await expect(nodes[1].bus.control.ask('s3.view.2', question, 500)).rejects.toThrow('no answer');
});

test('a node whose view cannot be written says so, does not stop truncation, and recovers', async () => {
  const { apply } = View.prototype;
  const full = new Error('No space left');
  View.prototype.apply = function (batch) {
    return this.path.startsWith(nodes[3].directory)
      ? Promise.reject(Object.assign(new Error('Commit failed'), { commitError: Promise.reject(full) }))
      : apply.call(this, batch);
  };
  try {
    await fill(300);
    await until(
      async () => nodes[3].plane.viewProblem?.includes('cannot be written (No space left)') === true,
    );
    expect(await truncate()).toBeGreaterThan(150);
  } finally {
    View.prototype.apply = apply;
  }
  await until(async () => nodes[3].plane.viewProblem === undefined);
  expect(await keysOf(nodes[3].plane, 'b')).toHaveLength(301);
});

test('views that missed purged deletions do not accept each other as current', async () => {
  await fill(60);
  await until(async () => (await truncate()) > 10);
  await stop(2, 3);
  // As an earlier version did it a day after a deletion.
  const { revision } = await nodes[1].plane.objects.remove(at('precious'), 'r', 'any');
  await nodes[1].bus.control.ask(FLOOR_SUBJECT, encodeRecord({ v: 1, floor: revision }), 2_000);
  await keysOf(nodes[1].plane, 'b');
  await admin.forget(METADATA_STREAM, objectSubject('b', 'precious'), revision);
  await planes.close(nodes[1]);
  const returning = Promise.all([open(2), open(3)]);
  await systemClock.sleep(1_000);
  await open(1);
  for (const plane of await returning) expect(await plane.objects.get(at('precious'))).toBeUndefined();
});

test('a view of another history of the same stream is fenced', async () => {
  const [server] = nats.servers;
  const copyAll = async (direction) => {
    await server.kill('SIGTERM');
    for (const path of [server.directory, nodes[1].directory, nodes[2].directory]) {
      const [from, to] = direction === 'back up' ? [path, `${path}.backup`] : [`${path}.backup`, path];
      await rm(to, { recursive: true, force: true });
      await cp(from, to, { recursive: true });
      if (direction === 'restore') await rm(from, { recursive: true });
    }
    await server.restart();
    await server.waitHealthy();
  };
  await stop(1, 2, 3);
  await copyAll('back up');
  await (await open(3)).objects.put(at('ghost'), someObject(), 'any');
  await stop(3);
  await copyAll('restore');
  await Promise.all([open(1), open(2)]);
  await fill(10);
  const plane = await open(3);
  expect(await plane.status()).toMatchObject({
    fenced: true,
    fenceReason: expect.stringContaining('another history'),
  });
  await expect(plane.objects.get(at('n0'))).rejects.toMatchObject({ code: 'metadata-fenced' });
});

test('a view of the first release is not compared until it has the notes which that release ignored', async () => {
  await nodes[1].plane.usage.setQuota('account', { objects: 1 });
  await stop(3);
  await downgradeView(nodes[3].directory);
  const plane = await open(3);
  await until(async () => plane.usage.quotaOf('account') !== undefined);
  await plane.scrubView();
  expect(await readdir(nodes[3].directory)).not.toContain('replaced.lmdb');
  expect(plane.viewProblem).toBeUndefined();
});

test('a view that is replaced because it is outdated is kept', async () => {
  await stop(3);
  await nodes[1].plane.members.forget(nodeId(3));
  await fill(60);
  await until(async () => (await truncate()) > 10);
  await open(3);
  expect(await readdir(nodes[3].directory)).toContain('replaced.lmdb');
});

test('a single node refuses writes to a corrupt key range, and still serves the other keys', async () => {
  await fill(200);
  await stop(2, 3);
  for (const id of [2, 3]) await nodes[1].plane.members.forget(nodeId(id));
  await stop(1);
  const view = await View.open({ directory: nodes[1].directory, clock: systemClock, logger: silentLogger });
  const { objects } = view.tables;
  await objects.groups.put(objects.groupKeyOf(viewKey('b', Buffer.from('precious'))), Buffer.alloc(100));
  await view.close();
  const plane = await open(1);
  await expect(plane.objects.put(at('precious'), someObject(), 'any')).rejects.toThrow(ViewCorruptionError);
  await plane.objects.put(at('a'), someObject(), 'any');
  expect(await keysOf(plane, 'b', { prefix: 'a' })).toEqual(['a']);
});

test('a single node rebuilds corrupt derived tables from its records', async () => {
  await stop(2, 3);
  for (const id of [2, 3]) await nodes[1].plane.members.forget(nodeId(id));
  await stop(1);
  await tamper(1, ({ references }) => references.setCorrupt(writeIdBytes(write), Buffer.from('garbage')));
  const plane = await open(1);
  expect(() => plane.blobs.stateOf(write)).toThrow(ViewCorruptionError);
  await until(async () => !(await plane.status()).isViewDamaged);
  expect(plane.blobs.stateOf(write)).toBe('named');
});
