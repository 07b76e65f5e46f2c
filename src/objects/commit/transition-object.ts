// Changes the storage class of a version for a lifecycle rule. The re-encoder moves the data afterwards.
//
// Invariant: a transition to a weaker class affects no snapshot. A snapshot reads the live record until that
// differs in more than its class (metadata/view/same-object.ts), so such a transition sets `loweredTo`.

import { TRANSITIONED } from '../../metadata/records/event-note.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectContext } from '../object-context.ts';
import type { TransitionRequest } from '../object-store.ts';
import { addressOf, lookUpVersion } from '../read/find-record.ts';
import { wantedLayout } from '../../storage/placement/wanted-layout.ts';
import { withCaller } from './commit-note.ts';
import { replaceRecord } from './revise-object.ts';

export async function transitionObject(context: ObjectContext, request: TransitionRequest): Promise<boolean> {
  const { version, storageClass, isInForce: condition } = request;
  // A listed record lacks its blobs.
  const found = await lookUpVersion(context, addressOf(request), versionName(version.record));
  if (found?.revision !== version.revision) return false;
  const lowered = isWeaker(context, storageClass, found.record.storageClass) && { loweredTo: storageClass };
  const record = { ...found.record, storageClass, ...lowered };
  const note = withCaller(context, request, TRANSITIONED);
  return (await replaceRecord(context, request, found, { record, condition, note })).kind === 'committed';
}

function isWeaker({ rules, ring }: ObjectContext, name: string, than: string | undefined): boolean {
  const [after, before] = [wantedLayout(rules, name), wantedLayout(rules, than)];
  return (
    after.m < before.m || ring.poolOf(after).nodeFailures(after) < ring.poolOf(before).nodeFailures(before)
  );
}
