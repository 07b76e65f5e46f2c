// Declares `predastore node`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const PLACEMENT = {
  '--weight NUMBER': 'share of the data, 0.01 to 64, or "auto" to follow the capacity of its disks',
  '--domain NAME': 'failure domain, such as a rack, or "auto" for its machine',
} as const;

const LOST = { '--force': 'the node is permanently lost; rebuild its shards elsewhere' } as const;

const LOCAL = {
  '--node ID': 'the node, if this machine has several (PREDASTORE_NODE)',
  '--base-path DIR': 'its base path, if it was started without init or join (PREDASTORE_BASE_PATH)',
} as const;

export const NODE = {
  ...OPERATOR,
  summary: 'list, add, change, drain, retire or replace storage nodes',
  subcommands: {
    list: { summary: 'list the nodes' },
    add: { args: 'ID', summary: 'start placing shards on a node, or cancel its drain', options: PLACEMENT },
    set: { args: 'ID', summary: 'change the weight or failure domain of a node', options: PLACEMENT },
    retire: {
      args: 'ID',
      summary: 'drain a node, move its metadata role, and remove it',
      options: LOST,
      rules: { ignores: ['count'] },
    },
    replace: {
      args: 'ID',
      summary: 'print the join command for a new machine, wait for it, and retire the node',
      options: LOST,
      rules: { ignores: ['count'] },
    },
    drain: {
      args: 'ID',
      summary: 'move all shards off a node',
      options: { '--wait': 'return when the node has no shards left', ...LOST },
    },
    remove: {
      args: 'ID',
      summary: 'remove a drained node',
      options: LOST,
    },
    accept: { args: 'ID', summary: 'accept a new key from a node whose node.key was lost' },
    'set-addresses': {
      args: 'ID=ADDRESS,...',
      summary: 'tell the node on this machine the new addresses of the nodes',
      options: LOCAL,
      rules: { once: ['node'], ignores: ['count'] },
    },
    'start-alone': {
      summary: 'let the node on this machine serve without its peers, for one start',
      options: LOCAL,
      rules: { once: ['node'], ignores: ['count'] },
    },
  },
  options: { ...JSON_OPTION, '--count': 'count the shards of each node even in a large cluster' },
  details: `With drain, --force skips the checks of the room and redundancy that remain.
With remove, it gives up the objects that need the node. With retire and replace, it refuses while there are any.
You can interrupt retire, replace and drain --wait. The cluster keeps moving shards, and a repeated command continues.`,
} as const;
