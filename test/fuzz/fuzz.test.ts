// Every parser of outside bytes, given its corpus and some mutations of it: a typed refusal or a correct parse, soon. For longer:
// `npm run fuzz -- --seconds 600`.

import { afterAll, expect, test } from '@jest/globals';
import { corpusOf, TARGETS } from '../support/fuzz/targets.ts';
import { fuzz } from '../support/fuzz/target.ts';
import { closeView } from '../support/fuzz/view-target.ts';

const RUNS = 250;
/** `make test-all` sets a new seed, and a failure names it. */
const seed = process.env['FUZZ_SEED'] || '1';

afterAll(closeView);

test.each(TARGETS.map((target) => [target.name, target] as const))('%s', async (name, target) => {
  const corpus = corpusOf(name);
  const plan = { seed, isOver: (runs: number) => runs >= RUNS + corpus.length };
  const { tally, finding } = await fuzz(target, corpus, plan);
  expect(finding).toBeUndefined();
  // The seeds are valid: a target that refuses everything tests nothing.
  expect(tally.parsed).toBeGreaterThan(0);
});
