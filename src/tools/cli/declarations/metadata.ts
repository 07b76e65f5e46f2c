// Declares `predastore metadata`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const FORCE = { '--force': 'the member is permanently lost' } as const;

export const METADATA = {
  ...OPERATOR,
  summary: 'list, add, move or remove metadata members',
  subcommands: {
    list: { summary: 'list the nodes that run a NATS server, and the change in progress' },
    add: { args: 'ID[,ID]', summary: 'grow to three or five members; the cluster chooses a second node' },
    move: { args: 'FROM TO', summary: 'hand the role of a member to another node', options: FORCE },
    remove: {
      args: 'ID',
      summary: 'replace a member with a spare node, or shrink from five members to three',
      options: FORCE,
    },
  },
  options: { '--wait': 'return when the change is complete', ...JSON_OPTION },
} as const;
