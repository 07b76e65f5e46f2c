// Declares how admin operations report the progress of re-encoding.

import { counter, object, oneOf, text } from './shape.ts';

export const reencodingStatus = object(
  {
    state: oneOf(
      ['counting', 'running', 'waiting', 'paused', 'done'],
      '`waiting`: nodes, disks or space are missing. `done`: a scan of all records found no other erasure code.',
    ),
    remaining_objects: counter(
      'Objects, versions and parts of the cluster that have another code; absent until they are counted.',
    ).optional(),
    remaining_bytes: counter('Their bytes.').optional(),
    eta_seconds: counter('Estimated time left; absent until progress has been observed.').optional(),
    problem: text(1024, 'Why this node waits, or its last failure; absent if there is none.').optional(),
  },
  'Progress of re-encoding in the whole cluster, as this node sees it; absent before the first `rs set`.',
);
