// Changes the storage class of a version for a lifecycle rule. Only that field of the record changes; the
// re-encoder moves the data afterwards.

import { TRANSITIONED } from '../../metadata/log/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectContext } from '../object-context.ts';
import type { TransitionRequest } from '../object-store.ts';
import { addressOf, lookUpVersion } from '../read/find-record.ts';
import { withCaller } from './commit-note.ts';
import { replaceRecord } from './revise-object.ts';

export async function transitionObject(context: ObjectContext, request: TransitionRequest): Promise<boolean> {
  const { version, storageClass, isInForce: condition } = request;
  // A listed record lacks its blobs.
  const found = await lookUpVersion(context, addressOf(request), versionName(version.record));
  if (found?.revision !== version.revision) return false;
  const record = { ...found.record, storageClass };
  const note = withCaller(context, request, TRANSITIONED);
  return (await replaceRecord(context, request, found, { record, condition, note })).kind === 'committed';
}
