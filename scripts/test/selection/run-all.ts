// `make test-all`: every test as shipped, the tests of the fallbacks, and new seeds.
//
// Each result is appended to a log of the current sources, so a later call runs only the remaining files. A
// file that has failed is not tried again, because a second try would hide an unreliable test.

import { createHash } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { basename, delimiter, join, resolve } from 'node:path';
import { run } from '../../package/tools.ts';
import { DURATIONS_FILE, readDurations, secondsOf, writeDurations } from './durations.ts';
import { dependingOnCore, importsBelow, SEEDED } from './imports.ts';
import { readLog, runFiles, runProgram } from './run-files.ts';
import { filesOf, isQuickIfShort, tierOf } from './tiers.ts';

/** fetch-shipped-programs.ts puts the pinned programs there. */
const SHIPPED_PATH = `${resolve('.cache/shipped')}${delimiter}${process.env['PATH'] ?? ''}`;
const WORKERS = 2;
/** Stands in the log for the search of the simulation, which is not a test file. */
const SEARCH = 'make-simulate';
const SEARCH_SECONDS = 300;
/** The files of `make test` have no committed durations. */
const QUICK_FILE_SECONDS = 1;
/** So many deterministic files get a duration, and thereby leave `make test`. They take half of the time. */
const SLOW_FILES = 30;

interface Pass {
  readonly name: string;
  readonly files: readonly string[];
  readonly variables: NodeJS.ProcessEnv;
}

function passes(seed: string): readonly Pass[] {
  // With CI, a test fails instead of being skipped if the AWS CLI or the nats CLI is missing.
  const shipped = { PATH: SHIPPED_PATH, TEST_AS_SHIPPED: '1', CI: 'true' };
  const all = filesOf('long', 'simulation', 'integration', 'quick');
  const imports = importsBelow('test');
  const seeded = all.filter((file) => file.startsWith('test/fuzz/') || imports.get(file)?.includes(SEEDED));
  return [
    { name: 'shipped', files: all, variables: shipped },
    {
      name: `seed-${seed}`,
      files: [...seeded, SEARCH],
      variables: { ...shipped, FUZZ_SEED: seed },
    },
    {
      name: 'without-core',
      files: [...filesOf('quick', 'integration'), ...dependingOnCore(filesOf('long', 'simulation'))],
      variables: { PREDASTORE_NATIVE: 'off' },
    },
  ];
}

/** Names the commit and the uncommitted changes. New durations do not outdate any result. */
function logDirectory(): string {
  const hash = createHash('sha256').update(run('git', ['diff', 'HEAD', '--', `:!${DURATIONS_FILE}`]));
  for (const file of run('git', ['ls-files', '-z', '--others', '--exclude-standard']).split('\0'))
    if (file !== '') hash.update(file).update(readFileSync(file));
  const commit = run('git', ['rev-parse', '--short=9', 'HEAD']).trim();
  return resolve('.cache/test-all', `${commit}-${hash.digest('hex').slice(0, 8)}`);
}

function remainingOf({ files }: Pass, log: string): string[] {
  const done = new Set(readLog(log).map(({ file }) => file));
  return files.filter((file) => !done.has(file));
}

function runPart({ name, variables }: Pass, part: readonly string[], log: string): void {
  console.log(`Pass ${name}: ${part.length} files`);
  // The code caches of the programs belong to one version of Node.js.
  if (!runProgram(['npm', 'run', '--silent', 'build'], variables)) throw new Error('the build has failed');
  const files = part.filter((file) => file !== SEARCH);
  const hasPassed = runFiles(files, { ...variables, TEST_FILE_LOG: log });
  if (!hasPassed && readLog(log).every((result) => result.hasPassed))
    appendFileSync(log, '0 0 jest failed\n');
  if (part.includes(SEARCH)) {
    const isClean = runProgram(['make', 'simulate', `SECONDS=${SEARCH_SECONDS}`], variables);
    appendFileSync(log, `${SEARCH_SECONDS} 0 ${SEARCH} ${isClean ? 'passed' : 'failed'}\n`);
  }
}

/** Runs the next files that fit into `minutes`, and returns whether nothing has failed so far. */
export function runAll(minutes: number): boolean {
  const directory = logDirectory();
  mkdirSync(directory, { recursive: true });
  const durations = { ...readDurations(), [SEARCH]: SEARCH_SECONDS * WORKERS };
  let [leftSeconds, remaining, skipped] = [minutes * 60 * WORKERS, 0, 0];
  const failures: string[] = [];
  const quick = new Set(filesOf('quick'));
  // Every call for the same sources has the same seed, and other sources have another one.
  const seed = createHash('sha256').update(basename(directory)).digest().readUInt32BE() >>> 1;
  for (const pass of passes(String(seed))) {
    const log = join(directory, pass.name);
    const part: string[] = [];
    for (const file of remainingOf(pass, log)) {
      if (leftSeconds > 0) part.push(file);
      leftSeconds -= quick.has(file) ? QUICK_FILE_SECONDS : secondsOf([file], durations);
    }
    if (part.length > 0) runPart(pass, part, log);
    remaining += remainingOf(pass, log).length;
    for (const result of readLog(log)) {
      skipped += result.skipped;
      if (!result.hasPassed) failures.push(`${result.file} (${pass.name})`);
    }
  }
  for (const failure of failures) console.log(`FAILED: ${failure}`);
  console.log(
    remaining > 0
      ? `NOT COMPLETE: ${remaining} files remain. Run "make test-all" again to continue.`
      : `All files have run: ${failures.length} failed, and ${skipped} tests were skipped. Remove ${directory} to begin again.`,
  );
  return failures.length === 0;
}

/** Takes the durations from a log of the shipped tests, and drops those of files that no longer exist. */
export function recordDurations(log = join(logDirectory(), 'shipped')): void {
  const results = readLog(log).filter(({ hasPassed }) => hasPassed);
  if (results.length === 0) throw new Error(`${log} has no results. Run "make test-all" first.`);
  const measured = results.map(({ file, seconds }): [string, number] => [file, Math.ceil(seconds)]);
  const files = new Set(filesOf('long', 'simulation', 'integration', 'quick'));
  const entries = [...new Map([...Object.entries(readDurations()), ...measured])].filter(([file]) =>
    files.has(file),
  );
  const slowest = entries
    .filter(([file]) => isQuickIfShort(file))
    .sort(([, one], [, other]) => other - one)
    .slice(0, SLOW_FILES);
  writeDurations(Object.fromEntries([...entries.filter(([file]) => tierOf(file) !== 'quick'), ...slowest]));
}
