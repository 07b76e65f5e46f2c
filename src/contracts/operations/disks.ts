// Declares the admin operation that lists and changes the disks of one node.

import { DISK_KINDS } from '../../base/core/disk-kind.ts';
import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { diskStatus } from '../disk-status.ts';
import { counter, flag, integer, list, object, oneOf, text } from '../shape.ts';

export const adminDisks = operation('AdminDisks', {
  kind: 'change',
  about:
    'Lists the disks of a node, adds, drains, removes or replaces one, or sets its kind. Send it to the subject of that node.',
  subject: 's3.admin.disks',
  errors: ['InvalidRequest', 'NoSuchDisk', 'ServiceUnavailable'],
  actions: namedActions({
    add: 'change',
    drain: 'change',
    remove: 'change',
    replace: 'change',
    set: 'change',
  }),
  request: {
    node: integer([1, 65_535], 'With `action`: the node that is meant. Any other node refuses.').optional(),
    action: oneOf(
      ['add', 'drain', 'remove', 'replace', 'set'],
      'The change; absent: only report.',
    ).optional(),
    disk: text(
      [1, 4096],
      'With `drain`, `remove`, `replace` and `set`: the id or the path of the disk.',
    ).optional(),
    path: text(
      [1, 1024],
      'With `add` and `replace`: the absolute path of the directory. `replace` defaults to the old one.',
      '^[^\\u0000-\\u001f]*$',
    ).optional(),
    kind: oneOf(
      DISK_KINDS,
      'With `add` and `set`: the kind of the disk. `add` detects it by default.',
    ).optional(),
    force: flag(
      'With `remove`: give up the shards on the disk. With `replace`: accept a path where nothing is mounted.',
    ).optional(),
    parity: flag(
      'With `add`, while the cluster has no parity and no chosen code: true accepts the space that parity costs, and false chooses 1+0. Absent: a disk is refused if parity would cost much.',
    ).optional(),
  },
  reply: {
    node_id: text(16, 'The node that answers.'),
    disk: integer([1, 65_535], 'The disk that was changed.').optional(),
    warnings: list(8, text(2048), 'What the operator should know about the change.'),
    notice: text(2048, 'With `add`: says that the store gets parity with this disk.').optional(),
    capacity_bytes: counter('Size of the file systems that hold shards. Each is counted once.'),
    used_bytes: counter('Bytes of shards, including deleted ones that await compaction.'),
    free_bytes: counter('Free bytes of the file systems that hold shards.'),
    disks: list(65_535, diskStatus, 'The disks after the change.'),
    moves: list(
      65_535,
      object({
        disk: integer([1, 65_535], 'A disk that is draining or read-only.'),
        complete: flag('The other disks have all of its shards.'),
        holds_metadata: flag(
          'With `complete`: its file system has the data directory or the metadata, and must stay mounted.',
        ).optional(),
        moved_shards: counter('Shards copied since the node started.'),
        moved_bytes: counter('Bytes of the shards copied since the node started.'),
        left_bytes: counter('Bytes that remain to be copied.'),
        stuck_shards: counter('Shards that the last pass could not copy.'),
        eta_seconds: counter('Estimated time to the end; absent if there is no estimate.').optional(),
      }),
      'The progress of copying shards to other disks.',
    ),
  },
});
