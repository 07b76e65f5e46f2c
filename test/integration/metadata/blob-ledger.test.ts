// Who names a blob, how records are revised, and how the repair journal is handed out: over a real NATS server.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someBlob, someObject, somePart, someUpload } from '../../support/sample-records.ts';
import { startNats, type TestNats } from '../../support/nats-server.ts';
import type { MetadataPlane } from '../../../src/metadata/metadata-store.ts';

const planes = new MetadataPlanes();
let nats: TestNats;
let plane: MetadataPlane;

beforeAll(async () => {
  nats = await startNats();
  ({ plane } = await planes.open(nats.urls, 1));
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

const at = (key: string) => ({ bucketId: 'ledger', key });
const variantsOf = (write) => [...plane.blobs.pages()].flat().find((names) => names.write === write).blobs;

test('a repair debt is delivered to its node, again after a postponement, and not after it is done', async () => {
  const blob = someBlob({ missing: [0] });
  await plane.enqueueRepair({ v: 1, ...at('owed'), blob });
  const first = await plane.nextRepair(5_000);
  expect(first?.entry.blob).toEqual(blob);
  // A second delay replaces the first.
  first!.later(300_000);
  first!.later(50);
  const second = await plane.nextRepair(5_000);
  expect(second?.entry.blob).toEqual(blob);
  expect(second?.redeliveries).toBe(1);
  second!.done();
  expect(await plane.nextRepair(500)).toBeUndefined();
});

test('a damaged shard is journalled for its node, also when nothing is missing', async () => {
  const blob = someBlob();
  await plane.enqueueRepair({ v: 1, blob, damaged: [0, 2] });
  const debt = await plane.nextRepair(5_000);
  expect(debt?.entry).toEqual({ v: 1, blob, damaged: [0, 2] });
  debt!.done();
});

test('two damaged shards of one blob on one node are both journalled', async () => {
  const blob = someBlob({ nodes: [1, 2, 1] });
  for (const index of [0, 2]) {
    await plane.enqueueRepair({ v: 1, blob, damaged: [index] });
    const queued = await plane.nextRepair(5_000);
    expect(queued?.entry.damaged).toEqual([index]);
    queued!.done();
  }
});

test('a repair debt that arrives while a caller waits ends that wait', async () => {
  // This limit is longer than that of the test.
  const waiting = plane.nextRepair(600_000);
  await systemClock.sleep(300);
  await plane.enqueueRepair({ v: 1, blob: someBlob({ missing: [0] }) });
  const debt = await waiting;
  expect(debt?.entry.blob.missing).toEqual([0]);
  debt!.done();
});

test('every record that names a blob is found and revised: object, copy and part', async () => {
  const blob = someBlob({ missing: [2] });
  await plane.objects.put(at('a'), someObject({ blobs: [blob] }), 'any');
  await plane.objects.put(at('copy'), someObject({ blobs: [someBlob(), blob] }), 'any');
  const upload = someUpload({ key: 'parts' });
  await plane.uploads.create('ledger', upload);
  const address = { ...at('parts'), uploadId: upload.id };
  await plane.uploads.putPart(address, somePart({ blobs: [blob] }));
  await plane.blobs.catchUp();
  expect(variantsOf(blob.write)).toEqual([blob]);

  const { missing: _missing, ...whole } = blob;
  expect(await plane.blobs.revise(new Set([blob.write]), () => whole)).toEqual({ revised: 3, contended: 0 });
  await plane.blobs.catchUp();
  expect(variantsOf(blob.write)).toEqual([whole]);
  expect((await plane.objects.get(at('copy')))?.record.blobs[1]).toEqual(whole);
  // Nothing to do is nothing done.
  expect(await plane.blobs.revise(new Set([blob.write]), (named) => named)).toEqual({
    revised: 0,
    contended: 0,
  });
});

test('an object that was overwritten is not revised, and one that was removed does not come back', async () => {
  const blob = someBlob({ missing: [1] });
  await plane.objects.put(at('over'), someObject({ blobs: [blob] }), 'any');
  await plane.blobs.catchUp();
  const fresh = someObject({ blobs: [someBlob()] });
  await plane.objects.put(at('over'), fresh, 'any');
  await plane.blobs.revise(new Set([blob.write]), ({ missing: _missing, ...whole }) => whole);
  expect((await plane.objects.get(at('over')))?.record).toEqual(fresh);
  await plane.objects.remove(at('over'), 'request', 'any');
  await plane.blobs.revise(new Set([blob.write]), ({ missing: _missing, ...whole }) => whole);
  expect(await plane.objects.get(at('over'))).toBeUndefined();
  await plane.blobs.catchUp();
  expect(await plane.blobs.find(blob.write, () => true)).toBeUndefined();
  expect(plane.blobs.stateOf(blob.write)).toBe('queued');
  expect(plane.blobs.stateOf(someBlob().write)).toBe('unknown');
});

test('the walk reports each blob of an object and its copy once', async () => {
  const nodes = [nodeId(4), nodeId(5), nodeId(6)];
  const blobs = Array.from({ length: 600 }, () => someBlob({ nodes }));
  await plane.objects.put(at('many'), someObject({ blobs }), 'any');
  await plane.objects.put(at('many-again'), someObject({ blobs }), 'any');
  await plane.blobs.catchUp();
  const seen: string[] = [];
  for (const page of plane.blobs.pages())
    seen.push(...page.filter((one) => one.blobs[0]?.nodes[0] === nodes[0]).map(({ write }) => write));
  expect(seen.sort()).toEqual(blobs.map(({ write }) => write).sort());
});
