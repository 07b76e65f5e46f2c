// No copy, transition, merge or re-encryption takes protection from stored data, and weakened data regains it.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { bodyOf } from '../../../../../src/base/core/body.ts';
import { appendToObject } from '../../../../../src/features/append/append-object.ts';
import { BlobShards } from '../../../../../src/objects/write/blob-shards.ts';
import { decodeEmbeddedRecord } from '../../../../../src/objects/write/embedded-record.ts';
import { progressLines } from '../../../../../src/tools/cli/commands/class-text.ts';
import { WriteRoom } from '../../../../../src/storage/placement/write-room.ts';
import { NARROW, NEVER, ReencodingBench } from '../../../../support/reencoding-bench.ts';
import { until } from '../../../../support/until.ts';
import { verifiableBytes } from '../../../../support/verifiable-bytes.ts';
import { ringWith } from '../../../../support/placement.ts';
import { holdGate, openGate } from '../../../../support/open-gate.ts';

const WAIT_MS = 90_000;
jest.setTimeout(WAIT_MS);

const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
const SCRATCH = { name: 'REDUCED_REDUNDANCY', diskKind: 'ssd', code: { k: 1, m: 0 } };
const WARM = { name: 'STANDARD_IA', diskKind: 'hdd', code: NARROW, overflow: SCRATCH.name };
const SINGLE = { name: 'ONEZONE_IA', diskKind: 'hdd', code: { k: 1, m: 0 } };
const MIRRORED = { name: 'GLACIER_IR', diskKind: 'hdd', code: { k: 1, m: 1 } };
const CLASSES = [{ name: 'STANDARD', diskKind: 'ssd' }, SCRATCH, WARM, SINGLE, MIRRORED];
const body = verifiableBytes(200_000);
const permitKms = () => Promise.resolve();
let bench: ReencodingBench;
let context;

beforeEach(async () => {
  bench = await ReencodingBench.start();
  ({ context } = bench.nodes[0]);
  // With as many nodes as shards, no node can take the shard of one that is down.
  useNodes(['a', 'b', 'c']);
  define(CLASSES);
});
afterEach(() => bench.close());

/** One node for each entry, which names its failure domain. */
function useNodes(domains): void {
  context.ring = ringWith(domains.map((domain, at) => ({ id: at + 1, domain })));
}

function define(storageClasses, more = {}): void {
  context.rules = { erasure, storageClasses };
  bench.setCode(NARROW, { rules: { erasure, storageClasses, isCodeSet: false }, ...more });
}

const inClass = ({ name }, more = {}) => ({
  properties: { storageClass: name },
  namesStorage: true,
  ...more,
});
const blobsOf = async (key) => (await bench.record(key)).blobs;
const spareShardsOf = (blobs) => blobs.map(({ m, missing = [] }) => m - missing.length);
function fillWarm() {
  context.room = new WriteRoom({ ...context, statuses: { ofAll: async () => new Map() } });
  context.room.classHasRoom = ({ name }) => name !== WARM.name;
}
const stopNode = () => bench.shards.fault(3, { down: true });
/** No write is narrowed then. */
function stopNodeWithLittleRoom() {
  context.room = new WriteRoom({ ...context, statuses: { ofAll: async () => new Map() } });
  Object.assign(context.room, { classHasRoom: () => true, hasPlenty: async () => false });
  stopNode();
}

/** The class and the layout of every record, including versions and those that snapshots retain. */
async function stored(): Promise<string[]> {
  await bench.plane.blobs.catchUp();
  return [...bench.plane.blobs.records()]
    .flat()
    .flatMap(({ storageClass = 'STANDARD', blobs }) =>
      blobs.map(({ k, m, diskKind }) => `${storageClass} ${k}+${m} ${diskKind}`),
    )
    .sort();
}

async function settle(reencoder = bench.startReencoder()): Promise<void> {
  await bench.plane.blobs.catchUp();
  await reencoder.refresh(WAIT_MS);
  await until(async () => reencoder.progress.state === 'done', WAIT_MS);
  await bench.reclaim();
}

