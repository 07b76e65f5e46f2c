// An import copies what its source serves, with the answers that the Go Predastore 1.29 gives, or names the
// objects that differ.

import { beforeEach, expect, test } from '@jest/globals';
import { collect } from '../../../../src/base/core/body.ts';
import { absent } from '../../../../src/tools/cli/store/import/failures.ts';
import { SYSTEM_ACCOUNT } from '../../../support/source-model.ts';
import {
  contentsAtSource,
  contentsHere,
  nats,
  run,
  source,
  startSource,
  storeOf,
  useImportBench,
} from '../../../support/import-bench.ts';

useImportBench();

const Bucket = 'bucket-0';
const again = (...flags) => run(nats.urls, ['--delete', ...flags]);
const read = async (Key) => {
  const found = await storeOf(Bucket).getObject({ Bucket, Key }).catch(absent);
  return found && (await collect(found.Body, 100)).toString();
};
/** Returns the versions of the key, the newest first. */
const write = (key, ...bodies) => {
  for (const body of bodies) source.write(Bucket, key, body, body && 'text/x-a');
  return source.buckets.get(Bucket).objects.get(key);
};
const NOTHING_NEW = { code: 0, Copied: 0, DeleteMarkersCopied: 0, Removed: 0 };

beforeEach(async () => {
  await startSource(true, 5000);
  source.buckets.set(Bucket, {
    account: SYSTEM_ACCOUNT,
    isVersioned: true,
    settings: {},
    objects: new Map(),
  });
});

test.each([false, true])(
  'a key serves what it serves there; its versions were here: %s',
  async (wereHere) => {
    const keys = ['changed', 'deleted', 'null', 'withheld'];
    const [changed, deleted, nulled, withheld] = keys.map((key) =>
      write(key, 'old', key === 'deleted' ? undefined : 'new'),
    );
    nulled[1].id = 'null';
    if (wereHere) await again();
    for (const versions of [changed, deleted, nulled]) versions[1].isServed = true;
    withheld[0].isWithheld = true;
    expect((await again('--dry-run')).planned).toHaveLength(wereHere ? 4 : 12);
    expect(await again()).toMatchObject({ code: 0, OnlyHere: 0 });
    expect(await Promise.all(keys.map(read))).toEqual(['old', 'old', 'old', undefined]);
    expect(await again()).toMatchObject(NOTHING_NEW);

    for (const key of keys) for (const version of write(key, 'later')) version.isServed = false;
    expect(await again()).toMatchObject({ code: 0, Copied: 4, Removed: 4 });
    expect(await contentsHere(Bucket)).toEqual(contentsAtSource(Bucket));
  },
);

test('a write between the two listings adds no version, and fails the comparison', async () => {
  write('k', 'first');
  const newest = write('k', 'second')[0];
  // Each listing of the whole bucket's versions is older than the second write.
  source.onRequest = (_, query) => {
    const versions = write('k').filter((version) => version !== newest);
    const isOlder = query.has('versions') && !query.has('prefix');
    source.buckets.get(Bucket).objects.set('k', isOlder ? versions : [newest, ...versions]);
  };
  expect(await run(nats.urls, [])).toMatchObject({ code: 1, LeftHere: 0 });
  expect(await again()).toMatchObject({ code: 0, Removed: 0 });
  expect(await contentsHere(Bucket)).toEqual(contentsAtSource(Bucket));
});

test('a null delete marker that an object has replaced does not delete that object', async () => {
  for (const version of write('k', 'old', undefined, 'live').slice(0, 2)) version.id = 'null';
  expect([await again(), await read('k')]).toMatchObject([{ code: 0 }, 'live']);
  expect([await again(), await read('k')]).toMatchObject([NOTHING_NEW, 'live']);
});

test('a key that the versions garble is served, and its versions are listed until they are accepted', async () => {
  for (const key of ['a\u0001b', 'ab']) write(key, 'old', 'new');
  const first = await again();
  expect([first.code, await read('a\u0001b'), await read('ab')]).toEqual([1, 'new', 'new']);
  const flags = [`${Bucket}/a%01b`, `${Bucket}/a%EF%BF%BDb`];
  expect(first.Acceptable).toEqual(flags);
  const advises = ({ left }) => left.some(({ Reason }) => Reason.includes('run the import again'));
  expect([advises(first), advises(await again())]).toEqual([true, false]);
  expect(await again(...flags.flatMap((flag) => ['--accept', flag]))).toMatchObject(NOTHING_NEW);
});

test('accepting an object covers no other key, and no later version', async () => {
  const refuse = () => (source.onRequest = (key) => (key === '' ? undefined : [403, 'AccessDenied']));
  const leftWith = async (...keys) => {
    refuse();
    const { left } = await again(...keys.flatMap((key) => ['--accept', `${Bucket}/${key}`]));
    return left.map(({ Key }) => Key).sort();
  };
  for (const key of ['a b', 'a b/c']) write(key, 'body');
  expect(await leftWith()).toEqual(['a b', 'a b/c']);
  expect(await leftWith('a b')).toEqual(['a b/c']);
  expect(await leftWith('a%20b', 'a%20b/c')).toEqual([]);
  write('a b', 'later');
  expect(await leftWith('a%20b', 'a%20b/c')).toEqual(['a b']);
});

test.each([false, true])(
  'a chunk keeps the ETag of its CRC, if that is true; versions: %s',
  async (isVersioned) => {
    source.buckets.get(Bucket).isVersioned = isVersioned;
    // The check value of CRC-64/NVME, and the length.
    const etag = 'ae8b14860a7998880000000000000009';
    write('chunk', '123456789')[0].etag = etag;
    write('other', '987654321')[0].etag = etag;
    expect(await again()).toMatchObject({ code: 0, Copied: 2, ETagsChanged: 1 });
    expect(await storeOf(Bucket).headObject({ Bucket, Key: 'chunk' })).toMatchObject({ ETag: `"${etag}"` });
    const reads = [];
    source.onRequest = (key) => void reads.push(key);
    expect([await again(), reads.includes('chunk')]).toMatchObject([NOTHING_NEW, false]);
  },
);

test('objects whose tags the key may not read are not copied until that is accepted', async () => {
  for (const key of ['a', 'b']) write(key, 'body');
  const withHiddenTags = (...flags) => {
    let isFirst = true;
    source.onRequest = (_, query) => {
      if (!query.has('tagging') || !query.has('versionId')) return undefined;
      // The first object is gone, which says nothing about the others.
      const answer = isFirst && flags.length === 0 ? [404, 'NoSuchVersion'] : [403, 'AccessDenied'];
      isFirst = false;
      return answer;
    };
    return again(...flags);
  };
  const accept = ['--accept', `${Bucket}:object-tags`, '--recheck-tags'];
  expect(await withHiddenTags(...accept)).toMatchObject({ code: 1, Copied: 0 });
  expect(await withHiddenTags()).toMatchObject({ code: 1, left: [{ Accept: accept[1] }] });
  expect(await read('b')).toBeUndefined();
  expect([await withHiddenTags(...accept), await read('b')]).toMatchObject([{ code: 0 }, 'body']);
  expect(await withHiddenTags(...accept)).toMatchObject(NOTHING_NEW);
});
