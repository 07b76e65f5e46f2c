// Runs the tests of a `make` target or of a phase of .ci/run. CONTRIBUTING.md describes the tiers.
//
// Usage: node dist/scripts/test/run-tests.js COMMAND [ARGUMENT]

import { join } from 'node:path';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { messageOf } from '../../src/base/core/errors.ts';
import { findBase } from './selection/base-commit.ts';
import { readDurations, secondsOf } from './selection/durations.ts';
import { dependingOnCore, importsBelow } from './selection/imports.ts';
import { recordDurations, runAll } from './selection/run-all.ts';
import { readLog, runFiles } from './selection/run-files.ts';
import { chooseShare } from './selection/share.ts';
import { filesOf } from './selection/tiers.ts';

const WITHOUT_CORE = { PREDASTORE_NATIVE: 'off' };
const others = (): string[] => filesOf('integration', 'simulation', 'long');

function runQuick(): boolean {
  const directory = mkdtempSync(join(tmpdir(), 'predastore-test-log-'));
  try {
    const log = process.env['TEST_FILE_LOG'] ?? join(directory, 'log');
    const hasPassed = runFiles(filesOf('quick'), { TEST_FILE_LOG: log });
    const skipped = readLog(log).reduce((sum, result) => sum + result.skipped, 0);
    console.log(
      `Skipped ${skipped} tests that need the native core; "make test-all" adds ` +
        `${others().length} files of slower tests, such as clusters, faults and simulations, and new seeds.`,
    );
    return hasPassed;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Prints the share of the long files and what it leaves out, and returns the share. */
function printShare(): string[] {
  const named = process.env['CI_BASE'];
  const { commit, turn, changed } = findBase(named === '' ? undefined : named);
  const [files, durations] = [filesOf('long'), readDurations()];
  const share = chooseShare({ files, durations, imports: importsBelow('test'), changed, turn });
  const omitted = files.filter((file) => !share.has(file));
  console.log(`Left out, for "make test-all": ${omitted.length} files of ${secondsOf(omitted, durations)} s`);
  for (const file of omitted) console.log(`  ${file}${changed.includes(file) ? ' (changed)' : ''}`);
  const chosen = [...share.keys()];
  console.log(
    `The share for the base ${commit.slice(0, 9)} and turn ${turn}: ` +
      `${chosen.length} files of ${secondsOf(chosen, durations)} s`,
  );
  for (const [file, reason] of share) console.log(`  ${file} (${reason})`);
  return chosen;
}

function minutesOf(text = ''): number {
  const minutes = text === '' ? Infinity : Number(text);
  if (minutes > 0) return minutes;
  throw new Error(`MINUTES must be a positive number, not "${text}".`);
}

/** A command returns false if a test has failed. */
const COMMANDS = new Map<string, (argument?: string) => unknown>([
  ['quick', runQuick],
  // `make test` has run the quick files without the core.
  ['integration', () => runFiles([...dependingOnCore(filesOf('quick')), ...filesOf('integration')])],
  ['simulation', () => runFiles(filesOf('simulation'))],
  ['share', () => runFiles(printShare())],
  ['print-share', printShare],
  ['all', (minutes) => runAll(minutesOf(minutes))],
  ['record-durations', recordDurations],
  ['others', () => runFiles(others())],
  ['without-core', () => runFiles(dependingOnCore([...filesOf('quick'), ...others()]), WITHOUT_CORE)],
  ['others-without-core', () => runFiles(dependingOnCore(others()), WITHOUT_CORE)],
]);

try {
  const [name = '', argument] = process.argv.slice(2);
  const command = COMMANDS.get(name);
  if (command === undefined) throw new Error(`Name one of: ${[...COMMANDS.keys()].join(', ')}.`);
  if (command(argument) === false) process.exitCode = 1;
} catch (error) {
  console.error(`run-tests: ${messageOf(error)}`);
  process.exitCode = 1;
}
