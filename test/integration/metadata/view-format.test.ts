// A view that an earlier version wrote may be the only place that has its records: it opens whole, for ever.

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { copyFile, mkdtemp, readdir, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import * as subjects from '../../../src/metadata/subjects.ts';
import { packRecord } from '../../../src/metadata/rows/packed-record.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { downgradeView } from '../../support/legacy-view.ts';

const sampleOf = (version) =>
  fileURLToPath(new URL(`../../golden/metadata-view/${version}.lmdb`, import.meta.url));
const UPLOAD = 'ab'.repeat(16);
const CAT = subjects.objectSubject('b1', 'a/cat.jpg');
/** The samples from version 7 on have one more record. */
const DIGESTS = {
  v5: 20_224_052_809,
  v6: 20_224_052_809,
  v7: 21_572_751_439,
  v8: 21_572_751_439,
  v9: 21_572_751_439,
};
let directory;
let view;

/** Has the files that a version left there, by name, and opens what is in them. */
async function openWith(files, logger = silentLogger) {
  for (const [name, version] of Object.entries(files))
    await copyFile(sampleOf(version), join(directory, name));
  view = await View.open({ directory, clock: systemClock, logger });
}

function apply(subject, payload) {
  const sequence = view.position.applied + 1;
  return view.apply({ messages: [{ subject, payload, sequence }], applied: sequence, safe: sequence });
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-test-view-'));
});
afterEach(async () => {
  await view.close();
  await rm(directory, { recursive: true });
});

describe.each([
  ['v5', 'metadata.lmdb', (record) => record],
  ['v6', 'records.lmdb', packRecord],
  ['v7', 'rows.lmdb', packRecord],
  ['v8', 'view-8.lmdb', packRecord],
  ['v9', 'view-9.lmdb', packRecord],
])('of %s', (version, file, written) => {
  beforeEach(() => openWith({ [file]: version }));

  test('every record of the sample is there, at its revision', () => {
    expect({ stream: view.stream, position: view.position, truncatedTo: view.truncatedTo }).toEqual({
      stream: '2026-12-22T12:00:00Z',
      position: { applied: 8, safe: 8 },
      truncatedTo: 6,
    });
    const found = [
      subjects.bucketSubject('photos'),
      CAT,
      subjects.versionSubject('b1', 'null', 'a/cat.jpg'),
      subjects.uploadSubject('b1', UPLOAD, 'big'),
      subjects.partSubject('b1', UPLOAD, 1),
      subjects.nodeSubject(1),
      `$KV.s3._w.${'cd'.repeat(16)}`,
    ].map((subject) => {
      const { record, revision } = view.recordAt(subject);
      const { name, size, key, id, sequence } = JSON.parse(record);
      return [revision, name ?? size ?? key ?? sequence ?? id];
    });
    expect(found).toEqual([
      [1, 'photos'],
      [2, 5],
      [3, 4],
      [4, 'big'],
      [5, 5],
      [6, 1],
      [7, 7],
    ]);
  });

  test('a blob of the sample is released with the last record that references it, old or new', async () => {
    const { record } = view.recordAt(CAT);
    const [{ write }] = JSON.parse(record).blobs;
    const holders = [...view.records()].filter(({ payload }) => payload.includes(write));
    const copy = subjects.objectSubject('b1', 'a/copy.jpg');
    await apply(copy, record);
    for (const { subject } of holders) await apply(subject, Buffer.alloc(0));
    expect([view.blobs.stateOf(write), (await view.blobs.find(write, () => true))?.write]).toEqual([
      'named',
      write,
    ]);
    await apply(copy, Buffer.alloc(0));
    expect(view.blobs.stateOf(write)).toBe('queued');
  });

  test('its digest depends on the records and not on the format', async () => {
    await view.check(new AbortController().signal);
    expect([view.damage, view.digest]).toEqual([undefined, DIGESTS[version]]);
  });

  test('a corrupt row is an error, also after the conversion', async () => {
    const row = written(view.recordAt(CAT).record);
    await view.close();
    await rm(view.path);
    const path = join(directory, file);
    const bytes = await readFile(sampleOf(version));
    // Another size, in every page that has the record.
    for (let at = bytes.indexOf(row); at >= 0; at = bytes.indexOf(row, at + 1))
      bytes.write('6', at + row.indexOf('5'));
    await writeFile(path, bytes);
    await openWith({});
    expect(() => view.recordAt(CAT)).toThrow(expect.objectContaining({ code: 'metadata-corrupt' }));
  });
});

test('a corrupt row can be overwritten, and blocks nothing', async () => {
  await openWith({ 'records.lmdb': 'v6' });
  const { record } = view.recordAt(CAT);
  const [{ key, value }] = view.tables.objects.getRange();
  await view.update(({ objects }) => objects.setCorrupt(key, value.subarray(0, 30)));
  await apply(CAT, record);
  expect(view.recordAt(CAT)).toEqual({ record, revision: 9 });
});

