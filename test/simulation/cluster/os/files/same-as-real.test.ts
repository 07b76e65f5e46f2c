// Gives the same seeded operations to the simulated and to the real `node:fs` and `lmdb`, and compares every
// result and error.

import * as realFs from 'node:fs';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import * as realLmdb from 'lmdb';
import { declaredFileBytes } from '../../../../../src/base/platform/lmdb-meta-pages.ts';
import { SeededChance } from '../../../../support/seeded-chance.ts';
import { BINARY, fileBench, LMDB_OPTIONS } from './bench.ts';
import { readTables } from './lmdb-file.ts';

type Fs = typeof realFs;
type Operation = () => unknown;

let top: string;
beforeEach(() => void (top = realFs.realpathSync(realFs.mkdtempSync(`${tmpdir()}/same-as-real-`))));
afterEach(() => realFs.rmSync(top, { recursive: true }));

/** Runs `count` of the operations, and describes the outcome of each. */
async function history(chance: SeededChance, operations: Record<string, Operation>, count: number) {
  const outcomes: string[] = [];
  for (let step = 0; step < count; step += 1) {
    const [name, operation] = chance.pick(Object.entries(operations));
    try {
      outcomes.push(`${name} ${JSON.stringify(await operation())}`);
    } catch (error) {
      const { code, errno, syscall, path, dest, message } = error as Record<string, unknown>;
      outcomes.push(`${name} fails ${JSON.stringify([code, errno, syscall, path, dest, message])}`);
    }
  }
  return outcomes;
}

function described(stats: realFs.Stats | realFs.BigIntStats | undefined) {
  if (stats === undefined) return undefined;
  const ownerMode = `${typeof stats.mode} ${(Number(stats.mode) & 0o170700).toString(8)}`;
  return stats.isFile() ? `${ownerMode} ${stats.size} ${stats.nlink}` : `${ownerMode} ${stats.isDirectory()}`;
}

function fileOperations(fs: Fs, chance: SeededChance): Record<string, Operation> {
  const { promises } = fs;
  const name = () => chance.pick(['a', 'b', 'c']);
  const path = () => `${top}/${name()}${chance.chance(0.4) ? `/${name()}` : ''}`;
  const data = () => chance.bytes(chance.pick([0, 3, 20, 2500])).toString('hex');
  const flags = () => chance.pick(['r', 'r+', 'w', 'wx', 'w+', 'wx+', 'a', 'a+']);
  const position = () => chance.pick([null, 0, 2, 4090, 9000]);
  const isDirectory = (at: string) => fs.existsSync(at) && fs.statSync(at).isDirectory();
  const file = (at = path()) => (isDirectory(at) ? `${top}/file` : at);
  const onHandle = (handle: realFs.promises.FileHandle): Record<string, Operation> => ({
    write: async () => (await handle.write(Buffer.from(`x${data()}`), 0, undefined, position())).bytesWritten,
    read: async () => {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(30), 2, 20, position());
      return [buffer.toString('hex'), bytesRead];
    },
    readWithOptions: async () => (await handle.read(Buffer.alloc(9), { position: position() })).bytesRead,
    writeFile: () => handle.writeFile(`x${data()}`),
    truncate: () => handle.truncate(chance.integer(0, 5000)),
    stat: async () => described(await handle.stat()),
    sync: () => handle.datasync(),
    unlinkOther: () => promises.unlink(path()),
    utimes: async () => {
      await handle.utimes(new Date(5000), new Date(7000));
      return (await handle.stat()).mtimeMs;
    },
  });
  return {
    mkdir: () => promises.mkdir(path(), { mode: 0o700 }),
    mkdirRecursive: () => fs.mkdirSync(path(), { recursive: true }),
    writeFile: () => promises.writeFile(path(), data(), { mode: 0o600, flag: chance.pick(['w', 'wx']) }),
    appendFile: () => fs.appendFileSync(path(), data()),
    readFile: () => promises.readFile(path(), 'utf8'),
    readFileSync: () => fs.readFileSync(path()).toString(),
    stat: async () => described(await promises.stat(path(), { bigint: chance.chance(0.5) })),
    lstat: () => described(fs.lstatSync(`${top}/${name()}`, { throwIfNoEntry: false })),
    exists: () => fs.existsSync(path()),
    access: () => promises.access(path(), fs.constants.W_OK),
    realpath: () => promises.realpath(path()),
    readlink: () => promises.readlink(path()),
    readdir: () => promises.readdir(path()),
    tree: async () => (await promises.readdir(top, { recursive: true })).sort(),
    types: () => fs.readdirSync(path(), { withFileTypes: true }).map((entry) => [entry.name, entry.isFile()]),
    opendir: async () => (await Readable.from(await promises.opendir(path())).toArray()).length,
    rename: () => promises.rename(file(), path()),
    renameDirectory: () => fs.renameSync(`${top}/${name()}`, `${top}/${name()}`),
    link: () => promises.link(path(), path()),
    copyFile: () => promises.copyFile(file(), path()),
    truncate: () => promises.truncate(path(), chance.integer(0, 9000)),
    unlink: () => promises.unlink(path()),
    rmdir: () => promises.rmdir(path()),
    rm: () => promises.rm(`${top}/${name()}`, { recursive: chance.chance(0.5), force: chance.chance(0.5) }),
    readStream: () => text(fs.createReadStream(path(), { highWaterMark: 3000 })),
    writeStream: () => pipeline([data(), data(), data()], fs.createWriteStream(path(), { flags: 'a' })),
    descriptor: () => {
      const descriptor = fs.openSync(file(), 'w+');
      const counts = [fs.writeSync(descriptor, data()), fs.readSync(descriptor, Buffer.alloc(9), 0, 9, 1)];
      fs.fsyncSync(descriptor);
      fs.closeSync(descriptor);
      return counts;
    },
    handle: async () => {
      const handle = await promises.open(file(), flags());
      return history(chance, onHandle(handle), 6).finally(() => handle.close());
    },
  };
}

