// The work of 10,000 appends, their stored form, and their return in a rebuild from shards.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import { appendedRecord, embeddedFormOf } from '../../../../src/features/append/appended-record.ts';
import { blobsToMerge } from '../../../../src/features/append/merge-plan.ts';
import { decodeObject, encodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../../../src/metadata/subjects.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import {
  blobAt,
  copied,
  COPIED_MS,
  copyOf,
  NODES,
  objectOf,
  put,
  rebuild,
  recordOf,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

const [KIB, MIB] = [1024, 1024 * 1024];

test.each([
  ['4 KiB', () => 4 * KIB, 40, 5],
  ['1 MiB', () => MIB, 1_260, 1],
  ['mixed sizes', (part) => ((part * 7919) % 64_000) + 1, 80, 5],
  ['1 byte and 1 MiB in turn', (part) => (part % 2 === 0 ? 1 : MIB), 650, 2],
])('10,000 appends of %s leave few blobs and rewrite few bytes', (_, sizeOf, blobsMax, rewritesMax) => {
  const record = { appended: { from: 0 }, blobs: [], size: 0 };
  const seen = { blobs: 0, mergedBytes: 0, rewrittenBytes: 0 };
  for (let part = 0; part < 10_000; part += 1) {
    record.blobs.push({ size: sizeOf(part) });
    record.size += sizeOf(part);
    const count = blobsToMerge(record, () => true);
    const size = record.blobs.splice(record.blobs.length - count).reduce((sum, blob) => sum + blob.size, 0);
    if (count > 0) record.blobs.push({ size });
    seen.blobs = Math.max(seen.blobs, record.blobs.length);
    seen.mergedBytes = Math.max(seen.mergedBytes, size);
    seen.rewrittenBytes += size;
  }
  expect(seen.blobs).toBeLessThanOrEqual(blobsMax);
  expect(seen.mergedBytes).toBeLessThanOrEqual(16 * MIB);
  expect(seen.rewrittenBytes).toBeLessThanOrEqual(rewritesMax * record.size);
});

const after = (before, nowMs) => appendedRecord(before, { blob: blobAt(nowMs), nowMs, requestId: 'q' });

test.each([
  ['object', (record) => record],
  ['embedded', embeddedFormOf],
])('the golden %s record is read and written', (name, formOf) => {
  const record = formOf(after(after(objectOf(blobAt(1_000)), 2_000), 3_000));
  const golden = readFileSync(`test/golden/appended-records/${name}-v1.json`);
  expect(decodeObject(golden)).toEqual(record);
  expect(JSON.parse(encodeObject(record))).toEqual(JSON.parse(golden));
});

test('the golden record with a pack and further blobs is read', () => {
  const golden = (name) => decodeObject(readFileSync(`test/golden/appended-records/${name}-v1.json`));
  expect(golden('packed')).toEqual(golden('object'));
});

test('appends to an object of many blobs seldom pack them again', () => {
  const blobs = Array.from({ length: 300 }, (_, at) => blobAt(at));
  let record = objectOf(blobs[0], { size: 300 * blobs[0].size, blobs });
  const packs = new Set();
  for (let part = 0; part < 100; part += 1) {
    const longer = after(record, 1_000 + part);
    // Like a repair, this changes a blob in the pack.
    if (part === 80) longer.blobs[5] = { ...longer.blobs[5], epoch: 2 };
    const stored = encodeObject(longer);
    packs.add(JSON.parse(stored).packed);
    record = decodeObject(stored);
    expect(record).toEqual(longer);
  }
  expect(packs.size).toBe(3);
});

describe('a rebuild from shards', () => {
  useRebuildBench();
  const base = objectOf(blobAt(1_000));
  const second = after(base, COPIED_MS + 2_000);
  const third = after(second, COPIED_MS + 3_000);
  const merged = { ...third, blobs: [...base.blobs, blobAt(COPIED_MS + 4_000, 0, 200_000)] };
  const rebuildFrom = async (record) => {
    const copy = await copyOf([[objectSubject('b1', 'log'), encodeObject(record)]]);
    return rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, copy });
  };
  const store = (...records) => records.forEach((record) => put('log', embeddedFormOf(record)));
  const restored = () => recordOf(objectSubject('b1', 'log'));
  const listsOf = ({ reassembled, incomplete, contested }) =>
    [reassembled, incomplete, contested].map(({ names }) => names);
  const stateOf = ({ etag, size, blobs }) => ({ etag, size, blobs });

  test('joins the appends, and leaves out one that lost its offset', async () => {
    store(base, second, after(base, COPIED_MS + 2_500), third);
    expect(listsOf(await rebuild())).toEqual([['kept/log'], [], []]);
    expect(restored()).toMatchObject(stateOf(third));
  });

  test('uses a merged blob in place of those that were reclaimed', async () => {
    const fourth = after(merged, COPIED_MS + 4_001);
    store(base, merged, fourth);
    await rebuild();
    expect(restored()).toMatchObject(stateOf(fourth));
  });

  test.each([
    ['a later merge', [merged], { unreadable: { names: [] }, undecided: { names: [] }, replacedSince: 1 }],
    ['a loss', [], { unreadable: { names: ['kept/log'] }, replacedSince: 0 }],
  ])('reports an object of the backup that lacks its last blob after %s', async (_, records, lists) => {
    store(base, ...records);
    expect(await rebuildFrom(second)).toMatchObject({ copied: lists });
    expect(restored()).toMatchObject(stateOf(records[0] ?? second));
  });

  test('does not report a leftover of the merge that the backup has', async () => {
    store(base, third, merged);
    expect(listsOf(await rebuildFrom(merged))).toEqual([[], [], []]);
  });

  test('joins appends with the bytes that were written under another key, also after a re-encoding', async () => {
    const moved = { ...blobAt(9_000), origin: base.blobs[0].write };
    put('old', { ...base, blobs: [moved] });
    put('old', embeddedFormOf(second));
    store(third);
    const { reassembled, incomplete } = await rebuild();
    expect([reassembled.names.toSorted(), incomplete.names]).toEqual([['kept/log', 'kept/old'], []]);
    expect(restored()).toMatchObject(stateOf({ ...third, blobs: third.blobs.with(0, moved) }));
    expect(recordOf(objectSubject('b1', 'old')).etag).toBe(second.etag);
  });

  test('continues an object of several blobs that only the backup has', async () => {
    const whole = objectOf(blobAt(500), { size: 200_000, blobs: [blobAt(500), ...base.blobs] });
    for (const blob of whole.blobs) copied('source', objectOf(blob));
    const longer = after(whole, COPIED_MS + 2_000);
    store(longer);
    await rebuildFrom(whole);
    expect(restored()).toMatchObject(stateOf(longer));
  });

  test.each([
    ['an append', [base, third], base.etag],
    ['the first bytes', [second, third], undefined],
  ])('reports a key that lacks %s, and restores no fragment', async (_, records, etag) => {
    store(...records);
    expect(listsOf(await rebuild())).toEqual([[], ['kept/log'], []]);
    expect(restored()?.etag).toBe(etag);
  });

  test('prefers a later overwrite', async () => {
    const overwrite = objectOf(blobAt(COPIED_MS + 9_000));
    store(base, second, overwrite);
    expect(listsOf(await rebuild()).slice(0, 2)).toEqual([[], []]);
    expect(restored()).toMatchObject(stateOf(overwrite));
  });
});