test('after an earlier version ran again, the view that is further along the stream is used', async () => {
  const write = async (size, sequence) => {
    const payload = Buffer.from(JSON.stringify({ ...JSON.parse(view.recordAt(CAT).record), size }));
    const position = { applied: sequence, safe: sequence };
    await view.apply({ messages: [{ subject: CAT, payload, sequence }], ...position });
    await view.close();
  };
  await openWith({ 'metadata.lmdb': 'v5' });
  await write(9, 9);
  await openWith({ 'metadata.lmdb': 'v5' });
  expect(JSON.parse(view.recordAt(CAT).record).size).toBe(9);
  await view.close();
  await downgradeView(directory);
  await openWith({ 'records.lmdb': 'v6' });
  expect(JSON.parse(view.recordAt(CAT).record).size).toBe(9);
  expect((await readdir(directory)).sort()).toEqual(['view-10.lmdb']);
});

test('the warning that a downgrade is impossible comes only before a view is taken over', async () => {
  const said = [];
  const logger = { ...silentLogger, warn: (message) => said.push([message, readdirSync(directory)]) };
  await openWith({ 'metadata.lmdb': 'v5' }, logger);
  await view.close();
  await openWith({}, logger);
  expect(said).toEqual([[expect.stringContaining('cannot read the result'), ['metadata.lmdb']]]);
});

test('the view of a later version is named, and neither read nor touched', async () => {
  const said = [];
  const logger = { ...silentLogger, error: (message, { path }) => said.push([message, path]) };
  await openWith({ 'view-11.lmdb': 'v8' }, logger);
  const path = join(directory, 'view-11.lmdb');
  expect(said).toEqual([[expect.stringContaining('a later version'), path]]);
  expect(view.position.applied).toBe(0);
  expect((await readFile(path)).equals(await readFile(sampleOf('v8')))).toBe(true);
});

test('a view whose last transaction freed pages at the end of the file is intact', async () => {
  await openWith({ 'records.lmdb': 'v6' });
  await view.close();
  // LMDB counts them, and does not write them: one in two hundred transactions leaves such a file.
  const path = view.path;
  const bytes = await readFile(path);
  for (const lastPageAt of [144, 4096 + 144])
    bytes.writeBigUInt64LE(bytes.readBigUInt64LE(lastPageAt) + 1n, lastPageAt);
  await writeFile(path, bytes);
  await openWith({});
  expect(view.position.applied).toBe(8);
  expect(JSON.parse(view.recordAt(CAT).record).size).toBe(5);
});

test('a view that cannot be read is kept beside the one that is rebuilt', async () => {
  await openWith({ 'records.lmdb': 'v6' });
  await view.close();
  const path = view.path;
  await truncate(path, 8192);
  // Another process finds the damage, because LMDB writes its complaint directly to standard error.
  const script = `
    import { View } from './dist/src/metadata/view/view.js';
    import { systemClock as clock } from './dist/src/base/platform/clock.js';
    import { silentLogger as logger } from './dist/src/base/platform/log.js';
    const view = await View.open({ directory: process.argv[1], clock, logger });
    await view.apply({ messages: [], applied: 1, safe: 1 });
    await view.install();
    await view.close();`;
  execFileSync(process.execPath, ['--input-type=module', '--eval', script, directory], { stdio: 'pipe' });
  await openWith({});
  expect(view.position.applied).toBe(1);
  expect((await readdir(directory)).sort()).toEqual([
    expect.stringMatching(/^damaged-\d+-view-10\.lmdb$/),
    'view-10.lmdb',
  ]);
});

describe('a fetch', () => {
  beforeEach(() => openWith({ 'records.lmdb': 'v6' }));

  async function expectOurViewAfterRestart() {
    await view.close();
    await openWith({});
    expect(view.recordAt(CAT)).toBeDefined();
    expect((await readdir(directory)).sort()).toEqual(['view-10.lmdb']);
  }

  test('that was killed halfway leaves the view as it was, also one of an earlier version', async () => {
    for (const path of [view.fetchedPath, join(directory, 'records.fetched-1.lmdb')]) {
      await copyFile(sampleOf('v6'), path);
      await truncate(path, 3 * 4096);
    }
    await expectOurViewAfterRestart();
  });

  test('of the view of an earlier version is converted', async () => {
    const path = view.fetchedPath;
    await copyFile(sampleOf('v8'), path);
    await (await view.openFetched(path, new AbortController().signal)).close();
    await view.replaceWith(path, true);
    expect(view.digest).toBe(DIGESTS.v8);
    await expectOurViewAfterRestart();
  });

  test('of the view of another cluster is refused, at the next start too', async () => {
    const elsewhere = join(directory, 'elsewhere');
    const other = await View.open({ directory: elsewhere, clock: systemClock, logger: silentLogger });
    await other.adopt('another stream');
    await other.close();
    const path = view.fetchedPath;
    await rename(other.path, path);
    await rm(elsewhere, { recursive: true });
    await expect(view.openFetched(path, new AbortController().signal)).rejects.toThrow('another stream');
    await expectOurViewAfterRestart();
  });
});
