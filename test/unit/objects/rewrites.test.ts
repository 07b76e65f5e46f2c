// A request that rewrites a key from its own content never undoes what another request did meanwhile, and
// background work never fails it. Each rival runs before every metadata step between the read and the commit.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { KeyLocks } from '../../../src/base/platform/key-locks.ts';
import { appendToObject } from '../../../src/features/append/append-object.ts';
import { renameObject } from '../../../src/features/rename/rename-object.ts';
import { decodePart, encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { versionName } from '../../../src/metadata/subjects.ts';
import { fingerprintOf } from '../../../src/objects/commit/rewrite-source.ts';
import { unlockObject } from '../../../src/objects/customer-key.ts';
import { createObjectStore } from '../../../src/objects/stored-objects.ts';
import { ObjectBench } from '../../support/object-bench.ts';

const SECRET = { bytes: Buffer.alloc(32, 7) };
const KMS = { algorithm: 'aws:kms', key: 'first', generation: 1 };
const permit = async () => undefined;

/** What a write and a read supply. SSE-S3 is the form of every object that has no key of its own. */
const FORMS = {
  'SSE-S3': { write: {}, read: {} },
  'SSE-KMS': { write: { customerKey: SECRET, properties: { kms: KMS } }, read: { permitKms: permit } },
  'SSE-C': { write: { customerKey: SECRET }, read: { customerKey: SECRET } },
};
const VERSIONING = ['Unversioned', 'Enabled', 'Suspended'];

/** The key `a` with the content `old`. Rivals use another node, which does not queue behind the rewrite. */
async function sceneOf(form, versioning) {
  const bench = new ObjectBench();
  const { metadata, signal } = bench;
  if (versioning !== 'Unversioned') Object.assign(bench.bucket, { versioning });
  Object.assign(bench.context, { kmsSecrets: { secretOf: () => SECRET } });
  const other = { ...bench.context, turns: new KeyLocks() };
  const objects = createObjectStore(other);
  const request = (more = {}) => ({
    ...bench.at('a'),
    conditions: {},
    requestId: bench.requestId(),
    ...more,
  });
  const put = (text) =>
    objects.put(request({ headers: {}, meta: {}, ...form.write }), bodyOf(Buffer.from(text)), signal);
  const content = async () => {
    const { kms, customerKey, deleteMarker } = bench.record('a') ?? { deleteMarker: true };
    if (deleteMarker) return undefined;
    const keys = FORMS[kms ? 'SSE-KMS' : customerKey ? 'SSE-C' : 'SSE-S3'].read;
    return (await bench.read('a', keys)).toString();
  };
  await put('old');
  const source = { ...bench.at('a'), conditions: {}, ...form.read };
  return { bench, metadata, signal, form, other, objects, request, put, content, source };
}

function copy({ bench, request, source, form, signal }, { properties = {}, ...more } = {}, to = form) {
  const all = { ...to.write.properties, ...properties };
  return bench.multipart.copy(
    request({ source, namesStorage: true, ...to.write, properties: all, ...more }),
    signal,
  );
}

async function copyInParts({ bench: { multipart }, request, source, form, signal }) {
  const { uploadId } = await multipart.create(
    request({ headers: {}, meta: {}, account: '1', ...form.write }),
  );
  await multipart.uploadPartCopy(request({ uploadId, number: 1, ...form.read }), source, signal);
  return multipart.complete(request({ uploadId, parts: [] }));
}

function reencrypt({ request, signal }, multipart, key) {
  return multipart.reencrypt(request({ kms: { ...KMS, key }, secret: SECRET, permitKms: permit }), signal);
}

const REWRITES = {
  'a copy into another class': (scene) => copy(scene, { properties: { storageClass: 'STANDARD_IA' } }),
  'a copy with new metadata': (scene) => copy(scene, { replace: { headers: {}, meta: { a: 'b' } } }),
  'a copy with a new checksum': (scene) => copy(scene, { checksum: 'sha256' }),
  'a copy to SSE-S3': (scene) => copy(scene, {}, FORMS['SSE-S3']),
  'a copy to SSE-KMS': (scene) => copy(scene, {}, FORMS['SSE-KMS']),
  'a copy to SSE-C': (scene) => copy(scene, {}, FORMS['SSE-C']),
  'a copy of the null version': (scene) => copy(scene, { source: { ...scene.source, versionId: 'null' } }),
  'a copy in parts': copyInParts,
  UpdateObjectEncryption: (scene) => reencrypt(scene, scene.bench.multipart, 'second'),
};

const revise = (set) => (scene) =>
  scene.objects.revise(scene.request({ change: (old) => ({ ...old, ...set }) }));

/** Replaces the current record as background work does. */
const maintain =
  (change) =>
  ({ bench, metadata }) =>
    metadata.objects.put({ bucketId: bench.bucket.id, key: 'a' }, change(bench.record('a')), 'any');

function append({ other, request, signal, form }) {
  const admit = async (record) => unlockObject(other.kmsSecrets, record, form.read);
  return appendToObject(other, request({ offsetBytes: 3, body: bodyOf(Buffer.from('er')), signal, admit }));
}

function rename({ other, request, metadata }) {
  metadata.objects.move = async (to, { record, from }) => {
    await metadata.objects.remove({ ...to, key: from.key }, '', 'any');
    return metadata.objects.put(to, record, 'any');
  };
  const source = { key: 'a', conditions: {} };
  return renameObject(other, request({ key: 'b', source, otherReadings: [], permit }));
}

/** Stores the shards under a new write id. */
function reencode(scene) {
  const [blob] = scene.bench.record('a').blobs;
  const write = blob.write.replace(/.$/, (digit) => (digit === '0' ? '1' : '0'));
  for (const shards of scene.bench.shards.stored.values())
    for (const [name, shard] of new Map(shards))
      if (name.includes(blob.write)) shards.set(name.replace(blob.write, write), shard);
  return maintain((record) => ({ ...record, blobs: [{ ...blob, write, origin: blob.write }] }))(scene);
}

const TAGS = { colour: 'blue' };
const RIVALS = {
  PUT: { run: ({ put }) => put('new'), leaves: 'new' },
  append: { run: append, leaves: 'older', needsUnversioned: true },
  DELETE: { run: ({ objects, request }) => objects.remove(request()), leaves: undefined },
  rename: { run: rename, leaves: undefined, needsUnversioned: true },
  'a change of tags': { run: revise({ tags: TAGS }), leaves: 'old', tags: TAGS },
  'a change of the ACL': { run: revise({ acl: { owner: '1', grants: [] } }), leaves: 'old' },
  'a legal hold': { run: revise({ legalHold: 'ON' }), leaves: 'old', locks: true },
  'a move of shards': {
    run: maintain((record) => ({ ...record, blobs: [{ ...record.blobs[0], epoch: 9 }] })),
    leaves: 'old',
    isBackground: true,
  },
  're-encoding': { run: reencode, leaves: 'old', isBackground: true },
  'a transition': {
    run: maintain((record) => ({ ...record, storageClass: 'GLACIER', loweredTo: 'GLACIER' })),
    leaves: 'old',
    isBackground: true,
  },
  replication: {
    run: maintain((record) => ({ ...record, replication: 'COMPLETED', request: 'other' })),
    leaves: 'old',
    isBackground: true,
  },
};
const SUCCESSES = ['copied', 'completed', 'reencrypted'];

/** Returns undefined if the rewrite commits in fewer steps after its first read. */
async function runWithRival(scene, rewrite, rival, position) {
  let [steps, hasRun] = [-1, false];
  scene.metadata.before = async (step) => {
    if (steps >= 0 || step === 'object.get') steps += 1;
    if (steps === position || step === 'object.put' || step === 'object.change')
      scene.metadata.before = () => undefined;
    if (steps !== position) return;
    await rival.run(scene);
    hasRun = true;
  };
  const outcome = await rewrite(scene);
  return hasRun ? outcome : undefined;
}

function applies(name, formName, versioning) {
  if (name === 'a copy of the null version') return versioning !== 'Enabled';
  return name !== 'UpdateObjectEncryption' || formName !== 'SSE-C';
}

const TABLE = Object.keys(REWRITES).flatMap((name) =>
  Object.keys(FORMS).flatMap((form) =>
    VERSIONING.filter((versioning) => applies(name, form, versioning)).map((one) => [name, form, one]),
  ),
);

function rivalsIn(versioning) {
  return Object.entries(RIVALS).filter(
    ([, { needsUnversioned, locks }]) =>
      (!needsUnversioned || versioning === 'Unversioned') && (!locks || versioning === 'Enabled'),
  );
}

function expectedOutcome(name, rival) {
  const success = new RegExp(SUCCESSES.join('|'));
  if (rival.isBackground) return success;
  // An upload cannot start again by itself.
  if (name === 'a copy in parts') return /source-changed/;
  if (rival.leaves === undefined) return /^source$|no-such-key|delete-marker/;
  return name === 'UpdateObjectEncryption' ? /reencrypted|conflict|locked/ : success;
}

test.each(TABLE)('%s of an %s object undoes nothing (%s)', async (name, form, versioning) => {
  for (const [rivalName, rival] of rivalsIn(versioning)) {
    let position = 1;
    for (; ; position += 1) {
      const scene = await sceneOf(FORMS[form], versioning);
      const outcome = await runWithRival(scene, REWRITES[name], rival, position);
      if (outcome === undefined) break;
      const at = `${rivalName} at step ${position}`;
      const current = scene.bench.record('a');
      const archived = [...scene.metadata.archive.values()].map(({ record }) => record);
      expect({
        at,
        content: await scene.content(),
        tags: current?.tags,
        isLocked: [current, ...archived].some((record) => record?.legalHold === 'ON'),
        outcome: outcome.kind,
      }).toEqual({
        at,
        content: rival.leaves,
        tags: rival.tags,
        isLocked: rival.locks === true,
        outcome: expect.stringMatching(expectedOutcome(name, rival)),
      });
    }
    expect(position).toBeGreaterThan(1);
  }
});

describe.each(Object.keys(FORMS))('a named version of an %s object', (form) => {
  test.each([
    ['a copy', copy],
    ['a copy in parts', copyInParts],
  ])('is restored by %s, whatever is current by then', async (_name, restore) => {
    for (const rival of [RIVALS.PUT, RIVALS.DELETE]) {
      const scene = await sceneOf(FORMS[form], 'Enabled');
      const source = { ...scene.source, versionId: versionName(scene.bench.record('a')) };
      const outcome = await runWithRival({ ...scene, source }, restore, rival, 1);
      expect(SUCCESSES).toContain(outcome.kind);
      expect(await scene.content()).toBe('old');
    }
  });
});

test('a copy onto itself gives up on an object that keeps changing, and leaves no shards', async () => {
  const scene = await sceneOf(FORMS['SSE-KMS'], 'Unversioned');
  const shards = scene.bench.shards.shardCount();
  let changes = 0;
  const change = async (step) => {
    if (step !== 'object.put') return;
    scene.metadata.before = () => undefined;
    await revise({ tags: { changes: String((changes += 1)) } })(scene);
    scene.metadata.before = change;
  };
  scene.metadata.before = change;
  expect(await copy(scene)).toEqual({ kind: 'source-changed' });
  expect([changes, scene.bench.shards.shardCount()]).toEqual([3, shards]);
  expect(await scene.content()).toBe('old');
});

test('a copy onto itself keeps its shards if a commit that was reported as refused took place', async () => {
  const scene = await sceneOf(FORMS['SSE-KMS'], 'Unversioned');
  const { put } = scene.metadata.objects;
  scene.metadata.objects.put = async (...args) => {
    scene.metadata.objects.put = put;
    await put(...args);
    return { kind: 'conflict' };
  };
  expect(await copy(scene)).toMatchObject({ kind: 'copied' });
  expect(await scene.content()).toBe('old');
});

test('an upload replaces whatever is current once its copied part was uploaded again', async () => {
  const { bench, request, source, signal, put, content } = await sceneOf(FORMS['SSE-S3'], 'Unversioned');
  const { uploadId } = await bench.multipart.create(request({ headers: {}, meta: {}, account: '1' }));
  await bench.multipart.uploadPartCopy(request({ uploadId, number: 1 }), source, signal);
  await put('new');
  const complete = () => bench.multipart.complete(request({ uploadId, parts: [] }));
  expect(await complete()).toEqual({ kind: 'source-changed' });
  await bench.multipart.uploadPart(request({ uploadId, number: 1 }), bodyOf(Buffer.from('sent')), signal);
  expect([(await complete()).kind, (await complete()).kind]).toEqual(['completed', 'completed']);
  expect(await content()).toBe('sent');
});

test('a copied part has a fingerprint', async () => {
  const { bench, request, source, signal } = await sceneOf(FORMS['SSE-S3'], 'Unversioned');
  const { uploadId } = await bench.multipart.create(request({ headers: {}, meta: {}, account: '1' }));
  const asked = request({ uploadId, number: 1 });
  const { part } = await bench.multipart.uploadPartCopy(asked, source, signal);
  expect([part.request, 'rewrites' in part]).toEqual([asked.requestId, true]);
  expect((await bench.multipart.complete(request({ uploadId, parts: [] }))).kind).toBe('completed');
});

test.each(VERSIONING)('a repeated completion finds the object of its first try (%s)', async (versioning) => {
  const { bench, metadata, request, source, signal, content } = await sceneOf(FORMS['SSE-S3'], versioning);
  const { uploadId } = await bench.multipart.create(request({ headers: {}, meta: {}, account: '1' }));
  await bench.multipart.uploadPartCopy(request({ uploadId, number: 1 }), source, signal);
  const complete = () => bench.multipart.complete(request({ uploadId, parts: [] }));
  const { remove } = metadata.uploads;
  metadata.uploads.remove = () => Promise.reject(new Error('the node ends'));
  await expect(complete()).rejects.toThrow('the node ends');
  metadata.uploads.remove = remove;
  const completed = { kind: 'completed', record: bench.record('a') };
  expect([await complete(), await complete(), await content()]).toEqual([completed, completed, 'old']);
});

test('the fingerprint that parts store does not change', () => {
  const record = {
    ...{ modified: '2027-01-01T00:00:00.000Z', size: 3, etag: 'e', blobs: [{ write: 'w', origin: 'o' }] },
    ...{ headers: { expires: 'never' }, meta: { b: '2', a: '1' }, tags: TAGS, legalHold: 'ON', kms: KMS },
  };
  const golden = readFileSync('test/golden/uploads/part-v1-rewrites.json');
  expect([decodePart(golden).rewrites, encodeObject(decodePart(golden))]).toEqual([
    fingerprintOf(record),
    golden,
  ]);
  expect(fingerprintOf({ ...record, meta: { a: '1', b: '2' } })).toBe(fingerprintOf(record));
});
