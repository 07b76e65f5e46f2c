// The view that the first release wrote is taken over whole, wherever that is interrupted.

import { spawnSync } from 'node:child_process';
import { copyFile, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';

const SAMPLE = join(import.meta.dirname, '../../golden/metadata-view/v4.lmdb');
const OPENING = join(import.meta.dirname, '../../support/killed-view-opening.js');
/** Each step costs the start of a process. KILL_STRIDE=1 tries them all. */
const STRIDE = Number(process.env.KILL_STRIDE ?? 3);

async function contentOf(directory) {
  const view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  const revisions = [...view.records()].map(({ subject }) => view.recordAt(subject).revision).sort();
  const content = { position: view.position, revisions, usage: view.usage('b1') };
  await view.close();
  return { ...content, files: (await readdir(directory)).sort() };
}

test('kill -9 during the takeover loses nothing, and leaves nothing behind', async () => {
  const namesAtDeath = new Set();
  for (let step = 1, isKilled = true; isKilled; step += STRIDE) {
    const directory = await mkdtemp(join(tmpdir(), 'predastore-test-view-'));
    try {
      await copyFile(SAMPLE, join(directory, 'view.lmdb'));
      await writeFile(join(directory, 'view.lmdb-lock'), '');
      const { signal, status } = spawnSync(process.execPath, [OPENING, directory, String(step)]);
      expect(signal ?? status).toBe(signal === null ? 0 : 'SIGKILL');
      isKilled = signal !== null;
      if (isKilled) for (const name of await readdir(directory)) namesAtDeath.add(name);
      expect({ step, ...(await contentOf(directory)) }).toEqual({
        step,
        position: { applied: 6, safe: 6 },
        revisions: [1, 2, 3, 4, 5, 6],
        usage: {
          objects: 1,
          bytes: 5,
          versions: 1,
          versionBytes: 4,
          snapshotObjects: 0,
          snapshotBytes: 0,
          uploads: 1,
          partBytes: 5,
          deleteMarkers: 0,
        },
        files: ['view-10.lmdb'],
      });
    } finally {
      await rm(directory, { recursive: true });
    }
  }
  expect([...namesAtDeath]).toEqual(
    expect.arrayContaining(['view.lmdb', expect.stringMatching(/^records\.fetching-/), 'view-10.lmdb']),
  );
}, 120_000);
