// Declares `predastore doctor`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const DOCTOR = {
  ...OPERATOR,
  summary: 'check ports, clocks, files, disks and more, and give remedies',
  options: { ...JSON_OPTION, '--all': 'also list the checks that passed' },
  details: `Every node checks its own machine and the ports of the others. If a node of this machine is down, the
command checks its files, disks and ports itself; run it as root then. Each disk gets a small temporary file.
A check that could not be made is "unknown". The exit code is 1 if a check failed, and otherwise 0.`,
} as const;
