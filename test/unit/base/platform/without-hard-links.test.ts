// `keygen` and `support-bundle` can write to a USB stick or a network share that has no hard links.

import * as promises from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';

const link = jest.fn(() => Promise.reject(Object.assign(new Error('not permitted'), { code: 'EPERM' })));
jest.unstable_mockModule('node:fs/promises', () => ({ ...promises, link }));
const { createFile, PRIVATE_MODE } = await import('../../../../src/base/platform/atomic-file.ts');

test('a file is created, and never overwritten, on a file system without hard links', async () => {
  const directory = await promises.mkdtemp(join(tmpdir(), 'no-links-'));
  const file = join(directory, 'key');
  try {
    await createFile(file, 'first', PRIVATE_MODE);
    await expect(createFile(file, 'second', PRIVATE_MODE)).rejects.toMatchObject({ code: 'EEXIST' });
    expect(link).toHaveBeenCalledTimes(2);
    expect(await promises.readFile(file, 'utf8')).toBe('first');
    expect(await promises.readdir(directory)).toEqual(['key']);
  } finally {
    await promises.rm(directory, { recursive: true });
  }
});
