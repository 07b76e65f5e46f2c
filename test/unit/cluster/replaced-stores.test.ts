// The store of a single NATS server goes only when the stream that replaces it is complete.

import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { DONE } from '../../../src/base/platform/task.ts';
import { deleteReplacedStores } from '../../../src/cluster/members/replaced-stores.ts';

const replicas = (following, configured) => ({ replicas: { following, configured } });

test.each([
  ['all three replicas are current', replicas(3, 3), {}, true],
  ['a replica lags', replicas(2, 3), {}, false],
  ['the stream has two replicas so far', replicas(2, 2), {}, false],
  ['the stream does not answer', {}, {}, false],
  ['the node is fenced', { ...replicas(3, 3), fenced: true }, {}, false],
  ['the view is damaged', { ...replicas(3, 3), isViewDamaged: true }, {}, false],
  ['the step can still be cancelled', replicas(3, 3), { change: { forming: true } }, false],
])('if %s', async (_what, status, members, isDeleted) => {
  const directory = mkdtempSync(join(tmpdir(), 'predastore-stores-'));
  try {
    for (const name of ['store', 'store.aside-1'])
      mkdirSync(join(directory, name, 'jetstream'), { recursive: true });
    const parts = {
      layout: { record: { metadata: members } },
      metadata: { status: () => Promise.resolve(status) },
    };
    expect((await deleteReplacedStores(directory, parts, silentLogger)) === DONE).toBe(isDeleted);
    expect(readdirSync(directory)).toEqual(isDeleted ? ['store'] : ['store', 'store.aside-1']);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
