// Declares `predastore tasks` and its subcommands.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const NAMED_TASK = {
  ...OPERATOR,
  args: 'NAME [CLUSTER]',
  choices: ['repair', 'scrub', 'orphans', 'lifecycle', 'backups'],
  details: `NAME is one of these tasks:
  repair      rebuilds lost shards
  scrub       checks every shard for corruption
  orphans     deletes shards to which no object refers
  lifecycle   applies the lifecycle rules of buckets
  backups     writes backups of the metadata`,
} as const;

export const TASKS = {
  ...OPERATOR,
  summary: 'show or start background work, such as repair and scrubbing',
  options: { '--verbose': 'also list the internal tasks that have never failed', ...JSON_OPTION },
  details: `Without a subcommand, it shows for every node the queue of background work, the tasks that you can
start, and any internal task that has failed.
${NAMED_TASK.details}`,
} as const;

export const TASKS_STATUS = {
  ...NAMED_TASK,
  summary: 'show the progress of a task on every node',
  options: JSON_OPTION,
} as const;

export const TASKS_START = {
  ...NAMED_TASK,
  summary: 'start a pass of a task now',
  options: { '--accept': 'for orphans: collect the shards even if the pass is held', ...JSON_OPTION },
} as const;
