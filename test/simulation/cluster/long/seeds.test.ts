// Runs fixed seeds of the simulation (docs/internals/simulation.md) in other processes, because it replaces
// the global timers. Any change gives a seed another history, so the tests name their situations.

import { execFile } from 'node:child_process';
import { expect, test } from '@jest/globals';
import type { RunResult } from '../run.ts';

const LIMIT_MS = 15 * 60_000;
/** Most seeds of its situation find a planted bug, and the first one that does ends the test. */
const PLANTED_SEEDS = 20;

/** The situations in which a seed has found a fault. Those of one shape share a process. */
const REGRESSIONS = {
  'one-disk': [
    // The verdict names the remedy.
    'every stream is lost while the nodes run',
    // Restarts do not add to the error of a clock.
    'a clock gains days at every start',
    // A rebuild keeps deletions and later KMS secrets, and holds the rules.
    'all metadata is lost',
    // A view that a recovery has completed survives a power cut.
    'every stream is lost, and every view is old',
    // The recovery is provisional, although no file shows the rollback.
    'every virtual machine is rolled back',
    // Sessions end, and snapshot numbers and sequencers ascend, although the stream is the same.
    'every machine is restored from its archives',
    'one backup is restored twice',
    // A copy of the data directory deletes nothing by itself.
    'the archives are restored, and started without a recovery',
    // The cluster has its version again afterwards.
    'all metadata is lost, with every backup',
    // Deleting makes room in spite of these two faults.
    'another program takes the remaining space',
    'the power is cut while space is freed',
    // Commits share their syncs, and none times out.
    'many clients write to one slow disk',
    // The node serves, and keeps its index.
    'free pages cannot be read',
  ],
  // Unequal disks refuse a write without parity, and deleting makes room.
  'two-disks': ['a tenth of the objects is deleted'],
  'two-machines': [
    // No lock ends, and nothing expires.
    'a clock is ahead',
    // The verdict is not Healthy while a shard is missing.
    'a write misses a node whose view stands still',
    // The nodes keep their views, and return by themselves.
    'no view can be read during one start',
  ],
  'three-machines': [
    // Writes keep their parity, and get the whole code afterwards.
    'a machine is lost after writes during a reboot',
    'a machine is away again and again',
    // The remedy in the log works.
    'a recovery waits for a lost machine',
    // A majority of wrong clocks deletes nothing.
    'all clocks have the same error',
    // Nodes that were rolled back together do not confirm each other's metadata.
    'every virtual machine is rolled back',
    // The nodes keep their views, and return by themselves.
    'no view can be read during one start',
  ],
  // The verdict names the remedy for a recovered disk that has no kind.
  'four-machines': ['the system disk is lost'],
};

/** The situations that check the ordinary work of a cluster. */
const BASICS = {
  // A group commit that is torn loses no acknowledged change, and applies none twice.
  'one-disk': [
    'the power is cut while commits share a batch',
    // Growth brings parity, and spreads no object before that.
    'a second disk brings parity',
    'three machines bring parity',
    'a new disk is lost before it has its copies',
    'a new machine is lost before it has its copies',
  ],
  // Clients race and take snapshots. Shards are durable, scrubbed and repaired, and orphans are collected.
  'four-disks': [
    'objects are encoded again, and then rebuilt',
    'calls fail while objects are written and encoded again',
    'shards are slow beside a failed disk',
    // Read errors lose no shard, whether they pass or last.
    'read errors of indexes pass',
    'read errors of indexes last',
  ],
  // Reads are current with and without leases, a drain keeps every shard, and load fails no request.
  'three-machines': [
    'clients read through a node that lags',
    'node replace',
    'the power is cut',
    'the links are full',
    'a follower syncs slowly',
    'a download outlasts the graces',
    // The printed remedy works.
    'no view can be read any more',
  ],
};

/** Bugs that the set-up shows, that the clients or the observer notice, and that the disks show. */
const PLANTED = {
  'unsynced-directories': ['status', /init has not synced/],
  'snapshot-retains-twice': [
    'snapshots, buckets and expired objects are deleted',
    /no order explains it|snapshot/,
  ],
  'copy-onto-itself-undoes-write': ['clients race for keys and uploads', /no order explains it/],
  'shared-blob-reclaimed': ['commits arrive after the graces', /no declared fault explains that/],
  'sessions-outlast-recovery': ['every virtual machine is rolled back', /accepts a session/],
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

function firstSeeds(count: number): string[] {
  return Array.from({ length: count }, (_, position) => ['--seed', `test-${position}`]).flat();
}

test.each([...Object.entries(REGRESSIONS), ...Object.entries(BASICS)])(
  'every invariant holds in the shape %s, in the situations %j',
  async (shape, situations) => {
    const options = ['--shape', shape, '--episodes', '1', ...situations.flatMap((name) => ['--only', name])];
    const { results, problems } = await simulate(...options, ...firstSeeds(situations.length));
    expect(problems).toBe('');
    expect(situations.filter((name) => !results.some(({ counts }) => name in counts))).toEqual([]);
  },
  LIMIT_MS,
);

test(
  'a seed has the same history in every process, whatever ran before it',
  async () => {
    const options = ['--shape', 'two-machines', '--only', 'the power is cut'];
    const both = await simulate(...options, ...firstSeeds(2));
    const alone = await simulate(...options, '--seed', 'test-1');
    expect(both.problems).toBe('');
    expect(both.results[1]!.digest).toBe(alone.results[0]!.digest);
    expect(both.results[0]!.digest).not.toBe(alone.results[0]!.digest);
  },
  LIMIT_MS,
);

test.each(Object.entries(PLANTED))(
  'the planted bug %s is found, with the command that repeats it',
  async (bug, [situation, message]) => {
    const options = ['--shape', 'one-disk', '--only', situation, '--plant', bug];
    const { results, problems } = await simulate(...options, ...firstSeeds(PLANTED_SEEDS));
    const { seed, failure } = results.at(-1)!;
    expect(failure).toMatch(message);
    expect(problems).toContain(
      `make simulate SEED=${seed} ARGS="--shape 'one-disk' --only '${situation}' --plant '${bug}' --log"`,
    );
  },
  LIMIT_MS,
);
