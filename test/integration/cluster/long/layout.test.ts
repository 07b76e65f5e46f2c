// The cluster record is the one source of truth for machines and erasure code, once a command has seeded it.

import { copyFile, rm } from 'node:fs/promises';
import { connect } from '@nats-io/transport-node';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { layoutCopyFile, writeLayoutCopy } from '../../../../src/cluster/layout/layout-copy.ts';
import { newClusterRecord, withMachine } from '../../../../src/cluster/layout/machines.ts';
import { CLUSTER_SUBJECT } from '../../../../src/metadata/subjects.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { startNats } from '../../../support/nats-server.ts';
import { LayoutNodes } from '../../../support/layout-nodes.ts';
import { fileOf, RUNTIME } from '../../../support/layout-files.ts';
import { until } from '../../../support/until.ts';

const MIRRORED = { dataShards: 1, parityShards: 2, writeFloor: 2, degradedWrites: true };
const THREE = fileOf([1, 2, 3]);
const idsOf = ({ layout }) => layout.config.nodes.map(({ id }) => id);
let nodes;

beforeEach(async () => {
  nodes = await new LayoutNodes().open();
}, 60_000);
afterEach(() => nodes.close(), 60_000);

test('the file applies until the first change, and starting nodes writes neither record nor ring', async () => {
  const [one] = await nodes.startAll(THREE);
  await one.weights.publishCapacity({ capacityBytes: 1e12, disks: 1 });
  await nodes.stop(1);
  const again = await nodes.start(1, fileOf([1, 2, 3], { rs: [1, 2] }));
  expect(again.layout.config.erasure).toEqual(MIRRORED);
  expect([again.metadata.members.cluster, again.metadata.members.ring]).toEqual([undefined, undefined]);
  expect(again.conflicts()).toEqual([expect.stringMatching(/differs in \[rs\].* node 2, 3 /)]);
}, 60_000);

test('a change reaches every node, outranks its file after a restart, and leaves the placement alone', async () => {
  const [one, two] = await nodes.startAll(THREE);
  const ring = one.ring.record;
  await one.layout.change((record) =>
    withMachine({ ...record, erasure: MIRRORED }, { id: 7, host: 'h', shardPort: 1 }),
  );
  await two.catchUp();
  expect([two.layout.config.erasure, idsOf(two)]).toEqual([MIRRORED, [1, 2, 3, 7]]);
  await nodes.stop(2);
  const again = await nodes.start(2, THREE);
  expect([again.layout.config.erasure, again.layout.record.epoch]).toEqual([MIRRORED, 1]);
  expect(again.ring.record).toEqual(ring);
  expect(again.conflicts()).toEqual([
    expect.stringContaining('sets [rs] to 2+1 with write floor 2, but the cluster uses 1+2'),
    expect.stringContaining('does not list node 7'),
  ]);
}, 60_000);

test('concurrent first changes agree on one cluster id and lose no edit; a refused edit writes nothing', async () => {
  const all = await nodes.startAll(THREE);
  const [one] = all;
  const refuse = () => {
    throw new Error('refused');
  };
  await expect(one.layout.change(refuse)).rejects.toThrow('refused');
  expect([await one.catchUp(), one.layout.record]).toEqual([undefined, undefined]);
  const results = await Promise.all(
    all.map(({ layout }, at) => layout.change((record) => withMachine(record, { id: 10 + at, host: 'h' }))),
  );
  await one.catchUp();
  expect(new Set(results.map(({ id }) => id)).size).toBe(1);
  expect(idsOf(one)).toEqual([1, 2, 3, 10, 11, 12]);
}, 60_000);

test('the record is in metadata backups, and a node writes its copy again if the metadata lost it', async () => {
  const [one] = await nodes.startAll(THREE);
  const { id } = await one.layout.change((record) => ({ ...record, erasure: MIRRORED }));
  const snapshot = await one.metadata.snapshot();
  const subjects = [...snapshot.records()].map(({ subject }) => subject);
  snapshot.close();
  expect(subjects).toContain(CLUSTER_SUBJECT);
  await nodes.loseMetadata();
  const again = await nodes.start(1, THREE);
  expect(again.metadata.members.cluster.record).toMatchObject({ id, erasure: MIRRORED });
}, 60_000);

test('after a loss of the metadata, an outdated copy that is written first does not replace a newer one', async () => {
  const [one, two] = await nodes.startAll(THREE);
  await one.layout.change((seed) => seed);
  await two.layout.change((record) => record);
  await nodes.stop(2);
  await one.layout.change((record) => ({ ...record, erasure: MIRRORED }));
  await nodes.loseMetadata();
  await nodes.start(2, THREE);
  const again = await nodes.start(1, THREE);
  expect(again.metadata.members.cluster.record.erasure).toEqual(MIRRORED);
}, 60_000);

