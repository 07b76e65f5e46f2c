// Declares how admin operations report a disk.

import { DISK_KINDS } from '../base/core/disk-kind.ts';
import { counter, flag, integer, list, object, oneOf, text } from './shape.ts';

const bytes = (about: string) => integer(Number.MAX_SAFE_INTEGER, about);

/** What an operator can do about shards of another history. */
export const HOLD_REMEDY =
  'To restore that data, stop every node, run "predastore recover --apply" on each, and start them. Or give it up with "predastore tasks start orphans --accept"';

/** `disk replace` cannot help there, because the node has lost its metadata too. It has no full stop. */
export const NEW_DATA_DISK_REMEDY =
  'mount a new one in its place, and run `predastore recover` (docs/guide/recovery.md)';

export const diskStatus = object({
  disk: integer([1, 65_535], 'Id of the disk within its node.'),
  path: text(4096, 'Its directory.'),
  state: oneOf(
    ['active', 'draining', 'drained', 'read-only', 'failed'],
    'Only an `active` disk takes new shards. The shards of a `failed` disk are rebuilt.',
  ),
  kind: oneOf(DISK_KINDS, 'Detected, or set by the operator; absent if it is unknown.').optional(),
  sync_ms: counter('The time of a sync, rounded up; absent without a recent measurement.').optional(),
  problem: text(1024, 'What is wrong with the disk; absent if nothing is.').optional(),
  refusal: text(
    1024,
    'Why it has just refused a write although it has free bytes, with the remedy. The text follows the name of the disk.',
  ).optional(),
  held: text(
    1024,
    'Why it may hold data that the metadata does not know. Nothing is deleted from it until that is accepted.',
  ).optional(),
  capacity_bytes: bytes('Size of its file system; 0 if the disk has failed.'),
  used_bytes: bytes('Bytes of its shards, including deleted ones that await compaction.'),
  live_bytes: bytes('The used bytes that are neither waiting nor dead.').optional(),
  waiting_bytes: bytes(
    'The used bytes of deleted or replaced objects whose shards the node has not deleted yet. An estimate.',
  ).optional(),
  waiting_seconds: bytes(
    'Until the reclaim grace of all waiting bytes ends. Absent if there are none, or if deletion is held.',
  ).optional(),
  dead_bytes: bytes('The used bytes of deleted shards.').optional(),
  due_bytes: bytes('The dead bytes that the next or the running compaction frees.').optional(),
  due_seconds: bytes('Until that compaction begins; absent if none is planned.').optional(),
  stuck_bytes: bytes(
    'The dead bytes that cannot be freed now. Those that are neither due nor stuck are freed when the disk needs the space.',
  ).optional(),
  reserved_bytes: bytes('The free bytes of its file system that running writes have reserved.').optional(),
  free_bytes: bytes('Free bytes of its file system.'),
  file_system: text(
    64,
    'Equal for disks that share a file system. It changes when the machine restarts.',
  ).optional(),
  room_bytes: bytes(
    'Bytes of further shards that its file system takes, once the dead bytes are freed.',
  ).optional(),
  near_full_bytes: bytes('With fewer free bytes than this, it is nearly full.').optional(),
  shortfall_bytes: bytes(
    'Bytes that must become free before it has room again; absent unless it is active and full.',
  ).optional(),
  shards: bytes('Shards on the disk.'),
});

export const mirrorsStatus = object(
  {
    state: oneOf(
      ['current', 'writing', 'failed', 'awaits-finalize'],
      '`current` if every mirror that the node needs has all changes but those of the last moment.',
    ),
    disks: list(65_535, integer([1, 65_535]), 'The disks whose mirror is current.'),
    separate: integer(65_535, 'On how many file systems they are, other than that of the view.'),
    problem: text(1024, 'Why a mirror cannot be written.').optional(),
  },
  'Its metadata mirrors; absent if it needs none, or has no disk for one.',
);

export type MirrorsStatus = typeof mirrorsStatus.fitting;

export const sealedConfigStatus = object(
  {
    disks: list(65_535, integer([1, 65_535]), 'The disks whose copy is current.'),
    separate: integer(65_535, 'On how many file systems they are, other than that of the configuration.'),
    writing: flag('A disk is about to get its copy.'),
    problem: text(1024, 'Why a disk has no current copy.').optional(),
  },
  "The copies of its configuration and keys, sealed under the administrator's secret.",
);

export type SealedConfigStatus = typeof sealedConfigStatus.fitting;
