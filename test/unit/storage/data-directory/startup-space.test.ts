import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import {
  requireStartupSpace,
  STARTUP_SPACE_BYTES_MIN,
} from '../../../../src/storage/data-directory/startup-space.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';

const asked = [];
function diskWith(availableBytes) {
  const statfs = (path) => {
    asked.push(path);
    return Promise.resolve({ availableBytes, totalBytes: 1e9 });
  };
  return { ...systemFiles, statfs };
}

test('a disk with too little space to start is reported with a remedy, also if the directory does not exist yet', async () => {
  const directory = join(tmpdir(), 'not-there/node-1');
  await expect(requireStartupSpace(diskWith(STARTUP_SPACE_BYTES_MIN - 1), [directory])).rejects.toMatchObject(
    {
      code: 'store-full',
      message: `no space for ${directory}: 511 KiB are free there, and a start needs 512. Free space on that file system, or choose a directory on another one.`,
    },
  );
  expect(asked).toEqual([tmpdir()]);
  await expect(requireStartupSpace(diskWith(STARTUP_SPACE_BYTES_MIN), [directory])).resolves.toBeUndefined();
});
