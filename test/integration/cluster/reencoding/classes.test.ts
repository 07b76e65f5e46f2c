// The re-encoder moves the blobs of each record to its own class, once, and without a scan for each change.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { decodeEmbeddedRecord } from '../../../../src/objects/write/embedded-record.ts';
import { NARROW, ReencodingBench, WIDE } from '../../../support/reencoding-bench.ts';
import { until } from '../../../support/until.ts';
import { verifiableBytes } from '../../../support/verifiable-bytes.ts';

const WAIT_MS = 90_000;
const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
const HOT = { name: 'STANDARD', diskKind: 'ssd' };
const WARM = { name: 'STANDARD_IA', diskKind: 'hdd', code: { k: 3, m: 1 } };
const COLD = { name: 'GLACIER_IR', diskKind: 'hdd', code: WIDE };
const body = verifiableBytes(1_000);
let bench: ReencodingBench;

beforeEach(async () => {
  bench = await ReencodingBench.start();
}, WAIT_MS);
afterEach(() => bench.close());

const inClass = ({ name }, more = {}) => ({
  properties: { storageClass: name },
  namesStorage: true,
  ...more,
});
const rulesOf = (storageClasses) => ({ erasure, storageClasses, isCodeSet: false });
const define = (classes, more = {}) => bench.setCode(NARROW, { rules: rulesOf(classes), ...more });
const layouts = async () =>
  (await bench.blobs()).map(({ k, m, diskKind = 'any' }) => `${k}+${m} ${diskKind}`);

async function untilProgress(reencoder, isReached = ({ state }) => state === 'done'): Promise<void> {
  await bench.plane.blobs.catchUp();
  await reencoder.refresh(WAIT_MS);
  await until(async () => isReached(reencoder.progress), WAIT_MS);
}

test(
  'records share data while they ask for one layout, and each change moves it once without a scan',
  async () => {
    const bucket = bench.versioned;
    const source = bench.request('key', { bucket });
    await bench.put('key', body, { bucket });
    define([HOT, WARM, COLD]);
    const reencoder = bench.startReencoder();
    await untilProgress(reencoder);
    // The last scan lets the census forget the first layout.
    await reencoder.refresh(WAIT_MS);
    const scans = [jest.spyOn(bench.plane.blobs, 'records'), jest.spyOn(bench.plane.blobs, 'pages')];
    const [hot, warm, cold] = ['2+1 ssd', '3+1 hdd', '4+2 hdd'];
    for (const [change, expected, moves] of [
      // The noncurrent version stays STANDARD.
      [() => bench.copy('key', 'key', inClass(COLD, { bucket, source })), [hot, cold], 2],
      [() => bench.copy('key', 'warm', inClass(WARM, { source })), [hot, warm, cold], 3],
      [() => bench.copy('key', 'cold', inClass(COLD, { source })), [hot, warm, cold, cold], 3],
      [() => bench.copy('warm', 'warm', inClass(COLD)), [hot, cold, cold, cold], 4],
      [
        () => Promise.all(['warm', 'cold'].map((key) => bench.objects.remove(bench.request(key)))),
        [hot, cold],
        4,
      ],
      [() => bench.objects.remove(source), [hot, cold], 4],
    ]) {
      await change();
      await untilProgress(reencoder);
      await until(async () => reencoder.totals.blobs >= moves, WAIT_MS);
      expect([scans.flatMap(({ mock }) => mock.calls), reencoder.totals.blobs]).toEqual([[], moves]);
      expect((await layouts()).sort()).toEqual(expected);
      for (const scan of scans) scan.mockClear();
    }
    await bench.reclaim();
    expect(bench.storedWrites()).toHaveLength(2);
  },
  WAIT_MS,
);

test(
  'only an applied class moves data, as much as the preview said, and its removal moves it back',
  async () => {
    bench.code = { k: 1, m: 0 };
    await bench.put('unrelated', body);
    await bench.put('cold', body, inClass(COLD));
    await bench.copy('cold', 'copy', inClass(COLD));
    await bench.upload('open', [body], inClass(COLD));
    const reencoder = bench.startReencoder();
    const preview = (await bench.surveys[0].recount()).movesTo(rulesOf([COLD]), COLD.name);
    expect([preview.objects, preview.bytes, preview.growthBytes]).toEqual([2, 2_000, 6_000]);
    for (const [classes, layout, moves] of [
      [[{ ...COLD, pending: true }], '1+0 any', 0],
      [[COLD], '4+2 hdd', 2],
      [[{ ...COLD, diskKind: 'ssd', pending: true }], '4+2 hdd', 2],
      [[{ ...HOT, pending: true }], '4+2 hdd', 2],
      [[], '2+1 any', 4],
    ]) {
      define(classes);
      await untilProgress(reencoder);
      await until(async () => reencoder.totals.blobs >= moves, WAIT_MS);
      expect([await layouts(), reencoder.totals.blobs]).toEqual([[layout, layout, layout, '1+0 any'], moves]);
    }
  },
  WAIT_MS,
);

