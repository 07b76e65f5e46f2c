// A dry run changes nothing, and lists what the real run then does. A recursive command stays within what it
// was asked for, and says so if that is nothing.

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from '@jest/globals';
import { collect } from '../../../../src/base/core/body.ts';
import { BULK_LINES } from '../../../support/bulk-commands.ts';
import { storeCommands } from '../../../support/store-commands.ts';

const commands = storeCommands();
const { run } = commands;
const put = (Bucket, Key) => commands.store.putObject({ Bucket, Key, Body: `${Bucket}/${Key}` });
const LINES = Object.entries(BULK_LINES).flatMap(([path, lines]) => lines.map((line) => `${path} ${line}`));

beforeEach(async () => {
  const { store, directory } = commands;
  await store.createBucket({ Bucket: 'copies' });
  await store.putBucketVersioning({ Bucket: 'copies', VersioningConfiguration: { Status: 'Enabled' } });
  for (const key of ['top', 'docs/plan', 'docs/deep/notes', 'docs-new/draft']) await put('photos', key);
  for (const key of ['docs/plan', 'docs/plan', 'docs/gone', 'other']) await put('copies', key);
  await store.deleteObject({ Bucket: 'copies', Key: 'docs/gone' });
  mkdirSync(join(directory, 'empty'));
  for (const name of ['plan', 'local']) writeFileSync(join(directory, name), name);
});

/** The contents of every bucket, current object, version, folder and file, by name. */
async function everything() {
  const { store, directory } = commands;
  const all = {};
  for (const { Name: Bucket } of (await store.listBuckets({})).Buckets) {
    all[Bucket] = 'bucket';
    const { Versions = [], DeleteMarkers = [] } = await store.listObjectVersions({ Bucket });
    for (const { Key, VersionId, ETag = 'marker' } of [...Versions, ...DeleteMarkers])
      all[`${Bucket}/${Key} version ${VersionId}`] = ETag;
    for (const { Key } of Versions.filter(({ IsLatest }) => IsLatest))
      all[`${Bucket}/${Key}`] = String(await collect((await store.getObject({ Bucket, Key })).Body, 100));
  }
  for (const name of readdirSync(directory, { recursive: true })) {
    const path = join(directory, name);
    all[`DIR/${name}`] = statSync(path).isDirectory() ? 'folder' : readFileSync(path, 'utf8');
  }
  return all;
}

test.each(LINES)('%s --dry-run changes nothing, and lists what the real run does', async (marked) => {
  const line = marked.replace('@', '');
  const before = await everything();
  const preview = await run(`${line} --dry-run`);
  const documents = (await run(`${line} --dry-run --json`)).out.map((text) => JSON.parse(text));
  expect(await everything()).toEqual(before);
  expect(documents.map(({ DryRun }) => DryRun)).toEqual(preview.out.map(() => true));
  expect([preview.code, (await run(line)).code]).toEqual([0, 0]);

  const after = await everything();
  const listed = preview.out.map(
    (text) => /^would (?:copy .* ->|remove(?: the bucket)?) ([^,]+)/.exec(text)[1],
  );
  // A line names either versions or current objects, and the other kind follows from that.
  const namesVersions = /--versions|--force/.test(line);
  const changed = Object.keys({ ...before, ...after })
    .filter((name) => before[name] !== after[name] && after[name] !== 'folder')
    .filter((name) => before[name] === 'bucket' || name.includes(' version ') === namesVersions);
  expect(changed).not.toEqual([]);
  expect(listed.sort()).toEqual(changed.sort());
});

test.each([
  'rm photos/typo',
  'get photos/typo DIR/plan',
  'cp photos/typo copies',
  'cp -r photos typo',
  'put -r DIR typo',
  'bucket remove photos',
  'bucket remove --force typo',
])('%s --dry-run fails like the real run', async (line) => {
  const { code } = await run(`${line} --dry-run`);
  expect(code).toBeGreaterThan(0);
  expect((await run(line)).code).toBe(code);
});

test.each([...LINES.filter((line) => line.includes('@')), 'snapshot restore monday @photos --yes'])(
  '%s refuses a slash in the place of the bucket',
  async (line) => {
    const before = await everything();
    for (const start of ['/', 's3:///'])
      expect((await run(line.replace('@', start))).code).toMatch(/perhaps because a variable is empty/);
    expect(await everything()).toEqual(before);
  },
);

test.each([
  ...['get -r photos/KEY DIR', 'cp -r photos/KEY copies', 'rm -r photos/KEY', 'rm -r --versions photos/KEY'],
  'put -r DIR/empty photos/KEY',
])('%s says that it found nothing, even with --quiet', async (line) => {
  const quietly = (key, option = '--quiet') => run(`${line.replace('KEY', key)} ${option}`);
  const told = [
    expect.stringMatching(/^predastore: warning: there is nothing to do, because no \w+ is below \S+$/),
  ];
  expect(await quietly('typo')).toMatchObject({ code: 0, told });
  expect(JSON.parse((await quietly('typo', '--json')).told[0])).toMatchObject({ Code: 'NothingFound' });
  if (line.startsWith('put')) return;
  expect((await quietly('top')).told).toEqual([expect.stringContaining('photos/top is a single object')]);
  expect((await quietly('docs')).told).toEqual([]);
});

test('cp -r into its source does not copy its own copies', async () => {
  // The copies of the first page are listed on a later one.
  for (let n = 0; n < 30; n += 1) await put('photos', `many/${n}`);
  const { out, told } = await run('cp -r photos/many photos/many/old --quiet');
  expect([out.length, told]).toEqual([30, []]);
});

test('cp -r says that it leaves out the objects below its target', async () => {
  const { out, told } = await run('cp -r photos/docs photos/docs/deep --quiet');
  expect(out).toEqual(['photos/docs/plan -> photos/docs/deep/plan']);
  expect(told).toEqual([expect.stringContaining('below photos/docs/deep/ are not copied')]);
});

test('cp -r to a parent copies each object before it overwrites it', async () => {
  // The listing has `a/a/x` well before `a/x`.
  const between = Array.from({ length: 30 }, (_, n) => `a/b${n}`);
  for (const key of ['a/a/a/x', 'a/a/x', ...between, 'a/x']) await put('photos', key);
  await run('cp -r photos/a photos');
  expect(await everything()).toMatchObject({
    'photos/x': 'photos/a/x',
    'photos/a/x': 'photos/a/a/x',
    'photos/a/a/x': 'photos/a/a/a/x',
  });
});
