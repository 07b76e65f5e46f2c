// One flipped bit anywhere in the file of a view gives a correct answer, an error or a refused start.
// BIT_FLIPS sets the number of trials.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { inTemporaryDirectory } from '../../support/segment-stores.ts';

const TRIALS = Number(process.env.BIT_FLIPS ?? 60);
const TRIALS_PER_PROCESS = 250;
const SCRIPT = join(import.meta.dirname, '../../support/view-bit-flips.js');

test(
  'a verified view never gives a wrong answer',
  () =>
    inTemporaryDirectory(async (directory) => {
      const trials = [];
      while (trials.length < TRIALS) {
        const seeds = [trials.length + 1, Math.min(TRIALS, trials.length + TRIALS_PER_PROCESS)].map(String);
        const run = spawnSync(process.execPath, [SCRIPT, directory, ...seeds], { timeout: 300_000 });
        const lines = run.stdout.toString().split('\n').filter(Boolean);
        if (lines.length === 0) throw new Error(`no trial ran: ${run.stderr}`);
        for (const line of lines) {
          const [seed, unverified = 'crash', verified = 'crash'] = line.trim().split(' ');
          trials.push({ seed, unverified, verified });
        }
      }
      const counts = {};
      for (const { unverified, verified } of trials)
        counts[`${unverified}, then ${verified}`] = (counts[`${unverified}, then ${verified}`] ?? 0) + 1;
      if (process.env.BIT_FLIPS !== undefined) console.log(counts);
      expect(trials.filter(({ verified }) => verified === 'wrong')).toEqual([]);
      expect(counts['error, then error']).toBeGreaterThan(TRIALS / 20);
      // Before it is verified, only a page number that now names an outdated copy of the same page can mislead a lookup.
      expect(trials.filter(({ unverified }) => unverified === 'wrong').length).toBeLessThan(TRIALS / 500);
    }),
  60_000 + 500 * TRIALS,
);
