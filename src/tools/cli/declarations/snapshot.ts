// Declares `predastore snapshot`.

import { JSON_OPTION, OPERATOR, OWN_KEY_OVERRIDES } from '../shared-options.ts';

const SCOPE = {
  '--bucket NAME...': 'a bucket; for list, only this bucket',
  '--all': 'all buckets of the account; for an operator without --account, of the cluster',
} as const;
const LOCK = { '--lock PERIOD': 'protect the snapshot from deletion for this long' } as const;

export const SNAPSHOT = {
  ...OPERATOR,
  summary: 'take, compare, restore, lock and schedule snapshots of buckets',
  subcommands: {
    list: {
      summary: 'list the snapshots, and the bucket names under which S3 clients read them',
      options: { '--bucket NAME...': SCOPE['--bucket NAME...'] },
    },
    add: {
      summary: 'take a snapshot',
      options: { ...SCOPE, '--name NAME': 'a name that starts with a letter', ...LOCK },
    },
    remove: { args: 'SNAPSHOT', summary: 'delete a snapshot that is not locked' },
    lock: {
      args: 'SNAPSHOT UNTIL',
      summary: 'protect a snapshot from deletion until a date (2027-01-31) or for a period',
    },
    diff: {
      args: 'SNAPSHOT BUCKET[/PREFIX]',
      summary: 'list the keys that were added (+), modified (M) or deleted (-) since a snapshot',
      options: { '--to SNAPSHOT': 'compare with this snapshot instead of the live bucket' },
    },
    restore: {
      args: 'SNAPSHOT BUCKET[/PREFIX]',
      summary: 'put a bucket or a prefix back to its state in a snapshot; deletes keys that were added',
      options: {
        '--dry-run': 'only list what the restore would change',
        '-y, --yes': 'restore without asking for confirmation',
        '--no-undo': 'do not take a snapshot of the present state before the restore',
        '--revert-volumes': 'also take Viperblock volumes back in time; never attach an encrypted one again',
      },
    },
    schedule: {
      args: 'NAME',
      summary: 'create or replace a schedule; needs --every, and --keep or --keep-for',
      options: {
        ...SCOPE,
        '--every PERIOD': 'the interval, at least 1m',
        '--keep N': 'delete all but the newest N snapshots of the schedule',
        '--keep-for PERIOD': 'delete its snapshots at this age, except the newest',
        ...LOCK,
      },
    },
    schedules: { summary: 'list the schedules; exits with 1 if the last run of one failed' },
    unschedule: { args: 'NAME', summary: 'delete a schedule and keep its snapshots' },
  },
  options: {
    '--account ACCOUNT': 'as an operator, act for this account',
    '--own': 'use your S3 access key; the default without a cluster key',
    ...JSON_OPTION,
  },
  rules: { overrides: OWN_KEY_OVERRIDES },
  details: `SNAPSHOT is a number or a name. A PERIOD is written as 15m (minutes), 12h, 30d or 2w.
NO ONE CAN SHORTEN OR REMOVE A LOCK, not even an operator.
For --own, set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_CA_BUNDLE; or
NATS_URL and the variables of the object commands.`,
} as const;
