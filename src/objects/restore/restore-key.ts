// Puts one key of a bucket back to its state in a snapshot.
//
// Invariants:
//   1. Only the object that the request expects is replaced or deleted, by compare-and-set. A write that came
//      later stays, and the outcome is `conflict`.
//   2. A key that equals the snapshot is not written, so a repeated restore changes nothing.
//   3. In a bucket that is or was versioned, no version is removed. Even while versioning is suspended, the
//      new version gets an id, so it does not replace the version `null`. Object Lock exists only in such
//      buckets, and therefore cannot be violated.

import { isDeepStrictEqual } from 'node:util';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { Versioned, ViewCondition } from '../../metadata/records/commits.ts';
import type { SnapshotAddress } from '../../metadata/snapshots/snapshot-table.ts';
import { bucketUnchanged } from '../commit/bucket-condition.ts';
import { withCaller } from '../commit/commit-note.ts';
import { tryCommit, type CommitBasis, type CommitResult } from '../commit/commit-object.ts';
import { versioningOf } from '../commit/next-version.ts';
import { deleteMarker } from '../commit/remove-object.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import { requireReadableBlobs } from '../commit/readable-blobs.ts';
import type { ObjectContext } from '../object-context.ts';
import { addressOf, isLive } from '../read/find-record.ts';
import { journalMissing } from '../write/after-write.ts';
import type { RestoreKeyOutcome, RestoreKeyRequest } from './restorer.ts';
import { haveSameContent, sharedRecord } from './shared-record.ts';

type Attempt = RestoreKeyOutcome | { readonly kind: 'raced' };

export function restoreKey(context: ObjectContext, request: RestoreKeyRequest): Promise<RestoreKeyOutcome> {
  return retryWhileRaced<RestoreKeyOutcome>(context, {}, async () => {
    const { snapshots, objects } = context.metadata;
    const [source, current] = await Promise.all([
      snapshots.object(sourceAddressOf(request)),
      objects.get(addressOf(request)),
    ]);
    if (source === 'gone') return { kind: 'no-such-snapshot' };
    const live = current !== undefined && isLive(current.record) ? current.record : undefined;
    if (equalsSnapshot(request, live, source?.record)) return { kind: 'unchanged' };
    if (!isSameWrite(live, request.expected)) return { kind: 'conflict' };
    return source === undefined
      ? remove(context, request, current)
      : write(context, request, source, current);
  });
}

function sourceAddressOf({ snapshot, bucket, key }: RestoreKeyRequest): SnapshotAddress {
  return { snapshot, bucketId: bucket.id, key };
}

function equalsSnapshot(
  { permittedAcl }: RestoreKeyRequest,
  live: ObjectRecord | undefined,
  old: ObjectRecord | undefined,
): boolean {
  if (live === undefined || old === undefined) return live === old;
  const acls = [old.acl, permittedAcl(old.acl)];
  return haveSameContent(live, old) && acls.some((acl) => isDeepStrictEqual(acl, live.acl));
}

/** Repair, re-encoding, transitions, replication and locks change a record without writing the object. */
function isSameWrite(one: ObjectRecord | undefined, other: ObjectRecord | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return (
    one.modified === other.modified &&
    haveSameContent(withoutClass(one), withoutClass(other)) &&
    isDeepStrictEqual(one.acl, other.acl)
  );
}

function withoutClass({ storageClass: _class, ...record }: ObjectRecord): ObjectRecord {
  return record;
}

async function write(
  context: ObjectContext,
  request: RestoreKeyRequest,
  source: Versioned<ObjectRecord>,
  current: Versioned<ObjectRecord> | undefined,
): Promise<Attempt> {
  const acl = request.permittedAcl(source.record.acl);
  const record = sharedRecord(source.record, {
    nowMs: context.clock.nowMs(),
    requestId: request.requestId,
    acl,
  });
  await request.permitWrite(record, request.expected === undefined);
  // Throws for a disabled or deleted key: an unreadable object must not replace a readable one.
  if (record.kms !== undefined) await context.kmsSecrets.secretOf(record.kms);
  const restored = { kind: 'restored', sizeBytes: record.size } as const;
  const { room, snapshots } = context.metadata;
  room.require('object');
  if (request.dryRun) {
    await requireReadableBlobs(context, record, { mayReplace: current !== undefined });
    return restored;
  }
  const condition = (): boolean => snapshots.isUnchanged(sourceAddressOf(request), source.revision);
  const ending = await commitRestored(context, request, record, { current, condition });
  if (ending.kind !== 'committed') return ending;
  journalMissing(context, request, record.blobs);
  return restored;
}

async function remove(
  context: ObjectContext,
  request: RestoreKeyRequest,
  current: Versioned<ObjectRecord> | undefined,
): Promise<Attempt> {
  await request.permitRemoval();
  if (request.dryRun) return { kind: 'removed' };
  const { metadata } = context;
  const { bucket, requestId } = request;
  if (versioningOf(context, bucket) !== undefined) {
    const ending = await commitRestored(context, request, deleteMarker(context, requestId), { current });
    return ending.kind === 'committed' ? { kind: 'removed' } : ending;
  }
  const expectation = { expected: basisOf(current).expected, condition: bucketUnchanged(metadata, bucket) };
  const note = withCaller(context, request, undefined);
  const outcome = await metadata.objects.remove(addressOf(request), requestId, expectation, note);
  return { kind: outcome.kind === 'committed' ? 'removed' : 'raced' };
}

function commitRestored(
  context: ObjectContext,
  { bucket, key, requestId, caller }: RestoreKeyRequest,
  record: ObjectRecord,
  {
    current,
    condition,
  }: { readonly current: Versioned<ObjectRecord> | undefined; condition?: ViewCondition },
): Promise<CommitResult> {
  const note = isLive(record) ? ({ kind: 'copied' } as const) : undefined;
  const target = { bucket, key, requestId, conditions: {}, note, condition, keepsNullVersion: true } as const;
  return tryCommit(context, { ...target, caller, shardsNeeded: 'none' }, record, basisOf(current));
}

function basisOf(current: Versioned<ObjectRecord> | undefined): CommitBasis {
  if (current === undefined) return { kind: 'go', expected: 'absent' };
  return { kind: 'go', expected: { revision: current.revision }, current };
}
