// The frame of a long run on a test cluster: it prints the report, ends every process, and keeps logs and data unless the run passed.

import { writeFile } from 'node:fs/promises';
import { inspect } from 'node:util';
import type { FaultCluster } from '../faults/fault-cluster.ts';

export interface RunReport {
  readonly problems: readonly string[];
  readonly [figure: string]: unknown;
}

const EXIT_INTERRUPTED = 2;

/** Prints a line with the time of day in UTC, as the logs of the nodes have it. */
export function tell(line: string): void {
  console.info(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

/** Ends the process: with 0 if the report has no problems, with 1 if it has, with 2 after a signal. */
export async function superviseRun(
  cluster: FaultCluster,
  run: () => Promise<RunReport>,
  reportFile?: string,
  secondSite?: FaultCluster,
): Promise<never> {
  const { directory } = cluster.cluster;
  tell(`logs and data are in ${directory}`);
  if (secondSite !== undefined) tell(`those of the second site are in ${secondSite.cluster.directory}`);
  // The nodes are detached processes and would outlive this one.
  const interrupted = new Promise<undefined>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => resolve(undefined));
  });
  const crashed = new Promise<never>((_, reject) => process.on('uncaughtException', reject));
  const report = await Promise.race([run(), interrupted, crashed]).catch((error: unknown): RunReport => ({
    problems: [inspect(error)],
  }));
  const hasPassed = report?.problems.length === 0;
  for (const site of [cluster, secondSite]) await (hasPassed ? site?.close() : site?.halt());
  if (report === undefined) {
    tell(`INTERRUPTED: logs and data are kept in ${directory}`);
    process.exit(EXIT_INTERRUPTED);
  }
  const text = JSON.stringify(report, null, 2);
  if (reportFile !== undefined) await writeFile(reportFile, text);
  console.info(text);
  tell(hasPassed ? 'PASSED' : `FAILED: logs and data are kept in ${directory}`);
  process.exit(hasPassed ? 0 : 1);
}
