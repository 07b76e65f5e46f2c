// Updates the attributes of a version in place. The record, current or archived, is replaced by
// compare-and-set. The data, the ETag and the modification time do not change.

import type { CommitOutcome, ViewCondition } from '../../metadata/records/commits.ts';
import { enforceVersioning } from './bucket-condition.ts';
import { addressOf, findRecord, findVersion, type FoundRecord } from '../read/find-record.ts';
import { propertiesOf } from '../object-properties.ts';
import { afterChange, withoutFutureChanges } from '../later-changes.ts';
import { revisedMarkerRequest } from '../removal.ts';
import { withVersionId } from './null-version-id.ts';
import { retryWhileRaced } from './retry-commit.ts';
import { assert } from '../../base/core/assert.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import { REVISED, type EventNote } from '../../metadata/records/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { ObjectContext } from '../object-context.ts';
import type { NotFound, ObjectLocator, ReviseOutcome, ReviseRequest } from '../object-store.ts';

const LISTED_FIELDS = ['size', 'etag', 'modified', 'storageClass'] as const;

export async function reviseObject(context: ObjectContext, request: ReviseRequest): Promise<ReviseOutcome> {
  await enforceVersioning(context.metadata, request.bucket);
  return retryWhileRaced<ReviseOutcome>(context, {}, async () => {
    const found = await findTarget(context, request);
    if ('kind' in found) return found;
    const base =
      request.assignsId === true ? await withVersionId(context, addressOf(request), found) : found.record;
    const record = changed(base, request, context.clock.nowMs());
    if (record === undefined) return { kind: 'refused' };
    const outcome = await replaceRecord(context, request, found, { record });
    return outcome.kind === 'conflict' ? { kind: 'raced' } : { kind: 'revised', record };
  });
}

/** Replication names a null version by its internal id, here and at other sites. */
async function findTarget(context: ObjectContext, request: ReviseRequest): Promise<FoundRecord | NotFound> {
  const { markersToo, changedAt, versionId } = request;
  const find = markersToo === true ? findVersion : findRecord;
  const found = await find(context, request);
  const isReplication = markersToo === true || changedAt !== undefined;
  if (!isReplication || !('kind' in found) || found.kind !== 'no-such-version') return found;
  const nullVersion = await find(context, { ...request, versionId: NULL_VERSION });
  return 'kind' in nullVersion || nullVersion.record.versionId !== versionId ? found : nullVersion;
}

interface Replacement {
  readonly record: ObjectRecord;
  readonly condition?: ViewCondition | undefined;
  /** Absent: the change causes no event. */
  readonly note?: EventNote | undefined;
}

/** Replaces the record that was found, current or archived, unless it has changed since. */
export function replaceRecord(
  { metadata: { objects, versions } }: ObjectContext,
  object: ObjectLocator,
  { record: before, revision, isCurrent }: FoundRecord,
  { record, condition, note }: Replacement,
): Promise<CommitOutcome> {
  assert(
    note !== undefined || LISTED_FIELDS.every((name) => record[name] === before[name]),
    'a revision without an event changes nothing that the change feed reports',
  );
  assert(versionName(record) === versionName(before), 'a revised version keeps its name');
  const address = addressOf(object);
  if (isCurrent) return objects.put(address, record, { expected: { revision }, condition }, note ?? REVISED);
  return versions.put({ ...address, version: versionName(before) }, record, { revision, note }, condition);
}

function changed(
  stored: ObjectRecord,
  { bucket, key, change, property: named, changedAt, requestId }: ReviseRequest,
  nowMs: number,
): ObjectRecord | undefined {
  const record = withoutFutureChanges(stored, { nowMs, changedAt });
  const {
    tags: _tags,
    acl: _acl,
    customerKey: _key,
    kms: _kms,
    storageClass: _class,
    websiteRedirect: _to,
    retention: _retention,
    legalHold: _hold,
    replication: _replication,
    copies: _copies,
    revised: _revised,
    ...rest
  } = record;
  const before = propertiesOf(record);
  const properties = change(before, record);
  if (properties === undefined) return undefined;
  const property = properties === before ? undefined : named;
  const request = record.deleteMarker === true ? revisedMarkerRequest(bucket, key, record) : requestId;
  const next = { ...rest, ...properties, request };
  return { ...rest, ...afterChange({ bucket, key, record, next, property, nowMs, changedAt }), request };
}
