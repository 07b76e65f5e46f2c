// Compares the levels of the site at different times.

const GROWTH_MAX = 1.1;
export const PARTS = 4;

export interface Level {
  readonly residentMib: number;
  readonly openFiles: number;
  /** The used space of the data disks, less the objects and their parity. */
  readonly diskOverheadMib: number;
}

export interface Sample extends Level {
  /** The ids of the processes of all nodes. */
  readonly processes: readonly number[];
}

export function meanOf(levels: readonly Level[]): Level {
  const mean = (name: string) => Math.round(sum(levels.map((level) => level[name])) / levels.length);
  return {
    residentMib: mean('residentMib'),
    openFiles: mean('openFiles'),
    diskOverheadMib: mean('diskOverheadMib'),
  };
}

export function growthProblems(before: Level, after: Level): string[] {
  return Object.keys(before)
    .filter((name) => !(after[name] <= GROWTH_MAX * before[name]))
    .map((name) => `${name} grew from ${before[name]} to ${after[name]}`);
}

/** The means of the equal parts of a period, which needs at least one sample for each. */
export function meansOfParts(levels: readonly Level[]): Level[] {
  const startOf = (part: number) => Math.floor((part * levels.length) / PARTS);
  return Array.from({ length: PARTS }, (_, part) => meanOf(levels.slice(startOf(part), startOf(part + 1))));
}

/** Looks for growth within one period. Its first part does not count, because heaps and caches fill in it. */
export function leakProblems(samples: readonly Sample[]): string[] {
  const ended = samples[0].processes.filter((pid) => !samples.at(-1).processes.includes(pid));
  if (ended.length > 0) return [`a restart may hide a leak: these processes ended: ${ended.join(', ')}`];
  const means = meansOfParts(samples);
  return growthProblems(means[1], means.at(-1));
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
