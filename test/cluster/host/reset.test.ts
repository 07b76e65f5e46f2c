// `predastore reset` on machines that have joined and never started.

import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { readLayoutCopy, writeLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { keepKey } from '../../../src/storage/data-directory/kept-keys.ts';
import { PREDASTORE } from '../../support/cluster.ts';
import { EnrollmentBench } from '../../support/enrollment-bench.ts';

const bench = new EnrollmentBench();
beforeAll(() => bench.start(), 120_000);
afterAll(() => bench.close(), 60_000);

/** Options of Node.js with which a process kills itself once it has deleted a file of this name. */
function killedAfter(name) {
  const script = `import files from 'node:fs/promises';
    import { syncBuiltinESMExports } from 'node:module';
    const { rm } = files;
    files.rm = async (path, options) => {
      await rm(path, options);
      if (path.endsWith('/${name}')) process.kill(process.pid, 'SIGKILL');
    };
    syncBuiltinESMExports();`;
  return ['--import', `data:text/javascript,${encodeURIComponent(script)}`];
}

test.each([
  ['cluster.toml', 2],
  ['encryption.key', 3],
  ['environment', 4],
])(
  'a reset that was killed after deleting %s is finished by the next one',
  async (name, machine) => {
    const { id, directory, basePath, configFile } = await bench.join(machine, await bench.token());
    const data = dataDirectoryOf(basePath, nodeId(id));
    await writeLayoutCopy(data, { ...readLayoutCopy(data, loadConfig(configFile)), removed: [id] });
    // A container has this file too, which would keep its next start from using the directory.
    writeFileSync(join(directory, 'strict-setup'), '');
    const command = [PREDASTORE, 'reset', '--yes', '--config-dir', directory];
    const reset = (...options) => spawnSync(process.execPath, [...options, ...command], { encoding: 'utf8' });
    expect(reset(...killedAfter(name))).toMatchObject({ signal: 'SIGKILL', stderr: '' });
    expect(reset()).toMatchObject({ status: 0, stdout: expect.stringContaining('reset is finished') });
    expect([readdirSync(directory), readdirSync(basePath)]).toEqual([[], []]);
  },
  120_000,
);

test('a reset deletes its present and earlier keys, and does not begin beside any other key', async () => {
  const { id, directory, basePath, configFile } = await bench.join(5, await bench.token());
  const data = dataDirectoryOf(basePath, nodeId(id));
  await writeLayoutCopy(data, { ...readLayoutCopy(data, loadConfig(configFile)), removed: [id] });
  const command = [PREDASTORE, 'reset', '--yes', '--config-dir', directory];
  const reset = (...more) => spawnSync(process.execPath, [...command, ...more], { encoding: 'utf8' });
  const keyFile = join(directory, 'encryption.key');
  const backup = `${directory}-backup/encryption.key`;
  const nested = join(directory, 'other-node', 'encryption.key');
  for (const file of [backup, nested]) mkdirSync(dirname(file));
  symlinkSync(dirname(backup), join(directory, 'backup'));
  for (const file of [join(directory, 'new.key'), join(directory, '.copy'), backup, nested])
    copyFileSync(keyFile, file);
  copyFileSync(await keepKey(keyFile, 'encryption', Buffer.alloc(32, 201)), join(directory, 'previous.key'));
  const misnamed = await keepKey(keyFile, 'cluster', Buffer.alloc(32, 202));
  writeFileSync(misnamed, Buffer.alloc(32, 200));
  await keepKey(keyFile, 'cluster', Buffer.alloc(32, 203));
  writeFileSync(join(directory, 'password'), 'p'.repeat(32));
  const before = readdirSync(directory);
  expect(reset()).toMatchObject({ status: 1, stderr: expect.stringContaining(`: ${misnamed}, ${nested}. `) });
  expect(readdirSync(directory)).toEqual(before);
  for (const file of [misnamed, nested]) rmSync(file);
  const { paths } = JSON.parse(reset('--dry-run', '--json').stdout);
  expect(paths).toEqual(expect.arrayContaining([keyFile, data.path]));
  expect(paths.filter((path) => existsSync(path))).toEqual(paths);
  expect(reset()).toMatchObject({ status: 0 });
  expect(paths.filter((path) => existsSync(path))).toEqual([]);
  expect(readdirSync(directory).sort()).toEqual(['backup', 'other-node', 'password']);
  expect(readdirSync(dirname(backup))).toEqual(['encryption.key']);
}, 120_000);
