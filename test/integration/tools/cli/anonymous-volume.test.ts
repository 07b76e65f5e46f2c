// The image declares its volumes, so a container always has mounts there. Only those of the operator count.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';

const UNSHARE = ['--mount', '--map-root-user'];
const canMount = spawnSync('unshare', [...UNSHARE, 'mount', '--bind', '/tmp', '/mnt']).status === 0;
const folder = mkdtempSync(join(tmpdir(), 'predastore-volumes-'));
afterAll(() => rmSync(folder, { recursive: true }));

const PROGRAM = `
  import { mountPoints } from './dist/src/tools/cli/container/volume-checks.js';
  console.log((await mountPoints()).includes('/mnt'));`;

(canMount ? test : test.skip).each([
  ['volumes/predastore/_data', true],
  [`volumes/${'0f'.repeat(32)}/_data`, false],
])('a mount of %s counts: %s', (name, counts) => {
  const volume = join(folder, name);
  mkdirSync(volume, { recursive: true });
  const script = 'mount --bind "$1" /mnt && exec "$2" --input-type=module -e "$3"';
  const args = [...UNSHARE, 'sh', '-c', script, 'sh', volume, process.execPath, PROGRAM];
  expect(spawnSync('unshare', args, { encoding: 'utf8' }).stdout).toBe(`${counts}\n`);
});
