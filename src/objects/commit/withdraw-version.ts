// Deletes a version permanently, whether it is current or archived. If it is current, the newest remaining
// version becomes current in the same step.

import type { CommitOutcome, Versioned } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import { REVISED, type EventNote } from '../../metadata/records/event-note.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';
import type { FoundRecord } from '../read/find-record.ts';
import type { ObjectContext } from '../object-context.ts';
import { withCaller } from './commit-note.ts';
import type { RemoveRequest } from '../object-store.ts';
import type { ObjectRecord } from '../../contracts/records.ts';

/** A `conflict` changed nothing: the version moved or was changed since it was found. */
export async function withdrawVersion(
  context: ObjectContext,
  address: ObjectAddress,
  { record, revision, isCurrent }: FoundRecord,
  request?: RemoveRequest,
): Promise<CommitOutcome> {
  const { objects, versions } = context.metadata;
  const expected = { revision };
  const version = versionName(record);
  const expiry = request?.expiry;
  const cause: EventNote = { kind: expiry === undefined ? 'removed' : 'expired', version };
  const note = (request && withCaller(context, request, cause)) ?? cause;
  const condition = expiry?.isInForce;
  if (!isCurrent) return versions.remove({ ...address, version }, { revision }, note, condition);
  const next = await versions.newest(address.bucketId, address.key);
  const wasAbsent = record.deleteMarker === true;
  if (next === undefined) return objects.change(address, { expected, note, wasAbsent, condition });
  if (expiry?.isLone === true) return { kind: 'conflict' };
  if (versionName(next.record) === version) {
    await repairPartialBatch(context, address, { record, revision });
    return { kind: 'conflict' };
  }
  const dropped = { version: versionName(next.record), revision: next.revision };
  return objects.change(address, {
    head: next.record,
    expected,
    dropped,
    note,
    wasAbsent,
    condition,
  });
}

/**
 * Repairs a version that is both current and archived after a partly written batch.
 *
 * One atomic batch of the stream moves a version. A stream with one replica has no Raft log, so nats-server
 * writes the messages of a batch one by one, and a power loss may keep only the first. The order within the
 * batch ensures that nothing is lost: the current version stays current, and a version that was to leave the
 * archive is still there. Without this repair, the duplicate would make every later attempt to archive the
 * version fail. Does nothing unless `current` is still current.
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