test.each([
  ['a new address', { hosts: { 2: '192.0.2.22' } }, '192.0.2.22'],
  ['a new [rs]', { rs: [1, 0] }, '192.0.2.2'],
])(
  'after a loss of the metadata, an outdated copy does not win on a node with %s',
  async (_what, edit, host) => {
    const [one, two] = await nodes.startAll(THREE);
    await one.layout.change((seed) => seed);
    await two.layout.change((record) => record);
    await nodes.stop(2);
    await one.layout.change((record) => ({ ...record, erasure: MIRRORED }));
    await nodes.loseMetadata();
    await nodes.start(2, fileOf([1, 2, 3], edit));
    const { members } = (await nodes.start(1, THREE)).metadata;
    await until(async () => members.cluster.record.machines[1].host === host);
    expect(members.cluster.record.erasure).toEqual(MIRRORED);
  },
  60_000,
);

test('a node refuses to start with the data directory of another cluster', async () => {
  const [one] = await nodes.startAll(THREE);
  const record = await one.layout.change((seed) => seed);
  await nodes.stop(2);
  await writeLayoutCopy(nodes.directoryOf(2), newClusterRecord(record, RUNTIME));
  await expect(nodes.start(2, THREE)).rejects.toThrow(`hold the metadata of cluster ${record.id}`);
}, 60_000);

test('a file that names its cluster never conflicts, and does not start without a copy', async () => {
  const [one] = await nodes.startAll(THREE);
  const { id } = await one.layout.change((record) => ({ ...record, erasure: MIRRORED }));
  await one.layout.saved();
  await nodes.stop(3);
  await rm(layoutCopyFile(nodes.directoryOf(3)), { force: true });
  const own = fileOf([3], { rs: [], head: `cluster_id = "${id}"` });
  await expect(nodes.start(3, own)).rejects.toThrow(/cluster.json is missing/);
  await copyFile(layoutCopyFile(nodes.directoryOf(1)), layoutCopyFile(nodes.directoryOf(3)));
  const three = await nodes.start(3, own);
  expect([idsOf(three), three.layout.config.erasure, three.conflicts()]).toEqual([[1, 2, 3], MIRRORED, []]);
}, 60_000);

test.each([false, true])(
  'a node is found at its new address (cluster record: %s)',
  async (hasRecord) => {
    const [one] = await nodes.startAll(THREE);
    if (hasRecord) await one.layout.change((record) => record);
    await nodes.stop(3);
    await nodes.start(3, fileOf([1, 2, 3], { hosts: { 3: '192.0.2.33' } }));
    await one.catchUp();
    expect(one.locate(3).address).toEqual({ host: '192.0.2.33', port: 9003 });
    if (hasRecord) expect(one.conflicts()).toEqual([expect.stringContaining('listens at 192.0.2.33:9003')]);
  },
  60_000,
);

test('a file may keep its own route to a peer that has not moved', async () => {
  const one = await nodes.start(1, fileOf([1, 2, 3], { hosts: { 2: '198.51.100.2' } }));
  const two = await nodes.start(2, THREE);
  await one.layout.change((record) => record);
  await two.catchUp();
  expect(one.locate(2).address.host).toBe('198.51.100.2');
  expect(two.layout.record.machines[1].host).toBe('192.0.2.2');
}, 60_000);

test('an empty node creates no stream next to a node with data that answers late', async () => {
  const [nats, planes] = [await startNats(), new MetadataPlanes()];
  const peer = await connect({ servers: [...nats.urls] });
  try {
    const stored = JSON.stringify({ stream: 'lost', applied: 9, holdsShards: true, isDamaged: false });
    let questions = 0;
    // The first question times out, as it does while a node is still reconnecting.
    peer.subscribe('s3.stored.2', {
      callback: (_, message) => (questions += 1) > 1 && message.respond(stored),
    });
    await peer.flush();
    const options = { peers: [{ id: 2, isRequired: false }], startTimeoutMs: 1 };
    await expect(planes.open(nats.urls, 1, undefined, options)).rejects.toThrow('node 2 has data');
  } finally {
    await peer.close();
    await planes.closeAll();
    await nats.stop();
  }
}, 60_000);

test('another secret is reported without being published', async () => {
  const auth = (secret) => ({
    tail: `[[auth]]\naccess_key_id = "AKIAEXAMPLE"\nsecret_access_key = "${secret}"\naccount_id = "111111111111"\n`,
  });
  const one = await nodes.start(1, fileOf([1, 2, 3], auth('the-first-secret-key')));
  await nodes.start(2, fileOf([1, 2, 3], auth('the-first-secret-key')));
  await nodes.start(3, fileOf([1, 2, 3], auth('the-other-secret-key')));
  await one.catchUp();
  expect(one.conflicts()).toEqual([expect.stringMatching(/differs in \[\[auth\]\].* node 3 last/)]);
  expect(JSON.stringify(one.metadata.members.list())).not.toContain('secret-key');
}, 60_000);

test('after a clock was ahead, a change still outranks an outdated copy with later announcements', async () => {
  const { layout } = await nodes.start(1, THREE);
  const first = await layout.change((record) => record);
  const outdated = { ...first, changed: '2100-01-01T00:00:00.000Z' };
  layout.adopt(outdated);
  await layout.change((record) => ({ ...record, erasure: MIRRORED }));
  layout.adopt({ ...outdated, epoch: outdated.epoch + 2 });
  expect(layout.config.erasure).toEqual(MIRRORED);
}, 60_000);
