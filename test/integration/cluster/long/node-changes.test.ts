// Adding, changing, draining and removing nodes, and weights that follow capacity.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { withFixedErasure } from '../../../../src/cluster/layout/machines.ts';
import { LayoutNodes } from '../../../support/layout-nodes.ts';
import { fileOf } from '../../../support/layout-files.ts';
import { someBlob, someObject } from '../../../support/sample-records.ts';

const TB = 1e12;
const MIB = 1024 * 1024;
const THREE = fileOf([1, 2, 3]);
const FOUR = fileOf([1, 2, 3, 4]);
const weightsOf = ({ ring }) => ring.record.nodes.map(({ weight }) => weight);
const store = ({ metadata }, key, blob) =>
  metadata.objects.put({ bucketId: 'b', key }, someObject({ blobs: [someBlob(blob)] }), 'any');
let nodes;

beforeEach(async () => {
  nodes = await new LayoutNodes().open();
}, 60_000);
afterEach(() => nodes.close(), 60_000);

test('a node is added with the weight and domain of its own file, and both can be changed', async () => {
  const [one] = await nodes.startAll(THREE);
  await nodes.start(4, fileOf([1, 2, 3, 4], { lines: { 4: 'weight = 4\ndomain = "rack-b"' } }));
  await one.answer({ action: 'add', node: 4 });
  expect(one.ring.members.get(4)).toMatchObject({ weight: 4, domain: 'rack-b', since: 2 });
  expect(one.layout.config.nodes.map(({ id }) => id)).toEqual([1, 2, 3, 4]);
  await one.answer({ action: 'set', node: 4, weight: 6, default_domain: true });
  expect(one.ring.members.get(4)).toMatchObject({ weight: 6, grown: { epoch: 3, from: 4 } });
  expect(one.ring.members.get(4).domain).toBeUndefined();
  expect((await one.answer({ action: 'set', node: 4, weight: 6 })).epoch).toBe(3);
}, 60_000);

test('nodes of one machine share a failure domain, also when they are added at the same time', async () => {
  const [one, two] = await nodes.startAll(THREE);
  const file = fileOf([1, 2, 3, 4, 5], { hosts: { 4: '192.0.2.3' } });
  for (const id of [4, 5]) await nodes.start(id, file);
  await Promise.all([one.answer({ action: 'add', node: 4 }), two.answer({ action: 'add', node: 5 })]);
  await one.catchUp();
  const { nodes: listed } = await one.answer({});
  expect(listed.map(({ domain }) => domain)).toEqual(['', '', 'host:192.0.2.3', 'host:192.0.2.3', '']);
}, 60_000);

test('the weights of a file stay until a disk is added; then the default ones follow capacity', async () => {
  const file = fileOf([1, 2, 3, 4], { lines: { 4: 'weight = 3' } });
  const all = await nodes.startAll(file);
  const [one] = all;
  for (const [at, { weights }] of all.entries())
    await weights.publishCapacity({ capacityBytes: TB + at * MIB, disks: 1 });
  expect(await one.catchUp()).toBeUndefined();
  await one.weights.publishCapacity({ capacityBytes: 2 * TB, disks: 2 });
  expect(weightsOf(one)).toEqual([2, 1, 1, 3]);
  expect(one.ring.members.get(1)).toMatchObject({ disks: 2, grown: { epoch: 2, from: 1 } });

  await nodes.stop(1);
  const again = await nodes.start(1, file);
  await again.weights.publishCapacity({ capacityBytes: 2.06 * TB, disks: 2 });
  expect(again.ring.epoch).toBe(2);
  await again.answer({ action: 'set', node: 4, auto_weight: true });
  expect(weightsOf(again)).toEqual([2, 1, 1, 1]);
}, 60_000);

test('a drain is refused if a stored object is too wide, and a forced one says why it cannot finish', async () => {
  const [one] = await nodes.startAll(FOUR);
  await store(one, 'wide', { k: 2, m: 2, nodes: [1, 2, 3, 4] });
  await expect(one.answer({ action: 'drain', node: 4 })).rejects.toThrow(/code 2\+2 needs 4 nodes.*rs set/);
  expect(one.metadata.members.ring).toBeUndefined();
  await one.answer({ action: 'drain', node: 4, force: true });
  await expect(one.answer({ action: 'remove', node: 4 })).rejects.toThrow(/its drain cannot finish/);
}, 60_000);

