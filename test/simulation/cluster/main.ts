// The command line of the simulation (docs/internals/simulation.md). It exits with 1 if a seed has failed.

import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { CLOCKS } from './clocks.ts';
import { COMMANDS, PROCEDURES } from './commands.ts';
import { LOSSY, RECOVERABLE } from './disasters.ts';
import { LOSSES, OUTAGES } from './faults.ts';
import { bundle, ROOT } from './os/node/bundle.ts';
import { PLANTED_BUGS } from './planted/bugs.ts';
import type * as Programs from './programs/index.ts';
import { runSeed, type RunResult } from './run.ts';
import { SHAPES } from './shapes.ts';
import { LIMIT_EDITS } from './small-limits.ts';
import { SPACE } from './space.ts';

const BATCH_SECONDS = 180;

const { values: flags } = parseArgs({
  options: {
    seed: { type: 'string', multiple: true },
    seconds: { type: 'string', default: '300' },
    shape: { type: 'string' },
    episodes: { type: 'string' },
    only: { type: 'string', multiple: true },
    plant: { type: 'string', multiple: true },
    log: { type: 'boolean' },
    json: { type: 'boolean' },
  },
});

// The NATS client records a stack trace for every request.
if (!flags.log) Error.stackTraceLimit = 4;
// Most functions run in few of the short-lived processes, so optimizing them early costs more than it saves.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=1000000');

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function* newSeeds(): Generator<string> {
  const endMs = Date.now() + 1000 * Number(flags.seconds);
  while (Date.now() < endMs) yield randomBytes(4).toString('hex');
}

/**
 * Node.js does not free all that the killed processes of a run have left, so a long search restarts itself.
 */
function runInBatches(): void {
  const endMs = Date.now() + 1000 * Number(flags.seconds);
  while (Date.now() < endMs && !(process.exitCode && flags.plant)) {
    const seconds = Math.min(BATCH_SECONDS, Math.ceil((endMs - Date.now()) / 1000));
    const args = [...process.execArgv, ...process.argv.slice(1), '--seconds', String(seconds)];
    if (spawnSync(process.execPath, args, { stdio: 'inherit' }).status !== 0) process.exitCode = 1;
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

function requireKnown(option: string, known: readonly string[]): void {
  for (const value of [flags[option] ?? []].flat())
    if (!known.includes(value)) throw new Error(`--${option} takes one of these: ${known.join(', ')}`);
}

requireKnown('shape', Object.keys(SHAPES));
requireKnown('plant', Object.keys(PLANTED_BUGS));
requireKnown(
  'only',
  [OUTAGES, CLOCKS, LOSSES, RECOVERABLE, LOSSY, COMMANDS, PROCEDURES, SPACE].flatMap((table) =>
    Object.keys(table),
  ),
);
for (const option of ['seconds', 'episodes'])
  if (!/^\d+$/.test(flags[option] ?? '0')) throw new Error(`--${option} takes a whole number`);
if (flags.seed === undefined && Number(flags.seconds) > BATCH_SECONDS) {
  runInBatches();
  process.exit();
}
const edits = (flags.plant ?? []).flatMap((name) => PLANTED_BUGS[name]!);
const load = await bundle<typeof Programs>('test/simulation/cluster/programs/index.ts', [
  ...LIMIT_EDITS,
  ...edits,
]);
const choices = { ...flags, episodes: flags.episodes === undefined ? undefined : Number(flags.episodes) };
for (const seed of flags.seed ?? newSeeds()) {
  const lines: string[] = [];
  const keep = (line: string): void => void (lines.push(line) && flags.log && print(line));
  const result = await runSeed({ ...choices, seed, load, print: keep });
  const { shape, simulatedSeconds, cpuSeconds, counts, digest, failure } = result;
  const figures = `${simulatedSeconds} s simulated in ${cpuSeconds} s of CPU, ${counts['calls']} calls, ${counts['undecided']} histories too large to check, digest ${digest}`;
  print(flags.json ? JSON.stringify(result) : `seed ${seed}, ${shape}: ${figures}`);
  if (failure === undefined) continue;
  reportFailure(result, lines);
  // A planted bug has to be found only once.
  if (edits.length > 0) break;
}
