// Runs fixed seeds of the simulation (docs/internals/simulation.md). Each run has a process of its own,
// because the simulation replaces the global timers.

import { execFile } from 'node:child_process';
import { describe, expect, test } from '@jest/globals';
import { LOSSY } from '../disasters.ts';
import type { RunResult } from '../run.ts';

const LIMIT_MS = 15 * 60_000;
/** A seed takes half a minute or more, so the shapes that resemble these are left to `make simulate`. */
const SHAPES = ['one-disk', 'four-disks', 'two-machines', 'three-with-classes', 'five-in-racks'];

/**
 * The faults that a seed has found. Each names its episodes, because any change gives a seed another history.
 */
const REGRESSIONS = {
  'the verdict names the remedy for a stream that is lost under running nodes': [
    'one-disk',
    'every stream is lost while the nodes run',
  ],
  'the verdict names the remedy for a recovered disk that has no kind': [
    'four-machines',
    'the system disk is lost',
  ],
  'a clock that is ahead ends no lock and expires nothing': ['two-machines', 'a clock is ahead'],
  'restarts do not add to the error of a clock': ['one-disk', 'a clock gains days at every start'],
  'a rebuild keeps deletions and later KMS secrets, and holds the rules': [
    'one-disk',
    'all metadata is lost',
  ],
  'a view that a recovery has completed survives a power cut': [
    'one-disk',
    'every stream is lost, and every view is old',
  ],
  'unequal disks refuse a write without parity, and deleting a tenth makes room': [
    'two-disks',
    'a tenth of the objects is deleted',
  ],
  'deleting makes room on a disk that another program has filled': [
    'one-disk',
    'another program takes the remaining space',
  ],
  'a full disk frees its space across power cuts': ['one-disk', 'the power is cut while space is freed'],
};

/** One bug that the set-up shows, one that the clients notice, and one that the disks show. */
const PLANTED = {
  'unsynced-directories': ['one-disk', /init has not synced/],
  'snapshot-retains-twice': ['one-disk', /no order explains it|snapshot/],
  'shared-blob-reclaimed': ['one-disk', /no declared fault explains that/],
} as const;

/** Returns the results, and the text that says why a seed has failed and how to repeat it. */
function simulate(...args: string[]): Promise<{ results: RunResult[]; problems: string }> {
  return new Promise((resolve) =>
    execFile('npm', ['run', '--silent', 'simulate', '--', '--json', ...args], (error, stdout, stderr) => {
      const results = stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));
      resolve({ results, problems: error === null ? '' : stderr || error.message });
    }),
  );
}

describe('every invariant holds', () => {
  test.each(SHAPES)(
    'in the shape %s',
    async (shape) => {
      const { results, problems } = await simulate('--seed', shape, '--shape', shape);
      expect(problems).toBe('');
      expect(results[0]!.counts['calls']).toBeGreaterThan(100);
    },
    LIMIT_MS,
  );
});

test.each(Object.entries(REGRESSIONS))(
  '%s',
  async (_title, [shape, fault]) => {
    const options = ['--shape', shape!, '--only', fault!, '--episodes', fault in LOSSY ? '0' : '1'];
    const { results, problems } = await simulate('--seed', '1', ...options);
    expect(problems).toBe('');
    expect(results[0]!.counts[fault!]).toBeGreaterThan(0);
  },
  LIMIT_MS,
);

test(
  'a seed has the same history in every process, whatever ran before it',
  async () => {
    const options = ['--shape', 'two-machines', '--episodes', '2'];
    const [other, second] = (await simulate('--seed', '2', '--seed', '1', ...options)).results;
    const [first] = (await simulate('--seed', '1', ...options)).results;
    expect(second!.digest).toBe(first!.digest);
    expect(other!.digest).not.toBe(first!.digest);
  },
  LIMIT_MS,
);

test.each(Object.entries(PLANTED))(
  'the planted bug %s is found, with the command that repeats it',
  async (bug, [shape, message]) => {
    const seeds = Array.from({ length: 10 }, (_, seed) => ['--seed', String(seed)]).flat();
    const { results, problems } = await simulate('--plant', bug, '--shape', shape, ...seeds);
    const { seed, failure } = results.at(-1)!;
    expect(failure).toMatch(message);
    expect(problems).toContain(`make simulate SEED=${seed} ARGS="--shape '${shape}' --plant '${bug}' --log"`);
  },
  LIMIT_MS,
);
