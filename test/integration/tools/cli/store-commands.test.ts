// `predastore put|get|ls|rm|bucket|cp|stat` as people and scripts use them, over a real nats-server.

import { execFileSync } from 'node:child_process';
import { chmod, mkdir, mkdtemp, readFile, readdir, rm as remove, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { bytesText } from '../../../../src/base/core/amounts.ts';
import type { Output } from '../../../../src/tools/cli/store/output.ts';
import { Progress } from '../../../../src/tools/cli/store/progress.ts';
import { openStore } from '../../../../src/tools/cli/store/store-command.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { operationNames } from '../../../../src/contracts/operations.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { BusFixture, inPieces, patternBytes, serve } from '../../../support/bus-fixture.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn, type ServiceBench } from '../../../support/service-bench.ts';

let nats: TestNats;
let fixture: BusFixture;
let folder: string;
let stores: ObjectBench;
let bench: ServiceBench;

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => nats.stop());
beforeEach(async () => {
  fixture = new BusFixture(nats.urls);
  stores = new ObjectBench();
  bench = await benchOn(stores);
  await fixture.node(1, { operations: operationNames.map((name) => serve(name, bench.table[name])) });
  folder = await mkdtemp(join(tmpdir(), 'commands-'));
});
afterEach(async () => {
  await fixture.close();
  await remove(folder, { recursive: true });
});

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly told: string;
}

async function run(
  name: string,
  args: string[],
  extra: Record<string, string> = {},
  told: string[] = [],
): Promise<Ran> {
  const out: Buffer[] = [];
  const output = (json: boolean, quiet: boolean): Output => ({
    json,
    isTerminal: false,
    write: async (bytes) => void out.push(Buffer.from(bytes)),
    log: (line) => void (quiet || told.push(line)),
    draw: () => undefined,
  });
  const environment = { NATS_URL: nats.urls.join(','), PREDASTORE_ACCOUNT: ACCOUNT, ...extra };
  const code = await runCommand([name, ...args], { environment, output });
  return { code, out: Buffer.concat(out).toString(), told: told.join('\n') };
}

/** Runs a recursive transfer that must fail with `summary`. Resolves with its other messages. */
async function leftOutBy(name: string, args: string[], summary: string): Promise<string[]> {
  const told: string[] = [];
  const failure = { exitCode: 1, message: summary };
  await expect(run(name, ['-r', '--quiet', ...args], {}, told)).rejects.toMatchObject(failure);
  return told.map((line) => line.replaceAll(`${folder}/`, '')).sort();
}

const lines = (text: string): string[] => text.trim().split('\n');

