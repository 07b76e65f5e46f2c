// Where the cluster key comes from: all nodes have to agree, and none is asked.

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { clusterAccess } from '../../../../src/tools/cli/commands/cluster-access.ts';
import { localNodes } from '../../../../src/tools/cli/recover/local-nodes.ts';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import {
  dataDirectoryOf,
  type DataDirectory,
} from '../../../../src/storage/data-directory/data-directory.ts';
import {
  persistKeyChoice,
  loadNodeKeys,
  type KeyFiles,
} from '../../../../src/storage/data-directory/node-keys.ts';
import { readDescription, writeDescription } from '../../../../src/cluster/disks/history/disk-description.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { spinifexFile } from '../../../support/spinifex-files.ts';

let base: string;
let directory: DataDirectory;
let files: KeyFiles;

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'keys-'));
  directory = dataDirectoryOf(base, nodeId(1));
  await writeFile(join(base, 'encryption.key'), Buffer.alloc(32, 1), { mode: 0o600 });
  // As Spinifex keeps it: its services share it.
  await writeFile(join(base, 'master.key'), Buffer.alloc(32, 2), { mode: 0o640 });
  const text = spinifexFile({ machines: ['10.0.0.1', '10.0.0.2', '10.0.0.3'], settings: base });
  const source = { file: 'x', directory: '/', overrides: {}, readSecret: () => '' };
  files = { config: parseConfig(text, source), encryptionKeyFile: join(base, 'encryption.key') };
});
afterEach(async () => rm(base, { recursive: true }));

const clusterKey = async (more: Partial<KeyFiles> = {}): Promise<number | undefined> =>
  (await loadNodeKeys({ ...files, ...more }, directory)).clusterKey[0];

test("Spinifex's machines take the key that they share, now and after a restart", async () => {
  expect(await clusterKey()).toBe(2);
  await mkdir(directory.path);
  await persistKeyChoice(files, directory);
  await mkdir(directory.segments);
  expect(await clusterKey()).toBe(2);
});

test('a directory of an earlier version keeps the encryption key, and an explicit key takes precedence', async () => {
  await mkdir(directory.segments, { recursive: true });
  await persistKeyChoice(files, directory);
  expect(await clusterKey()).toBe(1);
  expect(await clusterKey({ clusterKeyFile: join(base, 'master.key') })).toBe(2);
});

test('commands take the key that the nodes have', async () => {
  const file = join(base, 'predastore.toml');
  const machines = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  await writeFile(file, spinifexFile({ machines, settings: base, dataDirectory: base }));
  const keyOf = () =>
    clusterAccess({ flags: { 'encryption-key-file': files.encryptionKeyFile }, cluster: file });
  expect(await keyOf().withClusterKey(([first]) => first)).toBe(2);
  await mkdir(directory.segments, { recursive: true });
  expect(await keyOf().withClusterKey(([first]) => first)).toBe(1);
});

test.each([
  ['the key of [iam] for a disk in the data directory', true, 2],
  ['the encryption key for a named disk, also after a start in an empty directory', false, 1],
])('a recovery takes and records %s', async (_what, usesIamKey, key) => {
  const cluster = join(base, 'predastore.toml');
  const machines = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  await writeFile(cluster, spinifexFile({ machines, settings: base, dataDirectory: base }));
  await mkdir(directory.path);
  if (!usesIamKey) await persistKeyChoice(files, directory);
  const disk = usesIamKey ? directory.segments : join(base, 'disk2');
  await mkdir(disk);
  const golden = await readDescription('test/golden/disks/described');
  await writeDescription(systemFiles, disk, { ...golden, usesIamKey });
  // A list of disks keeps the search away from the mount points of this machine.
  await writeFile(directory.diskListFile, '');

  const flags = { node: '1', 'encryption-key-file': files.encryptionKeyFile, disk: usesIamKey ? [] : [disk] };
  const [settings] = await localNodes({ flags, cluster });
  expect((await loadNodeKeys(settings, directory)).clusterKey[0]).toBe(key);
  await persistKeyChoice(settings, directory);
  await writeFile(directory.nodeKeyFile, '');
  expect(await clusterKey()).toBe(key);
});

test('the encryption key is used when the machines share no Spinifex key', async () => {
  const { iam, ...config } = files.config;
  expect(iam).toBeDefined();
  expect(await clusterKey({ config })).toBe(1);
  expect(await clusterKey({ config: { ...files.config, hostEntries: false } })).toBe(1);
});
