// What a node seals on its disks, and when it seals nothing.

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { configOriginOf } from '../../../../src/cluster/enrollment/config-snapshot.ts';
import { ConfigSeal, readSealed } from '../../../../src/cluster/disks/sealed-config/sealed-format.ts';

const SECRET = '7c1e94b0d2f6a8351e0b47c9d3a5f2688b4d1e07';
const KEY = Buffer.alloc(32, 7);
const seal = new ConfigSeal(SECRET);
const golden = () => readSealed(systemFiles, 'test/golden/disks/sealed-v1');

let directory: string;
const path = (name) => join(directory, name);
const write = (name, content) => fs.writeFileSync(path(name), content, { mode: 0o600 });

function originOf(secret = SECRET, keyFile = path('encryption.key'), secretPath = 'admin.secret') {
  const config = { file: path('cluster.toml'), input: { secrets: [{ path: secretPath, secret }] } };
  const keys = { masterKey: KEY, clusterKey: KEY, clusterKeyFile: keyFile };
  return configOriginOf({ config, encryptionKeyFile: keyFile }, keys);
}

beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'predastore-sealed-'));
  write('cluster.toml', 'version = 1\n');
  write('admin.secret', `${SECRET}\n`);
  write('encryption.key', KEY);
});
afterEach(() => fs.rmSync(directory, { recursive: true }));

test('the sample of version 1 opens, and no changed or later one does', async () => {
  const sealed = await golden();
  expect(await seal.open(sealed)).toEqual([
    { name: 'ca.pem', isPublic: true, content: Buffer.from('public\n') },
    { name: 'encryption.key', isPublic: false, content: KEY },
  ]);
  const changed = (at) => Buffer.from(sealed.map((byte, index) => (index === at ? byte ^ 3 : byte)));
  expect(await seal.open(changed(11))).toBe('it has the unknown version 2');
  for (const bytes of [changed(0), changed(50), sealed.subarray(0, 10), sealed.subarray(0, 35)])
    expect(await seal.open(bytes)).toContain('damaged');
});

test('a copy cannot name a file outside the directory', async () => {
  const sealed = await seal.seal([{ name: '../passwd', isPublic: true, content: KEY }], systemRandom);
  expect(await seal.open(sealed)).toContain('malformed');
});

test.each([
  '7c1e94b0d2f6a8351e0b47c9d3a5f26',
  'this-is-my-very-long-secret-key-for-s3',
  'MyCompanyStorageServerPassword2024',
  'Correct1Horse2Battery3Staple4Again',
  '0123456789abcdefghijklmnopqrstuvwxyz',
  'Pa55w0rd1Pa55w0rd1Pa55w0rd1Pa55w0rd1',
  'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY',
])('the secret %s seals nothing', async (secret) => {
  expect(await originOf(secret)).toContain('not a random one');
  write('admin.secret', secret);
  await expect((await originOf()).read()).rejects.toThrow('not a random one');
});

test('a key from elsewhere, or a secret that is not in use, seals nothing', async () => {
  fs.mkdirSync(path('stick'));
  write('stick/key', KEY);
  fs.symlinkSync(path('stick/key'), path('linked.key'));
  for (const file of ['stick/key', 'linked.key'])
    expect(await originOf(SECRET, path(file))).toContain('outside');
  expect(await originOf(SECRET, undefined, 'other.secret')).toContain('admin.secret');
});

test('a snapshot has the regular files, and nothing of an unfinished setup', async () => {
  fs.mkdirSync(path('folder'));
  fs.symlinkSync(path('encryption.key'), path('link'));
  write('setup.json', '{}');
  const { files } = await (await originOf()).read();
  expect(files.map(({ name }) => name)).toEqual(['admin.secret', 'cluster.toml', 'encryption.key']);
});

test.each(['cluster.toml', 'admin.secret', 'encryption.key'])(
  'a directory that has lost %s gives no snapshot to replace a good copy',
  async (name) => {
    const origin = await originOf();
    fs.rmSync(path(name));
    await expect(origin.read()).rejects.toThrow(/has no file|lacks a key/);
  },
);

test('a key that was overwritten gives no snapshot until the old one is kept beside it', async () => {
  const origin = await originOf();
  write('encryption.key', Buffer.alloc(32, 8));
  await expect(origin.read()).rejects.toThrow('lacks a key');
  write('encryption-old.key', KEY);
  expect((await origin.read()).files).toHaveLength(4);
});
