// What simulated files and LMDB do under faults, which the comparison with the real ones cannot show.

import { constants } from 'node:fs';
import { causeOfCommit } from '../../../../../src/base/platform/lmdb-commit.ts';
import { BINARY, fileBench, LMDB_OPTIONS } from './bench.ts';
import { fileHolesOf } from './file-holes.ts';
import { readTables } from './lmdb-file.ts';
import { areInFreePages } from './lmdb-pages.ts';
import type { lmdbOf } from './lmdb.ts';

const SEEDS = Array.from({ length: 40 }, (_, seed) => seed);
const KIB = 1024;
const failing = (code: string) => expect.objectContaining({ code });

describe('files', () => {
  test('a power cut keeps what was synced, a part of the rest, and one name of a renamed file', () => {
    const tails = new Set<string>();
    for (const seed of SEEDS) {
      const { machine, files, start } = fileBench(seed);
      const { fs } = start();
      files.writeFile('/data/log', 'synced');
      files.writeFile('/data/from/file', 'moved');
      const { ino } = fs.statSync('/data/log');
      fs.appendFileSync('/data/log', ' and more');
      fs.renameSync('/data/from/file', '/data/to');
      if (seed % 2 === 0) fs.fsyncSync(fs.openSync('/data/from', 'r'));
      expect(files.readFile('/data/log', 'synced').toString()).toBe('synced');
      machine.cutPower();
      machine.boot();
      const log = files.readFile('/data/log').toString();
      expect(log).toMatch(/^synced/);
      expect(start().fs.statSync('/data/log').ino).toBe(ino);
      expect(['/data/from/file', '/data/to'].filter((path) => files.exists(path))).toHaveLength(1);
      tails.add(log.slice('synced'.length));
    }
    expect([...tails]).toEqual(expect.arrayContaining(['', ' and more']));
    expect(tails.size).toBeGreaterThan(2);
  });

  test('a hole and a truncation free space at once, and a power cut may undo them until a sync', async () => {
    const [synced, unsynced] = [new Set<number>(), new Set<number>()];
    for (const seed of SEEDS) {
      const { machine, files, start, finish } = fileBench(seed);
      const disk = files.mount('/disk', { totalBytes: 64 * KIB });
      const { fs } = start();
      files.writeFile('/disk/file', Buffer.alloc(64 * KIB, 1));
      const descriptor = fs.openSync('/disk/file', 'r+');
      expect(await finish(fileHolesOf(fs).punchHole(descriptor, KIB, 12 * KIB))).toBe(0);
      await finish(new Promise((resolve) => fs.ftruncate(descriptor, 48 * KIB, resolve)));
      expect([disk.availableBytes, fs.fstatSync(descriptor).blocks * 512]).toEqual([24 * KIB, 40 * KIB]);
      if (seed % 8 === 0) fs.fdatasyncSync(descriptor);
      machine.cutPower();
      (seed % 8 === 0 ? synced : unsynced).add(disk.availableBytes / KIB);
    }
    expect([...synced]).toEqual([24]);
    expect([...unsynced]).toEqual(expect.arrayContaining([0, 8, 16, 24]));
  });

  test('a sync does not cover a write that came after it was asked for', async () => {
    const { files, start, finish } = fileBench(1);
    const { fs } = start();
    files.writeFile('/log', '');
    const handle = await finish(fs.promises.open('/log', 'a'));
    fs.writeSync(handle.fd, 'before');
    const syncing = handle.sync();
    fs.writeSync(handle.fd, ' after');
    await finish(syncing);
    expect(files.readFile('/log', 'synced').toString()).toBe('before');
  });

  test('a killed process changes nothing more, and releases the space of its unlinked files', async () => {
    const { files, start, runFor } = fileBench(1);
    const disk = files.mount('/disk', { totalBytes: 64 * KIB });
    const { fs, process } = start();
    fs.writeSync(fs.openSync('/disk/open', 'w'), Buffer.alloc(60 * KIB));
    fs.unlinkSync('/disk/open');
    expect(() => fs.writeFileSync('/disk/large', Buffer.alloc(8 * KIB))).toThrow(failing('ENOSPC'));
    expect(files.readFile('/disk/large')).toHaveLength(4 * KIB);
    const outcomes: unknown[] = [];
    fs.unlink('/disk/large', (error) => outcomes.push(error));
    process.signal('SIGKILL');
    await runFor(1_000);
    expect([outcomes, files.list('/disk'), disk.availableBytes]).toEqual([[], ['large'], 60 * KIB]);
  });

  test('each fault affects its own disk, and not the inspection', async () => {
    const { files, start, runFor } = fileBench(1);
    const disk = files.mount('/mnt/disk');
    const { fs } = start();
    const write = () => fs.writeFileSync('/mnt/disk/new', 'text');
    files.writeFile('/mnt/disk/file', 'kept');
    expect(() => fs.renameSync('/mnt/disk/file', '/file')).toThrow(failing('EXDEV'));
    for (const [fault, code] of Object.entries({ isReadOnly: 'EROFS', failWrites: 'EIO', failAll: 'EIO' })) {
      Object.assign(disk, { [fault]: true });
      expect(write).toThrow(failing(code));
      expect(fs.existsSync('/mnt/disk/file')).toBe(fault !== 'failAll');
      expect(files.readFile('/mnt/disk/file').toString()).toBe('kept');
      fs.writeFileSync('/elsewhere', 'text');
      disk.endFaults();
    }
    disk.fill();
    expect(write).toThrow(failing('ENOSPC'));
    disk.free();
    write();
    disk.hang();
    const read: unknown[] = [];
    fs.readFile('/mnt/disk/new', 'utf8', (_error, text) => read.push(text));
    await runFor(60_000);
    expect(read).toEqual([]);
    disk.resume();
    await runFor(1_000);
    expect(read).toEqual(['text']);
    const descriptor = fs.openSync('/mnt/disk/file', 'r');
    disk.unmount();
    expect([fs.readdirSync('/mnt/disk'), fs.statSync('/mnt/disk').dev]).toEqual([[], fs.statSync('/').dev]);
    expect(() => fs.readFileSync(descriptor)).toThrow(failing('EIO'));
    disk.remount();
    expect(fs.readdirSync('/mnt/disk')).toEqual(['file', 'new']);
    disk.erase();
    expect(fs.readdirSync('/mnt/disk')).toEqual([]);
  });

  test('a bad sector shortens or fails the reads of its page, until the whole page is written', () => {
    const { machine, files, start } = fileBench(1);
    files.writeFile('/old', Buffer.alloc(12 * KIB, 1));
    files.diskAt('/old').failPages('/old', [1]);
    const before = start().fs;
    before.renameSync('/old', '/file');
    before.fsyncSync(before.openSync('/', 'r'));
    machine.cutPower();
    machine.boot();
    const { fs } = start();
    const descriptor = fs.openSync('/file', 'r+');
    const readAt = (at: number) => fs.readSync(descriptor, Buffer.alloc(12 * KIB), 0, 12 * KIB, at);
    expect([readAt(0), readAt(8 * KIB)]).toEqual([4 * KIB, 4 * KIB]);
    expect(() => readAt(5 * KIB)).toThrow(failing('EIO'));
    expect(() => fs.readFileSync('/file')).toThrow(failing('EIO'));
    expect(() => fs.writeSync(descriptor, Buffer.alloc(KIB), 0, KIB, 4 * KIB)).toThrow(failing('EIO'));
    fs.writeSync(descriptor, Buffer.alloc(4 * KIB), 0, 4 * KIB, 4 * KIB);
    expect(readAt(0)).toBe(12 * KIB);
  });

  test('a bad sector fails its whole unit of the page cache, but only its own page of a direct read', () => {
    const { files, start } = fileBench(1);
    files.writeFile('/file', Buffer.alloc(48 * KIB, 1));
    Object.assign(files.diskAt('/file'), { cacheUnitPages: 4 }).failPages('/file', [6]);
    const { fs } = start();
    const readWith = (flags: number) => fs.readSync(fs.openSync('/file', flags), Buffer.alloc(48 * KIB));
    expect([readWith(constants.O_RDONLY), readWith(constants.O_DIRECT)]).toEqual([16 * KIB, 24 * KIB]);
  });

  test('a restored tree has the old bytes and modification times in new inodes', async () => {
    const { files, start, runFor } = fileBench(1);
    const { fs } = start();
    files.writeFile('/data/below/file', 'old');
    files.writeFile('/other', 'other');
    const [before, archive] = [fs.statSync('/data/below/file'), files.save('/data')];
    const versions = ['/data', '/other'].map((path) => files.versionOf(path));
    await runFor(1_000);
    files.flipBit('/data/below/file');
    expect(files.readFile('/data/below/file').toString()).not.toBe('old');
    expect(['/data', '/other'].map((path, at) => files.versionOf(path) === versions[at])).toEqual([
      false,
      true,
    ]);
    files.writeFile('/data/later', '');
    files.restore('/data', archive);
    const after = fs.statSync('/data/below/file');
    expect(files.filesBelow('/data')).toEqual(['/data/below/file']);
    expect([files.readFile('/data/below/file', 'synced').toString(), after.mtimeMs]).toEqual([
      'old',
      before.mtimeMs,
    ]);
    expect(after.ino).not.toBe(before.ino);
    expect(after.ctimeMs).toBeGreaterThan(before.ctimeMs);
  });

  test('processes read generated files and print', () => {
    const { files, start } = fileBench(1);
    const { fs, process, printed } = start();
    files.provide('/dev/urandom', () => 'abc');
    files.provide('/proc', (path, { pid }) => ({ '/proc': ['self'], '/proc/self': `${pid}` })[path]);
    const bytes = Buffer.alloc(7);
    fs.readSync(fs.openSync('/dev/urandom', 'r'), bytes, 0, 7, null);
    fs.writeSync(1, `${bytes} ${fs.readdirSync('/proc')} ${fs.readFileSync('/proc/self')}`);
    expect(printed).toEqual([`abcabca self ${process.pid}`]);
  });
});

