// An operator maintains a cluster under load and trusts `predastore status --caught-up` between steps. `make test-all` runs a sample of
// the steps with a fixed seed; `make test-faults` runs all of them.

import { expect, test } from '@jest/globals';
import { USUAL_LOAD } from '../../support/faults/client-group.ts';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import { runOperator } from '../../support/faults/operator-run.ts';
import { ALL_STEPS, type StepName } from '../../support/faults/operator-steps.ts';
import { SHORTEST_GRACES } from '../../support/faults/operator.ts';
import { SeededChance } from '../../support/seeded-chance.ts';

const seconds = Number(process.env['FAULTS_SECONDS'] ?? 0);
const isLong = seconds > 0;
const givenSeed = process.env['FAULTS_SEED'] ?? '';
const usualSeed = isLong ? `${Date.now()}` : 'sample';
const seed = givenSeed === '' ? usualSeed : givenSeed;

const SAMPLE: readonly StepName[] = ['replace-disks', 'flip-bit'];
/** A new disk stays incomplete for several seconds, so that a `--caught-up` that ends with 0 too early loses objects. */
const SLOW_REPAIR = '[repair]\nmax_mib_per_second = 1\n';

test(
  'nothing acknowledged is lost while an operator maintains the cluster',
  async () => {
    const chance = new SeededChance(seed);
    const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
    const config = SHORTEST_GRACES + (isLong ? '' : SLOW_REPAIR);
    const cluster = await FaultCluster.start({ ...shape, config, chance: chance.fork('cluster') });
    const steps = isLong ? ALL_STEPS : SAMPLE;
    const lines: string[] = [];
    const report = await runOperator(cluster, {
      chance,
      steps,
      stepsPerRound: isLong ? 3 : steps.length,
      totalMs: seconds * 1000,
      load: isLong ? USUAL_LOAD : { workers: 2, pauseMs: 300, bodyBytesMax: 200_000, multipart: 0 },
      calmMs: isLong ? 3_000 : 0,
      pollMs: 300,
      tell: (line) => (isLong ? process.stderr.write(`${line}\n`) : lines.push(line)),
    });
    if (report.problems.length === 0) await cluster.close();
    else {
      await cluster.halt();
      lines.push(`seed ${seed}; logs and data are kept in ${cluster.cluster.directory}`);
      process.stderr.write(`${lines.join('\n')}\n`);
    }
    expect(report.problems).toEqual([]);
    expect(Object.keys(report.steps).sort()).toEqual([...steps].sort());
    expect(report.acknowledged).toBeGreaterThan(50);
  },
  (3 * seconds + 1_800) * 1000,
);
