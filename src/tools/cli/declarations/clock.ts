// Declares `predastore clock`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const CLOCK = {
  ...OPERATOR,
  summary: 'show the time by which data expires, or confirm a jump of the clock',
  subcommands: {
    status: { summary: 'show the clock and the trusted time of every node' },
    confirm: {
      summary: 'tell the nodes that the clock of this machine is right',
      options: {
        '--dry-run': 'only show the times',
        '-y, --yes': 'do not ask whether the time is right',
      },
    },
  },
  options: JSON_OPTION,
  details: `After confirm, lifecycle rules delete what is due by that time, and the locks that it has passed end.
It exits with 1 if a node does not answer, or has another time.`,
} as const;
