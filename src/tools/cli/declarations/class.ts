// Declares `predastore class`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const FORCE = {
  '--force': 'accept that objects survive fewer failures, and go on without nodes that are down',
} as const;
const WAIT = { '--wait': 'wait until the data has moved; fail if moves are paused or blocked' } as const;

export const CLASS = {
  ...OPERATOR,
  summary: 'list or define storage classes, which place objects on SSDs or hard disks',
  subcommands: {
    list: { summary: 'show the classes, and how much data has to move' },
    set: {
      args: 'NAME',
      summary: 'define a class for new data, and show how much stored data would move',
      options: {
        '--kind KIND': 'the kind of its disks: ssd or hdd',
        '--code K+M': 'its erasure code; STANDARD keeps its code by default',
        '--copies N': 'store this many full copies instead',
        '--overflow NAME': 'the class that takes new data while this one is full; default: refuse writes',
        ...FORCE,
      },
      rules: { excludes: { code: ['copies'] } },
    },
    apply: { args: 'NAME', summary: 'move the stored data, and start lifecycle transitions', options: WAIT },
    remove: {
      args: 'NAME',
      summary: 'remove a definition, so that the class is stored like STANDARD',
      options: { '--apply': 'accept that stored data moves', ...FORCE, ...WAIT },
    },
  },
  options: JSON_OPTION,
  details: `NAME is STANDARD, REDUCED_REDUNDANCY, STANDARD_IA, INTELLIGENT_TIERING, ONEZONE_IA or GLACIER_IR.
class set replaces the whole definition. predastore rs pause, resume and limit control the moves.
predastore bucket class sets the default class of a bucket.`,
} as const;
