// Checks that a command runs every test file, and that the deterministic tests use no real servers.

import { readDurations } from '../test/selection/durations.ts';
import { faultsOfTests } from '../test/selection/faults.ts';
import { importsBelow } from '../test/selection/imports.ts';
import { filesBelow } from '../test/selection/tiers.ts';

const files = ['test', 'src', 'scripts'].flatMap(filesBelow);
for (const fault of faultsOfTests(files, importsBelow('test', 'scripts'), readDurations())) {
  console.error(fault);
  process.exitCode = 1;
}
