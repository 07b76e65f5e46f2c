// Declares `predastore node`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const PLACEMENT = {
  '--weight NUMBER': 'share of the data, 0.01 to 64, or "auto" to follow the capacity of its disks',
  '--domain NAME': 'failure domain, such as a rack, or "auto" for its machine',
} as const;

export const NODE = {
  ...OPERATOR,
  summary: 'list, add, change, drain or remove storage nodes',
  subcommands: {
    list: { summary: 'list the nodes' },
    add: { args: 'ID', summary: 'start placing shards on a node, or cancel its drain', options: PLACEMENT },
    set: { args: 'ID', summary: 'change the weight or failure domain of a node', options: PLACEMENT },
    drain: {
      args: 'ID',
      summary: 'move all shards off a node, to decommission it',
      options: { '--force': 'drain without checking the room and redundancy that remain' },
    },
    remove: {
      args: 'ID',
      summary: 'remove a drained node',
      options: { '--force': 'remove a lost node and rebuild its shards elsewhere' },
    },
    accept: { args: 'ID', summary: 'accept a new key from a node whose node.key was lost' },
    'start-alone': {
      summary: 'let the node on this machine serve without its peers, for one start',
      options: {
        '--node ID': 'the node, if this machine has several (PREDASTORE_NODE)',
        '--base-path DIR': 'its base path, if it was started without init or join (PREDASTORE_BASE_PATH)',
      },
    },
  },
  options: { ...JSON_OPTION, '--count': 'count the shards of each node even in a large cluster' },
  load: async () => (await import('../commands/node.ts')).node,
} as const;