test(
  'a move that is interrupted between two copies leaves two blobs, until one is copied over the other',
  async () => {
    await bench.put('key', body, inClass(COLD));
    await bench.copy('key', 'copy', inClass(COLD));
    // The node stops once it has switched one record.
    let checks = 0;
    const stopping = Object.assign(new EventTarget(), { throwIfAborted: () => undefined });
    Object.defineProperty(stopping, 'aborted', { get: () => (checks += 1) > 1 });
    await bench.pass({ ...WIDE, diskKind: 'hdd' }, { stopping });
    expect((await layouts()).sort()).toEqual(['2+1 any', '4+2 hdd']);
    define([COLD]);
    await untilProgress(bench.startReencoder());
    await bench.reclaim();
    expect([await layouts(), bench.storedWrites().length]).toEqual([['4+2 hdd', '4+2 hdd'], 2]);
    await bench.copy('key', 'copy', inClass(COLD));
    await bench.reclaim();
    expect([body.equals(await bench.read('copy')), bench.storedWrites().length]).toEqual([true, 1]);
  },
  WAIT_MS,
);

test(
  'a full class waits and says why, while another one takes more changes than its queue holds',
  async () => {
    const putMany = (prefix, more = {}) =>
      Promise.all(Array.from({ length: 9 }, (_, n) => bench.put(`${prefix}-${n}`, body, more)));
    bench.fullKinds.add('ssd');
    define([HOT, COLD], { isPaused: true });
    const reencoder = bench.startReencoder(undefined, { backlogRecordsMax: 3 });
    await untilProgress(reencoder);
    // The bench writes to disks of any kind, so these are misplaced like writes that overflowed.
    await Promise.all([putMany('hot'), putMany('cold', inClass(COLD))]);
    await untilProgress(reencoder, ({ remaining_objects: objects }) => objects >= 18);
    expect([reencoder.progress.state, reencoder.totals.blobs]).toEqual(['paused', 0]);
    define([HOT, COLD]);
    await untilProgress(reencoder, ({ classes }) => classes.length === 1);
    expect(reencoder.progress).toMatchObject({
      state: 'waiting',
      problem: expect.stringMatching(/^Moves to STANDARD wait\. .* free on the ssd disks of node 1/),
      classes: [{ storage_class: 'STANDARD', state: 'waiting' }],
    });
    expect(await layouts()).toEqual([...Array(9).fill('4+2 hdd'), ...Array(9).fill('2+1 any')]);
    bench.fullKinds.clear();
    await untilProgress(reencoder);
    expect(await layouts()).toEqual([...Array(9).fill('4+2 hdd'), ...Array(9).fill('2+1 ssd')]);
    expect(reencoder.totals).toEqual({ blobs: 18, bytes: 18_000, failures: 0 });
  },
  WAIT_MS,
);

test(
  'the new shards name the new class, so that a metadata rebuild does not undo the move',
  async () => {
    await bench.put('key', body);
    await bench.copy('key', 'key', inClass(COLD));
    define([COLD]);
    await untilProgress(bench.startReencoder());
    const [blob] = await bench.blobs();
    const shard = await bench.shards.describe(blob.nodes[0], { writeId: blob.write, index: 0 });
    expect(decodeEmbeddedRecord(shard.record).record).toMatchObject({
      storageClass: COLD.name,
      blobs: [blob],
    });
  },
  WAIT_MS,
);

test('a record that cannot be read fails its own blobs, and the pass goes on', async () => {
  for (const key of ['one', 'other']) await bench.put(key, body);
  const failure = new Error('the view is damaged');
  jest.spyOn(bench.plane.blobs, 'recordAt').mockImplementationOnce(() => {
    throw failure;
  });
  expect(await bench.pass()).toEqual([failure]);
  expect(await bench.codes()).toEqual(['2+1', '4+2']);
});
