// Scenarios of the conformance suite: the iterators, tags as a map, the source of a copy, an empty version id,
// and Go's reader.

import { randomUUID } from 'node:crypto';
import { beforeAll, describe, expect, test } from '@jest/globals';
import { carries, CONTENTS, CUSTOMER_KEY, isReplyWith, isRequest, readOf } from './bench.ts';

const { small, medium, large } = CONTENTS;
const INVALID = { error: { code: 'ValidationError' } };

export function describeIterators(bench) {
  const NAMES = ['a', 'b/1', 'b/2', 'c +%', 'd'];
  const Prefix = `${randomUUID()}/`;
  const listing = { Bucket: 'versioned', Prefix, MaxKeys: 2 };
  const namesOf = (entries = []) => entries.map((one) => (one.Key ?? one.Prefix).slice(Prefix.length));
  const iterate = (...args) => bench.driver.iterate(...args);

  beforeAll(async () => {
    for (const name of [...NAMES, 'a', 'a'])
      await bench.ask('PutObject', { Bucket: 'versioned', Key: Prefix + name }, small);
  });

  test('yields every object across pages and a lost connection', async () => {
    bench.link.cut(isReplyWith(`"Key":"${Prefix}b/2"`));
    const { items, error } = await iterate('List', listing);
    expect([namesOf(items), error]).toEqual([NAMES, undefined]);
  });

  test('asks for no page that its consumer does not need', async () => {
    expect(namesOf((await iterate('List', listing, 2)).items)).toEqual(NAMES.slice(0, 2));
    expect(bench.link.messages.filter(isRequest('ListObjectsV2'))).toHaveLength(1);
  });

  test('yields common prefixes with the pages', async () => {
    const { items } = await iterate('ListPages', { ...listing, Delimiter: '/' });
    const pages = items.map((page) => [...namesOf(page.Contents), ...namesOf(page.CommonPrefixes)]);
    expect(pages).toEqual([
      ['a', 'b/'],
      ['c +%', 'd'],
    ]);
  });

  test.each([
    [{}, ['a', 'a', ...NAMES]],
    [{ EncodingType: 'url' }, ['a', 'a', ...NAMES]],
    [{ Delimiter: '/' }, ['a', 'a', 'a', 'c +%', 'd']],
  ])('yields every version once with %j', async (more, names) => {
    const { items } = await iterate('ListVersionPages', { ...listing, ...more });
    const versions = items.flatMap(({ Versions = [] }) => Versions);
    expect(namesOf(versions)).toEqual(names);
    expect(new Set(versions.map(({ VersionId }) => VersionId)).size).toBe(names.length);
  });

  test.each(['List', 'ListPages', 'ListVersionPages', 'Watch'])('%s ends with its error', async (name) => {
    expect(await iterate(name, { Bucket: 'missing' })).toMatchObject({
      items: [],
      error: { code: 'NoSuchBucket' },
    });
  });

  test('yields the changes after a listing in order, each poll followed by its progress', async () => {
    const { Bucket, Key } = bench.newObject();
    const scope = { Bucket, Prefix: Key };
    const [{ Position: Since }] = (await iterate('ListPages', scope)).items;
    for (const name of ['1', '2']) await bench.ask('PutObject', { Bucket, Key: Key + name }, small);
    await bench.ask('DeleteObject', { Bucket, Key: `${Key}1` });
    bench.link.cut(isReplyWith(`"Key":"${Key}2"`));
    const { items } = await iterate('Watch', { ...scope, Since, MaxChanges: 1 }, 6);
    const expected = ['put 1', 'put 2', 'delete 1'].flatMap((change) => [change, 'progress ']);
    expect(items.map((one) => `${one.Type} ${one.Key?.at(-1) ?? ''}`)).toEqual(expected);
  });
}

export function describeValues(bench) {
  const TAGS = { 'a b+c': 'd=e /ü', empty: '' };
  const storedTags = async (object) => (await bench.ask('GetObjectTagging', object)).TagSet;
  const TAG_SET = Object.entries(TAGS).map(([Key, Value]) => ({ Key, Value }));

  test('of tags is stored with an object', async () => {
    const object = bench.newObject();
    await bench.put({ ...object, Tagging: { $tagging: TAGS } }, bench.body('small', 'bytes'));
    expect(await storedTags(object)).toEqual(TAG_SET);
    expect((await bench.driver.start('GetObjectTagging', object).done).tags).toEqual(TAGS);
  });

  test('of tags replaces those of an object, also if it is empty', async () => {
    const object = await bench.stored(small);
    for (const [tags, expected] of [
      [TAGS, TAG_SET],
      [{}, []],
    ]) {
      const input = { ...object, Tagging: { TagSet: { $tagSet: tags } } };
      expect((await bench.driver.start('PutObjectTagging', input).done).error).toBeUndefined();
      expect(await storedTags(object)).toEqual(expected);
    }
  });

  const copy = (target, source) =>
    bench.driver.start('CopyObject', { ...target, CopySource: { $copySource: source } }).done;

  test.each(['50% off', 'a+b c', '/a//b/', 'a?versionId=null', '%41', 'ü#&'])(
    'of a copy source finds the key %j and its versions',
    async (Key) => {
      const [source, target] = [{ Bucket: 'versioned', Key }, bench.newObject()];
      const { VersionId } = await bench.ask('PutObject', source, small);
      await bench.ask('PutObject', source, medium);
      await copy(target, source);
      expect(await bench.get(target)).toEqual(readOf(medium));
      await copy(target, { ...source, VersionId });
      expect(await bench.get(target)).toEqual(readOf(small));
    },
  );

  test('of a copy source is refused if it would name another object', async () => {
    await bench.ask('PutObject', { Bucket: 'plain', Key: 'x/y' }, small);
    for (const source of [
      { Bucket: '', Key: 'plain/x/y' },
      { Bucket: 'plain/x', Key: 'y' },
      { Bucket: 'plain', Key: 'x/y', VersionId: '' },
    ])
      expect(await copy(bench.newObject(), source)).toMatchObject(INVALID);
  });
}

