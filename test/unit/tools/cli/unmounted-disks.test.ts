// PREDASTORE_DISKS must not put the shards of a lasting volume into the container's own file system.

import { expect, test } from '@jest/globals';
import { unmountedDisks } from '../../../../src/tools/cli/container/volume-checks.ts';

const [MOUNTED, UNMOUNTED] = ['/proc/disk', '/no-such-mount/disk'];

test('a disk needs a mount if the volume has one', async () => {
  expect(await unmountedDisks('/proc/volume', [MOUNTED, UNMOUNTED])).toEqual([UNMOUNTED]);
  expect(await unmountedDisks('/no-such-mount/volume', [MOUNTED, UNMOUNTED])).toEqual([]);
});
