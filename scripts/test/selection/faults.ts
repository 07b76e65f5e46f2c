// The rules for test files that `make check` enforces.

import { DURATIONS_FILE, type Durations } from './durations.ts';
import { SEEDED, usingRealServers, type Imports } from './imports.ts';
import { FIXED_FILES } from './share.ts';
import { DETERMINISTIC, tierOf } from './tiers.ts';

const LOOKS_LIKE_A_TEST = /\.(test|spec)\.[cm]?[jt]sx?$/;

/** Returns one sentence for each broken rule, with its remedy. */
export function faultsOfTests(files: readonly string[], imports: Imports, durations: Durations): string[] {
  const faults: string[] = [];
  const real = usingRealServers(imports);
  for (const file of files.filter((path) => LOOKS_LIKE_A_TEST.test(path))) {
    if (tierOf(file) === undefined)
      faults.push(`No command runs ${file}. Name it *.test.ts, in a folder that CONTRIBUTING.md lists.`);
    const chain = real.get(file);
    if (chain !== undefined && DETERMINISTIC.test(file))
      faults.push(`${file} uses processes or sockets (${chain.join(' > ')}). Move it to test/integration.`);
  }
  for (const [file, imported] of imports)
    if (file !== SEEDED && imported.includes('fast-check'))
      faults.push(`${file} imports fast-check without a seed. Import ${SEEDED} instead.`);
  for (const file of Object.keys(durations))
    if (!files.includes(file))
      faults.push(`${file} does not exist. Rename or remove it in ${DURATIONS_FILE}.`);
  for (const file of FIXED_FILES)
    if (!files.includes(file)) faults.push(`${file} does not exist. Replace it in FIXED_FILES of share.ts.`);
  return faults;
}
