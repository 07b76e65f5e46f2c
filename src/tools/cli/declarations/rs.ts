// Declares `predastore rs`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const RS = {
  ...OPERATOR,
  summary: 'show or change the erasure code',
  subcommands: {
    status: { summary: 'show the codes in use, and the progress of re-encoding' },
    set: {
      args: 'K+M',
      summary: 'use K data and M parity shards for new objects, and re-encode the stored ones',
      options: {
        '--write-floor N': 'shards that a write needs (default: K, or K + 1 if M is 2 or more)',
        '--limit MIB': 'MiB per second that each node re-encodes (default: the limit of repair)',
        '--force': 'accept a code that survives fewer failures, and go on without nodes that are down',
      },
    },
    pause: { summary: 'stop re-encoding and moves between storage classes; new objects keep the new code' },
    resume: { summary: 'undo pause' },
    limit: { args: 'MIB', summary: 'set the MiB per second that each node re-encodes or moves' },
  },
  options: {
    '--wait': 'wait until every object has the code; fail if re-encoding is paused',
    ...JSON_OPTION,
  },
} as const;