describe('LMDB', () => {
  const PATH = '/disk/rows.lmdb';
  const KEYS = 30;

  /** Each commit writes its number into every row. */
  function counter(lmdb: ReturnType<typeof lmdbOf>) {
    const root = lmdb.open<Buffer, Buffer>({ path: PATH, ...LMDB_OPTIONS });
    const table = root.openDB<Buffer, Buffer>({ name: 'rows', ...BINARY });
    const commit = (number: number) =>
      root.batch(() => {
        for (let key = 0; key < KEYS; key += 1) void table.put(Buffer.of(key), Buffer.alloc(400, number));
      });
    return { root, commit };
  }

  function storedNumber(files: Parameters<typeof readTables>[0], path = PATH): number {
    const rows = readTables(files, path)!.get('rows')!;
    const number = rows[0]!.value[0]!;
    expect(rows.filter(({ value }) => value.equals(Buffer.alloc(400, number)))).toHaveLength(KEYS);
    return number;
  }

  test('a power cut keeps every reported commit, and the next one whole or not at all', async () => {
    const ahead = new Set<number>();
    for (const seed of SEEDS) {
      const { machine, files, start, finish, runFor } = fileBench(seed);
      files.writeFile(PATH, '');
      const { commit } = counter(start().lmdb);
      await finish(commit(1));
      let reported = 1;
      void (async () => {
        for (; ; reported += 1) await commit(reported + 1);
      })();
      const lastStep = machine.time.steps + seed;
      await runFor(Infinity, () => machine.time.steps >= lastStep);
      machine.cutPower();
      ahead.add(storedNumber(files) - reported);
    }
    expect([...ahead].sort()).toEqual([0, 1]);
  });

  test('free pages are reused on a full disk, unless a reader needs them', async () => {
    const { files, start, finish } = fileBench(1);
    const disk = files.mount('/disk');
    const { root, commit } = counter(start().lmdb);
    for (const number of [1, 2, 3]) await finish(commit(number));
    disk.fill();
    for (const number of [4, 5, 6]) await finish(commit(number));
    const reader = root.useReadTransaction();
    await finish(commit(7));
    await expect(finish(commit(8).catch(causeOfCommit))).rejects.toMatchObject({ code: 28 });
    expect(storedNumber(files)).toBe(7);
    reader.done();
    await finish(commit(9));
    expect(storedNumber(files)).toBe(9);
  });

  test('while a reader is open, the meta pages of any moment fit the later file', async () => {
    const { files, start, finish } = fileBench(1);
    const { root, commit } = counter(start().lmdb);
    for (const number of [1, 2, 3]) await finish(commit(number));
    root.useReadTransaction();
    await finish(commit(4));
    const metaPages = files.readFile(PATH).subarray(0, 8 * KIB);
    for (const number of [5, 6, 7]) await finish(commit(number));
    files.writeFile('/image', Buffer.concat([metaPages, files.readFile(PATH).subarray(8 * KIB)]));
    expect(storedNumber(files, '/image')).toBe(4);
  });

  test('a bad sector fails the opening in a meta page, ends the process in a used one, and else does no harm', async () => {
    const { files, start, finish } = fileBench(1);
    const disk = files.mount('/disk');
    const { root, commit } = counter(start().lmdb);
    for (const number of [1, 2, 3]) await finish(commit(number));
    await finish(root.close());
    const outcomeWith = async (page: number) => {
      const { process, lmdb, fs } = start();
      const descriptor = fs.openSync(PATH, 'r');
      const pread = async (into, at) => fs.readSync(descriptor, into, 0, into.length, at);
      disk.endReadErrors();
      disk.failPages(PATH, [page]);
      const isFree = await areInFreePages({ pread }, [page * 4 * KIB]);
      try {
        const table = lmdb.open({ path: PATH, ...LMDB_OPTIONS }).openDB({ name: 'rows', ...BINARY });
        return `${isFree} ${[...table.getKeys()].length}`;
      } catch (error) {
        return `${isFree} ${process.exited?.signal ?? error.code}`;
      }
    };
    const outcomes: string[] = [];
    for (let page = 0; page < files.readFile(PATH).length / (4 * KIB); page += 1)
      outcomes.push(await outcomeWith(page));
    expect(outcomes.slice(0, 2)).toEqual(['false 5', 'false 5']);
    expect(new Set(outcomes.slice(2))).toEqual(new Set(['false SIGBUS', `true ${KEYS}`]));
  });

  test('a failed sync fails the commit, and a later commit is durable', async () => {
    const { machine, files, start, finish, runFor } = fileBench(1);
    const disk = files.mount('/disk');
    files.writeFile(PATH, '');
    const { commit } = counter(start().lmdb);
    await finish(commit(1));
    const [version, failed] = [files.version, commit(2).catch(causeOfCommit)];
    await runFor(Infinity, () => files.version > version);
    disk.failWrites = true;
    await expect(finish(failed)).rejects.toMatchObject({ code: 5 });
    expect(storedNumber(files)).toBe(1);
    disk.endFaults();
    await finish(commit(3));
    machine.cutPower();
    expect(storedNumber(files)).toBe(3);
  });
});
