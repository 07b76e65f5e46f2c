// Declares `predastore node`.

import { OPERATOR } from '../shared-options.ts';

export const NODE = {
  ...OPERATOR,
  summary: 'list, add, drain or remove storage nodes',
  subcommands: {
    list: { summary: 'list the nodes' },
    add: { args: 'ID', summary: 'start placing shards on a node, or cancel its drain' },
    drain: { args: 'ID', summary: 'move all shards off a node, to decommission it' },
    remove: {
      args: 'ID',
      summary: 'remove a drained node',
      options: { '--force': 'remove a lost node and rebuild its shards elsewhere' },
    },
    accept: { args: 'ID', summary: 'accept a new key from a node whose node.key was lost' },
  },
  options: { '--count': 'count the shards of each node even in a large cluster' },
  load: async () => (await import('../commands/node.ts')).node,
} as const;
