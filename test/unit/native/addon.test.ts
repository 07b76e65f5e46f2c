import { spawnSync } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { platformName } from '../../../src/native/addon.ts';
import { inTemporaryDirectory } from '../../support/segment-stores.ts';
import { transpileSources } from '../../support/transpiled-sources.ts';

test('a core that does not load is left out, and said to be', () =>
  inTemporaryDirectory(async (directory) => {
    await transpileSources(directory, ['src/native']);
    const script = "import('./src/native/addon.js').then((addon) => console.log(addon.nativeCore))";
    const { PREDASTORE_NATIVE: _switch, ...env } = process.env;
    const start = () =>
      spawnSync(process.execPath, ['-e', script], { cwd: directory, env, encoding: 'utf8' });
    expect(start()).toMatchObject({ stdout: 'null\n', stderr: '' });
    await mkdir(join(directory, 'dist/native'), { recursive: true });
    await writeFile(join(directory, 'dist/native', `${platformName()}.node`), 'cut short');
    expect(start()).toMatchObject({
      stdout: 'null\n',
      stderr: expect.stringContaining('The native core does not load, TypeScript does its work'),
    });
  }));
