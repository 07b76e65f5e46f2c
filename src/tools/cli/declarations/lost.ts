// Declares `predastore lost`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const LOST = {
  ...OPERATOR,
  summary: 'list the objects that cannot be read, or give up those that are lost',
  subcommands: {
    list: { summary: 'check the shards of all objects, and list the objects that cannot be read' },
    discard: {
      summary: 'permanently remove lost objects, also under Object Lock and from locked snapshots',
      options: {
        '--all': 'the lost objects of all buckets',
        '--partly-readable': 'also the objects of which some parts can still be read',
        '--dry-run': 'only list what would be discarded',
        '-y, --yes': 'discard without asking for confirmation',
      },
    },
  },
  options: {
    '--bucket NAME': 'only this bucket',
    '--key KEY': 'with --bucket: only this key',
    ...JSON_OPTION,
  },
  rules: { needs: { key: ['bucket'] }, once: ['bucket', 'key'] },
  details: `An object is "unavailable" while a node or a disk that may hold its shards does not answer. It is never discarded.
discard exits with 1 if it kept a lost object.`,
} as const;