test('a drain is refused if the node that would take the shards has no room', async () => {
  const [one] = await nodes.startAll(FOUR);
  await store(one, 'large', { size: 200 * MIB, nodes: [1, 2, 4] });
  nodes.statuses[3] = { capacity_bytes: 1000 * MIB, free_bytes: 120 * MIB };
  await expect(one.answer({ action: 'drain', node: 4 })).rejects.toThrow(
    'node 3 would receive 100 MiB, but has room for 70 MiB',
  );
  nodes.statuses[3].free_bytes = 160 * MIB;
  await one.answer({ action: 'drain', node: 4 });
  expect(one.ring.members.get(4).state).toBe('draining');
}, 60_000);

test('a drain is judged by the erasure code in force, and by the node failures that remain tolerated', async () => {
  const [one, two] = await nodes.startAll(FOUR);
  const erasure = { dataShards: 3, parityShards: 1, writeFloor: 3, degradedWrites: true };
  await two.layout.change((record) => ({ ...record, erasure }));
  await expect(one.answer({ action: 'drain', node: 4 })).rejects.toThrow('data + parity need 4');
  await two.weights.publishCapacity({ capacityBytes: TB, disks: 2 });
  await expect(one.answer({ action: 'drain', node: 4 })).rejects.toThrow(
    /would fall from 1 to 0.*"predastore node drain 4 --force"/,
  );
}, 60_000);

test('a removed node does not start again, whether or not it saw its removal, and its id is not reused', async () => {
  const five = fileOf([1, 2, 3, 4, 5]);
  const [one, , , four] = await nodes.startAll(five);
  await nodes.stop(5);
  for (const node of [4, 5]) await one.answer({ action: 'remove', node });
  await four.weights.publishCapacity({ capacityBytes: TB, disks: 2 });
  expect(four.layout.isRemoved).toBe(true);
  await nodes.stop(4);
  for (const id of [4, 5]) await expect(nodes.start(id, five)).rejects.toThrow(`node ${id} was removed`);
  await expect(one.answer({ action: 'add', node: 4 })).rejects.toThrow('ids are not used again');
  expect(await one.answer({})).toMatchObject({ removed: [4, 5], nodes: [{}, {}, {}] });
}, 60_000);

test('a [[db]] entry does not prevent a removal if the NATS servers are external', async () => {
  const tail = '[nats]\nurls = ["nats://192.0.2.99:4222"]\nsync_interval_always = true\n';
  const [, two] = await nodes.startAll(fileOf([1, 2, 3, 4], { tail }));
  expect(await two.answer({ action: 'remove', node: 1 })).toMatchObject({ removed: [1] });
}, 60_000);

test('a node that was never added can be removed, and an unknown one changes nothing', async () => {
  const [one] = await nodes.startAll(THREE);
  for (const action of ['add', 'drain', 'remove'])
    await expect(one.answer({ action, node: 9 })).rejects.toThrow('node 9');
  expect([await one.catchUp(), one.layout.record]).toEqual([undefined, undefined]);
  await nodes.start(4, FOUR);
  await nodes.stop(4);
  expect(await one.answer({ action: 'remove', node: 4 })).toMatchObject({ epoch: 1, removed: [4] });
}, 60_000);

test('a removal whose reply was lost can be repeated, at the same time or later', async () => {
  const [one, two] = await nodes.startAll(FOUR);
  const remove = (node) => node.answer({ action: 'remove', node: 4, force: true });
  await Promise.all([remove(one), remove(two)]);
  await store(one, 'key', { nodes: [1, 2, 4] });
  expect(await two.answer({ action: 'remove', node: 4 })).toMatchObject({ removed: [4] });
}, 60_000);

test('a node outside the ring is removed only by force while it holds shards', async () => {
  const [one] = await nodes.startAll(THREE);
  await store(await nodes.start(4, FOUR), 'key', { nodes: [1, 2, 4] });
  await expect(one.answer({ action: 'remove', node: 4 })).rejects.toThrow('1 shard is on node 4');
  expect(one.layout.record).toBeUndefined();
  expect(await one.answer({ action: 'remove', node: 4, force: true })).toMatchObject({ removed: [4] });
}, 60_000);

test('[rs] of a file still applies after a removal, until the code in use is fixed in the record', async () => {
  const [one] = await nodes.startAll(FOUR);
  await one.answer({ action: 'remove', node: 4 });
  await nodes.stop(2);
  const two = await nodes.start(2, fileOf([1, 2, 3], { rs: [1, 1] }));
  await one.catchUp();
  const dataShards = () => [one, two].map(({ layout }) => layout.config.erasure.dataShards);
  expect(dataShards()).toEqual([2, 1]);
  expect(two.conflicts()).toEqual([expect.stringContaining('differs in [rs]')]);
  await two.layout.change(withFixedErasure);
  await one.layout.change((record) => record);
  expect(dataShards()).toEqual([1, 1]);
}, 60_000);