describe('the commands on the store', () => {
  test('make a bucket, store, show, fetch, copy, list and remove', async () => {
    const file = join(folder, 'cat.txt');
    await writeFile(file, 'meow');
    expect(await run('bucket', ['add', 'films'])).toMatchObject({ code: 0, out: 'films: created\n' });
    expect(await run('put', [file, 'photos/2026/'])).toMatchObject({ code: 0 });
    expect((await run('stat', ['photos/2026/cat.txt'])).out).toMatch(/ContentLength +4\n/);
    expect((await run('get', ['photos/2026/cat.txt', '-'])).out).toBe('meow');
    await run('get', ['s3://photos/2026/cat.txt', join(folder, 'back')]);
    expect(await readFile(join(folder, 'back'), 'utf8')).toBe('meow');
    await run('cp', ['photos/2026/cat.txt', 'photos/a b+c.txt']);
    expect(lines((await run('ls', ['-r', 'photos'])).out)).toEqual(['2026/cat.txt', 'a b+c.txt']);
    expect((await run('ls', ['-l', 'photos'])).out).toContain('4 B  a b+c.txt');
    expect((await run('ls', [])).out).toBe('films\nphotos\n');
    expect((await run('rm', ['photos/a b+c.txt'])).code).toBe(0);
    expect((await run('bucket', ['remove', 'films'])).out).toBe('films: removed\n');
    expect((await run('bucket', ['remove', '--force', 'photos'])).out).toBe(
      'photos: removed, with 1 object\n',
    );
    expect((await run('ls', [])).out).toBe('');
  });

  test('do not say that an existing bucket was created', async () => {
    await fixture.close();
    fixture = new BusFixture(nats.urls);
    let head = bench.table.HeadBucket;
    // As in us-east-1.
    const create = serve('CreateBucket', async () => ({ result: {} }));
    await fixture.node(1, { operations: [create, serve('HeadBucket', (call) => head(call))] });
    const add = async (...args) => (await run('bucket', ['add', ...args])).out;
    expect(await run('bucket', ['add', 'photos'])).toMatchObject({
      code: 0,
      out: 'photos: exists already\n',
    });
    expect(JSON.parse(await add('photos', '--json'))).toEqual({ Bucket: 'photos', Created: false });
    expect(JSON.parse(await add('films', '--json'))).toEqual({ Bucket: 'films', Created: true });
    head = () => Promise.reject(new S3Error('AccessDenied'));
    expect(await add('photos')).toMatch(/^photos: exists now/);
    expect(JSON.parse(await add('photos', '--json'))).toEqual({ Bucket: 'photos' });
  });

  test('store a content type', async () => {
    await writeFile(join(folder, 'page'), '<p>');
    await run('put', ['--content-type', 'text/html', join(folder, 'page'), 'photos/one']);
    await run('put', ['--content-type', 'text/plain', '-r', folder, 'photos/all']);
    expect((await run('stat', ['photos/one'])).out).toMatch(/ContentType +text\/html\n/);
    expect((await run('stat', ['photos/all/page'])).out).toMatch(/ContentType +text\/plain\n/);
  });

  test('support versions', async () => {
    const file = join(folder, 'cat.txt');
    const store = async (text: string): Promise<void> => {
      await writeFile(file, text);
      await run('put', [file, 'photos/cat']);
    };
    await bench.ask('PutBucketVersioning', {
      Bucket: 'photos',
      VersioningConfiguration: { Status: 'Enabled' },
    });
    for (const text of ['one', 'two']) await store(text);
    await run('rm', ['photos/cat']);
    const listed = lines((await run('ls', ['--versions', 'photos'])).out);
    expect(listed.map((line) => line.split(/ +/).slice(1))).toEqual([['cat', '(current)'], ['cat'], ['cat']]);
    expect((await run('ls', ['-l', '--versions', 'photos'])).out).toMatch(
      / deleted {2}\S+ {2}cat {2}\(current\)\n/,
    );
    const [marker = '', two = '', one = ''] = listed.map((line) => line.split(' ')[0] ?? '');

    expect((await run('get', ['--version-id', one, 'photos/cat', '-'])).out).toBe('one');
    expect((await run('stat', ['--version-id', two, 'photos/cat'])).out).toContain(two);
    expect((await run('cp', ['--version-id', one, 'photos/cat', 'photos/old'])).code).toBe(0);
    expect((await run('get', ['photos/old', '-'])).out).toBe('one');
    expect((await run('rm', ['--version-id', marker, 'photos/cat'])).out).toContain(
      `version ${marker} removed`,
    );
    expect((await run('get', ['photos/cat', '-'])).out).toBe('two');
    expect((await run('rm', ['--version-id', two, 'photos/cat'])).code).toBe(0);
    expect((await run('rm', ['--version-id', two, 'photos/cat'])).code).toBe(3);
    expect((await run('get', ['photos/cat', '-'])).out).toBe('one');
    await expect(run('rm', ['-r', '--version-id', two, 'photos/'])).rejects.toThrow('cannot be combined');
    await expect(run('rm', ['--versions', 'photos/cat'])).rejects.toThrow('--versions needs --recursive');

    await store('three');
    await run('rm', ['-r', 'photos/']);
    const current = lines((await run('ls', ['-l', '--versions', 'photos'])).out).filter((line) =>
      line.endsWith('(current)'),
    );
    expect(current.every((line) => line.includes(' deleted '))).toBe(true);
    expect((await run('rm', ['-r', '--versions', 'photos/old/'])).out).toContain('0 versions');
    expect((await run('bucket', ['remove', '--force', 'photos'])).out).toMatch(
      /^photos: removed, with 5 objects\n$/,
    );
  });

  test.each([
    ['bucket', ['remove', '--force', 'locked']],
    ['rm', ['-r', '--versions', 'locked']],
  ])(
    '%s uncovers no version that a lock keeps, also at the end of a page',
    async (name, args) => {
      const Bucket = 'locked';
      const put = (Key) => bench.ask('PutObject', { Bucket, Key }, { body: 'text' });
      const hide = (keys) =>
        bench.ask('DeleteObjects', { Bucket, Delete: { Objects: keys.map((Key) => ({ Key })) } });
      const many = (prefix, length) => Array.from({ length }, (_, n) => `${prefix}${n}`);
      await bench.ask('CreateBucket', { Bucket, ObjectLockEnabledForBucket: true });
      stores.metadata.heldBuckets.set(Bucket, { record: await bench.buckets.head(Bucket), revision: 1 });
      const held = [];
      const hold = (version, Status) =>
        bench.ask('PutObjectLegalHold', { Bucket, ...version, LegalHold: { Status } });
      for (const Key of ['corrected', 'withdrawn'])
        held.push({ Key, VersionId: (await put(Key)).result.VersionId });
      for (const version of held) await hold(version, 'ON');
      await put('corrected');
      await put('free');
      await hide(['withdrawn', ...many('a', 999)]);
      expect(await run(name, args)).toMatchObject({ code: 4, told: expect.stringContaining('corrected: ') });
      const { Versions, DeleteMarkers } = (await bench.ask('ListObjectVersions', { Bucket })).result;
      expect([Versions, DeleteMarkers].map((listed = []) => listed.map(({ Key }) => Key))).toEqual([
        ['corrected', 'corrected', 'withdrawn'],
        ['withdrawn'],
      ]);

      // The first page ends with a key that has no older version, and the second is full.
      for (const version of held) await hold(version, 'OFF');
      await hide(many('x', 996));
      await hide(many('y', 1000));
      expect((await run(name, args)).out).toContain('2000 ');
    },
    60_000,
  );

  test('process folders recursively', async () => {
    const source = join(folder, 'in');
    await mkdir(join(source, 'deep', 'er'), { recursive: true });
    await writeFile(join(source, 'one'), '1');
    await writeFile(join(source, 'deep', 'two'), '2');
    await writeFile(join(source, 'deep', 'er', 'three'), '3');
    expect((await run('put', ['-r', source, 'photos/all'])).told).toBe('3 files stored below photos/all/');
    await run('cp', ['-r', 'photos/all', 'photos/copy']);
    const target = join(folder, 'out');
    expect((await run('get', ['-r', 'photos/copy', target])).told).toBe(
      '3 objects fetched from photos/copy/',
    );
    expect(await readFile(join(target, 'deep', 'er', 'three'), 'utf8')).toBe('3');
    expect((await run('rm', ['-r', 'photos/all'])).out).toBe('3 objects removed below photos/all/\n');
    expect(lines((await run('ls', ['-r', 'photos'])).out)).toHaveLength(3);
  });

  test('never write outside of the folder they were given', async () => {
    const file = join(folder, 'x');
    await writeFile(file, 'evil');
    await run('put', [file, 'photos/p/../../escape']);
    const summary = '0 objects fetched from photos/p/, and 1 left out';
    expect(await leftOutBy('get', ['photos/p', join(folder, 'in', 'ner')], summary)).toEqual([
      'left out p/../../escape: it would be written outside of in/ner',
    ]);
    expect(await readdir(folder)).not.toContain('escape');
  });

  test('put -r names what it leaves out, stores the rest, and fails', async () => {
    const deep = Array(5).fill('d'.repeat(250)).join('/');
    await mkdir(join(folder, deep), { recursive: true });
    for (const name of ['file', `${deep}/file`]) await writeFile(join(folder, name), 'data');
    await writeFile(Buffer.concat([Buffer.from(`${folder}/caf`), Buffer.of(0xe9)]), 'Latin-1');
    await symlink('file', join(folder, 'link'));
    execFileSync('mkfifo', [join(folder, 'pipe')]);
    expect(await leftOutBy('put', [folder, 'photos'], '1 file stored below photos, and 4 left out')).toEqual([
      'left out caf\uFFFD: its name is not valid UTF-8',
      `left out ${deep}/file: its key would have more than 1024 bytes`,
      'left out link: it is a symbolic link',
      'left out pipe: it is not a regular file',
    ]);
    expect(lines((await run('ls', ['-r', 'photos'])).out)).toEqual(['file']);
  });

  test('get -r names what it leaves out, fetches the rest, and fails, also over an earlier copy', async () => {
    const [file, target] = [join(folder, 'x'), join(folder, 'out')];
    const [longest, tooLong] = ['n'.repeat(255), 'n'.repeat(256)];
    const fetched = ['a.txt', 'a/b', 'alone//b', 'one/same', longest];
    for (const key of [...fetched, 'a', 'a//b', 'a/./b', 'taken', tooLong]) {
      await writeFile(file, key);
      await run('put', [file, `photos/${key}`]);
    }
    await writeFile(file, 'data');
    await run('put', [file, 'photos/two//same']);
    const store = await openStore({}, { NATS_URL: nats.urls.join(','), PREDASTORE_ACCOUNT: ACCOUNT });
    await store.putObject({ Bucket: 'photos', Key: 'full/', Body: 'data' });
    await store.putObject({ Bucket: 'photos', Key: 'empty/', Body: '' });
    await store.close();
    await mkdir(join(target, 'taken'), { recursive: true });
    // Two names for one folder, as on a file system that ignores case.
    await mkdir(join(target, 'one'));
    await symlink('one', join(target, 'two'));
    for (let round = 0; round < 2; round += 1) {
      expect(
        await leftOutBy('get', ['photos', target], '5 objects fetched from photos, and 7 left out'),
      ).toEqual([
        'left out a/./b: another key was written to out/a/b',
        'left out a//b: another key was written to out/a/b',
        'left out a: other keys need a folder of that name',
        'left out full/: it has data, but the name of a folder',
        `left out ${tooLong}: out/${tooLong}: the name is too long`,
        'left out taken: out/taken: that is a folder',
        'left out two//same: another key was written to out/two/same',
      ]);
      for (const key of fetched) expect(await readFile(join(target, key), 'utf8')).toBe(key);
    }
  });

  test('print one JSON document per result for scripts', async () => {
    const file = join(folder, 'cat');
    await writeFile(file, 'meow');
    const stored = await run('put', ['--json', file, 'photos/cat']);
    expect(JSON.parse(stored.out)).toEqual({
      Bucket: 'photos',
      Key: 'cat',
      Size: 4,
      ETag: expect.stringMatching(/^"/),
    });
    expect(JSON.parse((await run('ls', ['--json', 'photos'])).out)).toMatchObject({ Key: 'cat', Size: 4 });
    const missing = await run('stat', ['--json', 'photos/dog']);
    expect(JSON.parse(missing.told)).toMatchObject({ Code: 'NoSuchKey' });
    expect(missing.out).toBe('');
    expect((await run('stat', ['-q', 'photos/dog'])).told).toContain('NoSuchKey');
  });

  test('exit with a code that identifies the outcome', async () => {
    expect((await run('stat', ['films/x'])).code).toBe(3);
    expect((await run('rm', ['photos/none'])).code).toBe(3);
    const outsider = await run('ls', ['photos'], { PREDASTORE_ACCOUNT: '999999999999' });
    expect(outsider).toMatchObject({ code: 4 });
    expect(outsider.told).toContain('--account');
    await fixture.close();
    expect((await run('stat', ['photos'])).code).toBe(5);
  });

  test.each<[string, string, string[], RegExp]>([
    ['a missing target', 'put', ['file'], /missing BUCKET/],
    ['an invalid bucket name', 'bucket', ['add', 'NO'], /not the name of a bucket/],
    ['an unknown option', 'ls', ['--fast'], /--fast/],
    ['too many words', 'bucket', ['add', 'one-bucket', 'two'], /too many/],
    ['an invalid account', 'ls', ['--account', '12'], /12 digits/],
  ])('refuse %s before anything happens', async (_what, name, args, words) => {
    await expect(run(name, args)).rejects.toMatchObject({
      code: 'invalid-config',
      message: expect.stringMatching(words),
    });
  });

  test('refuse a key that others can read', async () => {
    const key = join(folder, 'key');
    await writeFile(key, 'SUAAAA');
    await chmod(key, 0o644);
    await expect(run('ls', [], { NATS_NKEY: key })).rejects.toThrow(`chmod 600 ${key}`);
  });

  test('leave the old file when a transfer fails', async () => {
    const file = join(folder, 'kept');
    await writeFile(file, 'old');
    expect((await run('get', ['photos/none', file])).code).toBe(3);
    expect(await readFile(file, 'utf8')).toBe('old');
    expect(await readdir(folder)).toEqual(['kept']);
  });
});

describe('a progress bar', () => {
  test('is drawn on a terminal for long transfers, and cleared afterwards', async () => {
    const drawn: string[] = [];
    const output: Output = {
      json: false,
      isTerminal: true,
      write: async () => undefined,
      log: () => undefined,
      draw: (line) => void drawn.push(line),
    };
    const bytes = patternBytes(64 * 1024);
    const progress = new Progress(output, 'cat', bytes.length);
    for await (const _piece of progress.count(inPieces(bytes, 8192))) await systemClock.sleep(120);
    expect(drawn.some((line) => /^cat {2}█+░+ \d+% {2}64\.0 KiB {2}.*\/s {2}\d+ s left$/.test(line))).toBe(
      true,
    );
    expect(drawn.at(-1)).toBe('');
  });

  test('shows human-readable sizes', () => {
    expect([0, 999, 1024, 1536, 5 * 1024 ** 3].map(bytesText)).toEqual([
      '0 B',
      '999 B',
      '1.0 KiB',
      '1.5 KiB',
      '5.0 GiB',
    ]);
  });
});
