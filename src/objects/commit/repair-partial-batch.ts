// Repairs a version that is both current and archived after a partly written batch.
//
// One atomic batch of the stream moves a version. A stream with one replica has no Raft log, so nats-server
// writes the messages of a batch one by one, and a power loss may keep only the first. The order within the
// batch ensures that nothing is lost: the current version stays current, and a version that was to leave the
// archive is still there. Without this repair, the duplicate would make every later attempt to archive the
// version fail.

import { REVISED } from '../../metadata/log/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { ObjectAddress, Versioned } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../object-context.ts';

/**
 * Takes the archived copy of `current` away, or what was named as it is, as long as that is current;
 * otherwise does nothing.
 */
export async function repairPartialBatch(
  { metadata: { objects, versions } }: ObjectContext,
  address: ObjectAddress,
  current: Versioned<ObjectRecord>,
): Promise<void> {
  const version = versionName(current.record);
  const copy = await versions.get({ ...address, version });
  if (copy === undefined) return;
  // Conditional on what is current: a version that was archived properly in between is left alone.
  await objects.change(address, {
    head: current.record,
    expected: { revision: current.revision },
    dropped: { version, revision: copy.revision },
    note: REVISED,
  });
}
