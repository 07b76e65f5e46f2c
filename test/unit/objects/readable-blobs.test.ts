// A commit that takes over the blobs of another record fails if they cannot be read, and changes nothing.

import { beforeEach, describe, expect, jest, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { appendToObject } from '../../../src/features/append/append-object.ts';
import { renameObject } from '../../../src/features/rename/rename-object.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { ShardLosses } from '../../support/shard-losses.ts';

const TEXT = 'x'.repeat(200_000);
let bench, losses;

const request = (key, more = {}) => ({
  ...{ ...bench.at(key), conditions: {}, headers: {}, meta: {}, requestId: bench.requestId() },
  ...more,
});

/** Runs `change` before the nodes answer which shards they have. */
function onFirstStat(change) {
  const stat = bench.shards.stat.bind(bench.shards);
  let changing;
  jest.spyOn(bench.shards, 'stat').mockImplementation(async (...call) => {
    await (changing ??= change());
    return stat(...call);
  });
}

async function openUpload() {
  const { uploadId } = await bench.multipart.create(request('target', { account: '111122223333' }));
  const part = request('target', { uploadId, number: 1 });
  const { part: source } = await bench.multipart.uploadPart(part, bodyOf(Buffer.from(TEXT)), bench.signal);
  return { uploadId, source };
}

/** Each returns the record whose blobs it takes, and the request that writes the key `target`. */
const WRITES = {
  'a copy': async () => ({
    source: bench.record('source'),
    write: () => bench.multipart.copy(request('target', { source: request('source') }), bench.signal),
  }),
  'a completed upload': async () => {
    const { uploadId, source } = await openUpload();
    return { source, write: () => bench.multipart.complete(request('target', { uploadId, parts: [] })) };
  },
  'an append': async () => {
    const body = bodyOf(Buffer.from('more'));
    const append = { offsetBytes: TEXT.length, body, signal: bench.signal, admit: async () => undefined };
    return {
      source: bench.record('target'),
      write: () => appendToObject(bench.context, request('target', append)),
    };
  },
};

beforeEach(async () => {
  bench = new ObjectBench();
  losses = new ShardLosses(bench.context);
  for (const key of ['source', 'target']) await bench.put(key, TEXT);
});

describe.each(Object.entries(WRITES))('%s', (_name, prepare) => {
  test.each([
    ['are lost', (source) => losses.lose(source, 2)],
    ['are on nodes that are down', () => [2, 3].forEach((id) => bench.shards.fault(id, { down: true }))],
  ])('changes nothing if two shards of three %s', async (_how, damage) => {
    const [{ source, write }, before] = [await prepare(), bench.record('target')];
    damage(source);
    await expect(write()).rejects.toMatchObject({ code: 'shards-unavailable' });
    expect(bench.record('target')).toBe(before);
  });

  test('succeeds if the nodes lack only the shards of other objects', async () => {
    const [{ write }, before] = [await prepare(), bench.record('target')];
    await bench.put('other', TEXT);
    losses.lose(bench.record('other'), 3);
    await write();
    expect(bench.record('target')).not.toBe(before);
  });

  test.each([0, 1])('starts no search if %i of the nodes lack shards', async (count) => {
    const [{ source, write }, before] = [await prepare(), bench.record('target')];
    losses.lose(source, count);
    const asked = jest.spyOn(bench.context.recordProbe, 'faultOf');
    await write();
    expect(bench.record('target')).not.toBe(before);
    expect(asked).not.toHaveBeenCalled();
  });
});

describe.each(['a copy', 'a completed upload'])('%s', (name) => {
  test('replaces nothing with shards whose loss no node has noticed', async () => {
    const [{ source, write }, before] = [await WRITES[name](), bench.record('target')];
    losses.lose(source, 2, { isNoticed: false });
    await expect(write()).rejects.toMatchObject({ code: 'shards-unavailable', state: 'lost' });
    expect(bench.record('target')).toBe(before);
  });

  test('does not wait for a silent node if the others have enough shards', async () => {
    const [{ write }, before] = [await WRITES[name](), bench.record('target')];
    jest.spyOn(bench.shards, 'stat').mockImplementationOnce(() => new Promise(() => {}));
    await write();
    expect(bench.record('target')).not.toBe(before);
  });
});

test('a copy starts again if its source is replaced and reclaimed while the nodes are asked', async () => {
  const { source, write } = await WRITES['a copy']();
  onFirstStat(() => bench.put('source', 'new').then(() => losses.lose(source)));
  expect(await write()).toMatchObject({ kind: 'copied', record: { size: 3 } });
});

describe('a copy of a source whose shards exist, but cannot be read to their end', () => {
  const copyTo = (key, more = {}) =>
    bench.multipart.copy(request(key, { source: request('source'), ...more }), bench.signal);
  const bucketWith = (versioning) => Object.assign(bench.bucket, { versioning });

  beforeEach(() => [2, 3].forEach((id) => bench.shards.fault(id, { breaksAfterBytes: 50_000 })));

  test.each([undefined, 'Suspended'])('replaces nothing with the versioning %s', async (versioning) => {
    const before = bench.record('target');
    await expect(copyTo('target', { bucket: bucketWith(versioning) })).rejects.toMatchObject({
      state: 'unavailable',
    });
    expect(bench.record('target')).toBe(before);
    expect(bench.shards.openDownloads).toBe(0);
  });

  test('does not replace an object that has taken the free key meanwhile', async () => {
    onFirstStat(() => bench.put('new', 'readable'));
    await expect(copyTo('new')).rejects.toMatchObject({ state: 'unavailable' });
    expect(bench.record('new').size).toBe(8);
  });

  test.each([
    ['to a new key', () => copyTo('new'), 'copied'],
    ['onto itself', () => copyTo('source', { tags: { a: 'b' } }), 'copied'],
    ['as a new version', () => copyTo('target', { bucket: bucketWith('Enabled') }), 'copied'],
    [
      'with a failed condition',
      () => copyTo('target', { conditions: { ifNoneMatch: '*' } }),
      'precondition-failed',
    ],
  ])('reads nothing %s', async (_how, copy, kind) => {
    expect(await copy()).toMatchObject({ kind });
    expect(bench.shards.reads).toEqual([]);
  });
});

describe('a rename of shards that exist, but cannot be read to their end', () => {
  const breakShards = () => [2, 3].forEach((id) => bench.shards.fault(id, { breaksAfterBytes: 50_000 }));
  const rename = (key, more = {}) => {
    const source = { key: 'source', conditions: {} };
    return renameObject(bench.context, request(key, { source, otherReadings: [], permit() {}, ...more }));
  };

  beforeEach(() => {
    bench.metadata.objects.move = async (to, { record, from, condition }) => {
      if (!condition()) return { kind: 'conflict' };
      await bench.metadata.objects.remove({ ...to, key: from.key }, '', 'any');
      return bench.metadata.objects.put(to, record, 'any');
    };
  });

  test('replaces nothing', async () => {
    const before = ['source', 'target'].map((key) => bench.record(key));
    breakShards();
    await expect(rename('target')).rejects.toMatchObject({ state: 'unavailable' });
    expect(['source', 'target'].map((key) => bench.record(key))).toEqual(before);
    expect(bench.shards.openDownloads).toBe(0);
  });

  test.each([
    ['to a free key', 'new', {}, 'renamed'],
    ['with a failed condition', 'target', { ifNoneMatch: '*' }, 'name-taken'],
  ])('reads nothing %s', async (_how, key, conditions, kind) => {
    breakShards();
    expect(await rename(key, { conditions })).toMatchObject({ kind });
    expect(bench.shards.reads).toEqual([]);
  });

  test('replaces nothing if they have become the source since its read', async () => {
    const before = bench.record('target');
    const move = bench.metadata.objects.move;
    bench.metadata.objects.move = async () => {
      bench.metadata.objects.move = move;
      await bench.put('source', `${TEXT}y`);
      breakShards();
      return { kind: 'conflict' };
    };
    await expect(rename('target')).rejects.toMatchObject({ state: 'unavailable' });
    expect(bench.record('target')).toBe(before);
  });

  test('does not replace an object that has taken the free key meanwhile', async () => {
    breakShards();
    onFirstStat(() => bench.put('new', 'readable'));
    await expect(rename('new')).rejects.toMatchObject({ state: 'unavailable' });
    expect(bench.record('new').size).toBe(8);
  });

  test('starts again if its source is replaced during the read, and reclaimed afterwards', async () => {
    const source = bench.record('source');
    let replacing;
    async function* thenReplaced({ bytes }) {
      yield* bytes;
      await (replacing ??= bench.put('source', 'new').then(() => losses.lose(source)));
    }
    const reader = { pace: (body) => ({ ...body, bytes: thenReplaced(body) }) };
    expect(await rename('target', { reader })).toEqual({ kind: 'renamed', sizeBytes: 3 });
  });

  test('changes nothing if its caller has left, and frees its memory', async () => {
    const [before, release] = [bench.record('target'), jest.fn()];
    const admission = { reserveUpload: async () => ({ release }) };
    const reader = { signal: AbortSignal.abort(new Error('gone')), admission };
    await expect(rename('target', { reader })).rejects.toThrow('gone');
    expect(bench.record('target')).toBe(before);
    expect(release).toHaveBeenCalledTimes(1);
    expect(bench.shards.openDownloads).toBe(0);
  });

  test('does not replace the same bytes in other shards, such as those of a re-encoded copy', async () => {
    const [blob] = bench.record('target').blobs;
    blob.origin = bench.record('source').blobs[0].write;
    breakShards();
    await expect(rename('target')).rejects.toMatchObject({ state: 'unavailable' });
    expect(bench.record('target').blobs).toEqual([blob]);
  });

  test('replaces nothing if the KMS key of its source is disabled during the read', async () => {
    const before = bench.record('target');
    bench.record('source').kms = { key: 'a' };
    const secretOf = async () => {
      if (bench.shards.reads.length > 0) throw new Error('disabled');
    };
    bench.context.kmsSecrets = { secretOf };
    await expect(rename('target')).rejects.toThrow('disabled');
    expect(bench.record('target')).toBe(before);
  });

  test('probes nodes again that seemed to be down, as a GET does', async () => {
    for (const id of [2, 3]) bench.shards.fault(id, { down: true });
    bench.shards.recheck = async () => [2, 3].forEach((id) => bench.shards.fault(id, {}));
    expect(await rename('target')).toMatchObject({ kind: 'renamed' });
  });
});

test('a copy replaces nothing with an unreadable source that has appeared during its read', async () => {
  const [{ write }, before] = [await WRITES['a copy'](), bench.record('target')];
  onFirstStat(async () => {
    await bench.put('source', `${TEXT}y`);
    for (const id of [2, 3]) bench.shards.fault(id, { breaksAfterBytes: 50_000 });
  });
  await expect(write()).rejects.toMatchObject({ code: 'shards-unavailable' });
  expect(bench.record('target')).toBe(before);
});

test('an append asks no node', async () => {
  const asked = jest.spyOn(bench.shards, 'stat');
  await (await WRITES['an append']()).write();
  expect(asked).not.toHaveBeenCalled();
});

test('a part is not copied from a lost object', async () => {
  const { uploadId } = await openUpload();
  losses.lose(bench.record('source'), 2);
  const copying = bench.multipart.uploadPartCopy(
    request('target', { uploadId, number: 1 }),
    request('source'),
    bench.signal,
  );
  await expect(copying).rejects.toMatchObject({ code: 'shards-unavailable' });
});

test('a copy keeps the ETag of a source that has changed while it waited for read leases', async () => {
  let replacing;
  const replace = async () => {
    const { uploadId } = await openUpload();
    await bench.multipart.complete(request('target', { uploadId, parts: [] }));
  };
  bench.context.delays = { wait: () => (replacing ??= replace()) };
  const { record } = await bench.multipart.copy(request('new', { source: request('target') }), bench.signal);
  expect(record.etag).toMatch(/-1$/);
  expect(record.etag).toBe(bench.record('target').etag);
});

test('a copy does not inherit the ETag of an SSE-KMS object that has replaced its source', async () => {
  const [secret, md5] = [{ bytes: Buffer.alloc(32, 9) }, bench.record('source').etag];
  bench.context.kmsSecrets = { secretOf: async () => secret };
  const encrypted = request('source', { customerKey: secret, properties: { kms: { key: 'a' } } });
  let replacing;
  const replace = () => bench.objects.put(encrypted, bodyOf(Buffer.from(TEXT)), bench.signal);
  bench.context.delays = { wait: () => (replacing ??= replace()) };
  const source = request('source', { permitKms: async () => undefined });
  const { record } = await bench.multipart.copy(request('new', { source }), bench.signal);
  expect(bench.record('source').etag).not.toBe(md5);
  expect(record.etag).toBe(md5);
});