function snapshot({ id, name, account }) {
  const described = { v: 1, account, created: new Date().toISOString(), buckets: [{ id, name, account }] };
  return bench.plane.snapshots.create((number) => ({ ...described, number }));
}

async function transition(key, { name }): Promise<void> {
  const { record, revision } = await bench.plane.objects.get({ bucketId: bench.plain.id, key });
  const request = { version: { record, revision }, storageClass: name, isInForce: () => true };
  expect(await bench.objects.transition(bench.request(key, request))).toBe(true);
}

async function append(key, bytes, times = 1): Promise<void> {
  for (let done = 0; done < times; done += 1) {
    const offsetBytes = (await bench.record(key)).size;
    const request = { body: bodyOf(bytes), offsetBytes, signal: NEVER, admit: () => undefined };
    expect((await appendToObject(context, bench.request(key, request))).kind).toBe('stored');
  }
}

test('a copy in a weaker class gets its own bytes, and its source keeps its blob and its class', async () => {
  await bench.put('backup', body, inClass(WARM));
  const before = await blobsOf('backup');
  await bench.copy('backup', 'scratch', inClass(SCRATCH));
  await settle();
  const [blob] = await blobsOf('scratch');
  expect([await blobsOf('backup'), blob.m]).toEqual([before, 0]);
  expect([body.equals(await bench.read('backup')), body.equals(await bench.read('scratch'))]).toEqual([
    true,
    true,
  ]);
  // A metadata rebuild finds the source in the shards of the copy.
  const shard = await bench.shards.describe(blob.nodes[0], { writeId: blob.write, index: 0 });
  expect(decodeEmbeddedRecord(shard.record).record.storageClass).toBe(WARM.name);
});

test('the shards of a copy in an equally strong class do not give that class to its source', async () => {
  await bench.put('backup', body, inClass(WARM));
  await bench.copy('backup', 'mirrored', inClass(MIRRORED));
  await settle();
  const [blob] = await blobsOf('mirrored');
  const shard = await bench.shards.describe(blob.nodes[0], { writeId: blob.write, index: 0 });
  const { key, record } = decodeEmbeddedRecord(shard.record);
  expect([blob.k, key, record.storageClass]).toEqual([1, 'backup', WARM.name]);
});

test('a copy in a stronger class has its parity when it is acknowledged', async () => {
  await bench.put('scratch', body, inClass(SCRATCH));
  await bench.copy('scratch', 'backup', inClass(WARM));
  expect(await stored()).toEqual(['REDUCED_REDUNDANCY 1+0 ssd', 'STANDARD_IA 2+1 hdd']);
});

test('a copy in a stronger class keeps the ETag and the parts of its source', async () => {
  const upload = await bench.upload('scratch', [verifiableBytes(5 * 1024 * 1024), body], inClass(SCRATCH));
  await bench.multipart.complete(bench.request('scratch', upload));
  await bench.copy('scratch', 'backup', inClass(WARM));
  const { etag, parts } = await bench.record('scratch');
  expect(etag).toMatch(/-2$/);
  expect(await bench.record('backup')).toMatchObject({ etag, parts, blobs: [{ m: 1 }] });
  // The re-encoder compares the bytes with the ETag in their shards.
  await transition('backup', SINGLE);
  await settle();
  expect((await bench.read('backup')).equals(await bench.read('scratch'))).toBe(true);
});

test('a transition to a weaker class lowers the protection of no copy and of no snapshot', async () => {
  await bench.put('key', body);
  await snapshot(bench.plain);
  await bench.copy('key', 'copy');
  // The snapshot follows a transition that keeps the protection.
  await transition('key', WARM);
  await settle();
  expect(await stored()).toEqual(['STANDARD 2+1 ssd', 'STANDARD_IA 2+1 hdd']);
  await transition('key', SINGLE);
  await settle();
  expect(await stored()).toEqual(['ONEZONE_IA 1+0 hdd', 'STANDARD 2+1 ssd', 'STANDARD_IA 2+1 hdd']);
});

