// Declares how `s3.admin.status` and `s3.admin.health` report disk space and the storage classes.

import { SHARDS_MAX } from '../base/core/limits.ts';
import { counter, flag, integer, list, object, oneOf, text } from './shape.ts';

const CLASSES_MAX = 64;
const NAME_MAX = 64;

export const capacityFields = {
  raw_bytes: counter('Size of the file systems that hold shards.'),
  usable_bytes: counter(
    'Bytes of objects that fit with all shards of the current erasure code, including the stored ones.',
  ),
  usable_full_copy_bytes: counter(
    'Bytes of objects that fit into the file systems as full copies; absent if no bucket has that option.',
  ).optional(),
  unusable_bytes: counter(
    'Space that stays empty, because the other disks, nodes or failure domains are too small for the other shards. Absent if it is less than a tenth, or unknown.',
  ).optional(),
  used_bytes: counter('Bytes of shards, parity included.'),
  free_bytes: counter('Free bytes of the file systems.'),
  available_bytes: counter(
    'Bytes of further objects that fit at most, after parity and the reserve of each disk. Absent while a node of an earlier release runs.',
  ).optional(),
  nodes_reporting: counter('Nodes that these sums include.'),
};

const definition = {
  name: text(NAME_MAX, 'The storage class.'),
  disk_kind: text(NAME_MAX, 'The kind of its disks; absent if it uses all disks.').optional(),
  data_shards: integer(SHARDS_MAX, 'K of its erasure code.'),
  parity_shards: integer(SHARDS_MAX, 'M of its erasure code.'),
  write_floor: integer(SHARDS_MAX, 'Shards that a write has to store.'),
  overflow: text(NAME_MAX, 'The class that takes its writes while it is full; absent: none.').optional(),
  pending: flag('Stored data does not move to it yet; absent once the class is applied.').optional(),
};

export const classStatuses = list(
  CLASSES_MAX,
  object({
    ...definition,
    capacity_bytes: counter('Size of the file systems of the disks that the class uses on this node.'),
    used_bytes: counter('Bytes of shards, of every class, on the disks that this class uses.'),
    free_bytes: counter('Free bytes of the file systems of the disks that the class uses.'),
    room_bytes: counter('Bytes of shards that the disks of the class take before they are full.'),
    active_disks: counter('Disks of the class that work and are not being drained.'),
    full_disks: counter('Active disks that are full.'),
    lowest_parity: integer(
      SHARDS_MAX,
      'The fewest parity shards of any object of the class that the last sweep saw, or that the node writes now.',
    ).optional(),
    node_failures_tolerated: integer(
      SHARDS_MAX,
      'Node failures that the least protected objects of the class tolerate.',
    ).optional(),
    write_failures_tolerated: counter(
      'Nodes that may be down while writes to the class still reach its write floor.',
    ).optional(),
  }),
  'STANDARD and every other defined storage class; absent if none is defined.',
);

export const classHealths = list(
  CLASSES_MAX,
  object({
    ...definition,
    state: oneOf(
      ['ok', 'full', 'overflowing', 'lacks-disks', 'nodes-down'],
      '`full`: too few of its disks have room for all shards of an object. `overflowing`: it is full, and `overflow` is not. `lacks-disks`: too few of its disks work. `nodes-down`: too few of them are in nodes that answer.',
    ),
    underprotected_objects: counter(
      'Its objects, versions and parts that have less parity until they have moved; absent if none has.',
    ).optional(),
    shares_disks_with: list(CLASSES_MAX, text(NAME_MAX), 'Classes whose capacity includes the same disks.'),
    capacity: object(capacityFields, 'The space of its disks; absent if no node reports one.').optional(),
    failures_tolerated: integer(
      SHARDS_MAX,
      'Nodes that may fail now, at least, with every object of the class readable; absent while it is not known.',
    ).optional(),
    failures_tolerated_max: integer(
      SHARDS_MAX,
      'Node failures that the class tolerates with all nodes up and nothing missing; absent while it is not known.',
    ).optional(),
    write_failures_tolerated: integer(
      SHARDS_MAX,
      'Nodes that may fail now while the class still takes writes; at most `failures_tolerated`.',
    ).optional(),
  }),
  'STANDARD and every other defined storage class; absent if none is defined.',
);
