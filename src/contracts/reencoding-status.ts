// Declares how admin operations report the progress of re-encoding.

import { counter, list, object, oneOf, text } from './shape.ts';
import { STORAGE_CLASSES } from './storage-classes.ts';

export const reencodingStatus = object(
  {
    state: oneOf(
      ['counting', 'running', 'waiting', 'paused', 'done'],
      '`waiting`: nodes, disks or space are missing. `done`: a scan of all records found nothing to re-encode or move.',
    ),
    remaining_objects: counter(
      'Objects, versions and parts of the cluster that have another code or kind of disk; absent until they are counted.',
    ).optional(),
    remaining_bytes: counter('Bytes of the objects that `remaining_objects` counts.').optional(),
    eta_seconds: counter('Estimated time left; absent until progress has been observed.').optional(),
    problem: text(1024, 'Why this node waits, or its last failure; absent if there is none.').optional(),
    classes: list(
      STORAGE_CLASSES.length,
      object({
        storage_class: oneOf(STORAGE_CLASSES, 'The class that the data moves to.'),
        state: oneOf(['running', 'waiting', 'paused'], 'A class that waits does not hold up the others.'),
        remaining_objects: counter('Objects, versions and parts that were found so far. Copies count once.'),
        remaining_bytes: counter('Bytes of the objects that `remaining_objects` counts.'),
        underprotected_objects: counter(
          'Remaining objects that have less parity than the class; absent if none has.',
        ).optional(),
        node_failures_tolerated: counter(
          'The node failures that all remaining objects tolerate where they are; absent in earlier releases.',
        ).optional(),
        problem: text(1024, 'Why the class waits.').optional(),
      }),
      'The storage classes that data has to move to; absent if no class was ever defined.',
    ).optional(),
  },
  'Progress of re-encoding in the whole cluster, as this node sees it; before the first `rs set` or `class set`, it is present only while narrowed blobs remain.',
);
