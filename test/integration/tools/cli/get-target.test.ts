// `get` treats its target as `cp` does, and with -r a key leaves the directory only through a link to a folder.

import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, test } from '@jest/globals';
import { findTarget, writeTarget } from '../../../../src/tools/cli/store/target-file.ts';
import { storeCommands } from '../../../support/store-commands.ts';

const NOBODY = 65534;
const TARGET_FILE = new URL('../../../../dist/src/tools/cli/store/target-file.js', import.meta.url).href;
const asRoot = process.getuid() === 0 ? test : test.skip;
const commands = storeCommands();
const { run } = commands;
const at = (name) => join(commands.directory, name);
const read = (name) => fs.readFileSync(at(name), 'utf8');
const put = (Key, Body = Key) => commands.store.putObject({ Bucket: 'photos', Key, Body });

function ownershipOf(name) {
  const { mode, uid, gid } = fs.statSync(at(name));
  return { mode: mode & 0o7777, uid, gid };
}

beforeEach(async () => {
  await put('file', 'new');
  fs.writeFileSync(at('file'), 'old contents');
});

test.each(['get photos/file DIR/file', 'get -r photos DIR'])(
  '%s keeps the mode and the owner',
  async (line) => {
    if (process.getuid() === 0) fs.chownSync(at('file'), NOBODY, NOBODY);
    fs.chmodSync(at('file'), 0o4750);
    const before = ownershipOf('file');
    const reader = fs.openSync(at('file'));
    expect((await run(line)).code).toBe(0);
    expect([read('file'), ownershipOf('file')]).toEqual(['new', { ...before, mode: 0o750 }]);
    expect(fs.readFileSync(reader, 'utf8')).toBe('old contents');
    fs.closeSync(reader);
  },
);

test('get follows a link, and refuses one that leads to nothing', async () => {
  fs.symlinkSync('file', at('link'));
  fs.symlinkSync('nothing', at('dangling'));
  expect((await run('get photos/file DIR/link')).code).toBe(0);
  expect((await run('get photos/file DIR/dangling')).code).toContain('leads to nothing');
  expect([read('file'), fs.readlinkSync(at('link'))]).toEqual(['new', 'file']);
  expect(fs.readdirSync(at('.')).sort()).toEqual(['dangling', 'file', 'link']);
});

test.each(['', 'short', 'long'.repeat(700_000)])('get changes every hard link (%#)', async (body) => {
  await put('other', body);
  fs.linkSync(at('file'), at('twin'));
  await run('get photos/other DIR/file');
  expect([read('file') === body, read('twin') === body]).toEqual([true, true]);
});

test('get writes into a pipe', async () => {
  execFileSync('mkfifo', [at('pipe')]);
  const [received, { code }] = await Promise.all([
    readFile(at('pipe'), 'utf8'),
    run('get photos/file DIR/pipe'),
  ]);
  expect([received, code, fs.statSync(at('pipe')).isFIFO()]).toEqual(['new', 0, true]);
});

asRoot('get writes into a device', async () => {
  // A null device of its own, so that a fault cannot damage that of the machine.
  execFileSync('mknod', [at('null'), 'c', '1', '3']);
  expect((await run('get photos/file DIR/null')).code).toBe(0);
  expect(fs.statSync(at('null')).isCharacterDevice()).toBe(true);
});

test.each([1, 2])('a download that breaks off leaves a file with %i names unchanged', async (names) => {
  if (names === 2) fs.linkSync(at('file'), at('twin'));
  fs.chmodSync(at('file'), 0o600);
  async function* body() {
    yield Buffer.from('half');
    expect(fs.readdirSync(at('.')).map((name) => ownershipOf(name).mode)).toEqual(
      Array(names + 1).fill(0o600),
    );
    throw new Error('broken off');
  }
  await expect(writeTarget(await findTarget(at('file')), async () => body())).rejects.toThrow('broken off');
  expect([read('file'), fs.readdirSync(at('.')).length]).toEqual(['old contents', names]);
});

asRoot.each([
  ['its own file in a folder that it cannot change', 0o755, [NOBODY, 0o600], 'new'],
  ["another user's writable file", 0o777, [0, 0o666], 'new'],
  ["no file of another user's that it may only read", 0o777, [0, 0o644], 'old contents'],
])('an ordinary user writes %s', (_what, folderMode, [owner, mode], contents) => {
  fs.chmodSync(at('.'), folderMode);
  fs.chownSync(at('file'), owner, owner);
  fs.chmodSync(at('file'), mode);
  const script = `const { findTarget, writeTarget } = await import('${TARGET_FILE}');
    process.setgroups([]); process.setgid(${NOBODY}); process.setuid(${NOBODY});
    await writeTarget(await findTarget(process.argv[1]), async () => [Buffer.from('new')]);`;
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script, at('file')], {
    env: {},
  });
  expect(String(stderr)).toMatch(contents === 'new' ? /^$/ : /EACCES/);
  expect([read('file'), ownershipOf('file')]).toEqual([contents, { mode, uid: owner, gid: owner }]);
  expect(fs.readdirSync(at('.'))).toEqual(['file']);
});

test.each(['', ' --dry-run'])('get -r%s follows no link to a file outside', async (option) => {
  for (const name of ['out', 'outside']) fs.mkdirSync(at(name));
  for (const name of ['out/v1', 'out/v2']) fs.writeFileSync(at(name), 'old');
  const links = { leaf: '../file', folder: '../outside', dangling: '../new', first: 'v1', latest: 'v2' };
  for (const [name, target] of Object.entries(links)) fs.symlinkSync(target, at(`out/${name}`));
  fs.symlinkSync('out', at('alias'));
  fs.linkSync(at('file'), at('out/file'));
  execFileSync('mkfifo', [at('out/pipe')]);
  for (const key of ['leaf', 'folder/deep/key', 'dangling', 'first', 'latest', 'v2', 'pipe']) await put(key);
  const { code, told } = await run(`get -r photos DIR/alias${option}`);
  expect(code).toMatch(/^4 objects .* and 4 left out$/);
  expect(told.sort()).toEqual([
    'left out dangling: DIR/alias/dangling: a symbolic link in that path leads to nothing',
    'left out latest: another key was written to DIR/alias/latest',
    'left out leaf: DIR/alias/leaf: a symbolic link leads out of DIR/alias',
    'left out pipe: DIR/alias/pipe: that is not a regular file',
  ]);
  expect([read('file'), fs.existsSync(at('outside/deep/key')), fs.existsSync(at('new'))]).toEqual([
    'old contents',
    option === '',
    false,
  ]);
  expect(['out/v1', 'out/v2', 'out/file'].map(read)).toEqual(
    option === '' ? ['first', 'v2', 'new'] : ['old', 'old', 'old contents'],
  );
});