export function describeEmptyVersion(bench) {
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: '2100-01-01T00:00:00Z' };
  const VersionId = '';

  test.each([
    ['DeleteObject', {}],
    ['PutObjectTagging', { Tagging: { TagSet: [] } }],
    ['DeleteObjectTagging', {}],
    ['PutObjectAcl', { ACL: 'private' }],
    ['PutObjectRetention', { Retention }],
    ['PutObjectLegalHold', { LegalHold: { Status: 'OFF' } }],
    ['RestoreObject', {}],
    ['UpdateObjectEncryption', { ObjectEncryption: { SSEKMS: { KMSKeyArn: 'key' } } }],
    ['DeleteObjects', undefined],
  ])('is refused by %s', async (operation, members) => {
    const { Bucket, Key } = await bench.stored(small, 'versioned');
    const input = members ? { Key, VersionId, ...members } : { Delete: { Objects: [{ Key, VersionId }] } };
    const { error } = await bench.driver.start(operation, { Bucket, ...input }).done;
    expect(error?.message).toMatch(/VersionId|Version id/);
    expect(await bench.get({ Bucket, Key })).toEqual(readOf(small));
  });
}

/** Only the Go client has a reader. */
export function describeReader(bench) {
  const [START, CURRENT, END] = [0, 1, 2];
  const rangeOf = (bytes, from, length) => readOf(bytes.subarray(from, from + length));

  async function open(input) {
    const reader = bench.driver.start('Open', input);
    expect((await reader.done).error).toBeUndefined();
    return reader;
  }

  describe.each([
    ['plain', {}],
    ['encrypted', CUSTOMER_KEY],
  ])('of an object that is %s', (_, key) => {
    let object;
    beforeAll(async () => {
      object = { ...bench.newObject(), ...key };
      await bench.ask('PutObject', object, large);
    });

    test('reads ranges at the same time, and keeps its position', async () => {
      const reader = await open(object);
      const ranges = [0, 1, 70_000, 4_000_000].flatMap((from) => [0, 1, 900_000].map((n) => [from, n]));
      const results = await Promise.all(ranges.map((range) => reader.readAt(...range)));
      expect(results).toEqual(ranges.map((range) => rangeOf(large, ...range)));
      for (const from of [large.length - 5, large.length, large.length + 1])
        expect(await reader.readAt(from, 6)).toEqual({ ...rangeOf(large, from, 6), isAtEnd: true });
      expect(await reader.read()).toEqual(readOf(large));
    });

    test('seeks, and leaves no stream open', async () => {
      const reader = await open(object);
      await reader.read(10);
      expect(await reader.seek(1_000, CURRENT)).toEqual({ position: 1_010 });
      await reader.read(10);
      expect(await reader.seek(-10, END)).toEqual({ position: large.length - 10 });
      const pieces = [large.subarray(0, 10), large.subarray(1_010, 1_020), large.subarray(-10)];
      expect(await reader.read()).toEqual(readOf(Buffer.concat(pieces)));
      await reader.seek(0, START);
      await reader.read(10);
      await reader.close();
      await bench.untilReleased(object);
      for (const { error } of [await reader.read(), await reader.readAt(0, 1)])
        expect(error).toMatchObject({ code: 'RequestCanceled' });
    });
  });

  test('of an empty object is at its end', async () => {
    const empty = Buffer.alloc(0);
    expect(await (await open(await bench.stored(empty))).read()).toEqual(readOf(empty));
  });

  test('refuses what it cannot do', async () => {
    const object = await bench.stored(small);
    const reader = await open(object);
    for (const refused of [reader.readAt(-1, 1), reader.seek(-1, START), reader.seek(0, 3)])
      expect(await refused).toMatchObject(INVALID);
    expect(await bench.driver.start('Open', { ...object, Range: 'bytes=1-' }).done).toMatchObject(INVALID);
    expect((await bench.driver.start('Open', bench.newObject()).done).error.code).toBe('NoSuchKey');
  });

  test('resumes a range, and fails if a byte of it changes', async () => {
    const reader = await open(await bench.stored(medium));
    bench.link.lose(carries(medium, 300_000));
    expect(await reader.readAt(5, 600_000)).toEqual(rangeOf(medium, 5, 600_000));
    for (const read of [() => reader.readAt(5, 4_096), () => reader.readAt(5, 600_000), reader.read]) {
      bench.link.atNext(carries(medium, 100), ({ payload }) => (payload[0] ^= 1));
      expect((await read()).error).toMatchObject({ code: 'BadDigest' });
    }
  });

  test.each([
    ['plain', { error: { code: 'PreconditionFailed' } }],
    ['versioned', readOf(small)],
  ])('takes no bytes of a newer object in a %s bucket', async (bucket, expected) => {
    const object = await bench.stored(small, bucket);
    const reader = await open(object);
    await bench.ask('PutObject', object, Buffer.alloc(small.length));
    expect(await reader.readAt(0, small.length)).toMatchObject(expected);
    expect(await reader.read()).toMatchObject(expected);
  });
}
