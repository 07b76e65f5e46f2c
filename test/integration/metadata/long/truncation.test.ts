// Records leave the stream, and no reader that asks the store for them notices. Over three real nats-servers.

import { readdir, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { replacementFrom } from '../../../../src/metadata/recovery/unreadable-view.ts';
import { METADATA_STREAM } from '../../../../src/metadata/subjects.ts';
import { keysOf, MetadataPlanes } from '../../../support/metadata-planes.ts';
import { someBlob, someBucket, someObject, someUpload } from '../../../support/sample-records.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const KEEP = 100;
const planes = new MetadataPlanes();
let nats;
let one;
let two;

const open = async (id, directory) => {
  const opened = await planes.open(nats.urls, id, directory, { streamMessages: KEEP });
  const node = { v: 1, id: nodeId(id), host: '127.0.0.1', port: id, peerId: `p${id}`, startedAt: 'now' };
  await opened.plane.members.register(node);
  return opened;
};

beforeAll(async () => {
  nats = await startNats({ servers: 3 });
  one = await open(1);
  two = await open(2);
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

const at = (key) => ({ bucketId: 'old', key });
const put = async (key, expected = 'any', record = someObject()) =>
  one.plane.objects.put(at(key), record, expected);

const ask = (timeoutMs, question) => one.bus.control.ask('s3.view.any', JSON.stringify(question), timeoutMs);

/** Writes until everything that was there before is further back than the stream keeps, and has it leave. */
async function outlive() {
  const before = (await one.plane.status()).lastRevision;
  for (let round = 0; round < 4; round += 1)
    await Promise.all(Array.from({ length: KEEP }, (_, number) => put(`filler ${round} ${number}`)));
  await two.plane.blobs.catchUp();
  const admin = await StreamAdmin.open(one.bus.control);
  await until(async () => {
    await one.plane.truncate();
    const state = await admin.state(METADATA_STREAM);
    return state.firstSequence > before && state.messages < 2 * KEEP;
  });
}

test('the replacement of an unreadable view is told what the stream lacks', async () => {
  const range = () =>
    replacementFrom({ connection: one.bus.control, replaceLocally: (_, stream) => stream }, {});
  expect(await range()).toMatchObject({ created: one.plane.lineage.point.stream, truncatedTo: 0 });
  await outlive();
  expect((await range()).truncatedTo).toBeGreaterThan(0);
});

test('any node can still read, list, replace and remove a truncated record', async () => {
  const record = someObject();
  for (const key of ['read', 'replaced', 'removed', 'overwritten']) await put(key, 'any', record);
  await one.plane.buckets.put(someBucket('old'), 'absent');
  const upload = someUpload({ key: 'upload' });
  await one.plane.uploads.create('old', upload);
  await outlive();
  for (const { plane } of [one, two]) {
    expect((await plane.objects.get(at('read'))).record).toEqual(record);
    expect(await plane.objects.get(at('never there'))).toBeUndefined();
    expect((await plane.buckets.get('old')).record.name).toBe('old');
    expect((await plane.uploads.get({ ...at('upload'), uploadId: upload.id })).record).toEqual(upload);
    expect(await keysOf(plane, 'old', { prefix: 're' })).toEqual(['read', 'removed', 'replaced']);
  }
  const { revision } = await two.plane.objects.get(at('replaced'));
  const next = someObject();
  expect(await two.plane.objects.put(at('replaced'), next, { revision })).toMatchObject({
    kind: 'committed',
  });
  expect(await one.plane.objects.put(at('replaced'), record, { revision })).toEqual({ kind: 'conflict' });
  expect((await one.plane.objects.get(at('replaced'))).record).toEqual(next);
  const removed = await one.plane.objects.get(at('removed'));
  await one.plane.objects.remove(at('removed'), 'request', { revision: removed.revision });
  expect(await two.plane.objects.get(at('removed'))).toBeUndefined();
  await put('overwritten', 'any', next);
  expect((await two.plane.objects.get(at('overwritten'))).record).toEqual(next);
});

test('a truncated record still counts for must-be-absent conditions and for archiving a version', async () => {
  const current = someObject();
  await put('there', 'any', current);
  await put('versioned', 'any', current);
  await outlive();
  expect(await put('there', 'absent')).toEqual({ kind: 'conflict' });
  expect(await put('not there', 'absent')).toMatchObject({ kind: 'committed' });
  expect(await put('not there', 'absent')).toEqual({ kind: 'conflict' });
  const { record, revision } = await two.plane.objects.get(at('versioned'));
  const head = someObject({ versionId: '0'.repeat(31) + '1' });
  const change = { head, expected: { revision }, archived: record };
  expect(await two.plane.objects.change(at('versioned'), change)).toMatchObject({ kind: 'committed' });
  expect(await one.plane.objects.change(at('versioned'), change)).toEqual({ kind: 'conflict' });
  const archived = await one.plane.versions.get({ ...at('versioned'), version: 'null' });
  expect(archived.record).toEqual(current);
});

test('a truncated record is still corrected by repairs, and another node can take the lifecycle lease', async () => {
  const blob = someBlob({ missing: [2] });
  await put('repaired', 'any', someObject({ blobs: [blob] }));
  await one.plane.lifecycle.put({ v: 1, holder: 'one' }, undefined);
  await outlive();
  const { missing: _missing, ...whole } = blob;
  expect(await two.plane.blobs.revise(new Set([blob.write]), () => whole)).toEqual({
    revised: 1,
    contended: 0,
  });
  expect((await one.plane.objects.get(at('repaired'))).record.blobs).toEqual([whole]);
  const { record, revision } = await two.plane.lifecycle.get();
  expect(record.holder).toBe('one');
  const taken = await two.plane.lifecycle.put({ v: 1, holder: 'two' }, revision);
  expect(taken).toMatchObject({ kind: 'committed' });
});

test('a stale commit does not overwrite later writes, even if those were truncated too', async () => {
  await put('raced');
  await outlive();
  const { revision } = await one.plane.objects.get(at('raced'));
  const theirs = someObject();
  await two.plane.objects.put(at('raced'), theirs, 'any');
  await outlive();
  for (const expected of [{ revision }, 'absent'])
    expect(await put('raced', expected)).toEqual({ kind: 'conflict' });
  expect((await one.plane.objects.get(at('raced'))).record).toEqual(theirs);
});

test('a node that does not know our record format is not sent the view', async () => {
  const { stream } = JSON.parse((await ask(1_000, { ask: 'position' })).toString());
  const question = { ask: 'holding', stream, upTo: 0 };
  const reads = ['predastore-view-10'];
  expect(JSON.parse((await ask(1_000, { ...question, reads })).toString())).toMatchObject({ stream });
  await expect(ask(300, question)).rejects.toThrow();
});

test('many concurrent commits on truncated records all have the right outcome', async () => {
  const keys = Array.from({ length: 50 }, (_, number) => `many ${number}`);
  await Promise.all(keys.map((key) => put(key)));
  await outlive();
  const change = async (key) => {
    const { revision } = await two.plane.objects.get(at(key));
    const both = await Promise.all(
      [one, two].map(({ plane }) => plane.objects.put(at(key), someObject(), { revision })),
    );
    expect(both.map(({ kind }) => kind).sort()).toEqual(['committed', 'conflict']);
  };
  await Promise.all(keys.map(change));
});

test('a node with an empty disk gets the view of another one', async () => {
  const record = someObject();
  await put('for the new one', 'any', record);
  await outlive();
  const three = await open(3);
  expect((await three.plane.objects.get(at('for the new one'))).record).toEqual(record);
  expect(await keysOf(three.plane, 'old', { prefix: 'for' })).toEqual(['for the new one']);
  expect((await readdir(three.directory)).sort()).toEqual(['view-10.lmdb']);
  // Away for long, and given up: forgotten as a member is the same.
  await planes.close(three);
  await one.plane.members.forget(nodeId(3));
  await put('while it was away', 'any', record);
  await outlive();
  const again = await open(3, three.directory);
  expect((await again.plane.objects.get(at('while it was away'))).record).toEqual(record);
  await planes.close(again);
  await one.plane.members.forget(nodeId(3));
  await rm(three.directory, { recursive: true });
});
