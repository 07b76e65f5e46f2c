// A recovery adds to the best view what later shards prove, and nothing that the view has ruled out.

import { beforeEach, expect, test } from '@jest/globals';
import { composeVersionId, composeWriteId } from '../../../../src/base/core/ids.ts';
import { encodeObject, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { encodeSnapshot } from '../../../../src/metadata/records/snapshot-codec.ts';
import * as subjects from '../../../../src/metadata/subjects.ts';
import { addLaterWrites } from '../../../../src/objects/recovery/later-writes.ts';
import { embeddedBucketOf, encodeEmbeddedRecord } from '../../../../src/objects/write/embedded-record.ts';
import {
  blobAt,
  BUCKET,
  etagOf,
  found,
  NODES,
  objectOf,
  put,
  recordOf,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

useRebuildBench();

/** The time of the last change of the view. */
const AT = Date.parse('2026-06-01T00:00:00Z');
const HOUR = 3_600_000;
const STREAM = '2026-01-01T00:00:00.000Z';
const SETTINGS = { tags: [{ Key: 'a', Value: 'b' }] };
const NOTHING = Buffer.alloc(0);

function commit(subject, payload) {
  const sequence = view.position.applied + 1;
  const batch = {
    messages: [{ subject, payload, sequence, storedMs: AT }],
    applied: sequence,
    safe: sequence,
  };
  view.decoded.anticipate(batch);
  return view.apply(batch);
}

const dueCount = () => view.reclaim.dueEntries(Date.now(), 10).length;
const at = (key) => subjects.objectSubject('b1', key);
const setBucket = (more) => commit(subjects.bucketSubject(BUCKET.name), encodeRecord({ ...BUCKET, ...more }));
const version = (timeMs) => ({ versionId: composeVersionId(timeMs, Buffer.alloc(16), undefined) });

/** Stores the shards of a write that the view does not know. */
function stored(key, timeMs, more = {}, bucket = BUCKET) {
  const record = objectOf(blobAt(timeMs), more);
  put(key, record, undefined, bucket);
  return record;
}

async function committed(key, timeMs, more = {}) {
  const record = stored(key, timeMs, more);
  await commit(at(key), encodeObject(record));
  return record;
}

async function add(more = {}) {
  const plan = {
    seals,
    view,
    completesUploads: false,
    foreignUntilMs: 0,
    isViewComplete: false,
    unscanned: [],
  };
  return (await addLaterWrites({ ...plan, ...more })).later;
}

beforeEach(() => setBucket({ settings: SETTINGS }));

test('later writes are added and listed, and renames, settings and snapshots stay', async () => {
  const renamed = stored('temporary', AT - 9_000);
  await commit(at('renamed'), encodeObject(renamed));
  const first = await committed('replaced', AT - 8_000);
  const { id, name, account, created } = BUCKET;
  const snapshot = { v: 1, number: 1, account, created, buckets: [{ id, name, account }] };
  await commit(subjects.snapshotSubject(1), encodeSnapshot(snapshot));
  const [running, second] = [stored('running', AT - 100), stored('replaced', AT + HOUR)];

  const later = await add();
  expect(['temporary', 'renamed', 'running', 'replaced'].map((key) => etagOf(key))).toEqual([
    undefined,
    ...[renamed, running, second].map(({ etag }) => etag),
  ]);
  expect(later.added.names.toSorted()).toEqual(['kept/replaced', 'kept/running']);
  expect(later.overwritten.names).toEqual(['kept/replaced']);
  expect(recordOf(subjects.bucketSubject(name)).settings).toEqual(SETTINGS);
  expect(recordOf(subjects.retainedSubject(id, 1, 'replaced')).etag).toBe(first.etag);
});

test('a view that lacks nothing is not changed, even if shards are missing', async () => {
  await committed('whole', AT - 2_000);
  await commit(at('lost'), encodeObject(objectOf(blobAt(AT - 1_000))));
  const { position, digest } = view;
  expect(await add()).toMatchObject({ added: { count: 0 }, hasOrphans: false });
  expect([view.position, view.digest]).toEqual([position, digest]);
});

test('an object that a view knows to be deleted does not come back', async () => {
  await committed('deleted', AT - 2_000);
  await commit(at('deleted'), NOTHING);
  // Another node was down during this deletion, and the node of the view has reclaimed its own shard.
  const record = objectOf(blobAt(AT - 1_000));
  const seal = encodeEmbeddedRecord({ bucket: 'b1', key: 'reclaimed', in: embeddedBucketOf(BUCKET), record });
  for (const index of [1, 2])
    seals.add({ node: NODES[index], write: record.blobs[0].write, index, seal, isKnown: index === 1 });
  await add();
  expect([etagOf('deleted'), etagOf('reclaimed'), dueCount()]).toEqual([undefined, undefined, 1]);
});

test('writes that failed before the position are left out and listed, but a long upload is added', async () => {
  const node = { v: 1, id: NODES[0], host: 'h', port: 1, peerId: 'p' };
  const startedAt = new Date(AT - 2 * HOUR).toISOString();
  await commit(subjects.nodeSubject(NODES[0]), encodeRecord({ ...node, startedAt }));
  put('before the start', objectOf(blobAt(AT - 3 * HOUR, 0, 5e9)));
  put('long', objectOf(blobAt(AT - HOUR, 0, 5e9)));
  stored('old', AT - HOUR + 1);
  stored('overtaken', AT - 3_000);
  await committed('overtaken', AT - 2_000);
  await commit(at('overtaken'), NOTHING);
  stored('key', AT - 4_000, {}, { ...BUCKET, id: 'b0', created: '2025-01-01T00:00:00.000Z' });

  const later = await add();
  expect(later.added.names).toEqual(['kept/long']);
  expect(later.leftOut.names.toSorted()).toEqual(
    ['before the start', 'key', 'old', 'overtaken'].map((key) => `kept/${key}`),
  );
  expect([later.hasOrphans, recordOf(subjects.bucketSubject(BUCKET.name)).id]).toEqual([true, 'b1']);
});

test('a write that waited minutes for a slow node is added, unless a node may have reclaimed it', async () => {
  stored('waited', AT - 300_000);
  put('deleted', objectOf(blobAt(AT - 299_000)), [1, 2]);
  expect((await add()).added.names).toEqual(['kept/waited']);
});

test('a write with too few shards replaces nothing, and a replaced object is not queued for deletion', async () => {
  const [whole] = [await committed('a', AT - 2_000), await committed('b', AT - 1_000)];
  put('a', objectOf(blobAt(AT + 1_000)), [0]);
  const second = stored('b', AT + 2_000);
  await add();
  expect([etagOf('a'), etagOf('b'), dueCount()]).toEqual([whole.etag, second.etag, 0]);
});

test('a later version goes on top of a locked one, and an early write does not undo a setting', async () => {
  await setBucket({ versioning: 'Suspended' });
  const enabled = { ...BUCKET, versioning: 'Enabled' };
  const locked = await committed('key', AT - 5_000, { ...version(AT - 5_000), legalHold: 'ON' });
  const running = stored('key', AT - 100, version(AT - 100), enabled);
  // A failed attempt to replicate the locked version.
  stored('key', AT - 6_000, version(AT - 5_000), enabled);
  await add();
  expect(etagOf('key')).toBe(running.etag);
  expect(recordOf(subjects.versionSubject('b1', locked.versionId, 'key'))).toEqual(locked);
  expect(recordOf(subjects.bucketSubject(BUCKET.name)).versioning).toBe('Suspended');
});

test('a later append is joined with the object of the view', async () => {
  const first = await committed('log', AT - HOUR);
  const appended = { id: 'first append', from: first.size, parts: 2, after: first.blobs[0].write };
  const piece = stored('log', AT + 1_000, { size: 200_000, appended });
  expect((await add()).added.names).toEqual(['kept/log']);
  expect(recordOf(at('log')).blobs).toEqual([...first.blobs, ...piece.blobs]);
});

test('a later part opens its upload, unless the view knows that the upload has ended', async () => {
  const part = (upload, number, timeMs) => {
    const { size, modified, blobs } = objectOf(blobAt(timeMs));
    const record = { v: 1, number, size, etag: '0'.repeat(32), modified, blobs, request: 'q' };
    found(blobs[0].write, { bucket: 'b1', key: upload[0], upload, in: embeddedBucketOf(BUCKET), record });
    return blobs[0];
  };
  const [ended, open] = ['a'.repeat(32), 'b'.repeat(32)];
  await commit(at('a'), encodeObject(objectOf(part(ended, 1, AT - 2_000))));
  part(ended, 2, AT - 1_000);
  part(open, 1, AT + 1_000);
  expect(await add()).toMatchObject({
    open: { names: [`kept/b?uploadId=${open}`] },
    leftOut: { names: ['kept/a'] },
  });
});

test('a record whose bytes were re-encoded after the position finds the new shards', async () => {
  const old = objectOf(blobAt(AT - HOUR));
  await commit(at('moved'), encodeObject(old));
  const blob = { ...blobAt(AT + HOUR), origin: old.blobs[0].write };
  put('moved', { ...old, blobs: [blob] });
  expect(await add()).toMatchObject({ relocated: 1, added: { count: 0 } });
  expect(recordOf(at('moved')).blobs).toEqual([blob]);
});

test('a record keeps its blob while nodes that were not scanned may have it, although a weaker copy is found', async () => {
  const original = objectOf(blobAt(AT - HOUR));
  await commit(at('backup'), encodeObject(original));
  put('backup', original, [0]);
  const scratch = { ...blobAt(AT - 9_000), k: 1, m: 0, nodes: [NODES[0]], origin: original.blobs[0].write };
  await commit(at('scratch'), encodeObject({ ...original, blobs: [scratch] }));
  put('backup', { ...original, blobs: [scratch] }, [0]);
  await add({ unscanned: NODES.slice(1) });
  expect(recordOf(at('backup')).blobs).toEqual(original.blobs);
  // If those nodes are lost, the copy is all that is left.
  await add();
  expect(recordOf(at('backup')).blobs).toEqual([scratch]);
});

test('the writes of a held disk are added however old they are, but replace nothing newer or locked', async () => {
  const forgotten = stored('forgotten', AT - 2 * HOUR);
  stored('written again', AT - 2 * HOUR + 1);
  const again = await committed('written again', AT - 2_000);
  stored('refused', AT - 1_000);
  const locked = await committed('locked', AT - 3 * HOUR, { legalHold: 'ON' });
  stored('locked', AT - 2 * HOUR + 2);
  await add({ foreignUntilMs: AT - HOUR, isViewComplete: true });
  expect(['forgotten', 'written again', 'locked', 'refused'].map((key) => etagOf(key))).toEqual([
    forgotten.etag,
    again.etag,
    locked.etag,
    undefined,
  ]);
});

test.each([
  [[undefined, 'Enabled']],
  [[undefined, 'Suspended']],
  [['Suspended', 'Enabled']],
  [['Enabled', 'Suspended']],
  [['Enabled', 'Suspended', 'Enabled']],
  [['Suspended', 'Enabled', 'Suspended']],
])('a PUT that was stored under %j and committed once gets no second version', async (states) => {
  const attempts = states.map((versioning, number) => {
    const timeMs = AT - 3_000 + number;
    const id = versioning && {
      ...version(timeMs),
      ...(versioning === 'Suspended' && { nullVersion: true }),
    };
    return stored('key', timeMs, { etag: 'same body', ...id }, { ...BUCKET, versioning });
  });
  await setBucket({ versioning: states.at(-1) });
  await commit(at('key'), encodeObject(attempts.at(-1)));
  expect(await add()).toMatchObject({ added: { count: 0 }, leftOut: { names: ['kept/key'] } });
  expect(recordOf(at('key')).blobs).toEqual(attempts.at(-1).blobs);
});

test('a version stays if nothing shows that the repetition of its request was committed instead', async () => {
  await setBucket({ versioning: 'Enabled' });
  const [enabled, suspended] = ['Enabled', 'Suspended'].map((versioning) => ({ ...BUCKET, versioning }));
  const first = stored('key', AT + 1_000, { etag: 'same body', ...version(AT + 1_000) }, enabled);
  stored('key', AT + 2_000, { etag: 'same body', ...version(AT + 2_000), nullVersion: true }, suspended);
  await add();
  expect(recordOf(subjects.versionSubject('b1', first.versionId, 'key')).blobs).toEqual(first.blobs);
});

test.each([
  ['Suspended', 'Enabled', 'the same node'],
  ['Enabled', 'Suspended', 'the same node'],
  ['Suspended', 'Enabled', 'another node'],
  ['Enabled', 'Suspended', 'another node'],
])(
  'a failed attempt under %s with a date ahead does not hide its repetition under %s on %s',
  async (before, after, place) => {
    await view.adopt(STREAM);
    await setBucket({ versioning: after });
    const attempt = (timeMs, node, position, versioning) => {
      const blob = { ...blobAt(timeMs), write: composeWriteId(timeMs, node, Buffer.alloc(8)) };
      const id = { ...version(timeMs), ...(versioning === 'Suspended' && { nullVersion: true }) };
      const record = objectOf(blob, { etag: 'same body', ...id });
      const sealed = { bucket: 'b1', key: 'key', in: embeddedBucketOf({ ...BUCKET, versioning }), record };
      // Releases before positions were recorded leave only the node to tell the attempts apart.
      found(
        blob.write,
        { ...sealed, ...(place === 'the same node' && { at: [Date.parse(STREAM), position] }) },
        position === 1 ? [0] : undefined,
      );
      return record;
    };
    attempt(AT + 100 * HOUR, NODES[0], 1, before);
    const repeated = attempt(
      AT + 1_000,
      NODES[place === 'the same node' ? 0 : 1],
      view.position.applied,
      after,
    );
    await add({ nowMs: AT + HOUR });
    expect(recordOf(at('key'))?.blobs).toEqual(repeated.blobs);
  },
);