test.each([1, 2, 3])('the simulated node:fs answers as the real one (seed %i)', async (seed) => {
  const run = (fs: Fs, chance = new SeededChance(seed)) => history(chance, fileOperations(fs, chance), 500);
  const bench = fileBench(seed);
  bench.files.makeDirectory(top);
  const simulated = await bench.finish(run(bench.start().fs));
  expect(simulated).toEqual(await run(realFs));
});

const TABLES = ['one', 'two'];
type Root = realLmdb.RootDatabase<Buffer, Buffer>;

function tableOperations(root: Root, chance: SeededChance, readers: realLmdb.Transaction[]) {
  const tables = TABLES.map((name) => root.openDB<Buffer, Buffer>({ name, ...BINARY }));
  const table = () => chance.pick(tables);
  const byte = () => chance.pick([0, 1, 97, 98, 128, 255]);
  const key = () => Buffer.from(Array.from({ length: chance.integer(1, 3) }, byte));
  const value = () => Buffer.alloc(chance.pick([0, 9, 300, 900, 6000]), chance.integer(0, 255));
  const shown = (bytes?: Buffer) =>
    bytes && `${bytes.length} ${bytes.toString('hex', 0, Math.min(3, bytes.length))}`;
  const maybe = (option: object) => (chance.chance(0.4) ? option : {});
  const asOf = () => (readers.length > 0 ? maybe({ transaction: chance.pick(readers) }) : {});
  const range = () => ({
    ...maybe({ start: key() }),
    ...maybe({ end: key() }),
    ...maybe({ reverse: true }),
    ...maybe({ exclusiveStart: true }),
    ...maybe({ inclusiveEnd: true }),
    ...maybe({ offset: chance.integer(0, 2) }),
    ...maybe({ limit: chance.integer(0, 30) }),
  });
  const rows = (options: object) =>
    Array.from(table().getRange(options), (row) => [shown(row.key), shown(row.value)]);
  const change = () => {
    for (let left = chance.integer(0, 20); left > 0; left -= 1)
      void (chance.chance(0.6) ? table().put(key(), value()) : table().remove(key()));
  };
  const changeAndRead = () => {
    change();
    const seen = [shown(table().get(key())), rows(range())];
    if (chance.chance(0.3)) throw new Error('the callback fails');
    return seen;
  };
  const outcomeOf = (work: Promise<unknown>) => work.catch((error: Error) => error.message);
  return {
    batch: () => root.batch(change),
    children: () => Promise.all([1, 2].map(() => outcomeOf(root.childTransaction(changeAndRead)))),
    transactionSync: () => root.transactionSync(changeAndRead),
    putSync: () => void table().putSync(key(), value()),
    longKey: () => void table().putSync(Buffer.alloc(chance.integer(1978, 1979), 99), value()),
    get: () => shown(table().get(key(), asOf())),
    getBinaryFast: () => shown(table().getBinaryFast(key())),
    doesExist: () => table().doesExist(key()),
    getRange: () => rows({ ...range(), ...asOf() }),
    getKeys: () => Array.from(table().getKeys({ ...range(), ...asOf() }), shown),
    prefetch: async () => void (await table().prefetch([key()])),
    beginRead: () => {
      root.resetReadTxn();
      if (readers.length < 3) readers.push(root.useReadTransaction());
    },
    endRead: () => readers.shift()?.done(),
  };
}

test.each([1, 2])('the simulated lmdb answers as the real one (seed %i)', async (seed) => {
  const path = `${top}/view.lmdb`;
  const run = async (lmdb: Pick<typeof realLmdb, 'open'>, fs: Fs) => {
    const chance = new SeededChance(seed);
    const outcomes: unknown[] = [];
    for (let opening = 0; opening < 3; opening += 1) {
      const root = lmdb.open<Buffer, Buffer>({ path, ...LMDB_OPTIONS, pageSize: 4096, noSync: true });
      const readers: realLmdb.Transaction[] = [];
      outcomes.push(...(await history(chance, tableOperations(root, chance, readers), 200)));
      for (const reader of readers) reader.done();
      const { lastPageNumber } = root.getStats() as { lastPageNumber: number };
      await root.close();
      expect(declaredFileBytes(fs.readFileSync(path).subarray(0, 8192))).toBe(
        BigInt(lastPageNumber + 1) * 4096n,
      );
    }
    const root = lmdb.open<Buffer, Buffer>({ path, ...LMDB_OPTIONS, readOnly: true });
    const open = (name: string) => root.openDB<Buffer, Buffer>({ name, ...BINARY });
    const entries = TABLES.map((name) => [name, hexOf(open(name).getRange())]);
    outcomes.push(fs.readdirSync(top), open('missing'));
    await root.close();
    return { outcomes, entries };
  };
  const hexOf = (entries: Iterable<{ key: Buffer; value: Buffer }>) =>
    Array.from(entries, ({ key, value }) => `${key.toString('hex')} ${value.toString('hex')}`);
  const bench = fileBench(seed);
  const { lmdb, fs } = bench.start();
  const simulated = await bench.finish(run(lmdb, fs));
  const real = await run(realLmdb, realFs);
  expect(simulated).toEqual(real);
  expect([...readTables(bench.files, path)!].map(([name, rows]) => [name, hexOf(rows)])).toEqual(
    real.entries,
  );
});
