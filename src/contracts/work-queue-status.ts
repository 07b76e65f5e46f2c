// Declares how a node reports the queue of its scheduler of background work.

import { TASK_TEXT_MAX } from '../base/core/limits.ts';
import { WORK_KINDS } from '../base/scheduler/work.ts';
import { counter, list, object, text } from './shape.ts';

const work = object({
  kind: text(64, `The kind of work: ${WORK_KINDS.map((kind) => `\`${kind}\``).join(', ')}.`),
  priority: counter('Work with a lower number goes first.'),
  running: counter('Shards or blobs that this node has begun to copy or read.'),
  waiting: counter('Shards or blobs that wait for the scheduler to admit them.'),
  limited_by: text(
    64,
    "What slows the work down: `higher-priority` (other work, here or on another node), `clients` (their small requests), `byte-limit` (the node's limit) or `own-limit` (that of `rs limit`). Absent if nothing does.",
  ).optional(),
  obstacle: text(TASK_TEXT_MAX, 'Why some of the work cannot be done now.').optional(),
  moved_bytes: counter('Bytes that this kind of work has moved since the node started.'),
  remaining_shards: counter('An estimate of the shards that this node still has to take.').optional(),
  remaining_objects: counter('Objects that the whole cluster still has to re-encode.').optional(),
  remaining_bytes: counter('Bytes left on the disks, or for re-encoding in the whole cluster.').optional(),
  eta_seconds: counter('An estimate of the time that remains; absent before any progress.').optional(),
});

export const workQueue = object(
  {
    limit_bytes_per_second: counter('The byte budget of the node: `[repair] max_mib_per_second`.'),
    work: list(64, work, 'The kinds of work that have something to do, by priority.'),
  },
  'The background work that moves or reads shards; absent in earlier releases.',
);
