// Declares the admin operation that reports and changes the erasure code.

import { SHARDS_MAX } from '../../base/core/limits.ts';
import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { reencodingStatus } from '../reencoding-status.ts';
import { counter, flag, integer, list, number, object, oneOf, text } from '../shape.ts';

const limit = (about: string) => number([1, 100_000], about);

export const adminErasure = operation('AdminErasure', {
  kind: 'change',
  about:
    'Reports the erasure codes in use, changes the code, and controls the re-encoding of stored objects. Any node answers.',
  subject: 's3.admin.erasure',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  actions: namedActions({ set: 'change', pause: 'change', resume: 'change', limit: 'change' }),
  request: {
    action: oneOf(
      ['set', 'pause', 'resume', 'limit'],
      '`set`: new objects get the code, and stored ones are re-encoded. `limit`: changes only the rate limit. Absent: only report.',
    ).optional(),
    data_shards: integer([1, SHARDS_MAX], 'With `set`: K.').optional(),
    parity_shards: integer(SHARDS_MAX, 'With `set`: M.').optional(),
    write_floor: integer(
      [1, SHARDS_MAX],
      'With `set`: shards that must be durable before a write is acknowledged. Default K, or K + 1 if M is 2 or more.',
    ).optional(),
    force: flag('With `set`: accepts a code that survives fewer failures. Default false.').optional(),
    limit_mib_per_second: limit(
      'With any action: the MiB of objects that each node re-encodes in a second. For this work it replaces the limit of the node. Absent: unchanged, at first that limit.',
    ).optional(),
  },
  reply: {
    node_id: text(255, 'This node.'),
    data_shards: integer(SHARDS_MAX, 'K of new objects.'),
    parity_shards: integer(SHARDS_MAX, 'M of new objects.'),
    write_floor: integer(SHARDS_MAX, 'Shards that must be durable before a write is acknowledged.'),
    node_failures_tolerated: integer(SHARDS_MAX, 'The node failures that a new object survives.'),
    codes: list(
      SHARDS_MAX * SHARDS_MAX,
      object({
        data_shards: integer(SHARDS_MAX, 'Data shards of the erasure code (K).'),
        parity_shards: integer(SHARDS_MAX, 'Parity shards of the erasure code (M).'),
        full_copy: flag('The objects are full copies, which take only the M of the cluster.').optional(),
        objects: counter('Objects, versions and parts with this code. Empty objects have none.'),
        bytes: counter('Bytes of the objects with this code, without parity.'),
      }),
      'The codes of the stored objects; absent while the node is counting them.',
    ).optional(),
    reencoding: reencodingStatus.optional(),
    started: text(64, 'When the code was set, ISO 8601; absent before the first `set`.').optional(),
    limit_mib_per_second: limit('The rate limit of this node; absent if `reencoding` is.').optional(),
    reencoded_blobs: counter('Blobs that this node has re-encoded since it started.'),
    reencoded_bytes: counter('Bytes of the blobs that this node has re-encoded since it started.'),
    failures: counter('Failed attempts of this node, which are retried.'),
  },
});
