// Decides where a replica goes among the versions of its key. Its id alone decides, so all sites end with the
// same order, in whatever order the versions arrive. A replica never replaces a version.

import type { ObjectRecord } from '../../contracts/records.ts';
import { compareVersionIds, NULL_VERSION } from '../../core/ids.ts';
import { REVISED } from '../../metadata/log/event-note.ts';
import type { ObjectAddress, Versioned } from '../../metadata/metadata-store.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectContext } from '../object-context.ts';
import type { NextVersion } from './next-version.ts';
import { withVersionId } from './null-version-id.ts';

export type ReplicaPlace =
  | { readonly kind: 'new'; readonly change: NextVersion }
  /** The key already has this version. */
  | { readonly kind: 'committed'; readonly record: ObjectRecord }
  | { readonly kind: 'raced' };

export async function placeReplica(
  context: ObjectContext,
  address: ObjectAddress,
  replica: ObjectRecord,
  current: Versioned<ObjectRecord> | undefined,
): Promise<ReplicaPlace> {
  if (current === undefined) return { kind: 'new', change: { head: replica, expected: 'absent' } };
  const head = await withVersionId(context, address, { ...current, isCurrent: true });
  const expected = { revision: current.revision };
  const order = compareVersionIds(replica.versionId ?? '', head.versionId);
  if (order === 0) return { kind: 'committed', record: head };
  if (order > 0) return { kind: 'new', change: { head: replica, expected, archived: head } };
  // The current record is written again, so that the commit fails unless it is still current.
  const change = { head, expected, archived: replica, note: REVISED };
  return (await checkArchive(context, address, replica)) ?? { kind: 'new', change };
}

/** Resolves with undefined if the replica can be archived. */
async function checkArchive(
  context: ObjectContext,
  address: ObjectAddress,
  replica: ObjectRecord,
): Promise<ReplicaPlace | undefined> {
  const { versions } = context.metadata;
  const known = await versions.get({ ...address, version: versionName(replica) });
  if (known !== undefined) return { kind: 'committed', record: known.record };
  const nullAddress = { ...address, version: NULL_VERSION };
  const found = await versions.get(nullAddress);
  if (found === undefined) return undefined;
  const record = await withVersionId(context, address, { ...found, isCurrent: false });
  if (record !== found.record) {
    const outcome = await versions.put(nullAddress, record, { revision: found.revision });
    if (outcome.kind === 'conflict') return { kind: 'raced' };
  }
  return record.versionId === replica.versionId ? { kind: 'committed', record } : undefined;
}
