import { lstat, mkdtemp, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { openViewStore } from '../../../src/metadata/view/view-directory.ts';
import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { TestClock } from '../../support/test-clock.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';

test('a view whose stat fails is not replaced by an empty one', async () => {
  const directory = await mkdtemp(join(memoryDirectory(), 'view-directory-'));
  try {
    // A link to itself makes `stat` fail, as a disk error does.
    await symlink(VIEW_FILE, join(directory, VIEW_FILE));
    const opening = openViewStore({ directory, clock: new TestClock(), logger: silentLogger });
    await expect(opening.then((store) => store.close())).rejects.toMatchObject({ code: 'ELOOP' });
    expect((await lstat(join(directory, VIEW_FILE))).isSymbolicLink()).toBe(true);
  } finally {
    await rm(directory, { recursive: true });
  }
});
