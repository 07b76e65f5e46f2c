// Assigns every test file to a tier by its folder. CONTRIBUTING.md says which command runs which tier.
//
// The slowest deterministic files are the exception. They have a committed duration, and run with the
// integration tests, so that `make test` stays short.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { readDurations } from './durations.ts';

/** The folders whose tests must not depend on the speed of the machine. */
export const DETERMINISTIC = /^test\/(unit|property|contract|fuzz)\//;

/** The first match counts. */
const TIERS = [
  ['simulation', /^test\/simulation\/(cluster\/long\/seeds\.|segments\/)/],
  ['long', /^test\/(cluster|faults|simulation|(unit|property|contract|fuzz|integration)\/(.+\/)?long)\//],
  ['quick', DETERMINISTIC],
  ['quick', /^test\/smoke\//],
  ['integration', /^test\/(integration|end-to-end)\//],
  // These files skip their tests unless `make test-kubernetes` runs them.
  ['long', /^test\/kubernetes\//],
] as const;

export type Tier = (typeof TIERS)[number][0];

/** Undefined if no command runs the file. */
export function tierOf(file: string): Tier | undefined {
  return file.endsWith('.test.ts') ? TIERS.find(([, folders]) => folders.test(file))?.[0] : undefined;
}

/** The paths of all files below a directory of the checkout, sorted. */
export function filesBelow(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.map((name) => join(directory, name)).sort();
}

/** Whether `make test` runs the file unless it is among the slowest. */
export function isQuickIfShort(file: string): boolean {
  return tierOf(file) === 'quick' && DETERMINISTIC.test(file);
}

export function filesOf(...tiers: readonly Tier[]): string[] {
  const durations = readDurations();
  return filesBelow('test').filter((file) => {
    const own = isQuickIfShort(file) && file in durations ? 'integration' : tierOf(file);
    return tiers.some((tier) => tier === own);
  });
}
