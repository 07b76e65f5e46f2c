// Cancels the deletions of KMS keys that a recovery has brought back, and names those keys in its report. The
// lost changes may have cancelled a deletion, and clients may have used the key again.
//
// Invariant: only records that come from the recovery are changed. The step can therefore be repeated, and a
// deletion that is requested after the recovery stands.

import type { ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import { withDeletionCancelled, type KmsKeyTable } from '../../metadata/tables/key-tables.ts';
import { findingOf, type Finding } from './finding.ts';

export async function cancelPendingDeletions(
  keys: KmsKeyTable,
  { upTo }: ProvisionalRecovery,
): Promise<void> {
  const isPending = (id: string): boolean =>
    keys.get(id)?.state === 'deleting' && keys.revisionOf(id) <= upTo;
  await keys.caughtUp();
  for (const { id } of keys.list())
    if (isPending(id)) await keys.change(id, (key) => (isPending(id) ? withDeletionCancelled(key) : key));
}

/** The keys whose deletion was cancelled, and that have become or stayed disabled since the recovery. */
export function disabledKeys(keys: KmsKeyTable, recovery: ProvisionalRecovery): readonly Finding[] {
  const names = keys
    .list()
    .filter(({ state, cancellations = 0 }) => state === 'disabled' && cancellations > 0)
    .flatMap(({ id }) => (keys.revisionOf(id) > recovery.upTo ? id : []));
  return findingOf('disabled-keys', { count: names.length, names });
}
