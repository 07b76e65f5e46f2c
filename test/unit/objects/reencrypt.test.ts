// Objects that move to another key of the cluster in their place.

import { randomBytes } from 'node:crypto';
import { beforeEach, expect, test } from '@jest/globals';
import { bodyOf, collect } from '../../../src/base/core/body.ts';
import { createMultipartStore } from '../../../src/objects/multipart/stored-uploads.ts';
import { createObjectStore } from '../../../src/objects/stored-objects.ts';
import { ObjectBench } from '../../support/object-bench.ts';

const secrets = new Map(['a', 'b'].map((key) => [key, { bytes: randomBytes(32) }]));
const permitKms = async () => {};
let bench;
let stores;
beforeEach(() => {
  bench = new ObjectBench();
  const context = { ...bench.context, kmsSecrets: { secretOf: ({ key }) => secrets.get(key) } };
  stores = { objects: createObjectStore(context), multipart: createMultipartStore(context) };
});

const moveTo = (key, signal = bench.signal) =>
  stores.multipart.reencrypt(
    {
      ...bench.at('k'),
      kms: { algorithm: 'aws:kms', key, generation: 1 },
      secret: secrets.get(key),
      permitKms,
      requestId: bench.requestId(),
    },
    signal,
  );
async function read() {
  const { body } = await stores.objects.get({ ...bench.at('k'), conditions: {}, permitKms });
  return collect(body.bytes, 10_000_000);
}

test('a multipart object is rewritten once, and the next key change only rewraps its data key', async () => {
  const at = bench.at('k');
  const created = await stores.multipart.create({
    ...at,
    headers: {},
    meta: {},
    account: '1',
    requestId: 'c',
  });
  const { uploadId } = created;
  const bodies = [randomBytes(5 * 1024 * 1024), randomBytes(70_000)];
  const parts = [];
  for (const [index, bytes] of bodies.entries()) {
    const part = { ...at, uploadId, number: index + 1, requestId: `p${index}` };
    const { part: stored } = await stores.multipart.uploadPart(part, bodyOf(bytes), bench.signal);
    parts.push({ number: index + 1, etag: stored.etag });
  }
  await stores.multipart.complete({ ...at, uploadId, parts, conditions: {}, requestId: 'e' });
  const before = bench.record('k');
  expect(await moveTo('a')).toEqual({ kind: 'reencrypted', missingShards: 0 });
  const { blobs, etag, parts: kept } = bench.record('k');
  expect([etag, kept]).toEqual([before.etag, before.parts]);
  expect(blobs).not.toEqual(before.blobs);
  expect((await read()).equals(Buffer.concat(bodies))).toBe(true);
  await moveTo('b');
  expect(bench.record('k').blobs).toEqual(blobs);
  expect((await read()).equals(Buffer.concat(bodies))).toBe(true);
});

test('an object that is replaced during its rewrite keeps the replacement', async () => {
  await bench.put('k', 'before');
  const moved = moveTo('a');
  await bench.put('k', 'after');
  expect((await moved).kind).toBe('conflict');
  expect((await read()).toString()).toBe('after');
  expect(bench.record('k').kms).toBeUndefined();
});

test('a rewrite that paused until its new shards were collected leaves the object with its old ones', async () => {
  await bench.put('k', 'before');
  const { blobs } = bench.record('k');
  bench.metadata.before = (step) => {
    if (step !== 'object.put') return;
    for (const shards of bench.shards.stored.values())
      for (const name of shards.keys()) bench.metadata.condemned.add(name.slice(0, 32));
  };
  await expect(moveTo('a')).rejects.toMatchObject({ code: 'shards-unavailable' });
  expect(bench.record('k').blobs).toEqual(blobs);
  expect((await read()).toString()).toBe('before');
});
