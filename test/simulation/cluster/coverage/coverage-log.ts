// Records which `catch` blocks the runs have reached, in a file that several searches may share, and judges it.

import { appendFileSync, readFileSync } from 'node:fs';
import { allCatchBlocks } from './catch-blocks.ts';
import { UNREACHABLE } from './unreachable.ts';

/** After so much CPU time, every block must have run or have a reason. */
const GATE_SECONDS = 3_600;

export interface CoverageEntry {
  readonly cpuSeconds: number;
  readonly blocks: readonly string[];
}

export function recordCoverage(file: string, entry: CoverageEntry): void {
  appendFileSync(file, `${JSON.stringify(entry)}\n`);
}

export function judgeCoverage(file: string): { readonly report: string; readonly passes: boolean } {
  const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1);
  const entries = lines.map((line) => JSON.parse(line) as CoverageEntry);
  const seconds = entries.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  const reached = new Set(entries.flatMap(({ blocks }) => blocks));
  const excused = new Set(Object.values(UNREACHABLE).flat());
  const all = allCatchBlocks();
  const count = all.filter(({ name }) => reached.has(name)).length;
  const problems = all
    .filter(({ name }) => reached.has(name) === excused.has(name))
    .map(
      ({ name, line }) =>
        `  ${name}, line ${line}, ${reached.has(name) ? 'ran, but is listed as unreachable' : 'never ran'}`,
    );
  const passes = problems.length === 0 || seconds < GATE_SECONDS;
  const report = [
    `${count} of ${all.length} catch blocks (${Math.floor((100 * count) / all.length)} %) ran in ${Math.round(seconds / 60)} minutes of CPU time, and ${excused.size} are listed as unreachable.`,
    ...problems,
    ...(passes
      ? []
      : ['Reach each block, delete it, or correct test/simulation/cluster/coverage/unreachable.ts.']),
  ];
  return { report: report.join('\n'), passes };
}
