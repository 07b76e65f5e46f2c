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

const WITH_MOUNT_INFO = `
  import files from 'node:fs/promises';
  import { syncBuiltinESMExports } from 'node:module';
  const { isMounted } = await import('./dist/src/tools/cli/container/volume-checks.js');
  files.readFile = async () => process.argv[1];
  syncBuiltinESMExports();
  console.log(await isMounted('/var/lib/predastore'), await isMounted('/var/lib/other'));`;

test('an anonymous volume hides the mount of a directory above it', () => {
  const mountInfo = [
    '1 0 0:50 / / rw - overlay overlay rw',
    '2 1 8:1 /srv/store /var/lib rw - ext4 /dev/sda1 rw',
    `3 2 8:1 /var/lib/docker/volumes/${'0f'.repeat(32)}/_data /var/lib/predastore rw - ext4 /dev/sda1 rw`,
  ].join('\n');
  const args = ['--input-type=module', '-e', WITH_MOUNT_INFO, mountInfo];
  const env = { ...process.env, FORCE_COLOR: '0' };
  expect(spawnSync(process.execPath, args, { encoding: 'utf8', env }).stdout).toBe('false true\n');
});
