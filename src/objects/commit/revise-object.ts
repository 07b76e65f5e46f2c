// What a version has beside its bytes, changed in place: its record is replaced by compare-and-set, wherever it lies by then; bytes, ETag
// and time stay.

import { enforceVersioning } from './bucket-condition.ts';
import { addressOf, findRecord, findVersion, type FoundRecord } from '../read/find-record.ts';
import { propertiesOf } from '../object-properties.ts';
import { afterChange } from '../later-changes.ts';
import { retryCommit } from './retry-commit.ts';
import { REVISED } from '../../metadata/log/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { CommitOutcome, ViewCondition } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator, ReviseOutcome, ReviseRequest } from '../object-store.ts';

export async function reviseObject(context: ObjectContext, request: ReviseRequest): Promise<ReviseOutcome> {
  await enforceVersioning(context.metadata, request.bucket);
  return retryCommit<ReviseOutcome>(context, {}, async () => {
    const found = await (request.markersToo === true ? findVersion : findRecord)(context, request);
    if ('kind' in found) return found;
    const record = changed(found.record, request, context.clock.nowMs());
    if (record === undefined) return { kind: 'refused' };
    const outcome = await replaceRecord(context, request, found, { record });
    return outcome.kind === 'conflict' ? { kind: 'raced' } : { kind: 'revised', record };
  });
}

/** Puts a record in the place of the one that was found, wherever that lies, as long as nobody else has. */
export function replaceRecord(
  { metadata: { objects, versions } }: ObjectContext,
  object: ObjectLocator,
  { record: before, revision, isCurrent }: FoundRecord,
  { record, condition }: { readonly record: ObjectRecord; readonly condition?: ViewCondition | undefined },
): Promise<CommitOutcome> {
  const address = addressOf(object);
  if (isCurrent) return objects.put(address, record, { expected: { revision }, condition }, REVISED);
  return versions.put({ ...address, version: versionName(before) }, record, { revision }, condition);
}

function changed(
  record: ObjectRecord,
  { bucket, key, change, changedAt, requestId }: ReviseRequest,
  nowMs: number,
): ObjectRecord | undefined {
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
  const properties = change(propertiesOf(record));
  if (properties === undefined) return undefined;
  const next = { ...rest, ...properties, request: requestId };
  return { ...rest, ...afterChange({ bucket, key, record, next, nowMs, changedAt }), request: requestId };
}
