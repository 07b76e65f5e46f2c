// Defines what the record of a bucket says about the snapshot that the bucket was forked from.

import { count, fields, oneOf, text, type TypeOf } from './stored-fields.ts';

export const forkFields = fields(
  {
    /** `copying` becomes `complete`, or `abandoned` when DeleteBucket has begun to remove the objects. */
    state: oneOf('copying', 'complete', 'abandoned'),
    snapshot: count,
    /** The id and the name of the bucket in the snapshot. */
    sourceId: text,
    source: text,
    /** While `copying`: every key up to this one has been copied. Empty: none. */
    after: text,
    /** The totals of the keys that have been copied. */
    objects: count,
    bytes: count,
  },
  {
    /** How many lost objects were left out. Absent: none. */
    lost: count,
  },
);

export type ForkRecord = TypeOf<typeof forkFields>;

/** An unfinished fork lacks objects of its snapshot, so it serves no requests. */
export function isUnfinishedFork({ fork }: { readonly fork?: ForkRecord }): boolean {
  return fork !== undefined && fork.state !== 'complete';
}