test('a class that is defined later takes only its own records along, and they keep sharing', async () => {
  define([CLASSES[0]]);
  await bench.put('key', body);
  for (const key of ['one', 'two']) await bench.copy('key', key, inClass(SCRATCH));
  await bench.objects.remove(bench.request('key'));
  await bench.copy('one', 'warm', inClass(WARM));
  define([CLASSES[0], SCRATCH]);
  await settle();
  expect(await stored()).toEqual([...Array(2).fill('REDUCED_REDUNDANCY 1+0 ssd'), 'STANDARD_IA 2+1 ssd']);
  expect(bench.storedWrites()).toHaveLength(2);
});

test('a move is not committed if its class has become stronger during the copy', async () => {
  await bench.put('key', body);
  await bench.copy('key', 'key', inClass(SCRATCH));
  const before = await blobsOf('key');
  const redefine = jest.fn(async () => define([CLASSES[0], { ...SCRATCH, code: NARROW }]));
  const reencoder = bench.startReencoder(undefined, {
    objects: { ...context, shards: bench.intercept('stat', redefine) },
  });
  await until(async () => redefine.mock.calls.length > 0 && bench.storedWrites().length === 1, WAIT_MS);
  expect([await blobsOf('key'), reencoder.totals.blobs]).toEqual([before, 0]);
});

test('objects, versions and snapshots that share the blob of a weaker copy are reported and restored', async () => {
  const bucket = bench.versioned;
  await bench.put('scratch', body, inClass(SCRATCH));
  // Release 0.4.0 left such records: it moved shared data to the class of one holder.
  const weakened = { ...(await bench.record('scratch')), storageClass: WARM.name };
  await bench.plane.objects.put({ bucketId: bench.plain.id, key: 'backup' }, weakened, 'absent');
  await bench.plane.objects.put({ bucketId: bucket.id, key: 'old' }, weakened, 'absent');
  await snapshot(bucket);
  await bench.put('old', Buffer.alloc(0), { bucket });
  expect(await stored()).toEqual(['REDUCED_REDUNDANCY 1+0 ssd', ...Array(3).fill('STANDARD_IA 1+0 ssd')]);
  define(CLASSES, { isPaused: true });
  const reencoder = bench.startReencoder();
  await reencoder.refresh(WAIT_MS);
  const report = reencoder.status();
  expect(report.reencoding.classes).toMatchObject([{ storage_class: WARM.name, node_failures_tolerated: 0 }]);
  expect(progressLines(report).join()).toMatch(/[1-3] of them with less parity than the class/);
  define(CLASSES);
  await settle(reencoder);
  expect(await stored()).toEqual(['REDUCED_REDUNDANCY 1+0 ssd', ...Array(3).fill('STANDARD_IA 2+1 hdd')]);
  stopNode();
  expect([bench.storedWrites().length, body.equals(await bench.read('backup'))]).toEqual([2, true]);
});

test.each([
  ['a node is down and room is short', stopNodeWithLittleRoom],
  ['the class overflows into a weaker one', fillWarm],
])('while %s, appends merge with each other but not with earlier bytes', async (_, weaken) => {
  await bench.put('log', body, inClass(WARM));
  await append('log', body, 7);
  const before = await blobsOf('log');
  weaken();
  await append('log', body, 7);
  expect(bench.shards.reads).toEqual([]);
  await append('log', body, 10);
  const blobs = await blobsOf('log');
  expect(blobs.slice(0, 8)).toEqual(before);
  expect(blobs.slice(8).map(({ size }) => size / body.length)).toEqual([8, 8, 1]);
  Object.assign(context, { room: undefined });
  bench.shards.fault(3, {});
  await settle();
  expect(new Set(await stored())).toEqual(new Set(['STANDARD_IA 2+1 hdd']));
});

