// Changes the storage class of a version for a lifecycle rule. Only that field of the record changes; the
// re-encoder moves the data afterwards.

import { TRANSITIONED } from '../../metadata/log/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectContext } from '../object-context.ts';
import type { TransitionRequest } from '../object-store.ts';
import { addressOf, lookUpVersion } from '../read/find-record.ts';
import { withCaller } from './commit-note.ts';

export async function transitionObject(context: ObjectContext, request: TransitionRequest): Promise<boolean> {
  const { objects, versions } = context.metadata;
  const { version, storageClass, isInForce: condition } = request;
  const { revision } = version;
  const address = addressOf(request);
  // A listed record lacks its blobs.
  const found = await lookUpVersion(context, address, versionName(version.record));
  if (found?.revision !== revision) return false;
  const record = { ...found.record, storageClass };
  const note = withCaller(context, request, TRANSITIONED);
  const outcome = await (found.isCurrent
    ? objects.put(address, record, { expected: { revision }, condition }, note)
    : versions.put({ ...address, version: versionName(record) }, record, { revision, note }, condition));
  return outcome.kind === 'committed';
}
