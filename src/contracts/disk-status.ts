// Declares how admin operations report a disk.

import { integer, object, oneOf, text } from './shape.ts';

const bytes = (about: string) => integer(Number.MAX_SAFE_INTEGER, about);

export const diskStatus = object({
  disk: integer([1, 65_535], 'Id of the disk within its node.'),
  path: text(4096, 'Its directory.'),
  state: oneOf(
    ['active', 'draining', 'drained', 'read-only', 'failed'],
    'Only an `active` disk takes new shards. The shards of a `failed` disk are rebuilt.',
  ),
  problem: text(1024, 'What is wrong with the disk; absent if nothing is.').optional(),
  capacity_bytes: bytes('Size of its file system; 0 if the disk has failed.'),
  used_bytes: bytes('Bytes of its shards, including deleted ones that await compaction.'),
  free_bytes: bytes('Free bytes of its file system.'),
  shards: bytes('Shards on the disk.'),
});