test('a merge that loses a shard without warning is discarded, and the append succeeds', async () => {
  await bench.put('log', body);
  await append('log', body, 7);
  // The other nodes have no room to store it again with a narrower code.
  jest.spyOn(BlobShards.prototype, 'hasPlentyOfRoom').mockResolvedValueOnce(false);
  const store = bench.shards.put.bind(bench.shards);
  jest.spyOn(bench.shards, 'put').mockImplementation((node, shard) => {
    if (shard.lengthBytes > body.length) bench.shards.fault(3, { refuses: true });
    return store(node, shard);
  });
  await append('log', body);
  expect(spareShardsOf(await blobsOf('log'))).toEqual(Array(9).fill(1));
  await until(async () => bench.storedWrites().length === 9, WAIT_MS);
});

test('a merge does not make earlier bytes depend on one failure domain', async () => {
  useNodes(['a', 'b', 'c', 'a']);
  await bench.put('log', body);
  await append('log', body, 7);
  const before = await blobsOf('log');
  stopNode();
  await append('log', body);
  expect((await blobsOf('log')).slice(0, 8)).toEqual(before);
});

const kms = { algorithm: 'aws:kms', key: 'a', generation: 1 };
const secret = { bytes: Buffer.alloc(32, 9) };
const reencrypt = () => bench.multipart.reencrypt(bench.request('key', { kms, secret, permitKms }), NEVER);
const copyOntoItself = () => bench.copy('key', 'key', inClass(WARM, { customerKey: secret }));

test.each([
  ['re-encryption', 'a node is down and room is short', reencrypt, stopNodeWithLittleRoom],
  ['re-encryption', 'the class overflows', reencrypt, fillWarm],
  [
    'an encrypting copy onto itself',
    'a node is down and room is short',
    copyOntoItself,
    stopNodeWithLittleRoom,
  ],
])('%s is refused while %s, and succeeds afterwards', async (_what, _when, rewrite, weaken) => {
  await bench.put('key', body, inClass(WARM));
  const before = await bench.record('key');
  weaken();
  await expect(rewrite()).rejects.toMatchObject({ code: 'shards-unavailable' });
  expect(await bench.record('key')).toEqual(before);
  await until(async () => bench.storedWrites().length === 1, WAIT_MS);
  Object.assign(context, { room: undefined });
  bench.shards.fault(3, {});
  await rewrite();
  expect(await bench.record('key')).toMatchObject({ customerKey: {}, blobs: [{ m: 1, diskKind: 'hdd' }] });
});

test.each([
  ['re-encryption', reencrypt],
  ['an encrypting copy onto itself', copyOntoItself],
  ['an append that merges', () => append('key', body, 8)],
])('%s keeps the parity while a node is down, and is widened afterwards', async (_what, rewrite) => {
  await bench.put('key', body, inClass(WARM));
  stopNode();
  await rewrite();
  expect(await stored()).toContain('STANDARD_IA 1+1 hdd');
  expect(new Set(spareShardsOf(await blobsOf('key')))).toEqual(new Set([1]));
  bench.shards.fault(3, {});
  await settle();
  expect(new Set(await stored())).toEqual(new Set(['STANDARD_IA 2+1 hdd']));
});

test('a closed deletion gate lets data gain parity, but not lose it', async () => {
  context.rules = { erasure };
  await bench.put('key', body);
  const gate = openGate();
  const release = holdGate(gate);
  bench.setCode({ k: 1, m: 2 });
  const reencoder = bench.startReencoder(undefined, { gate });
  await settle(reencoder);
  bench.setCode({ k: 1, m: 0 });
  await until(() => reencoder.progress.problem?.includes('Accept it.') === true);
  expect([reencoder.progress.state, spareShardsOf(await blobsOf('key'))]).toEqual(['waiting', [2]]);
  release();
  await settle(reencoder);
  expect(spareShardsOf(await blobsOf('key'))).toEqual([0]);
});
