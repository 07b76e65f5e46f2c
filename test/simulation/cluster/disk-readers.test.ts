// The durability checker sees of a simulated machine only what the worst power cut would leave.

import { expect, test } from '@jest/globals';
import { AFTER_POWER_CUT, readerOf } from './disk-readers.ts';
import { fileBench } from './os/files/bench.ts';
import { fileHolesOf } from './os/files/file-holes.ts';

const PATH = '/data/file';

function setUp() {
  const { files, start, finish } = fileBench(1);
  const { fs } = start();
  const reader = readerOf(files, AFTER_POWER_CUT);
  files.writeFile(PATH, 'synced');
  const sync = (path) => fs.fsyncSync(fs.openSync(path, 'r'));
  return { fs, finish, reader, sync, read: (path = PATH) => reader.read(path)?.toString() };
}

test('bytes count once they and every name above them are synced', () => {
  const paths = ['/data', '/data/new', '/data/new/file'];
  for (const last of paths) {
    const { fs, sync, read } = setUp();
    fs.mkdirSync('/data/new');
    fs.writeFileSync('/data/new/file', 'new');
    for (const path of paths) if (path !== last) sync(path);
    expect(read('/data/new/file')).toBeFalsy();
    sync(last);
    expect(read('/data/new/file')).toBe('new');
  }
});

test('a hole, a truncation and a deletion count before their sync', async () => {
  const { fs, finish, read } = setUp();
  const descriptor = fs.openSync(PATH, 'r+');
  await finish(fileHolesOf(fs).punchHole(descriptor, 1, 2));
  expect(read()).toBe('s\0\0ced');
  fs.ftruncateSync(descriptor, 4);
  expect(read()).toBe('s\0\0c');
  fs.unlinkSync(PATH);
  expect(read()).toBeUndefined();
});

test('a replaced file keeps its old content until the rename is synced, if the new content was', () => {
  const { fs, sync, read } = setUp();
  fs.writeFileSync('/data/next', 'next');
  fs.renameSync('/data/next', PATH);
  expect(read()).toBeUndefined();
  sync(PATH);
  expect(read()).toBe('synced');
  sync('/data');
  expect(read()).toBe('next');
});

test('a file that grows counts as rewritten only if its earlier bytes have changed', () => {
  const { fs, sync, reader } = setUp();
  const rewrites = [6, 8, 9].map((position) => {
    fs.writeSync(fs.openSync(PATH, 'r+'), Buffer.from('ab'), 0, 2, position);
    sync(PATH);
    return reader.stat(PATH)!.rewrites;
  });
  expect(rewrites).toEqual([0, 0, 1]);
});
