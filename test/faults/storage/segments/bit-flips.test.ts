// One flipped bit anywhere in a data directory with segments of both formats: state, segments, sidecars or the LMDB index.
//
// FLIPS=10000 makes it a long run; FLIPS_SEED is the first seed.

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { env } from 'node:process';
import { createInterface } from 'node:readline';
import { expect, test } from '@jest/globals';
import { TestClock } from '../../../support/test-clock.ts';
import {
  FAST_DISK,
  bytesOf,
  inTemporaryDirectory,
  keyOf,
  openStore,
  recordOf,
  store,
} from '../../../support/segment-stores.ts';
import { transpileSources } from '../../../support/transpiled-sources.ts';

const TRIALS = new URL('../../../support/bit-flip-trials.ts', import.meta.url);
const ROOT = resolve(import.meta.dirname, '../../../..');
const FLIPS = Number(env['FLIPS'] ?? 100);
const FIRST_SEED = Number(env['FLIPS_SEED'] ?? 1);
const TRIAL_TIMEOUT_MS = 60_000;

/** A format 1 store that this version has added shards to, as a kill would leave it: its last shards are not in the index. */
async function writeTemplate(running, template) {
  await cp(join(ROOT, 'test/golden/segments/v1-marks-2026-12'), running, { recursive: true });
  const manifest = JSON.parse(await readFile(join(running, 'manifest.json'), 'utf8'));
  const masterKey = Buffer.from(manifest.masterKey, 'hex');
  const shards = await openStore(running, { masterKey, clock: new TestClock(), segmentBytesMax: 120_000 });
  for (const [at, lengthBytes] of [70_000, 100, 0, 9000, 66_000, 4096, 1, 20_000].entries()) {
    const key = keyOf(100 + at);
    await store(shards, key, lengthBytes);
    const sha256 = createHash('sha256').update(bytesOf(key, lengthBytes)).digest('hex');
    // Deleting the first shard leaves a segment for compaction.
    if (at === 4) await shards.delete([keyOf(100)]);
    if (at > 0) manifest.shards.push({ ...key, sha256, record: recordOf(key).toString() });
  }
  await cp(running, template, { recursive: true });
  await shards.close();
  await rm(join(template, 'index/lock.mdb'), { force: true });
  await writeFile(join(template, 'manifest.json'), JSON.stringify(manifest));
}

/** Runs trials from `seed` until all are done or the child ends, and adds them to `results`. */
async function runTrials(directory, seed, results) {
  const program = join(directory, 'program/test/support', `${basename(TRIALS.pathname, '.ts')}.js`);
  const args = [program, join(directory, 'template'), directory, String(seed), String(FIRST_SEED + FLIPS)];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const closed = once(child, 'close');
  const watchdog = setTimeout(() => child.kill('SIGKILL'), TRIAL_TIMEOUT_MS);
  let stderr = '';
  child.stderr.on('data', (bytes) => (stderr = `${stderr}${bytes}`.slice(-600)));
  let running;
  for await (const line of createInterface({ input: child.stdout })) {
    if (!line.startsWith('{"seed"')) continue;
    watchdog.refresh();
    const trial = JSON.parse(line);
    running = trial.outcome === undefined ? trial : undefined;
    if (running === undefined) results.push(trial);
  }
  const [code, signal] = await closed;
  clearTimeout(watchdog);
  if (running === undefined) {
    if (FIRST_SEED + results.length === seed)
      throw new Error(`the trials ended with ${code ?? signal}: ${stderr}`);
    return;
  }
  // After a corrupt page the LMDB binding may also end the process by throwing from a callback of its own.
  const isOurs = signal === null && !stderr.includes('Can not abort this transaction');
  const outcome = isOurs ? 'exception' : signal === 'SIGKILL' ? 'hang' : 'crash';
  results.push({ ...running, outcome, stderr });
  await rm(join(directory, String(running.seed)), { recursive: true, force: true });
}

/**
 * The store may report a shard as absent when its index row or an entry behind the mark is damaged; the cluster then reads the other
 * shards and repairs this one. A flip in the index loses no shard, because a rebuild brings all of them back.
 */
function isAllowed({ file, outcome, lost }) {
  if (file === 'state') return outcome === 'refused';
  if (file === 'index/data.mdb') {
    return outcome === 'crash' || (['correct', 'error', 'absent', 'refused'].includes(outcome) && lost === 0);
  }
  return lost <= 1 && ['correct', 'error', ...(file.endsWith('.idx') ? ['absent'] : [])].includes(outcome);
}

test(
  'a flipped bit never yields wrong bytes, and loses at most the shard that contains it',
  () =>
    inTemporaryDirectory(async (directory) => {
      await transpileSources(join(directory, 'program'), [
        'src/base/core',
        'src/base/native',
        'src/base/platform',
        'src/storage/segments',
        'test/simulation/chance.ts',
        'test/support/portions.ts',
        'test/support/segment-stores.ts',
        `test/support/${basename(TRIALS.pathname)}`,
      ]);
      // With the native core, where it was built.
      await symlink(join(ROOT, 'dist'), join(directory, 'program/dist'));
      await writeTemplate(join(directory, 'running'), join(directory, 'template'));
      const results = [];
      while (results.length < FLIPS) await runTrials(directory, FIRST_SEED + results.length, results);
      const counts = {};
      for (const { file, outcome } of results) {
        const name = `${file.split('.').at(-1)}: ${outcome}`;
        counts[name] = (counts[name] ?? 0) + 1;
      }
      if (env['FLIPS'] !== undefined) console.info(Object.entries(counts).sort().join('\n'));
      expect(results.filter((result) => !isAllowed(result))).toEqual([]);
      expect(results.filter(({ outcome }) => outcome === 'error').length).toBeGreaterThan(FLIPS / 10);
    }, FAST_DISK),
  120_000 + FLIPS * 1000,
);
