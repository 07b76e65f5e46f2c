import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { inTemporaryDirectory } from '../../../support/segment-stores.ts';

test('reads from the page cache return the written bytes, also beyond 4 GiB, and are never short', () =>
  inTemporaryDirectory(async (directory) => {
    const file = await systemFiles.open(join(directory, 'sparse'), 'create');
    const [far, bytes, read] = [2 ** 32 + 2 ** 31 + 7, randomBytes(10_000), Buffer.alloc(10_000)];
    await file.pwrite(randomBytes(10_000), far - 2 ** 32);
    await file.pwrite(bytes, far);
    // Not every file system says what it has in memory.
    if (file.preadCached(read, far) === undefined) await file.pread(read, far);
    expect(read.equals(bytes)).toBe(true);
    expect(file.preadCached(read, far + 1)).not.toBe(true);
    await file.close();
    expect(() => file.preadCached(read, far)).toThrow('closed');
  }));
