import { spawnSync } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { checksumOf, nativeCore, platformName } from '../../../../src/base/native/addon.ts';
import { inTemporaryDirectory } from '../../../support/segment-stores.ts';
import { transpileSources } from '../../../support/transpiled-sources.ts';

test('a core that is missing, damaged or not a library is skipped, and the reason is given', () =>
  inTemporaryDirectory(async (directory) => {
    await transpileSources(directory, ['src/base/native']);
    const script =
      "import('./src/base/native/addon.js').then((addon) => console.log(addon.nativeCoreAbsence?.reason))";
    const { PREDASTORE_NATIVE: _switch, ...env } = process.env;
    const start = () =>
      spawnSync(process.execPath, ['-e', script], { cwd: directory, env, encoding: 'utf8' });
    expect(start()).toMatchObject({ stdout: 'missing\n', stderr: '' });
    await mkdir(join(directory, 'dist/native'), { recursive: true });
    const path = `dist/native/${platformName()}.node`;
    const text = Buffer.from('no library');
    const cases = [
      ['damaged', text],
      ['incompatible', Buffer.concat([text, checksumOf(text)])],
    ];
    if (nativeCore !== null) {
      const whole = await readFile(path);
      const flipped = Buffer.from(whole);
      flipped[whole.length >> 1] ^= 1;
      cases.push(['damaged', whole.subarray(0, whole.length >> 1)], ['damaged', flipped]);
    }
    for (const [reason, content] of cases) {
      await writeFile(join(directory, path), content);
      expect(start()).toMatchObject({
        status: 0,
        stdout: `${reason}\n`,
        stderr: expect.stringContaining('The native core does not load, TypeScript does its work'),
      });
    }
  }));
