// Declares `predastore doctor` and `check`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const DOCTOR = {
  ...OPERATOR,
  summary: 'check ports, clocks, files, disks and more, and give remedies',
  options: {
    ...JSON_OPTION,
    '--verbose': 'also list what needs no action',
    '--all': 'the same as --verbose',
  },
  details: `The command lists the findings of "predastore status". In addition, every node checks its own
machine and the ports of the others. If a node of this machine is down, the command checks its files,
disks and ports itself; run it as root then. Each disk gets a small temporary file.
A check that could not be made is "unknown". The exit code is 1 if a check failed, and otherwise 0.`,
} as const;

export const CHECK = {
  ...OPERATOR,
  summary: 'print one line for cron or Nagios, and fail if a person must act',
  options: { '--timeout TIME': 'give up after a time such as 20s; default 50s', ...JSON_OPTION },
  details: `The exit codes are those of Nagios: 0 if no action is needed, also while the cluster repairs itself; 1 if
a person must act soon; 2 if something has failed, or the cluster is unreachable; 3 if the check could not be
made. The line names the worst problem, and --json lists all of them.`,
} as const;
