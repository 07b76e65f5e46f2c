// The committed durations of the test files outside `make test`, in seconds with two workers on two cores.

import { readFileSync, writeFileSync } from 'node:fs';

export const DURATIONS_FILE = 'test/durations.json';
/** Longer than most files, so that a few new ones cannot exhaust the budget of CI. */
const UNKNOWN_SECONDS = 60;

export type Durations = Readonly<Record<string, number>>;

export function readDurations(): Durations {
  return JSON.parse(readFileSync(DURATIONS_FILE, 'utf8')) as Durations;
}

export function writeDurations(durations: Durations): void {
  const sorted = Object.entries(durations).sort(([one], [other]) => (one < other ? -1 : 1));
  writeFileSync(DURATIONS_FILE, `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`);
}

export function secondsOf(files: readonly string[], durations: Durations): number {
  return files.reduce((sum, file) => sum + (durations[file] ?? UNKNOWN_SECONDS), 0);
}
