// The entry point of scripts/soak.sh, which describes the options.

import { parseArgs } from 'node:util';
import { LIGHT_LOAD, USUAL_LOAD } from '../faults/client-group.ts';
import { FaultCluster } from '../faults/fault-cluster.ts';
import { runOperator } from '../faults/operator-run.ts';
import { ALL_STEPS, type StepName } from '../faults/operator-steps.ts';
import { SHORTEST_GRACES } from '../faults/operator.ts';
import { SeededChance } from '../seeded-chance.ts';
import { runResourceSoak, startSoakCluster } from './resource-soak.ts';
import { superviseRun, tell } from './supervised-run.ts';

const STEPS_PER_ROUND = 3;
const USUAL_PACE = { load: USUAL_LOAD, calmMs: 3_000, pollMs: 1_000 };
const LIGHT_PACE = { load: LIGHT_LOAD, calmMs: 50_000, pollMs: 8_000 };

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    round: { type: 'string' },
    seed: { type: 'string', default: String(Date.now()) },
    calm: { type: 'boolean', default: false },
    light: { type: 'boolean', default: false },
    operator: { type: 'boolean', default: false },
    steps: { type: 'string' },
    report: { type: 'string' },
  },
});
const { seed, minutes } = values;
const totalMs = Number(minutes) * 60_000;
if (!(totalMs >= 0)) throw new Error(`--minutes takes a number, not ${minutes}`);
if (values.operator && (values.calm || values.round !== undefined))
  throw new Error('--calm and --round cannot be combined with --operator');
if (!values.operator && values.steps !== undefined) throw new Error('--steps needs --operator');
const chance = new SeededChance(seed);
tell(`seed ${seed}`);

if (values.operator) {
  const steps = values.steps?.split(',').map(stepNamed) ?? ALL_STEPS;
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  const cluster = await FaultCluster.start({
    ...shape,
    config: SHORTEST_GRACES,
    chance: chance.fork('cluster'),
  });
  const pace = values.light ? LIGHT_PACE : USUAL_PACE;
  const plan = {
    ...pace,
    chance,
    steps,
    stepsPerRound: Math.min(STEPS_PER_ROUND, steps.length),
    totalMs,
    tell,
  };
  await superviseRun(
    cluster,
    async () => ({ seed, minutes, ...(await runOperator(cluster, plan)) }),
    values.report,
  );
} else {
  const cluster = await startSoakCluster(chance);
  const roundMs = Number(values.round ?? 60) * 1000;
  const plan = { chance, totalMs, roundMs, isCalm: values.calm, isLight: values.light };
  await superviseRun(
    cluster,
    async () => ({ seed, minutes, ...(await runResourceSoak(cluster, plan)) }),
    values.report,
  );
}

function stepNamed(name: string): StepName {
  const step = ALL_STEPS.find((known) => known === name);
  if (step === undefined) throw new Error(`there is no step "${name}". Known: ${ALL_STEPS.join(', ')}`);
  return step;
}
