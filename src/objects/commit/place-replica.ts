// A version that another site made takes its place by its id: current when it is the newest, else in the archive. So both sites end with
// the same versions in the same order, whichever came first.

import { compareVersionIds } from '../../core/ids.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { HeadChange, Versioned } from '../../metadata/metadata-store.ts';

export type ReplicaPlace =
  | ({ readonly kind: 'current' } & HeadChange & { readonly head: ObjectRecord })
  /** It is here already. */
  | { readonly kind: 'known'; readonly record: ObjectRecord }
  | { readonly kind: 'older'; readonly newer: Versioned<ObjectRecord> };

export function placeOfReplica(
  record: ObjectRecord,
  current: Versioned<ObjectRecord> | undefined,
): ReplicaPlace {
  if (current === undefined) return { kind: 'current', head: record, expected: 'absent' };
  const order = compareVersionIds(record.versionId ?? '', current.record.versionId);
  if (order === 0) return { kind: 'known', record: current.record };
  if (order < 0) return { kind: 'older', newer: current };
  return {
    kind: 'current',
    head: record,
    expected: { revision: current.revision },
    archived: current.record,
  };
}
