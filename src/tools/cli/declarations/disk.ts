// Declares `predastore disk`.

import { JSON_OPTION, OPERATOR, PARITY_OPTIONS } from '../shared-options.ts';

const KIND_OPTION = { '--kind KIND': 'ssd or hdd, for storage classes; add detects it by default' } as const;

export const DISK = {
  ...OPERATOR,
  summary: 'list, add, drain, remove or replace the disks of a node',
  subcommands: {
    list: { summary: 'list the disks of all nodes' },
    add: {
      args: 'PATH',
      summary: 'store shards in an empty directory, take a disk back, or cancel a drain',
      options: { ...KIND_OPTION, ...PARITY_OPTIONS },
    },
    set: { args: 'DISK', summary: 'set the kind of a disk', options: KIND_OPTION },
    drain: { args: 'DISK', summary: 'move all shards of a disk to the other disks of its node' },
    remove: {
      args: 'DISK',
      summary: 'stop using a drained disk',
      options: { '--force': 'remove: give up its shards; replace: accept a path where nothing is mounted' },
    },
    replace: {
      args: 'DISK',
      summary: 'put an empty disk in the place of a failed one, and rebuild its shards',
      options: {
        '--path PATH': 'the directory of the new disk; default: that of the old one',
        '--force': 'remove: give up its shards; replace: accept a path where nothing is mounted',
      },
    },
  },
  options: { '--node ID': 'the node; default: the one on this machine', ...JSON_OPTION },
  rules: { once: ['node'], excludes: { parity: ['no-parity'] } },
  details: 'DISK is the id or the path of a disk. Paths are absolute, and on the machine of the node.',
} as const;
