// The command line of the simulation (docs/internals/simulation.md). It exits with 1 if a seed has failed.

import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { reachedBlocks } from './calls/hooks.ts';
import { instrumented } from './calls/instrument.ts';
import { judgeCoverage, recordCoverage } from './coverage/coverage-log.ts';
import { bundle, ROOT } from './os/node/bundle.ts';
import { SITUATIONS } from './plan.ts';
import { PLANTED_BUGS } from './planted/bugs.ts';
import type * as Programs from './programs/index.ts';
import { runSeed, type RunResult } from './run.ts';
import { SHAPES } from './shapes.ts';
import { LIMIT_EDITS } from './small-limits.ts';

const BATCH_SECONDS = 180;

const { values: flags } = parseArgs({
  options: {
    seed: { type: 'string', multiple: true },
    seconds: { type: 'string', default: '300' },
    shape: { type: 'string' },
    episodes: { type: 'string' },
    only: { type: 'string', multiple: true },
    plant: { type: 'string', multiple: true },
    coverage: { type: 'string' },
    log: { type: 'boolean' },
    json: { type: 'boolean' },
  },
});

// The NATS client records a stack trace for every request.
if (!flags.log) Error.stackTraceLimit = 4;
// Most functions run in few of the short-lived processes, so optimizing them early costs more than it saves.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=1000000');

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** How far a search has come. Its seeds are `NAME-0`, `NAME-1` and so on. */
interface Search {
  readonly name: string;
  readonly runs: number;
  readonly cpuSeconds: number;
}

const batch = process.env['SIMULATION_BATCH'];
const start: Search = batch
  ? JSON.parse(batch)
  : { name: randomBytes(4).toString('hex'), runs: 0, cpuSeconds: 0 };

/** The CPU time of this process and of the batches before it. */
function spentSeconds(): number {
  const { user, system } = process.cpuUsage();
  return start.cpuSeconds + (user + system) / 1e6;
}

function* newSeeds(): Generator<string> {
  const endSeconds = Math.min(Number(flags.seconds), start.cpuSeconds + BATCH_SECONDS);
  let { runs } = start;
  for (; spentSeconds() < endSeconds; runs += 1) yield `${start.name}-${runs}`;
  process.send?.({ ...start, runs, cpuSeconds: spentSeconds() });
}

/**
 * Node.js does not free all that the killed processes of a run have left, so a long search restarts itself.
 * A batch that crashes or finds a planted bug reports no progress, which ends the search.
 */
async function runInBatches(): Promise<void> {
  const reports = [start];
  for (const search of reports) {
    if (search.cpuSeconds >= Number(flags.seconds)) return;
    const env = { ...process.env, SIMULATION_BATCH: JSON.stringify(search) };
    const child = fork(process.argv[1]!, process.argv.slice(2), { env });
    child.on('message', (report: Search) => reports.push(report));
    const [code] = await once(child, 'close');
    if (code !== 0) process.exitCode = 1;
  }
}

function reportFailure({ seed, failure }: RunResult, lines: readonly string[]): void {
  const file = `.cache/simulation/${seed}.log`;
  const options = ['shape', 'episodes', 'only', 'plant'].flatMap((name) =>
    [flags[name] ?? []].flat().map((value) => `--${name} '${value}'`),
  );
  writeFileSync(join(ROOT, file), `${[...lines, failure].join('\n')}\n`);
  process.exitCode = 1;
  process.stderr.write(`Seed ${seed} has failed: ${failure}\nIts log is in ${file}. Repeat it with:\n`);
  process.stderr.write(`  make simulate SEED=${seed} ARGS="${[...options, '--log'].join(' ')}"\n`);
}

function reportCoverage(): void {
  if (flags.coverage === undefined || batch !== undefined) return;
  const { report, passes } = judgeCoverage(flags.coverage);
  process.stderr.write(`${report}\n`);
  if (!passes) process.exitCode = 1;
}

function requireKnown(option: string, known: readonly string[]): void {
  for (const value of [flags[option] ?? []].flat())
    if (!known.includes(value)) throw new Error(`--${option} takes one of these: ${known.join(', ')}`);
}

requireKnown('shape', Object.keys(SHAPES));
requireKnown('plant', Object.keys(PLANTED_BUGS));
requireKnown('only', [...SITUATIONS.keys()]);
for (const option of ['seconds', 'episodes'])
  if (!/^\d+$/.test(flags[option] ?? '0')) throw new Error(`--${option} takes a whole number`);
if (flags.seed === undefined && batch === undefined && Number(flags.seconds) > BATCH_SECONDS) {
  await runInBatches();
  reportCoverage();
  process.exit();
}
const edits = (flags.plant ?? []).flatMap((name) => PLANTED_BUGS[name]!);
const load = await bundle<typeof Programs>(
  'test/simulation/cluster/programs/index.ts',
  instrumented([...LIMIT_EDITS, ...edits]),
);
const choices = { ...flags, episodes: flags.episodes === undefined ? undefined : Number(flags.episodes) };
for (const seed of flags.seed ?? newSeeds()) {
  const lines: string[] = [];
  const keep = (line: string): void => void (lines.push(line) && flags.log && print(line));
  const result = await runSeed({ ...choices, seed, load, print: keep });
  const { shape, situation, simulatedSeconds, cpuSeconds, counts, digest, failure } = result;
  const figures = `${simulatedSeconds} s simulated in ${cpuSeconds} s of CPU, ${counts['calls']} calls, ${counts['undecided']} histories too large to check, digest ${digest}`;
  print(flags.json ? JSON.stringify(result) : `seed ${seed}, ${shape}, ${situation}: ${figures}`);
  if (flags.coverage !== undefined)
    recordCoverage(flags.coverage, { cpuSeconds, blocks: [...reachedBlocks] });
  reachedBlocks.clear();
  if (failure === undefined) continue;
  reportFailure(result, lines);
  if (edits.length === 0) continue;
  process.stderr.write(
    `With the planted bug, a seed has failed after ${Math.round(spentSeconds())} s of CPU.\n`,
  );
  break;
}
reportCoverage();
