// The command line of the simulation (docs/simulation.md). It exits with 1 if a seed has failed.

import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import { bundle } from './os/node/bundle.ts';
import type * as Programs from './programs/index.ts';
import { runSeed } from './run.ts';

const { values: flags } = parseArgs({
  options: {
    seed: { type: 'string', multiple: true },
    seconds: { type: 'string', default: '300' },
    shape: { type: 'string' },
    episodes: { type: 'string' },
    log: { type: 'boolean' },
    json: { type: 'boolean' },
  },
});

function* newSeeds(): Generator<string> {
  const endMs = Date.now() + 1000 * Number(flags.seconds);
  while (Date.now() < endMs) yield randomBytes(4).toString('hex');
}

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const load = await bundle<typeof Programs>('test/simulation/cluster/programs/index.ts', []);
const episodes = flags.episodes === undefined ? undefined : Number(flags.episodes);
for (const seed of flags.seed ?? newSeeds()) {
  const result = await runSeed({
    seed,
    load,
    shape: flags.shape,
    episodes,
    print: flags.log ? print : undefined,
  });
  const { shape, simulatedSeconds, cpuSeconds, events, digest, failure } = result;
  const figures = `${simulatedSeconds} s simulated in ${cpuSeconds} s of CPU, ${events} events, history ${digest}`;
  print(flags.json ? JSON.stringify(result) : `seed ${seed}, ${shape}: ${figures}`);
  if (failure === undefined) continue;
  process.exitCode = 1;
  if (!flags.json) print(`FAILED: ${failure}\nRepeat it with: make simulate SEED=${seed} ARGS=--log`);
}
