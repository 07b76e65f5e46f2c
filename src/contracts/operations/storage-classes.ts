// Declares the admin operation that lists and defines storage classes.

import { DISK_KINDS } from '../../base/core/disk-kind.ts';
import { SHARDS_MAX } from '../../base/core/limits.ts';
import { operation } from '../declaration.ts';
import { reencodingStatus } from '../reencoding-status.ts';
import { counter, flag, integer, list, object, oneOf, text } from '../shape.ts';
import { STORAGE_CLASSES } from '../storage-classes.ts';

const amount = (about: string) =>
  object(
    {
      objects: counter('Objects, versions and parts.'),
      bytes: counter('Bytes of the objects, versions and parts, without parity.'),
    },
    about,
  );

export const adminStorageClasses = operation('AdminStorageClasses', {
  kind: 'change',
  about:
    'Lists, defines, applies and removes storage classes, and sets the default class of a bucket. Any node answers.',
  subject: 's3.admin.storageclasses',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NoSuchBucket', 'OperationAborted', 'ServiceUnavailable'],
  actions: {
    effects: { report: 'read', set: 'change', apply: 'change', remove: 'change', default: 'change' },
    select: ({ action = 'report', name }) => (action === 'default' && name === undefined ? 'report' : action),
  },
  request: {
    action: oneOf(
      ['set', 'apply', 'remove', 'default'],
      '`set`: new data follows the definition, and stored data waits for `apply`. `default`: shows the default class of `bucket`, or sets it to `name`. Absent: only list.',
    ).optional(),
    name: oneOf(STORAGE_CLASSES, 'The class.').optional(),
    kind: oneOf(DISK_KINDS, 'With `set`: the kind of its disks.').optional(),
    data_shards: integer(
      [1, SHARDS_MAX],
      'With `set`: K, which is 1 for full copies. STANDARD keeps its code without it.',
    ).optional(),
    parity_shards: integer(SHARDS_MAX, 'With `set`: M.').optional(),
    overflow: oneOf(
      STORAGE_CLASSES,
      'With `set`: the class that takes new data while this one is full. Absent: such writes are refused.',
    ).optional(),
    force: flag('With `set` and `remove`: accepts that objects survive fewer failures.').optional(),
    apply: flag(
      'With `remove`: accepts that stored data moves. Without it, a removal that would move data only reports `change`.',
    ).optional(),
    bucket: text(255, 'With `default`: the bucket.').optional(),
  },
  reply: {
    classes: list(
      STORAGE_CLASSES.length,
      object({
        name: oneOf(STORAGE_CLASSES, 'The class.'),
        kind: oneOf(DISK_KINDS, 'Absent: STANDARD has no definition, and uses every disk.').optional(),
        data_shards: integer(SHARDS_MAX, 'Data shards of the erasure code (K).'),
        parity_shards: integer(SHARDS_MAX, 'Parity shards of the erasure code (M).'),
        overflow: oneOf(STORAGE_CLASSES, 'The class that takes new data while this one is full.').optional(),
        pending: flag('Stored data does not move until the class is applied.'),
        moves: amount('Of a pending class: what `apply` would move. Absent while it is counted.').optional(),
        transitions: amount(
          'Of a pending class: what lifecycle rules would then move into it. Absent while it is counted.',
        ).optional(),
      }),
      'STANDARD, and every other class that has a definition. A class without one is stored like STANDARD.',
    ),
    change: object(
      {
        done: flag('False: nothing has changed, because the count has not ended or `apply` is missing.'),
        moves: amount('The stored data that moves. Absent while it is counted; ask again.').optional(),
        transitions: amount('With `apply`: what lifecycle rules move in addition.').optional(),
      },
      'The outcome of `apply` and `remove`.',
    ).optional(),
    default_class: oneOf(STORAGE_CLASSES, 'With `default`: the default class of the bucket.').optional(),
    reencoding: reencodingStatus.optional(),
  },
});
