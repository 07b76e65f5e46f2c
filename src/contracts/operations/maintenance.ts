// Declares the admin operation that reports on background work, and starts it.

import { operation } from '../declaration.ts';
import { DAMAGED_WRITES_MAX, TASK_TEXT_MAX, TASKS_LISTED_MAX } from '../../base/core/limits.ts';
import { workQueue } from '../work-queue-status.ts';
import { counter, flag, integer, list, number, object, oneOf, text } from '../shape.ts';

const lifecycle = object(
  {
    running: flag('This node runs a pass.'),
    examined: counter('Versions and uploads that this node examined.'),
    expired: counter('Objects expired.'),
    marked: counter('Delete markers created for expired objects.'),
    noncurrent: counter('Noncurrent versions permanently deleted.'),
    markers: counter('Expired delete markers removed.'),
    uploads: counter('Uploads aborted.'),
    transitioned: counter('Versions that were given another storage class.').optional(),
    passed_over: counter(
      'Due items skipped because they changed, were locked or waited for replication. The next pass evaluates them again.',
    ),
    unreplicated: integer(
      Number.MAX_SAFE_INTEGER,
      'Expired versions that the last pass of this node has kept because they wait for replication.',
    ).optional(),
    holder: text(64, 'Last node known to run a pass; empty if none.'),
    held: text(1024, 'Why expiry is paused, else empty.'),
    completed: text(
      64,
      'When the last pass over all buckets ended, on whichever node. ISO 8601; empty: never.',
    ),
  },
  'Lifecycle processing. One node at a time runs it for all buckets.',
);

const repair = object(
  {
    running: flag('A sweep is running.'),
    rebuilt_shards: counter('Shards rebuilt.'),
    rebuilt_bytes: counter('Bytes rebuilt.'),
    failures: counter('Failed attempts, which are retried.'),
    journal_paid: counter('Repair journal entries completed.'),
    journal_postponed: counter('Times that an entry was postponed.'),
    sweep_blobs: counter('Blobs examined by the current or last sweep.'),
    sweep_lost: counter('Shards it found absent from this disk.'),
    sweep_owed: counter('Shards it found recorded as missing.'),
    sweep_of_removed: counter('Shards of removed nodes that it found it has to rebuild.').optional(),
    sweep_failed: counter('Shards it could not rebuild yet.'),
    sweep_completed: text(64, 'When the last sweep ended. ISO 8601; empty: never.'),
    sweep_total: counter('Estimated blobs in a full sweep.').optional(),
    sweep_moving: counter('Shards that this sweep moved or will move here from other nodes.').optional(),
    eta_seconds: counter('Estimated time left in the sweep; 0 when it has finished.').optional(),
    moved_shards: counter('Shards moved here from other nodes.').optional(),
    moved_bytes: counter('Bytes moved.').optional(),
    damaged_writes: list(
      DAMAGED_WRITES_MAX,
      text(32),
      'Write ids of shards that were reported as damaged and could not be rebuilt; absent if there are none.',
    ).optional(),
  },
  'Shard repair.',
);

const task = object({
  name: text(TASK_TEXT_MAX, 'What the task does.'),
  state: text(
    32,
    '`running`, `waiting`, `standby` (this node is not chosen for it) or `failed` (it has ended).',
  ),
  runs: counter('Steps that have ended.'),
  failures: counter('Failures since the task started.'),
  failing_seconds: counter(
    'For how long all its steps have failed. Absent if they have not, or if that needs no `task-failing`.',
  ).optional(),
  progress: text(TASK_TEXT_MAX, 'How far the work is.').optional(),
  last_error: object({
    time: text(64, 'When it happened. ISO 8601.'),
    reason: text(TASK_TEXT_MAX, 'What went wrong.'),
  }).optional(),
});

const STARTABLE_TASKS = ['repair', 'scrub', 'orphans', 'lifecycle', 'copies'] as const;

/** The setting that enables each of them. */
export const TASK_SWITCHES: Readonly<Record<(typeof STARTABLE_TASKS)[number], string>> = {
  repair: 'repair.enabled',
  scrub: 'scrub.enabled',
  orphans: 'orphans.enabled',
  lifecycle: 'lifecycle.enabled',
  copies: 'metadata_copies.enabled',
};

export const adminMaintenance = operation('AdminMaintenance', {
  kind: 'change',
  about:
    'Reports on repair, scrubbing, orphan collection, lifecycle rules and metadata backups, and can start one of them. Every node replies.',
  subject: 's3.admin.maintenance',
  everyNode: true,
  errors: ['ServiceUnavailable'],
  actions: {
    effects: {
      report: 'read',
      repair: 'change',
      scrub: 'change',
      orphans: 'change',
      lifecycle: 'change',
      copies: 'change',
      'accept-orphans': 'change',
    },
    select: ({ start = 'report', accept }) =>
      start === 'orphans' && accept === true ? 'accept-orphans' : start,
  },
  request: {
    start: oneOf(STARTABLE_TASKS, 'Task to start now; absent: only report.').optional(),
    accept: flag(
      'With `start` = `orphans`: confirms that the shards held back may be deleted. Default false.',
    ).optional(),
  },
  reply: {
    node_id: text(255, 'This node.'),
    repair: repair,
    scrub: object(
      {
        running: flag('A pass is running.'),
        shards: counter('Shards read in this pass, or the last one.'),
        shards_in_store: counter('Shards of this node.'),
        damaged: counter('Corrupt shards among those read, and corrupt metadata mirrors and backups.'),
        bytes_per_second: number([0, 9007199254740991], 'Read rate.'),
        started: text(64, 'When the pass began. ISO 8601; empty: never.'),
        completed: text(64, 'When the last pass ended. ISO 8601; empty: never.'),
        period_seconds: counter('The time that a routine pass is meant to take at most.').optional(),
      },
      'Shard verification.',
    ),
    orphans: object(
      {
        running: flag('A search is running.'),
        shards: counter('Shards examined by the current or last search.'),
        suspects: counter('Unreferenced shards still in their grace period.'),
        collected: counter('Shards deleted.'),
        held: text(1024, 'Why collection is paused, else empty.'),
        completed: text(64, 'When the last search ended. ISO 8601; empty: never.'),
      },
      'Unreferenced shards.',
    ),
    lifecycle: lifecycle.optional(),
    copies: object(
      {
        running: flag('A backup is running.'),
        kept: counter('Backups kept, without those that were found damaged.'),
        newest: text(64, 'Time of the newest backup, ISO 8601; empty if none.'),
        applied: counter('Last metadata sequence in the newest backup.'),
        records: counter('Records in the newest.'),
        failures: counter('Failed attempts since the node started.'),
        held: text(1024, 'Why the last attempt made no backup, else empty.'),
      },
      'Metadata backups on this node.',
    ).optional(),
    disabled: list(
      STARTABLE_TASKS.length,
      oneOf(STARTABLE_TASKS, 'A task.'),
      'The tasks that a setting disables, and that `start` therefore does not start; absent if there are none.',
    ).optional(),
    tasks: list(TASKS_LISTED_MAX, task, 'Every background task of this node, by name.').optional(),
    queue: workQueue.optional(),
  },
});
